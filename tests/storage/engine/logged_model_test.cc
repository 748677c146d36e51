// The log, the dirty set and the write-back on a disk in memory, against a map.
#include <gtest/gtest.h>
#include <xxhash.h>

#include <algorithm>
#include <array>
#include <deque>
#include <map>

#include "storage/engine/logged/logged_engine.h"
#include "storage/engine/wal/commit_cursor.h"
#include "tests/storage/engine/logged_contents.h"
#include "tests/support/memory_disk.h"
#include "tests/support/soak.h"

namespace syntropy {
namespace {

using testing::Contents;
using testing::contents_of;
using testing::kPage;
using testing::MemoryDisk;
using testing::repeats;

constexpr std::string_view kLongRowPrefix = "aa";

// A long row begins with its lease, a number of four digits. It is dead once that is below the watermark.
struct LeaseFilter final : PurgeFilter {
  bool may_drop(std::string_view key, std::string_view value) const override {
    return key.starts_with(kLongRowPrefix) && value.substr(0, 4) < std::to_string(watermark);
  }
  int watermark = 1000;
};

// Random batches, with every state that the store has had since it was last durable.
class LoggedModel {
 public:
  LoggedModel(uint64_t seed, bool has_long_rows)
      : random_(seed), disk_(seed, &leases_), has_long_rows_(has_long_rows) {
    disk_.options().backlog_bytes = random_.below(2) * 50'000;
    disk_.log().let_removed_files_return();
  }

  size_t chained_writes() const { return chained_writes_; }

  // The process may end in the middle of it.
  void step() {
    if (random_.one_in(60)) disk_.plan_end_after(random_.below(random_.one_in(3) ? 20 : 3));
    act();
    if (disk_.has_passed_end()) crash(random_.one_in(2));
    disk_.plan_end_after(std::nullopt);
  }

 private:
  Engine& engine() { return disk_.engine(); }

  void act() {
    const uint64_t draw = random_.below(200);
    if (has_long_rows_ && draw < 3) return renew_leases();
    if (has_long_rows_ && draw < 12) return (void)disk_.tables().compact({}, {});
    if (has_long_rows_ && draw < 110) return write_long_rows();
    if (draw < 150) return write();
    if (draw < 160) return note_durable(engine().sync());
    if (draw < 170) return read();
    if (draw < 178) return take_or_check_snapshot();
    if (draw < 180) return note_durable(engine().flush());
    if (draw < 186) return plant_fault();
    if (draw < 195) return recover();
    if (draw == 199) close();
    crash(draw < 197);
  }

  void close() {
    if (random_.one_in(2)) disk_.plan_end_after(random_.below(20));
    note_durable(engine().close());
  }

  std::string any_long_key() {
    return std::string(kLongRowPrefix) + std::to_string(random_.below(8));
  }

  // Rows and local records, some of which differ only behind the first 16 bytes.
  std::string any_key(bool may_be_long = true) {
    if (has_long_rows_ && may_be_long && random_.one_in(2)) return any_long_key();
    const char* const prefixes[] = {"a", "a long common beginning ", "\x81", kPage};
    return prefixes[random_.below(4)] + std::to_string(random_.below(25));
  }

  void write() {
    Contents next = states_.back();
    const std::unique_ptr<EngineBatch> batch = engine().new_batch();
    for (uint64_t changes = 1 + random_.below(4); changes > 0; --changes) {
      const std::string key = any_key(/*may_be_long=*/false);
      const PriorValue prior = next.contains(key) ? PriorValue::kSimilar : PriorValue::kAbsent;
      std::string value = next[key];
      value.replace(random_.below(value.size() + 1), random_.below(value.size() > 300 ? 99 : 9),
                    std::to_string(random_.next()));
      // Such a commit is compressed.
      if (key.starts_with(kPage) && random_.one_in(3)) value = value.substr(0, 99) + repeats(600);
      const RowRef block = RowBlock::make(XXH3_64bits(key.data(), key.size()), key, value);
      if (random_.one_in(4)) {
        batch->erase_block(block, prior);
        next.erase(key);
      } else {
        batch->put_block(block, prior);
        next[key] = value;
      }
    }
    commit(*batch, std::move(next));
  }

  bool commit(EngineBatch& batch, Contents next) {
    if (!engine().write(batch).ok()) return false;
    states_.push_back(std::move(next));
    if (engine().health().ok() && !disk_.has_passed_end()) acknowledged_ = states_.size() - 1;
    return true;
  }

