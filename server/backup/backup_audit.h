// BackupAudit: finds out whether a folder still has what its archiver has written. A write that succeeds
// doesn't show that: the file may have lost its name, and the files before it may be gone.
//
// Every few seconds a *round* runs on a thread of its own, so a slow listing doesn't hold up the archive.
//   1. It looks at each file that the newest moment needs: it reads the small ones, and asks for the sizes of
//      the large ones.
//   2. It does the same for some files of older moments, in turn.
//   3. It reads on in the large files, and checks their checksums. This *scrub* is slow, because a read from a
//      bucket costs money.
// A file that can't be read in three rounds in a row counts as damaged.
//
// Thread safety: one thread.
#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <future>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "server/backup/backup_folder.h"
#include "server/backup/backup_source.h"

namespace syntropy {

class BackupAudit {
 public:
  struct Pace {
    uint64_t pause_ms = 0;       // between two rounds, at least
    int64_t scrubbed_bytes = 0;  // in one round
  };
  static constexpr Pace kFolderPace = {2000, int64_t{2} << 20};
  static constexpr Pace kBucketPace = {5000, int64_t{160} << 10};

  struct Finding {
    Status why;  // kCorruption; it names the file
    BackupLoss loss = BackupLoss::kNewest;
  };

  /// Touches nothing yet. `pace`: unset for kFolderPace or kBucketPace.
  explicit BackupAudit(BackupLocation location, std::optional<Pace> pace = {});
  /// Ends the round that is under way.
  ~BackupAudit();
  BackupAudit(const BackupAudit&) = delete;
  BackupAudit& operator=(const BackupAudit&) = delete;

  /// Begins a round if one is due, or returns what the last one has found. It never waits, and reports a damaged
  /// older backup once. `folder` is the writer's, at the same location. It must outlive this, and have a backup.
  std::optional<Finding> tend(const BackupFolder& folder);
  /// How many rounds have ended.
  uint64_t rounds() const { return rounds_; }

 private:
  struct Plan {
    std::string cipher_header;
    std::vector<NeededFile> newest = {};
    std::vector<NeededFile> older = {};
  };
  struct Fault {
    Status why;                           // ok: the round has found nothing
    std::optional<NeededFile> file = {};  // unset: all backups need it
  };

  Plan plan(const BackupFolder& folder) const;
  std::optional<Finding> finding_of(const Fault& fault, const BackupCatalog& catalog);
  // On the round's thread.
  Fault run_round(const Plan& plan);
  Status check_cipher_header(const std::string& expected);
  Status check_presence(const NeededFile& needed);
  Fault scrub(const Plan& plan);
  BlockFile in_own_store(BlockFile file) const;

  BackupLocation location_;
  const Pace pace_;
  std::atomic<bool> is_ending_ = false;
  std::set<uint64_t> reported_;  // numbers of older backups
  uint64_t began_ms_ = 0;        // steady: of the last round
  uint64_t due_ms_ = 0;          // steady
  uint64_t rounds_ = 0;
  int unreadable_rounds_ = 0;  // in a row

  // While a round is under way, these are its thread's.
  std::unique_ptr<BackupStore> store_;  // null before the first round
  size_t next_older_ = 0;               // an index into Plan::older
  std::deque<NeededFile> unscrubbed_;   // the large files that the present pass has yet to finish
  std::optional<BlockReader> reader_;   // of the first of them; unset: it isn't open
  int64_t credit_bytes_ = 0;  // negative after a block that was larger than a round's share

  std::future<Fault> round_;
};

}  // namespace syntropy
