// Calls of RocksDB whose form differs between its versions, from 7.8 to 11. Each function asks the
// compiler which form exists. The block cache has differences of its own: see rocks_block_cache.cc.
//
// For files of storage/, tests and benchmarks only: RocksDB stays out of other headers.
//
// Thread safety: as the calls of RocksDB.
#pragma once

#include <rocksdb/db.h>
#include <rocksdb/options.h>

#include <memory>
#include <string>

namespace syntropy {

/// DB::Open(). `db` is null after an error.
template <class Db>
rocksdb::Status open_database(const rocksdb::Options& options, const std::string& dir,
                              std::unique_ptr<Db>* db) {
  if constexpr (requires { Db::Open(options, dir, db); }) {
    return Db::Open(options, dir, db);
  } else {
    Db* opened = nullptr;
    rocksdb::Status status = Db::Open(options, dir, &opened);
    db->reset(opened);
    return status;
  }
}

/// DB::OpenForReadOnly(). `db` is null after an error.
template <class Db>
rocksdb::Status open_database_read_only(const rocksdb::Options& options, const std::string& dir,
                                        std::unique_ptr<Db>* db) {
  if constexpr (requires { Db::OpenForReadOnly(options, dir, db); }) {
    return Db::OpenForReadOnly(options, dir, db);
  } else {
    Db* opened = nullptr;
    rocksdb::Status status = Db::OpenForReadOnly(options, dir, &opened);
    db->reset(opened);
    return status;
  }
}

/// Lets RocksDB delete obsolete files again, which it stops after an error of the manifest. From
/// version 9 on, DB::Resume() does that, and another call would undo a running checkpoint's hold.
template <class Db>
rocksdb::Status resume_file_deletions(Db& db) {
  if constexpr (requires { db.EnableFileDeletions(true); }) {
    return db.EnableFileDeletions(/*force=*/true);
  } else {
    return rocksdb::Status::OK();
  }
}

/// Has RocksDB look for obsolete files and delete them now, unless a checkpoint or an error holds them.
template <class Db>
rocksdb::Status delete_obsolete_files(Db& db) {
  rocksdb::Status status = db.DisableFileDeletions();
  if (!status.ok()) return status;
  if constexpr (requires { db.EnableFileDeletions(false); }) {
    return db.EnableFileDeletions(/*force=*/false);
  } else {
    return db.EnableFileDeletions();
  }
}

/// Lets a compaction read fewer rows than its input files were written with, as it does when it
/// reads around a damaged block (rocks_damage.h). From version 8.6 on, RocksDB would refuse that.
template <class Options>
void allow_compactions_to_skip_blocks(Options* options) {
  if constexpr (requires { options->compaction_verify_record_count; }) {
    options->compaction_verify_record_count = false;
  }
}

}  // namespace syntropy
