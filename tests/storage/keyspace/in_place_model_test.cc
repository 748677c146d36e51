// Changes in place, on a node's own engine. The plain path is a keyspace without a cache, on an engine
// that copies every value.
#include <gtest/gtest.h>
#include <xxhash.h>

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "storage/keyspace/memo/row_memo.h"
#include "storage/keyspace/tick.h"
#include "storage/row/local_keys.h"
#include "storage/row/part_records.h"
#include "storage/row/score.h"
#include "storage/types/cardinality.h"
#include "storage/types/collection_reader.h"
#include "storage/types/list.h"
#include "storage/types/ordered_reader.h"
#include "storage/types/string_reader.h"
#include "tests/storage/keyspace/in_place_store.h"
#include "tests/support/engine_helpers.h"
#include "tests/support/manual_clock.h"
#include "tests/support/memory_disk.h"
#include "tests/support/soak.h"

namespace syntropy {
namespace {

// The rows, the expiry index and the part records.
testing::Pairs data_of(Engine& engine, const EngineSnapshot* snapshot = nullptr) {
  testing::Pairs pairs = testing::scan(engine, {}, {}, snapshot);
  std::erase_if(pairs, [](const auto& pair) { return pair.first.starts_with(meta_key("")); });
  return pairs;
}

class InPlaceModel {
 public:
  struct Shape {
    size_t ordered_elements = 4;
    size_t elements = 60;
    bool has_long_ticks = false;  // so that a tick changes one row many times
    bool is_site = false;
    bool deletes_often = false;  // so that collections are spread again, over their dead parts
    int min_buffer_bits = 18;    // below 16, changes of long rows become patch chains
  };

  InPlaceModel(uint64_t seed, Shape shape) : random_(seed), shape_(shape), disk_(seed, nullptr) {
    reopen();
  }

  void step() {
    clock_.advance_ms(random_.below(3));
    const uint64_t draw = random_.below(100);
    if (draw < 5 && has_chains()) return run_tick_beside_slow_readers();
    if (draw < 75) return run_tick();
    if (draw < 85) return hold_row();
    if (draw < 92) return take_or_check_snapshot();
    if (draw < 94) return fail_log_and_recover();
    if (draw < 97) return compare();
    if (draw < 98) return (void)disk_.engine().flush();
    reopen();
  }

  void compare() {
    EXPECT_TRUE(data_of(disk_.engine()) == data_of(plain_engine_));
    EXPECT_EQ(fast_->keyspace().key_count(0), plain_->keyspace().key_count(0));
    EXPECT_EQ(fast_->keyspace().expiring_count(0), plain_->keyspace().expiring_count(0));
  }
  bool has_chains() const { return shape_.min_buffer_bits < 16; }
  size_t chained_ticks() const { return chained_ticks_; }

 private:
  // A command, which may add what it has read to its answer.
  using Command = std::function<void(Tick&, std::string* answer)>;

  void reopen() {
    reader_.reset();
    long_reader_.reset();
    snapshot_.reset();
    fast_.reset();
    disk_.kill();
    disk_.options().buffer_bytes = uint64_t{1} << (shape_.min_buffer_bits + random_.below(4));
    ASSERT_TRUE(disk_.open().ok());
    // The smaller cache keeps evicting.
    const size_t roomy_bytes = size_t{has_chains() ? 256U : 64U} << 20;
    fast_.emplace(disk_.engine(), clock_, random_.one_in(4) ? size_t{2} << 20 : roomy_bytes,
                  shape_.ordered_elements, shape_.elements);
    plain_.emplace(plain_engine_, clock_, 0, shape_.ordered_elements, shape_.elements);
    if (shape_.is_site) {
      ASSERT_TRUE(fast_->keyspace().become_site().ok());
      ASSERT_TRUE(plain_->keyspace().become_site().ok());
    }
    compare();
  }

  std::string any_key(char type) { return {type, static_cast<char>('0' + random_.below(2))}; }
  std::string any_text(size_t bytes) {
    return std::string(bytes, static_cast<char>('a' + random_.below(26)));
  }

