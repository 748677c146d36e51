#include "server/cluster/trees/store_mender.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "server/system/logger.h"
#include "storage/row/local_keys.h"
#include "storage/row/row.h"

namespace syntropy {
namespace {

using Steady = std::chrono::steady_clock;

constexpr unsigned kSlotsAtOnce = 64;
constexpr std::chrono::seconds kShortestPause{1};
constexpr std::chrono::seconds kLongestPause{300};  // grows up to here while nothing helps
constexpr int kPauseShare = 20;                     // at least so many times an attempt's length

/// Those of the rows in the file; nullopt: it has none.
std::optional<SlotRange> slots_of(const DamagedFile& file) {
  const Result<RowKeyView> first = decode_row_key(file.first_key);
  if (!first.ok()) return std::nullopt;
  const Result<RowKeyView> last = decode_row_key(file.last_key);
  return SlotRange{first->slot, last.ok() ? last->slot : static_cast<uint16_t>(kSlotCount - 1)};
}

}  // namespace

StoreMender::StoreMender(Engine& engine, RowTrees* trees, Peers peers)
    : engine_(engine), trees_(trees), peers_(std::move(peers)) {
  if (trees != nullptr) verifier_.emplace(*trees);
}

void StoreMender::tend() {
  const std::vector<DamagedFile> files = engine_.damaged_files();
  bool more = false;
  for (const DamagedFile& file : files) {
    if (!known_.insert(file.path).second) continue;
    more = true;
    logger().error(
        "{} is damaged; other data is still served: {}. See 'A file is damaged' in "
        "docs/recovering.md",
        file.path, file.error);
  }
  if (files.empty() || trees_ == nullptr) return;
  if (more) {
    const std::lock_guard lock(mutex_);
    found_more_ = true;
  }
  wake_.notify_all();
  if (!thread_.joinable()) thread_ = std::thread([this] { run(); });
}

void StoreMender::stop() {
  {
    const std::lock_guard lock(mutex_);
    stopping_ = true;
  }
  wake_.notify_all();
  if (thread_.joinable()) thread_.join();
}

void StoreMender::run() {
  Steady::duration pause = kShortestPause;
  while (true) {
    const Steady::time_point begun = Steady::now();
    const bool helped = mend() != 0;
    pause = helped ? kShortestPause : std::min<Steady::duration>(2 * pause, kLongestPause);
    const Steady::duration rest = std::max(pause, kPauseShare * (Steady::now() - begun));
    std::unique_lock lock(mutex_);
    wake_.wait_for(lock, rest, [this] { return stopping_ || found_more_; });
    if (stopping_) return;
    if (std::exchange(found_more_, false)) pause = kShortestPause;
  }
}

uint64_t StoreMender::mend() {
  uint64_t done = 0;
  for (const DamagedFile& file : engine_.damaged_files()) done += mend(file);
  if (stopping_ || !engine_.damaged_files().empty()) return done;
  const Status settled = verifier_->settle_adopted();
  if (!settled.ok()) logger().warn("keys have not been recounted yet: {}", settled.message());
  return done;
}

uint64_t StoreMender::mend(const DamagedFile& file) {
  if (file.places == 0) {
    tell(file, "the damage is not limited to single blocks");
    return 0;
  }
  Count count;
  if (const std::optional<SlotRange> slots = slots_of(file)) {
    for (unsigned first = slots->first; first <= slots->last; first += kSlotsAtOnce) {
      const unsigned last = std::min<unsigned>(slots->last, first + kSlotsAtOnce - 1);
      const Status read =
          mend_rows({static_cast<uint16_t>(first), static_cast<uint16_t>(last)}, &count);
      if (stopping_) return count.mended;
      if (read.ok()) continue;
      tell(file, std::string(read.message()));  // of another damaged place, which is known by now
      return count.mended;
    }
  }
  if (count.mended != 0) {
    logger().warn("{}: {} rows were restored from other nodes", file.path, count.mended);
  }
  if (count.wrong_leaves != 0) {
    tell(file, "no other node of the shard has supplied the missing rows");
    return count.mended;
  }
  if (!has_local_records(file)) {
    tell(file, "local records are missing, which no other node has");
    return count.mended;
  }
  // What they have forgotten with it must not be missed again after a crash.
  Status replaced = trees_->save();
  if (replaced.ok()) replaced = engine_.replace_damaged(file, &stopping_);
  if (stopping_) return count.mended;
  if (!replaced.ok()) {
    tell(file, std::string(replaced.message()));
    return count.mended;
  }
  logger().warn("{} is replaced, and nothing is missing", file.path);
  return count.mended + 1;
}

// What hinders, once.
void StoreMender::tell(const DamagedFile& file, const std::string& obstacle) {
  std::string& told = hinders_[file.path];
  if (std::exchange(told, obstacle) == obstacle) return;
  logger().warn("{} can't be replaced yet: {}", file.path, obstacle);
}

Status StoreMender::mend_rows(const SlotRange& range, Count* count) {
  Result<TreeVerdict> verdict = verifier_->verify(range);
  if (!verdict.ok()) return verdict.status();
  if (verdict->wrong_leaves.empty()) return {};
  for (const TreeLeaf& leaf : verdict->wrong_leaves) {
    if (stopping_) return {};
    mend_leaf(leaf, count);
  }
  verdict = verifier_->verify(range);
  if (!verdict.ok()) return verdict.status();
  count->wrong_leaves += verdict->wrong_leaves.size();
  return {};
}

void StoreMender::mend_leaf(const TreeLeaf& leaf, Count* count) {
  for (const std::string& peer : peers_.list()) {
    const Result<std::vector<ReconcileRow>> rows = peers_.rows_of(peer, leaf);
    Result<MendedLeaf> mended =
        rows.ok() ? verifier_->mend_leaf(leaf, *rows) : Result<MendedLeaf>(rows.status());
    if (mended.ok()) {
      count->mended += mended->rows;
      if (mended->left == 0) return;
      const Status adopted = verifier_->adopt_leaf(leaf, *rows);
      if (adopted.ok()) return;
      // A primary has replaced nothing that it couldn't read.
      if (!adopted.is(StatusCode::kUnavailable)) mended = adopted;
    }
    if (!mended.ok()) {
      logger().debug("cannot repair rows from {}: {}", peer, mended.status().message());
    }
  }
}

// Nobody else has those.
bool StoreMender::has_local_records(const DamagedFile& file) const {
  if (is_row_key(file.last_key)) return true;
  const std::string begin = std::max(file.first_key, std::string(kRowKeysEnd));
  const std::unique_ptr<EngineSnapshot> now = engine_.snapshot();
  const auto record = engine_.iterate(begin, file.last_key + '\0', now.get());
  for (record->seek(begin); record->valid(); record->next()) {
  }
  return record->status().ok();
}

}  // namespace syntropy
