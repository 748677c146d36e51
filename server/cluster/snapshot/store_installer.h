// StoreInstaller: the follower's side of a snapshot. It goes through these phases, each of which ends when its
// last reply has come:
//
//   1. outline      Learn what the primary has frozen. Give up the log (CommitLog::begin_install()).
//   2. sweep        Only if the store's own sums can't be used: read all of it (store_sweep.h).
//   3. field sums   Compare the sums over the expiry records of fields, by slot.
//   4. index        Copy the index records of the slots whose sums differ (copied_records.h).
//   5. empty slots  Copy all rows of the slots that have none here (row_copy.h).
//   6. rows         Find and copy the other rows that differ.
//   7. closing      Copy all other records. CommitLog::finish_install(), and hand the sums to the trees.
//
// The install ends only if the rows and the index records add up to the sums that the primary has named.
//
// Nothing is durable before the end, and nothing has to be. After a kill the store is still installing, and the
// next installer sweeps it. The sweep also reads around the damaged places of files. Whatever those held is
// copied, and the files are replaced at the end.
//
// Thread safety: as SnapshotInstaller.
#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "server/cluster/snapshot/install_target.h"
#include "server/cluster/snapshot/row_copy.h"
#include "server/cluster/snapshot/snapshot_message.h"
#include "server/cluster/snapshot/snapshot_transfer.h"
#include "server/cluster/snapshot/store_sweep.h"
#include "server/cluster/trees/row_trees.h"

namespace syntropy {

class StoreInstaller final : public SnapshotInstaller {
 public:
  /// If `*is_suspect` is set, the installer clears it and sweeps the store. `target`, `trees` and the flag must
  /// outlive this.
  StoreInstaller(InstallTarget& target, RowTrees& trees, LogPosition position, uint64_t committed,
                 std::atomic<bool>* is_suspect);

  Result<Step> begin() override;
  Result<Step> receive(std::string_view reply) override;
  Result<Step> resume() override;

 private:
  /// kFailed follows any error.
  enum class Phase : uint8_t {
    kOutline,
    kSweep,
    kFieldSums,
    kIndex,
    kEmptySlots,
    kRows,
    kClosing,
    kDone,
    kFailed
  };
  struct Asked {
    InstallRequest request;
    uint64_t check = 0;
  };

  void ask(InstallRequest request);
  void ask_for_records(std::vector<RecordRange> ranges, const SlotRanges& slots);
  void ask_for_rows();
  Result<Step> end_step(Status status);

  Status take(const InstallRequest& request, std::string_view body);
  Status take_outline(std::string_view body);
  Status take_field_sums(const InstallRequest& request, std::string_view body);
  Status take_records(const InstallRequest& request, std::string_view body);
  Status take_rows(std::string_view body);

  Status give_up_log();
  Status next_phase();
  void begin_field_sums();
  void begin_index();
  Status end_index();
  void begin_empty_slots();
  void begin_rows(Phase phase, SlotRanges slots);
  Status begin_closing();
  Status finish();

  InstallTarget& target_;
  RowTrees& trees_;
  const LogPosition position_;
  const uint64_t committed_;  // as in SnapshotStore::install()
  std::atomic<bool>& is_suspect_;
  Phase phase_ = Phase::kOutline;
  std::deque<Asked> asked_;            // without a reply, the oldest first
  std::vector<std::string> requests_;  // for the step under way
  uint64_t records_ = 0;               // received

  SnapshotOutline outline_;
  std::optional<StoreSweep> sweep_;
  std::vector<DamagedFile> damaged_files_;  // that the sweep has read around

  // By slot.
  std::vector<uint64_t> own_field_sums_;
  std::vector<uint64_t> field_sums_;     // the primary's
  std::vector<uint64_t> received_sums_;  // over the records 82 to 85
  SlotRanges copied_slots_;              // whose index records differ

  std::unique_ptr<RowCopy> rows_;
};

}  // namespace syntropy
