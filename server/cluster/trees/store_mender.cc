#include "server/cluster/trees/store_mender.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "server/cluster/trees/mend_index.h"
#include "server/system/logger.h"
#include "storage/engine/commit_log.h"
#include "storage/row/local_keys.h"
#include "storage/row/part_records.h"
#include "storage/row/row.h"

namespace syntropy {
namespace {

using Steady = std::chrono::steady_clock;

constexpr unsigned kSlotsAtOnce = 64;
constexpr std::chrono::seconds kShortestPause{1};
constexpr std::chrono::seconds kLongestPause{300};  // grows up to here while nothing helps
constexpr int kPauseShare = 20;                     // at least so many times an attempt's length
constexpr uint64_t kAttemptsUntilStuck = 3;
constexpr std::chrono::minutes kColdSaveInterval{5};

std::string index_records_end() { return std::string(1, kPartExpiryPrefix); }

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
  if (trees == nullptr) return;
  verifier_.emplace(*trees);
  cold_.emplace(*trees);
}

void StoreMender::tend(uint64_t now_ms, uint64_t cold_interval_ms) {
  const bool was_mended_by_hand =
      std::exchange(is_mended_by_hand_, mends_by_hand_.exchange(0) != 0);
  bool has_news = was_mended_by_hand && !is_mended_by_hand_;
  for (const DamagedFile& file : engine_.damaged_files()) {
    if (!known_.insert(file.path).second) continue;
    has_news = true;
    logger().error(
        "{} is damaged; other data is still served: {}. See 'A file is damaged' in "
        "docs/recovering.md",
        file.path, file.error);
  }
  if (trees_ == nullptr) return;
  {
    const std::lock_guard lock(mutex_);
    const uint64_t positions = cold_pace_.begin(now_ms, cold_interval_ms);
    if (stopping_ || (!has_news && positions == 0)) return;
    has_news_ = has_news_ || has_news;
    if (positions != 0) cold_positions_ = positions;
  }
  wake_.notify_all();
  if (!thread_.joinable()) thread_ = std::thread([this] { run(); });
}

void StoreMender::stop() {
  {
    const std::lock_guard lock(mutex_);
    if (stopping_.exchange(true)) return;
  }
  wake_.notify_all();
  if (thread_.joinable()) thread_.join();
  // After a failure the next start only checks some rows again.
  if (cold_) (void)cold_->save();
}

StoreMenderStats StoreMender::stats() const {
  return {cold_ ? cold_->stats() : ColdCheckStats(), wrong_slot_count_, mended_records_,
          failed_attempts_ >= kAttemptsUntilStuck};
}

void StoreMender::run() {
  Steady::duration pause = kShortestPause;
  std::optional<Steady::time_point> attempt_at;  // nullopt: nothing has been wrong so far
  const auto is_called = [this] { return stopping_ || has_news_ || cold_positions_ != 0; };
  while (true) {
    std::unique_lock lock(mutex_);
    if (attempt_at) {
      wake_.wait_until(lock, *attempt_at, is_called);
    } else {
      wake_.wait(lock, is_called);
    }
    if (stopping_) return;
    const uint64_t cold_positions = std::exchange(cold_positions_, 0);
    const bool has_news = std::exchange(has_news_, false);
    lock.unlock();

    const size_t wrong_slots = wrong_slots_.size();
    if (cold_positions != 0) run_cold_step(cold_positions);
    const Steady::time_point begun = Steady::now();
    if (has_news || wrong_slots_.size() > wrong_slots) {
      pause = kShortestPause;
    } else if (!attempt_at || begun < *attempt_at) {
      continue;
    }
    const bool helped = mend() != 0;
    pause = helped ? kShortestPause : std::min<Steady::duration>(2 * pause, kLongestPause);
    const Steady::time_point ended = Steady::now();
    attempt_at = ended + std::max(pause, kPauseShare * (ended - begun));
  }
}

void StoreMender::run_cold_step(uint64_t max_positions) {
  const Steady::time_point begun = Steady::now();
  const uint64_t positions = check_cold(max_positions);
  const Steady::time_point ended = Steady::now();
  if (!cold_saved_at_ || ended - *cold_saved_at_ >= kColdSaveInterval) {
    // A degraded engine is told of elsewhere, and the next step tries again.
    if (engine_.health().ok() && cold_->save().ok()) cold_saved_at_ = ended;
  }
  const auto took = std::chrono::duration_cast<std::chrono::milliseconds>(ended - begun);
  const std::lock_guard lock(mutex_);
  // A step that met stale slots rests as long as if it had checked them.
  cold_pace_.finish(positions != 0 ? positions : max_positions,
                    static_cast<uint64_t>(took.count()));
}

uint64_t StoreMender::check_cold(uint64_t max_positions) {
  const Result<ColdCheck::Step> step = cold_->step(max_positions);
  if (!step.ok()) return 0;
  for (const uint16_t slot : step->wrong_slots) wrong_slots_.try_emplace(slot, false);
  wrong_slot_count_ = wrong_slots_.size();
  return step->positions;
}

uint64_t StoreMender::mend() {
  has_silent_peer_ = false;
  uint64_t done = 0;
  for (const DamagedFile& file : engine_.damaged_files()) done += mend(file);
  done += mend_wrong_slots();
  if (!stopping_)
    end_attempt(done == 0 && (!engine_.damaged_files().empty() || !wrong_slots_.empty()));
  return done;
}

void StoreMender::end_attempt(bool has_failed) {
  // The trees are stale during an install, which replaces what is damaged by itself.
  if (const CommitLog* const log = engine_.log(); log != nullptr && log->state().is_installing)
    has_failed = false;
  failed_attempts_ = has_failed ? failed_attempts_ + 1 : 0;
  // A peer that is away, or can't read its own copy, may need this node's rows. An install would hide them.
  const bool is_hopeless = has_failed && !has_silent_peer_ && !peers_.list().empty();
  hopeless_attempts_ = is_hopeless ? hopeless_attempts_ + 1 : 0;
  if (hopeless_attempts_ < kAttemptsUntilStuck || !peers_.replace_store) return;
  // The pauses go on growing, so the next request comes later.
  hopeless_attempts_ = 0;
  logger().warn("the damage can't be repaired record by record, so this node asks for a snapshot");
  peers_.replace_store();
}

uint64_t StoreMender::mend(const DamagedFile& file) {
  if (file.places == 0) {
    tell(file, "the damage is not limited to single blocks");
    return 0;
  }
  Count count;
  const Status read = mend_slots_of(file, &count);
  if (stopping_) return count.mended;
  if (count.mended != 0) {
    logger().warn("{}: {} rows were restored from other nodes", file.path, count.mended);
  }
  if (!read.ok()) {
    tell(file, std::string(read.message()));
    return count.mended;
  }
  if (count.wrong != 0) {
    tell(file, "no other node of the shard has supplied the missing rows");
    return count.mended;
  }
  if (!has_local_records(file)) {
    tell(file, "local records are missing, which no other node has");
    return count.mended;
  }
  // The trees may have summed up an index anew, around the damage.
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

Status StoreMender::mend_slots_of(const DamagedFile& file, Count* count) {
  if (const std::optional<SlotRange> slots = slots_of(file)) {
    for (unsigned first = slots->first; first <= slots->last && !stopping_; first += kSlotsAtOnce) {
      const unsigned last = std::min<unsigned>(slots->last, first + kSlotsAtOnce - 1);
      Status read = mend_slots({static_cast<uint16_t>(first), static_cast<uint16_t>(last)}, count);
      if (!read.ok()) return read;
    }
  }
  if (file.last_key < kPartRecordsBegin || file.first_key >= index_records_end()) return {};
  const Result<std::vector<uint16_t>> slots = find_wrong_indexes(*trees_, {0, kSlotCount - 1});
  if (!slots.ok()) return slots.status();
  for (const uint16_t slot : *slots) {
    if (stopping_) break;
    if (Status read = mend_slots({slot, slot}, count); !read.ok()) return read;
  }
  return {};
}

uint64_t StoreMender::mend_wrong_slots() {
  uint64_t done = 0;
  for (auto at = wrong_slots_.begin(); at != wrong_slots_.end() && !stopping_;) {
    auto& [slot, was_told] = *at;
    Count count;
    const Status read = mend_slots({slot, slot}, &count);
    done += count.mended;
    if (count.mended != 0) {
      logger().warn("slot {}: {} damaged or lost records were restored from other nodes", slot,
                    count.mended);
    }
    if (read.ok() && count.wrong == 0 && !stopping_) {
      at = wrong_slots_.erase(at);
      ++done;
      continue;
    }
    if (!std::exchange(was_told, true) && !stopping_) {
      logger().error(
          "slot {} has records that are not what was written: {}. See 'A file is damaged' in "
          "docs/recovering.md",
          slot, read.ok() ? "no other node has supplied the right ones" : read.message());
    }
    ++at;
  }
  wrong_slot_count_ = wrong_slots_.size();
  return done;
}

// What hinders, once.
void StoreMender::tell(const DamagedFile& file, const std::string& obstacle) {
  std::string& told = hinders_[file.path];
  if (std::exchange(told, obstacle) == obstacle) return;
  logger().warn("{} can't be replaced yet: {}", file.path, obstacle);
}

Status StoreMender::mend_slots(const SlotRange& range, Count* count) {
  const uint64_t mended_before = count->mended;
  Result<TreeVerdict> verdict = verifier_->verify(range);
  // The index of a slot is judged only once the slot's rows are right.
  if (verdict.ok() && !verdict->wrong_leaves.empty()) {
    for (const TreeLeaf& leaf : verdict->wrong_leaves) {
      if (!stopping_) mend_leaf(leaf, count);
    }
    verdict = verifier_->verify(range);
  }
  if (verdict.ok() && !verdict->wrong_indexes.empty()) {
    for (const uint16_t slot : verdict->wrong_indexes) {
      if (!stopping_) mend_index(slot, count);
    }
    verdict = verifier_->verify(range);
  }
  mended_records_ += count->mended - mended_before;
  if (!verdict.ok()) return verdict.status();
  count->wrong += verdict->wrong_leaves.size() + verdict->wrong_indexes.size();
  // A row that has a patch chain in the log can be mended only after a write-back.
  const bool may_need_write_back = !verdict->wrong_leaves.empty() && !peers_.list().empty();
  return count->mended != mended_before || may_need_write_back ? engine_.flush() : Status();
}

void StoreMender::mend_leaf(const TreeLeaf& leaf, Count* count) {
  for (const std::string& peer : peers_.list()) {
    const Result<std::vector<ReconcileRow>> rows = peers_.rows_of(peer, leaf);
    has_silent_peer_ = has_silent_peer_ || !rows.ok();
    const Result<MendedLeaf> mended =
        rows.ok() ? verifier_->mend_leaf(leaf, *rows) : Result<MendedLeaf>(rows.status());
    if (mended.ok()) {
      count->mended += mended->rows;
      if (mended->left == 0) return;
    } else {
      logger().debug("cannot repair rows from {}: {}", peer, mended.status().message());
    }
  }
}

void StoreMender::mend_index(uint16_t slot, Count* count) {
  for (const std::string& peer : peers_.list()) {
    const Result<std::vector<ReconcileRow>> records = peers_.index_of(peer, slot);
    has_silent_peer_ = has_silent_peer_ || !records.ok();
    const Result<uint64_t> mended = records.ok() ? mend_slot_index(*trees_, slot, *records)
                                                 : Result<uint64_t>(records.status());
    if (mended.ok()) {
      count->mended += *mended;
      return;
    }
    logger().debug("cannot repair an index from {}: {}", peer, mended.status().message());
  }
  if (trees_->keyspace().is_follower()) return;
  const Status rebuilt = rebuild_slot_index(*trees_, slot);
  if (!rebuilt.ok())
    logger().debug("cannot rebuild the index of slot {}: {}", slot, rebuilt.message());
}

// Whether the file's records can be read that the trees know nothing of.
bool StoreMender::has_local_records(const DamagedFile& file) const {
  const std::unique_ptr<EngineSnapshot> now = engine_.snapshot();
  const auto can_read = [&](const std::string& from, const std::string& to) {
    const std::string begin = std::max(file.first_key, from);
    const std::string end = std::min(file.last_key + '\0', to);
    if (begin >= end) return true;
    const auto record = engine_.iterate(begin, end, now.get());
    for (record->seek(begin); record->valid(); record->next()) {
    }
    return record->status().ok();
  };
  return can_read(kRowKeysEnd, kPartRecordsBegin) && can_read(index_records_end(), "\xFF");
}

}  // namespace syntropy
