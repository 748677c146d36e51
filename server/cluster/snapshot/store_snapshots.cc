#include "server/cluster/snapshot/store_snapshots.h"

#include <cassert>
#include <deque>
#include <optional>
#include <utility>

#include "merkle/reconciler.h"
#include "server/cluster/snapshot/snapshot_message.h"
#include "server/cluster/snapshot/store_installer.h"
#include "server/cluster/snapshot/store_source.h"
#include "server/cluster/trees/frozen_tree_rows.h"

namespace syntropy {
namespace {

// A reconcile session that moves no row. It needs no proof: if a side has lost rows, the last passes compare
// the rows that can be read, and no others could be set aside.
class DifferenceListing final : public SnapshotInstaller, private DifferenceListener {
 public:
  DifferenceListing(InstallTarget& target, RowTrees& trees, SnapshotStore::RowListener listener)
      : target_(target), trees_(trees), listener_(std::move(listener)) {}

  Result<Step> begin() override {
    if (target_.member().state().is_installing) return Step{.is_done = true};
    Result<RowTrees::Frozen> frozen = trees_.freeze(SlotRanges::all(), {});
    if (!frozen.ok()) return frozen.status();
    rows_.emplace(target_.keyspace(), trees_, *std::move(frozen), nullptr);
    DifferenceListener* const listener = this;
    reconciler_.emplace(&*rows_, ReconcileOptions{.tagged_fetches = true}, listener);
    return next_step();
  }

  Result<Step> receive(std::string_view reply) override {
    if (checks_.empty())
      return Status::corruption("a reply of a snapshot that nobody has asked for");
    const Result<std::string> body = unseal_snapshot_reply(reply, checks_.front());
    if (!body.ok()) return body.status();
    checks_.pop_front();
    const ReadAroundDamage around;
    const Status received = reconciler_->receive(*body);
    rows_->rest();
    if (!received.ok()) return received;
    return next_step();
  }

  Result<Step> resume() override { return Status::invalid_argument("a listing is never busy"); }

 private:
  Result<Step> next_step() {
    Step step{.is_done = reconciler_->done()};
    for (std::string& request : reconciler_->take_requests()) {
      step.requests.push_back(
          encode_install_request({InstallRequest::Kind::kRows, std::move(request)}));
      checks_.push_back(check_of_request(step.requests.back()));
    }
    if (checks_.empty() != step.is_done)
      return Status::corruption("the replies of a snapshot don't lead to its end");
    return step;
  }

  void on_difference(DifferenceKind kind, std::string_view row_key) override {
    listener_(row_key, kind != DifferenceKind::kMissingHere);
  }
  void on_begin_anew() override {}

  InstallTarget& target_;
  RowTrees& trees_;
  const SnapshotStore::RowListener listener_;
  std::optional<FrozenTreeRows> rows_;
  std::optional<Reconciler> reconciler_;
  std::deque<uint64_t> checks_;  // of the requests without a reply
};

}  // namespace

Result<std::unique_ptr<SnapshotSource>> StoreSnapshots::freeze() {
  return StoreSource::freeze(target_.keyspace(), trees_);
}

std::unique_ptr<SnapshotInstaller> StoreSnapshots::install(const LogPosition& position,
                                                           uint64_t committed) {
  return std::make_unique<StoreInstaller>(target_, trees_, position, committed, &is_suspect_);
}

std::unique_ptr<SnapshotInstaller> StoreSnapshots::list_differences(const LogPosition& /*position*/,
                                                                    RowListener listener) {
  return std::make_unique<DifferenceListing>(target_, trees_, std::move(listener));
}

}  // namespace syntropy