  Command change_of_hash() {
    struct Field {
      std::string name;
      std::string value;
      ElementChange::What what;
      uint64_t expires_at_ms;
    };
    std::vector<Field> fields(1 + random_.below(random_.one_in(8) ? 30 : 2));
    const std::string key = any_key('h');
    for (Field& field : fields) {
      // One of the hashes outgrows its row.
      field = {std::to_string(random_.below(key == "h0" ? 50 : 120)),
               any_text(random_.one_in(2) ? 100 : random_.below(200)),
               random_.one_in(6) ? ElementChange::What::kRemove : ElementChange::What::kPut,
               random_.one_in(400) ? clock_.wall_ms() + 30 : 0};
    }
    return [=](Tick& tick, std::string*) {
      std::vector<ElementChange> changes;
      for (const Field& f : fields) changes.push_back({f.name, f.what, f.value, f.expires_at_ms});
      tick.change_elements(0, key, RowKind::kHash, changes);
    };
  }

  Command change_of_list() {
    return [key = any_key('l'), value = any_text(random_.below(150)), pops = random_.below(9) < 4,
            is_left = random_.one_in(2)](Tick& tick, std::string*) {
      const std::string_view pushed = value;
      List list(tick, 0, key);
      if (pops) return (void)list.pop(1, !is_left);
      list.push(is_left ? ListEnd::kLeft : ListEnd::kRight, {&pushed, 1});
    };
  }

  // The members' names are long, so that the row has an index.
  Command use_of_sorted_set() {
    const auto member = [&] { return std::to_string(random_.below(55)) + std::string(40, 'm'); };
    std::vector<std::string> members(random_.one_in(8) ? 30 : 1);
    std::ranges::generate(members, member);
    const std::string score = encode_score(static_cast<double>(random_.below(30)));
    if (random_.one_in(4)) {
      return [=, removes = members.size() == 1 && random_.one_in(3)](Tick& tick, std::string*) {
        using What = ElementChange::What;
        std::vector<ElementChange> changes;
        for (const std::string& name : members)
          changes.push_back({name, removes ? What::kRemove : What::kPut, score});
        tick.change_elements(0, "z0", RowKind::kSortedSet, changes);
      };
    }
    return [=, from = random_.below(50)](Tick& tick, std::string* answer) {
      const OrderedReader set(tick, 0, "z0", RowKind::kSortedSet);
      answer->append(set.find(members.front()).value_or("none"));
      answer->append(std::to_string(set.rank(score + members.front())));
      for (const std::string& name : set.names(set.all().part(from, 5))) answer->append(name);
    };
  }

  Command change_of_sketch() {
    std::vector<std::string> elements(random_.one_in(12) ? 3000 : 1);
    for (std::string& element : elements) element = std::to_string(random_.next());
    return [elements](Tick& tick, std::string* answer) {
      const std::vector<std::string_view> views(elements.begin(), elements.end());
      (void)observe_elements(tick, 0, "p0", views);
      if (elements.front().back() < '5')
        *answer += std::to_string(*estimate_elements(tick, 0, "p0"));
    };
  }