  // Many changes are of one byte with two values, so a row often returns to a former value.
  Splice any_splice(size_t value_bytes) {
    static constexpr std::string_view kBytes = "xyxyxyxyxy0123456789012345678901234567890123456789";
    if (random_.one_in(2)) return {100, 1, kBytes.substr(random_.below(2), 1)};
    return {4 + random_.below(value_bytes - 50), random_.below(40),
            kBytes.substr(random_.below(10), random_.below(40))};
  }

  void write_long_rows() {
    std::map<std::string, Splice> splices;
    for (uint64_t changes = 1 + random_.below(3); changes > 0; --changes) {
      const std::string key = any_long_key();
      const auto found = states_.back().find(key);
      if (found == states_.back().end() || random_.one_in(100)) return replace_long_row(key);
      splices[key] = any_splice(found->second.size());
    }
    splice_long_rows(splices);
  }

  void replace_long_row(const std::string& key) {
    Contents next = states_.back();
    const std::unique_ptr<EngineBatch> batch = engine().new_batch();
    next[key] = std::to_string(leases_.watermark) + repeats(2100 + random_.below(500));
    batch->put(key, next[key]);
    if (random_.one_in(4)) {
      batch->erase(key);
      next.erase(key);
    }
    if (commit(*batch, std::move(next))) cache_.erase(key);
  }

  // As a tick does it, with the row cache.
  bool splice_long_rows(const std::map<std::string, Splice>& splices) {
    Contents next = states_.back();
    const std::unique_ptr<EngineBatch> batch = engine().new_batch();
    std::deque<BlockChange> changes;
    for (const auto& [key, splice] : splices) {
      RowRef& cached = cache_[key];
      if (!cached || random_.one_in(30))
        cached = RowBlock::make(XXH3_64bits(key.data(), key.size()), key, next[key]);
      EXPECT_TRUE(cached->value() == next[key]);
      cached->set_cached(RowBlock::Cached::kHidden);
      next[key].replace(splice.offset, splice.dropped, splice.added);
      changes.push_back({.base = cached,
                         .current = random_.one_in(4) ? cached->make_spliced({&splice, 1})
                                                      : cached->make_partial({&splice, 1}),
                         .is_base_kept = !random_.one_in(30)});
      batch->replace_block(&changes.back(), PriorValue::kSimilar);
    }
    if (!commit(*batch, std::move(next))) return false;
    for (const BlockChange& change : changes) {
      cache_[std::string(change.current->key())] = change.current;
      chained_writes_ += change.current->log_number() == kChainedNumber ? 1 : 0;
    }
    return true;
  }

  // Afterwards, all that the tables have of the long rows looks dead.
  void renew_leases() {
    const std::string lease = std::to_string(leases_.watermark + 1);
    std::map<std::string, Splice> splices;
    for (const auto& [key, value] : states_.back()) {
      if (key.starts_with(kLongRowPrefix)) splices[key] = {0, lease.size(), lease};
    }
    if (!splice_long_rows(splices)) return;
    const Status synced = engine().sync();
    note_durable(synced);
    if (!synced.ok() || disk_.has_passed_end()) return;
    for (auto& [snapshot, then] : snapshots_) snapshot.reset();
    ++leases_.watermark;
  }

  void read() {
    const Contents& now = states_.back();
    const std::string from = any_key();
    const std::string to = std::max(from, any_key());
    const auto found = now.find(from);
    EXPECT_EQ(testing::get(engine(), from),
              found == now.end() ? std::nullopt : std::optional(found->second));
    testing::Pairs scanned = testing::scan(engine(), from, to);
    std::erase_if(scanned, [](const auto& pair) { return is_engine_record(pair.first); });
    EXPECT_EQ(scanned, testing::Pairs(now.lower_bound(from), now.lower_bound(to)));
    seek_around(now);
  }

  // An iterator reads ahead, and a seek leaves that behind.
  void seek_around(const Contents& now) {
    const std::unique_ptr<EngineIterator> at = engine().iterate({}, "b", nullptr);
    const auto end = now.lower_bound("b");
    for (int seeks = 0; seeks < 3; ++seeks) {
      const std::string from = std::min<std::string>(any_key(), "b");
      at->seek(from);
      auto wanted = now.lower_bound(from);
      for (uint64_t left = random_.below(9); left != 0 && wanted != end; --left, ++wanted) {
        ASSERT_TRUE(at->valid());
        ASSERT_EQ(at->key(), wanted->first);
        EXPECT_EQ(at->value(), wanted->second);
        at->next();
      }
      EXPECT_EQ(at->valid(), wanted != end);
    }
  }

