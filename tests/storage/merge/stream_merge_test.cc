// Streams at two linked sites that write apart.
#include <gmock/gmock.h>

#include <set>

#include "storage/merge/row_purger.h"
#include "storage/types/streams/stream.h"
#include "storage/types/streams/stream_import.h"
#include "tests/storage/merge/merging_node.h"
#include "tests/support/linked_in_memory.h"
#include "tests/support/soak.h"

namespace syntropy::testing {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

// Entries are named by their only value.
class StreamSide : public MergingNode {
 public:
  explicit StreamSide(WriterId writer, bool is_linked = true) : MergingNode(writer, {}, is_linked) {
    if (is_linked) link_in_memory(keyspace(), 0);
  }

  /// A standalone store becomes a site, and keeps its rows.
  void link() {
    join_cluster();
    link_in_memory(keyspace(), 0);
  }

  void with_tick(const std::function<void(Tick&)>& body) {
    clock().advance_ms(1);
    Tick tick(keyspace());
    tick.begin_command(clock().wall_ms(), ReadTier::kDisk);
    tick.begin_write();
    body(tick);
    ASSERT_TRUE(tick.error().ok() && tick.commit().ok());
  }
  void with(const std::function<void(Stream&)>& body) {
    with_tick([&](Tick& tick) {
      Stream stream(tick, 0, "s");
      body(stream);
    });
  }

  void add(uint64_t ms, std::string_view value) {
    with([&](Stream& stream) {
      stream.add(*stream.automatic_id(stream.last_id(), ms), {{"", value}});
    });
  }

  std::vector<std::string> read(uint64_t count = 1000, bool acknowledges = false) {
    std::vector<std::string> values;
    with([&](Stream& stream) {
      std::vector<EntryId> ids;
      stream.deliver({"g", "c"}, count, true, [&](TaggedId entry, std::string_view fields) {
        values.emplace_back(fields.substr(2));
        if (acknowledges) ids.push_back(entry.id);
      });
      stream.acknowledge("g", ids);
    });
    return values;
  }

  bool is_one_row() { return is_stream_in_row(rows().at(row_key(0, "s"))); }

  std::vector<std::string> pending() {
    std::vector<std::string> values;
    with([&](Stream& stream) {
      stream.walk_pending("g", {}, [&](TaggedId entry, const StreamDelivery&) {
        values.emplace_back(stream.fields(entry).substr(2));
        return true;
      });
    });
    return values;
  }
};

// Where the two sides have their stream from.
enum class StreamOrigin {
  kLinked,
  kOneRow,   // one side made it as a standalone store, and the other one has copied that row
  kTwoRows,  // each side made its own as a standalone store
};

struct StreamSides {
  explicit StreamSides(StreamOrigin origin = StreamOrigin::kLinked)
      : a(100, origin == StreamOrigin::kLinked), b(200, origin != StreamOrigin::kTwoRows) {
    const auto make_group = [](Stream& stream) { stream.set_group("g", {}, 0); };
    a.with(make_group);
    if (origin == StreamOrigin::kTwoRows) b.with(make_group);
    if (origin == StreamOrigin::kLinked) heal();
  }

  // Of kOneRow.
  void copy_the_row() {
    a.link();
    b.run([&](Tick& tick) {
      for (const auto& [key, row] : a.rows()) ASSERT_TRUE(*RowMerger(tick).merge_copied(key, row));
    });
    EXPECT_TRUE(a.is_one_row() && b.is_one_row());
  }
  // Of kTwoRows.
  void link_the_rows() {
    a.link();
    b.link();
    EXPECT_TRUE(a.is_one_row() && b.is_one_row());
  }

  void heal() {
    for (int round = 0; round < 4 && a.rows() != b.rows(); ++round) {
      b.merge({a.rows(), {}});
      a.merge({b.rows(), {}});
    }
    EXPECT_TRUE(a.rows() == b.rows());
    b.check_derived();
  }

