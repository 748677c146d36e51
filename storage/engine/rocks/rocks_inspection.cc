#include "storage/engine/rocks/rocks_inspection.h"

#include <rocksdb/convenience.h>
#include <rocksdb/db.h>
#include <rocksdb/env.h>

#include <algorithm>
#include <utility>

#include "storage/engine/logged/logged_engine.h"
#include "storage/engine/rocks/rocks_engine_impl.h"
#include "storage/engine/rocks/rocks_names.h"
#include "storage/engine/rocks/rocks_open.h"
#include "storage/engine/rocks/rocks_segment_files.h"
#include "storage/engine/rocks/rocks_setup.h"
#include "storage/engine/rocks/rocks_versions.h"
#include "storage/engine/rocks/salvage_mark.h"
#include "storage/engine/rocks/migrate/wal_audit.h"

namespace syntropy {
namespace {

constexpr uint64_t kCacheBytes = uint64_t{32} << 20;
constexpr size_t kReadAheadBytes = size_t{2} << 20;
// Not "all": RocksDB would then open a store of one level in a form that has no iterators.
constexpr int kOpenFiles = 256;

/// RocksDB opens a log file of its own in the directory unless it is given one.
class NoLog final : public rocksdb::Logger {
 public:
  using rocksdb::Logger::Logv;
  void Logv(const char*, va_list) override {}
};

Result<rocksdb::Options> inspection_options(const RocksBlockCache& cache) {
  Result<rocksdb::Options> options = rocks_setup({}, cache.cache());
  if (!options.ok()) return options;
  options->env = &store_disk();
  options->max_open_files = kOpenFiles;
  options->create_if_missing = false;
  options->wal_recovery_mode = rocksdb::WALRecoveryMode::kPointInTimeRecovery;
  options->info_log = std::make_shared<NoLog>();
  return options;
}

Result<std::unique_ptr<rocksdb::DB>> open_read_only(const rocksdb::Options& options,
                                                    const std::string& dir) {
  std::unique_ptr<rocksdb::DB> db;
  const rocksdb::Status status = open_database_read_only(options, dir, &db);
  if (status.ok()) return db;
  return explain_open(status, dir);
}

}  // namespace

/// The store's lock, where it has a lock file.
class RocksInspection::Lock {
 public:
  ~Lock() {
    if (file_ != nullptr) (void)store_disk().UnlockFile(file_);
  }

  Status take(const std::string& dir) {
    rocksdb::Env& env = store_disk();
    const std::string path = dir + "/LOCK";
    if (!env.FileExists(path).ok()) return {};
    const rocksdb::Status status = env.LockFile(path, &file_);
    if (status.ok()) return {};
    file_ = nullptr;
    const Status why = explain_lock(status, dir);
    if (!why.is(StatusCode::kUnavailable)) return why;
    return Status::unavailable(std::string(why.message()) +
                               "; stop the node, or check a snapshot of it");
  }