  void take_or_check_snapshot() {
    auto& [snapshot, then] = snapshots_[random_.below(snapshots_.size())];
    if (snapshot != nullptr) {
      EXPECT_EQ(contents_of(engine(), snapshot.get()), then);
      const std::string key = any_key();
      std::string value;
      EXPECT_EQ(engine().get_at(*snapshot, key, &value).ok(), then.contains(key));
      EXPECT_TRUE(!then.contains(key) || then[key] == value);
    }
    snapshot = random_.one_in(4) ? nullptr : engine().snapshot();
    then = states_.back();
  }

  void plant_fault() {
    const Status error = Status::io_error("the disk fails");
    const uint64_t draw = random_.below(4);
    if (draw == 0) disk_.log().fail_next_append(error);
    if (draw == 1) disk_.log().fail_next_sync(error);
    if (draw == 2) disk_.log().fail_next_create(error);
    disk_.maybe_fail_tables(error);
  }

  void recover() {
    if (!engine().health().ok()) note_durable(engine().recover());
  }

  void note_durable(const Status& outcome) {
    if (!outcome.ok() || disk_.has_passed_end()) return;
    states_.erase(states_.begin(), states_.end() - 1);
    acknowledged_ = 0;
  }

  // As an archive does it.
  void read_whole_log() {
    const LogState state = engine().log()->state();
    const Status read = for_each_commit(*engine().log(), state.begin, state.end,
                                        [](const LogCommit&) { return Status(); });
    EXPECT_TRUE(read.ok()) << read.message();
  }

  void crash(bool keeps_power) {
    for (auto& [snapshot, then] : snapshots_) snapshot.reset();
    cache_.clear();
    do {
      keeps_power ? disk_.kill() : disk_.lose_power();
      if (has_long_rows_) (void)disk_.tables().compact({}, {});
      if (random_.one_in(4)) disk_.plan_end_after(random_.below(8));
      const Status opened = disk_.open();
      ASSERT_TRUE(opened.ok()) << opened.message();
      EXPECT_TRUE(!keeps_power || !engine().stats().has_damaged_log);
    } while (disk_.has_passed_end());
    disk_.plan_end_after(std::nullopt);
    read_whole_log();
    const Contents found = contents_of(engine());
    const auto oldest = states_.begin() + static_cast<ptrdiff_t>(keeps_power ? acknowledged_ : 0);
    EXPECT_NE(std::find(oldest, states_.end(), found), states_.end())
        << "the store is no prefix of the writes, or one that is too short";
    states_ = {found};
    acknowledged_ = 0;
  }

  SeededRandom random_;
  LeaseFilter leases_;
  MemoryDisk disk_;
  const bool has_long_rows_;
  std::map<std::string, RowRef> cache_;  // of long rows
  size_t chained_writes_ = 0;
  std::vector<Contents> states_{1};  // the first one is durable
  size_t acknowledged_ = 0;          // the state of the last write that survives the process
  std::array<std::pair<std::unique_ptr<EngineSnapshot>, Contents>, 3> snapshots_;
};

TEST(LoggedEngineModel, AgreesWithAMapOverFaultsAndCrashes) {
  for (uint64_t seed = 1; seed <= testing::soak_rounds(40) && !HasFailure(); ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    LoggedModel model(seed, /*has_long_rows=*/false);
    for (int i = 0; i < 2000 && !HasFailure(); ++i) model.step();
  }
}

TEST(LoggedEngineModel, PatchChainsAgreeWithAMapOverFaultsCrashesAndPurges) {
  size_t chained_writes = 0;
  for (uint64_t seed = 1; seed <= testing::soak_rounds(40) && !HasFailure(); ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    LoggedModel model(seed, /*has_long_rows=*/true);
    for (int i = 0; i < 2000 && !HasFailure(); ++i) model.step();
    chained_writes += model.chained_writes();
  }
  EXPECT_GT(chained_writes, 200 * testing::soak_rounds(40));
}

}  // namespace
}  // namespace syntropy