  StreamSide a;
  StreamSide b;
};

class StreamMerge : public ::testing::Test, public StreamSides {};

TEST(StreamElements, CheckVector) {
  const std::string zeros(7, '\0');
  EXPECT_EQ(entry_name({{5, 1}, 2}), "x" + zeros + "\5" + zeros + "\1" + zeros + "\2");
}

TEST_F(StreamMerge, AnEntryThatComesBehindTheGroupIsDeliveredFirst) {
  a.add(1, "late");
  b.add(2, "read");
  b.read();
  b.add(3, "next");
  b.merge({a.rows(), {}});
  EXPECT_THAT(b.read(), ElementsAre("late", "next"));
  EXPECT_THAT(b.read(), IsEmpty());
}

TEST_F(StreamMerge, SoIsOneThatTheGroupHasPassedElsewhere) {
  b.add(1, "late");
  a.add(2, "read");
  a.read();
  b.merge({a.rows(), {}});
  EXPECT_THAT(b.read(), ElementsAre("late"));
}

TEST_F(StreamMerge, AGroupThatOutlivesADeletionGetsEntriesWithLowerIds) {
  a.add(5, "old");
  heal();
  Tick tick(a.keyspace());
  tick.begin_command(a.clock().wall_ms(), ReadTier::kDisk);
  tick.begin_write();
  ASSERT_TRUE(tick.erase(0, "s") && tick.commit().ok());
  b.clock().advance_ms(1000);
  EXPECT_THAT(b.read(), ElementsAre("old"));
  heal();
  b.add(1, "new");
  EXPECT_THAT(b.read(), ElementsAre("new"));
}

TEST_F(StreamMerge, AGroupThatAClientHasPutAheadSkipsEntries) {
  a.with([](Stream& stream) { stream.advance_group("g", {5, 0}, /*is_read=*/false); });
  a.add(1, "skipped");
  a.add(9, "read");
  EXPECT_THAT(a.read(), ElementsAre("read"));
}

TEST_F(StreamMerge, AnAcknowledgementWinsOverANewerDelivery) {
  a.add(1, "one");
  a.add(2, "two");
  heal();
  a.read(2, /*acknowledges=*/true);
  b.clock().advance_ms(1000);
  b.read(1);
  heal();
  EXPECT_THAT(b.pending(), IsEmpty());
  EXPECT_THAT(b.read(), IsEmpty());
}

TEST_F(StreamMerge, AlsoIfItComesBeforeThePositionOfItsGroup) {
  a.add(1, "one");
  heal();
  a.read();
  b.merge(a.run([](Tick& tick) {
    const std::vector<EntryId> ids{{1, 0}};
    Stream(tick, 0, "s").acknowledge("g", ids);
  }));
  EXPECT_THAT(b.read(), ElementsAre("one")) << "the group's position has not come yet";
  EXPECT_THAT(b.pending(), IsEmpty());
}

TEST_F(StreamMerge, UnlessTheGroupWasSetBack) {
  a.add(1, "one");
  a.read(1, /*acknowledges=*/true);
  heal();
  b.with([](Stream& stream) { stream.set_group("g", {}, 0); });
  b.read();
  heal();
  EXPECT_THAT(b.pending(), ElementsAre("one"));
}

TEST_F(StreamMerge, TwinsComeTogetherAndLateEntriesSurviveACopy) {
  a.add(1, "late");
  b.add(2, "read");
  b.read();
  a.add(3, "twin");
  b.add(3, "twin");
  heal();
  b.with_tick([](Tick& tick) {
    StreamImporter(tick, 0, "s", 0).finish(StreamReader(tick, 0, "s").content());
  });
  EXPECT_THAT(b.read(2), ElementsAre("late", "twin", "twin"));
}

TEST_F(StreamMerge, ADeletionOnItsWayTakesWhatTheMergeHasWritten) {
  a.add(1, "late");
  b.add(2, "read");
  b.read();
  const Rows before = a.rows();
  a.clock().advance_ms(1000);
  a.run([](Tick& tick) { tick.erase(0, "s"); });
  b.clock().advance_ms(2000);
  b.merge({before, {}});
  heal();
  EXPECT_THAT(b.read(), IsEmpty());
  EXPECT_THAT(b.pending(), ElementsAre("read")) << "the deleting site has not seen it";
  for (const auto& [key, value] : b.rows()) {
    if (!has_subkey(key) ||
        StreamName(name_of(*decode_row_key(key))).section != StreamSection::kLate)
      continue;
    EXPECT_EQ(decode_row(value)->kind, RowKind::kTombstone);
  }
}

TEST(StreamInOneRow, TheSameRowChangesNothingAndAWriteSpreadsIt) {
  StreamSides sides(StreamOrigin::kOneRow);
  sides.a.add(1, "read");
  sides.a.read(1, /*acknowledges=*/true);
  sides.a.add(2, "unread");
  sides.copy_the_row();
  sides.b.merge({sides.a.rows(), {}});
  EXPECT_TRUE(sides.b.is_one_row());
  sides.a.add(3, "new");
  EXPECT_FALSE(sides.a.is_one_row());
  sides.heal();
  EXPECT_THAT(sides.b.read(), ElementsAre("unread", "new"));
}

TEST(StreamInOneRow, EntriesOfAnotherRowThatTheGroupHasPassedAreLate) {
  StreamSides sides(StreamOrigin::kTwoRows);
  sides.a.add(1, "late");
  sides.b.add(2, "read");
  sides.b.read(1, /*acknowledges=*/true);
  sides.link_the_rows();
  sides.b.merge({sides.a.rows(), {}});
  EXPECT_THAT(sides.b.read(), ElementsAre("late"));
}

TEST(StreamInOneRow, AnEntryThatComesAheadOfItsHeadIsLateThoughAClientWritesFirst) {
  StreamSides sides(StreamOrigin::kOneRow);
  sides.a.add(5, "read");
  sides.a.read();
  sides.a.link();
  sides.b.add(1, "late");
  Rows parts = sides.b.rows();
  parts.erase(row_key(0, "s"));
  sides.a.merge({parts, {}});
  sides.a.add(6, "next");
  EXPECT_THAT(sides.a.read(), ElementsAre("late", "next"));
}

TEST(StreamInOneRow, WaitingClientsLearnThatItIsGone) {
  for (const bool is_linked : {false, true}) {
    for (const bool expires : {false, true}) {
      StreamSide side(1, /*is_linked=*/false);
      side.add(1, "entry");
      side.with_tick([&](Tick& tick) { tick.set_expiry(0, "s", side.clock().wall_ms() + 100); });
      if (is_linked) side.link();
      ASSERT_TRUE(side.is_one_row());
      side.keyspace().shared().interest.in_fills = 1;
      if (expires) side.clock().advance_ms(60'000);
      side.with_tick([&](Tick& tick) {
        EXPECT_TRUE(expires ? tick.drain_expired(10) == 1 : tick.erase(0, "s"));
        EXPECT_THAT(tick.key_changes().filled, ElementsAre("s"));
      });
    }
  }
}

TEST(StreamInOneRow, ANodeThatHasNothingOfItStoresTheRowAsItIs) {
  StreamSides sides(StreamOrigin::kOneRow);
  sides.a.add(1, "entry");
  sides.b.merge({sides.a.rows(), {}});
  EXPECT_TRUE(sides.b.rows() == sides.a.rows());
}

TEST(StreamInOneRow, ItsEntriesAreLateForAGroupThatHasComeAheadOfItsHead) {
  StreamSides sides(StreamOrigin::kOneRow);
  sides.a.add(1, "late");
  StreamSide third(300);
  third.clock().advance_ms(1000);
  third.with([](Stream& stream) { stream.set_group("g", {}, 0); });
  third.add(5, "read");
  third.read();
  Rows parts = third.rows();
  parts.erase(row_key(0, "s"));
  sides.b.merge({parts, {}});
  sides.b.merge({sides.a.rows(), {}});
  sides.b.merge({third.rows(), {}});
  EXPECT_THAT(sides.b.read(), ElementsAre("late"));
}

TEST(StreamInOneRow, AnOverwriteOnItsWayWinsThoughTheStreamIsMergedLater) {
  for (const bool is_changed_first : {false, true}) {
    StreamSides sides(StreamOrigin::kOneRow);
    sides.a.add(1, "entry");
    sides.a.link();
    const Rows one_row = sides.a.rows();
    if (is_changed_first) sides.a.add(2, "spreads it");
    const Rows changed = sides.a.rows();
    sides.a.with_tick([](Tick& tick) { tick.put(0, "s", RowKind::kString, "new", 0); });
    sides.b.clock().advance_ms(60'000);
    sides.b.merge({one_row, {}});
    sides.b.merge({changed, {}});
    sides.heal();
    EXPECT_EQ(decode_row(sides.b.rows().at(row_key(0, "s")))->payload, "new");
  }
}

TEST(StreamInOneRow, TheClockFollowsASpreadingThatTheMergeRepeats) {
  StreamSides sides(StreamOrigin::kTwoRows);
  sides.a.add(1, "entry");
  sides.link_the_rows();
  sides.b.clock().advance_ms(60'000);
  sides.b.merge({sides.a.rows(), {}});
  const std::string key = row_key(0, "s");
  const std::string head = sides.b.rows().at(key);
  sides.a.merge({{{key, head}}, {}});
  EXPECT_GE(sides.a.keyspace().shared().versions.highest(), decode_row(head)->version.stamp);
}

// Rows seep through in any order while both sides go on. Standalone stores write the first steps alone.
void run_stream_history(uint64_t seed, StreamOrigin origin) {
  SeededRandom random(seed);
  StreamSides sides(origin);
  std::set<std::string> unread;
  std::set<std::string> read;
  std::set<std::string> acknowledged;
  // The other store can't learn that these were read: a standalone one keeps no acknowledgements.
  std::set<std::string> read_alone;
  const int alone = origin == StreamOrigin::kLinked ? 0 : 20;
  const int steps = origin == StreamOrigin::kLinked || seed % 2 == 0 ? 60 : alone + 4;
  for (int step = 0; step < steps; ++step) {
    if (step == alone && origin == StreamOrigin::kOneRow) sides.copy_the_row();
    if (step == alone && origin == StreamOrigin::kTwoRows) {
      sides.link_the_rows();
      read_alone = read;
    }
    const bool first = random.one_in(2) || (step < alone && origin == StreamOrigin::kOneRow);
    StreamSide& side = first ? sides.a : sides.b;
    side.clock().advance_ms(random.below(50));
    if (step >= alone && random.one_in(6)) {
      Rows some = (first ? sides.b : sides.a).rows();
      std::erase_if(some, [&](const auto&) { return random.one_in(2); });
      side.merge({some, {}});
    } else if (random.one_in(2)) {
      side.add(random.below(step + 1U), *unread.insert(std::to_string(step)).first);
    } else {
      const bool acknowledges = random.one_in(2);
      for (const std::string& value : side.read(1 + random.below(3), acknowledges)) {
        read.insert(unread.extract(value));
        if (acknowledges) acknowledged.insert(value);
      }
    }
  }
  sides.heal();
  for (const std::string& value : sides.a.read())
    EXPECT_TRUE(unread.erase(value) == 1 || read_alone.contains(value)) << value << " comes again";
  EXPECT_THAT(unread, IsEmpty());
  for (const std::string& value : sides.a.pending())
    EXPECT_TRUE(!acknowledged.contains(value) || read_alone.contains(value)) << value;
}

TEST(StreamHistories, EveryEntryReachesTheGroupAndAcknowledgedOnesStaySo) {
  for (uint64_t seed = 1; seed <= soak_rounds(500) && !HasFailure(); ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    run_stream_history(seed, StreamOrigin::kLinked);
  }
}

TEST(StreamHistories, SoItIsWithStreamsThatBeganInOneRow) {
  for (uint64_t seed = 1; seed <= soak_rounds(200) && !HasFailure(); ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    run_stream_history(seed, StreamOrigin::kOneRow);
    run_stream_history(seed, StreamOrigin::kTwoRows);
  }
}

}  // namespace
}  // namespace syntropy::testing