 private:
  rocksdb::FileLock* file_ = nullptr;
};

RocksInspection::RocksInspection() : lock_(std::make_unique<Lock>()) {}
RocksInspection::~RocksInspection() = default;

Result<std::unique_ptr<RocksInspection>> RocksInspection::open(const std::string& dir) {
  rocksdb::Env& env = store_disk();
  std::vector<std::string> names;
  if (!env.GetChildren(dir, &names).ok()) {
    return Status::not_found("there is no directory " + dir + ", or it cannot be read");
  }
  std::unique_ptr<RocksInspection> inspection(new RocksInspection());
  const Status locked = inspection->lock_->take(dir);
  if (!locked.ok()) return locked;
  const Status marked = check_salvage_mark(env, dir);
  if (!marked.ok()) return marked;
  if (!env.FileExists(dir + "/CURRENT").ok()) {
    const std::string trace = find_trace_of_store(names);
    if (trace.empty()) return Status::not_found("there is no store in " + dir);
    return Status::corruption(dir + "/CURRENT is missing, and " + trace +
                              " says that there was a store");
  }

  RocksEngine::Parts parts;
  parts.block_cache = std::make_unique<RocksBlockCache>(kCacheBytes);
  Result<rocksdb::Options> options = inspection_options(*parts.block_cache);
  if (!options.ok()) return options.status();
  LogNumberFilter numbers;
  options->wal_filter = &numbers;
  Result<std::unique_ptr<rocksdb::DB>> db = open_read_only(*options, dir);
  if (!db.ok()) return db.status();
  db->reset();
  const Status judged = inspection->judge_log(dir, numbers.first_log());
  if (!judged.ok()) return judged;

  options->wal_filter = parts.log_filter.get();
  parts.watch = std::make_shared<RocksWatch>(parts.damage);
  db = open_read_only(*options, dir);
  if (!db.ok()) return db.status();
  const Status format = judge_format(**db, dir);
  if (!format.is(StatusCode::kNotFound)) inspection->format_ = format;
  std::vector<rocksdb::LiveFileMetaData> files;
  (*db)->GetLiveFilesMetaData(&files);
  for (const rocksdb::LiveFileMetaData& file : files) {
    inspection->table_files_.push_back({file.db_path + file.name, file.size});
  }
  std::sort(inspection->table_files_.begin(), inspection->table_files_.end(),
            [](const File& a, const File& b) { return a.path < b.path; });
  const Status replayed =
      inspection->replay(dir, std::make_shared<RocksEngine>(std::move(parts), *std::move(db)));
  if (!replayed.ok()) return replayed;
  return inspection;
}

Status RocksInspection::replay(const std::string& dir, std::shared_ptr<Engine> tables) {
  Result<std::unique_ptr<LoggedEngine>> engine = LoggedEngine::open_read_only(
      std::move(tables), segment_files_in(dir, rocksdb::FileSystem::Default()));
  if (!engine.ok()) return engine.status();
  const LogSurvey& survey = (*engine)->survey();
  log_.files += survey.segments;
  log_.records += survey.commits;
  log_.lost_tail = log_.lost_tail || survey.lost_tail;
  log_.damaged_tail = survey.damaged_tail;
  if (log_.damage.ok()) log_.damage = survey.damage;
  log_.breaks_tables = survey.breaks_tables;
  engine_ = *std::move(engine);
  return {};
}

// RocksDB's own log, which older versions wrote.
Status RocksInspection::judge_log(const std::string& dir, uint64_t first_log) {
  Result<std::vector<std::string>> logs = list_logs(store_disk(), dir, first_log);
  if (!logs.ok()) return logs.status();
  Result<WalSurvey> survey = survey_wal(store_disk(), *logs);
  if (!survey.ok()) return survey.status();
  if (survey->records != 0) log_.files = logs->size();
  log_.records = survey->records;
  log_.lost_tail = survey->damaged && !survey->lost_durable;
  if (survey->lost_durable) {
    log_.damage = Status::corruption("the write-ahead log " + survey->damaged_file +
                                     " is damaged: writes that had been synced cannot be read");
  }
  return {};
}

Status RocksInspection::verify(const File& table_file) const {
  Result<rocksdb::Options> options = inspection_options(RocksBlockCache(kCacheBytes));
  if (!options.ok()) return options.status();
  rocksdb::ReadOptions reading;
  reading.readahead_size = kReadAheadBytes;
  const rocksdb::Status status =
      rocksdb::VerifySstFileChecksum(*options, rocksdb::EnvOptions(), reading, table_file.path);
  if (status.ok()) return {};
  return {from_rocks(status).code(), table_file.path + ": " + status.ToString()};
}

bool is_file_of_engine(std::string_view name) {
  constexpr std::string_view kNames[] = {"IDENTITY", "LOCK",           "LOG",
                                         "SALVAGE",  "changes.synced", "lost"};
  return is_store_file(name) || std::ranges::count(kNames, name) != 0 ||
         name.starts_with("OPTIONS-") || name.starts_with("LOG.old.") ||
         name.starts_with("node.records") || name == "node.synced";
}

}  // namespace syntropy