  Command any_command() {
    if (shape_.deletes_often && random_.one_in(15)) {
      return [key = any_key('h')](Tick& tick, std::string*) { tick.erase(0, key); };
    }
    // Only a sorted set in one row keeps ranks. A model that spreads them early has none.
    const bool has_sorted_set = shape_.ordered_elements >= ElementIndex::kMinElements;
    const uint64_t draw = random_.below(has_sorted_set ? 240 : 200);
    const std::string key = any_key("hsblcpz"[random_.below(has_sorted_set ? 7 : 6)]);
    if (draw >= 200) return use_of_sorted_set();
    if (draw < 60) return change_of_hash();
    if (draw < 100) return change_of_list();
    if (draw < 115) return change_of_sketch();
    if (draw < 130) {
      return [counter = any_key('c')](Tick& tick, std::string*) {
        (void)tick.increment(0, counter, 1);
      };
    }
    if (draw < 150) {
      return [bits = any_key('b'), offset = random_.below(12'000),
              bytes = any_text(1 + random_.below(20))](Tick& tick, std::string*) {
        write_range(tick, 0, bits, offset, bytes);
      };
    }
    if (draw < 160) {
      return
          [string = any_key('s'), value = any_text(random_.one_in(2) ? 3000 : random_.below(300))](
              Tick& tick, std::string*) { tick.put(0, string, RowKind::kString, value, 0); };
    }
    if (draw < 185) {
      return [key, at_ms = random_.one_in(4) ? 0 : clock_.wall_ms() + random_.below(5000)](
                 Tick& tick, std::string*) { tick.set_expiry(0, key, at_ms); };
    }
    if (draw < 186) return [key](Tick& tick, std::string*) { tick.erase(0, key); };
    if (draw < 187 && random_.one_in(4)) return [](Tick& tick, std::string*) { tick.flush_db(0); };
    return [key](Tick& tick, std::string* answer) {
      answer->append(tick.get(0, key).value_or(RowView{}).payload);
      answer->append(std::to_string(tick.key_count(0)));
      answer->append(std::to_string(*estimate_elements(tick, 0, "p0")));
    };
  }

  // Most hints don't suit their key.
  void prefetch_any_keys(Tick& tick) {
    constexpr auto kHints = static_cast<uint64_t>(ElementHint::What::kByte) + 1;
    for (uint64_t keys = hints_.below(8); keys > 0; --keys) {
      const std::string key{"hsblcpz"[hints_.below(7)], hints_.one_in(2) ? '0' : '1'};
      tick.warm(0, key,
                {static_cast<ElementHint::What>(hints_.below(kHints)),
                 std::to_string(hints_.below(120)), hints_.below(16'000)});
    }
    if (!hints_.one_in(8)) tick.prefetch();
  }

  void run_tick() {
    std::vector<std::pair<Command, bool>> commands(1 +
                                                   random_.below(shape_.has_long_ticks ? 40 : 4));
    for (auto& command : commands) command = {any_command(), random_.one_in(10)};
    const auto run_on = [&](InPlaceStore& store) {
      std::string answer;
      EXPECT_TRUE(store.write([&](Tick& tick) {
        for (const auto& [command, is_rolled_back] : commands) {
          // So the plain path never finds a PartialRow.
          &store == &*fast_ ? prefetch_any_keys(tick) : tick.store().rows().overlay().make_whole();
          store.begin(tick);
          command(tick, &answer);
          EXPECT_TRUE(tick.error().ok()) << tick.error().message();
          if (is_rolled_back) tick.rollback_command();
          // The savepoints of the plain path hold each of its rows, so these never change.
          if (shape_.has_long_ticks && &store == &*fast_) tick.release_savepoints();
        }
      }));
      return answer;
    };
    EXPECT_TRUE(run_on(*fast_) == run_on(*plain_));
    chained_ticks_ += disk_.chained_bytes() != 0 ? 1 : 0;
    EXPECT_TRUE(reader_ == nullptr || held_ == held_copy_) << "a row has changed under its reader";
  }

  // Each reader has missed a row before the tick, and hands it to the cache after an eviction.
  void run_tick_beside_slow_readers() {
    RowCache& cache = fast_->keyspace().shared().cache;
    const auto evict_all = [&cache, capacity = cache.capacity()] {
      cache.set_capacity(0);
      cache.set_capacity(capacity);
    };
    evict_all();
    std::vector<std::pair<RowRef, uint32_t>> read;
    for (const auto& [key, value] : testing::scan(disk_.engine(), {}, kRowKeysEnd)) {
      const uint64_t hash = XXH3_64bits(key.data(), key.size());
      read.emplace_back(make_block(hash, key, value), cache.lookup(hash, key).generation);
    }
    run_tick();
    evict_all();
    for (const auto& [row, generation] : read) cache.fill(row, generation);
  }

  void hold_row() {
    reader_ = std::make_unique<Tick>(fast_->keyspace());
    fast_->begin(*reader_);
    held_ = reader_->get(0, any_key("hscp"[random_.below(4)])).value_or(RowView{}).payload;
    held_copy_ = held_;
    reader_->end_shared();
  }

  void take_or_check_snapshot() {
    if (snapshot_ != nullptr) {
      EXPECT_TRUE(data_of(disk_.engine(), snapshot_.get()) == data_then_);
      check_long_reader();
      long_reader_.reset();
      return snapshot_.reset();
    }
    if (!random_.one_in(3)) return;
    snapshot_ = disk_.engine().snapshot();
    long_reader_ = fast_->begin_long_read();
    data_then_ = data_of(plain_engine_);
  }

  // It looks up the keys of then, and those that have come since.
  void check_long_reader() {
    std::map<std::string, std::string> wanted(data_then_.begin(), data_then_.end());
    for (const auto& [key, value] : data_of(plain_engine_)) wanted.try_emplace(key);
    TickRows& rows = long_reader_->store().rows();
    for (const auto& [key, value] : wanted) {
      const RowRef found = is_row_key(key) ? rows.find(0, key).row : rows.record(key);
      ASSERT_TRUE((found ? found->value() : "") == value) << ::testing::PrintToString(key);
    }
  }

  // The new segment has to repeat all that was changed since the last sync.
  void fail_log_and_recover() {
    ASSERT_TRUE(disk_.engine().sync().ok());
    run_tick();
    disk_.log().fail_next_sync(Status::io_error("the disk fails"));
    if (disk_.engine().sync().ok()) return disk_.mend();
    // The tables refuse the write-back, so only the log has these changes.
    disk_.tables().fail_next_write(Status::io_error("the disk fails"));
    EXPECT_FALSE(disk_.engine().recover().ok());
    reader_.reset();
    long_reader_.reset();
    snapshot_.reset();
    fast_.reset();
    disk_.lose_power();
    reopen();
  }

  SeededRandom random_;
  SeededRandom hints_{1};
  const Shape shape_;
  testing::ManualClock clock_;
  testing::MemoryDisk disk_;
  MemoryEngine plain_engine_;
  std::optional<InPlaceStore> fast_;
  std::optional<InPlaceStore> plain_;
  size_t chained_ticks_ = 0;
  std::unique_ptr<Tick> reader_;  // holds `held_`
  std::string_view held_;
  std::string held_copy_;
  std::unique_ptr<EngineSnapshot> snapshot_;
  std::unique_ptr<Tick> long_reader_;  // of the same moment
  testing::Pairs data_then_;
};

void run_model(InPlaceModel::Shape shape, uint64_t seeds, int steps) {
  for (uint64_t seed = 1; seed <= testing::soak_rounds(seeds); ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    InPlaceModel model(seed, shape);
    for (int i = 0; i < steps && !::testing::Test::HasFailure(); ++i) model.step();
    model.compare();
    EXPECT_TRUE(!model.has_chains() || model.chained_ticks() != 0);
    if (::testing::Test::HasFailure()) return;
  }
}

TEST(InPlaceModel, StoresTheSameBytesAsThePlainPath) { run_model({}, 12, 1500); }

// The plain path has a new block for each command, so it never keeps ranks.
TEST(InPlaceModel, KeptRanksGiveTheAnswersOfThePlainPath) {
  run_model({.ordered_elements = 60}, 3, 1500);
}

TEST(InPlaceModel, WorkingCopiesGiveTheBytesOfThePlainPath) {
  run_model({.has_long_ticks = true}, 2, 400);
  run_model({.ordered_elements = 60, .has_long_ticks = true}, 2, 400);
}

TEST(InPlaceModel, WorkingCopiesOfASiteGiveTheBytesOfThePlainPath) {
  run_model({.ordered_elements = 60, .has_long_ticks = true, .is_site = true}, 2, 400);
}

TEST(InPlaceModel, ASiteStoresTheBytesOfThePlainPath) {
  run_model({.is_site = true}, 2, 1000);
  run_model({.elements = 6, .is_site = true, .deletes_often = true}, 2, 1000);
}

TEST(InPlaceModel, PatchChainsGiveTheBytesOfThePlainPath) {
  run_model({.ordered_elements = 60, .min_buffer_bits = 13}, 3, 1500);
  run_model({.has_long_ticks = true, .min_buffer_bits = 14}, 1, 400);
  run_model({.is_site = true, .min_buffer_bits = 13}, 1, 1000);
}

}  // namespace
}  // namespace syntropy
