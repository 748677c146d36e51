#include <algorithm>
#include <string>
#include <vector>

#include "storage/base/slot.h"
#include "storage/feed/feed_listing.h"
#include "storage/feed/key_change.h"
#include "storage/upkeep/active_expiry.h"
#include "tests/server/commands/command_fixture.h"
#include "tests/support/feed_copy.h"
#include "tests/support/soak.h"

namespace syntropy {
namespace {

using ::testing::ElementsAre;
using testing::FeedCopy;
using testing::field_of;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

class FeedTest : public CommandFixture {
 protected:
  void create(const std::string& options = "PREFIX k WITHVALUES MAXLEN 1000000") {
    ASSERT_EQ(run("FEED CREATE f " + options), kOkReply);
  }
  Keyspace& keyspace() { return server().keyspace; }

  std::vector<FeedItem> entries() { return testing::read_feed(keyspace(), client_.db, "f"); }
  /// The entries since the last call, without the fields that differ from run to run.
  std::vector<std::string> news() {
    std::vector<std::string> lines;
    for (const FeedItem& entry : entries()) {
      if (entry.id <= last_) continue;
      last_ = entry.id;
      std::string& line = lines.emplace_back();
      for (size_t i = 0; i < entry.fields.size(); i += 2) {
        const std::string& name = entry.fields[i];
        if (name == "version" || name == "prev") continue;
        const bool is_bare = name == "event" || name == "key" || name == "type";
        const bool is_time = name == "expires" || name.starts_with('@');
        line += (i == 0 ? "" : " ") + (is_bare ? "" : name + "=") +
                (is_time ? std::to_string(std::stoull(entry.fields[i + 1]) - now_ms())
                         : entry.fields[i + 1]);
      }
    }
    return lines;
  }
  std::vector<std::string> news_of(std::string_view command) {
    run(command);
    return news();
  }

  void expire_keys() { ASSERT_TRUE(expire_due(keyspace(), now_ms(), 1000).ok()); }
  bool list_step() { return list_feed_keys(keyspace(), now_ms()).value(); }

  std::string difference_of_copy() {
    FeedCopy copy;
    for (const FeedItem& entry : entries()) copy.apply(entry);
    return copy.difference(keyspace(), client_.db,
                           [](std::string_view key) { return key.starts_with('k'); });
  }

 private:
  EntryId last_;
};

TEST_F(FeedTest, TheDefinitionHasTheBytesOfItsHeader) {
  std::string bytes;
  encode_feed({.name = "f", .prefixes = {"a"}, .max_length = 5}, &bytes);
  EXPECT_EQ(bytes, std::string("\x01\x00\x01\x66\x7F\x00\x05\x01\x01\x61", 10));
  for (size_t size = 0; size <= bytes.size(); ++size) {
    ByteReader reader(std::string_view(bytes).substr(0, size));
    EXPECT_EQ(decode_feed(&reader).ok(), size == bytes.size());
  }
}

TEST_F(FeedTest, EachChangeOfAStringIsAnEntry) {
  create();
  for (const char* const line : {"SET k1 a", "SET k1 a", "SET other 1", "APPEND k1 b", "INCR k2",
                                 "SET k1 c NX", "PEXPIRE k1 500", "PERSIST k1", "DEL k1 k3"})
    run(line);
  EXPECT_THAT(news(), ElementsAre("set k1 string value=a", "set k1 string value=a",
                                  "set k1 string value=ab", "set k2 string value=1",
                                  "expire k1 string expires=500", "expire k1 string", "del k1"));
}

TEST_F(FeedTest, AChangeOfACollectionNamesOnlyItsElements) {
  create();
  EXPECT_THAT(news_of("HSET kh a 1 b 2"), ElementsAre("set kh hash +a=1 +b=2"));
  EXPECT_THAT(news_of("HINCRBY kh b 5"), ElementsAre("update kh hash +b=7"));
  EXPECT_THAT(news_of("HPEXPIRE kh 70 FIELDS 1 a"), ElementsAre("update kh hash +a=1 @a=70"));
  EXPECT_THAT(news_of("HDEL kh b none"), ElementsAre("update kh hash -b="));
  EXPECT_THAT(news_of("HDEL kh a"), ElementsAre("del kh"));
  EXPECT_THAT(news_of("ZADD kz 1.5 m"), ElementsAre("set kz zset +m=1.5"));
  EXPECT_THAT(news_of("SADD ks m"), ElementsAre("set ks set +m="));
  EXPECT_THAT(news_of("SADD ks m"), IsEmpty());
  EXPECT_THAT(news_of("XADD kx 1-1 a b"),
              ElementsAre("set kx stream +1-1=*2\r\n$1\r\na\r\n$1\r\nb\r\n"));
  EXPECT_THAT(news_of("XGROUP CREATE kx g 0"), IsEmpty());
  EXPECT_THAT(news_of(R"(JSON.SET kj $ '{"n":1}')"),
              ElementsAre(R"(set kj ReJSON-RL value={"n":1})"));
  EXPECT_THAT(news_of("JSON.NUMINCRBY kj $.n 2"),
              ElementsAre(R"(update kj ReJSON-RL value={"n":3} +$.n=)"));
}

TEST_F(FeedTest, OutgrowingItsRowIsNoChangeOfAValue) {
  create("PREFIX k MAXLEN 10");
  for (int field = 0; field < 1500; ++field) {
    const std::string name = "f" + std::to_string(field);
    ASSERT_THAT(news_of("HSET k " + name + " v"),
                ElementsAre((field == 0 ? "set k hash +" : "update k hash +") + name + "="));
  }
}

TEST_F(FeedTest, TheEntriesOfOneCommandShareAVersionAndCountDown) {
  create();
  EXPECT_THAT(news_of("MSET k1 a other b k2 c k3 d"),
              ElementsAre("set k1 string value=a more=2", "set k2 string value=c more=1",
                          "set k3 string value=d"));
  run("SET k4 e");
  const std::vector<FeedItem> all = entries();
  EXPECT_EQ(all[0].version, all[2].version);
  EXPECT_LT(all[2].version, all[3].version);
}

TEST_F(FeedTest, LongValuesAreMarkedAndManyElementsGoOnInFurtherEntries) {
  create();
  const std::string too_long(kMaxFeedValueBytes + 1, 'x');
  run_args({"SET", "k", too_long});
  run_args({"HSET", "kh", "long", too_long});
  EXPECT_THAT(news(), ElementsAre("set k string omitted=1", "set kh hash ?long="));
  std::vector<std::string> add = {"SADD", "ks"};
  for (size_t i = 0; i <= kMaxFeedEntryElements; ++i) add.push_back(std::to_string(i));
  run_args(add);
  EXPECT_THAT(news(), ElementsAre(HasSubstr("more=1"), HasSubstr("update ks set +")));
}

TEST_F(FeedTest, AnExpiryIsReportedOnceAlsoIfAWriteComesFirst) {
  create();
  for (const char* const line :
       {"SET k1 a PX 10", "SET k2 a PX 10", "HSET kh a 1 b 2", "HPEXPIRE kh 10 FIELDS 1 a"})
    run(line);
  news();
  advance_ms(10);
  EXPECT_THAT(news_of("SET k1 b"), ElementsAre("expired k1 more=1", "set k1 string value=b"));
  expire_keys();
  EXPECT_THAT(news(), ElementsAre("expired k2 more=1", "update kh hash cause=expiry -a="));
  EXPECT_THAT(news_of("SET k2 b"), ElementsAre("set k2 string value=b"));
}

TEST_F(FeedTest, AKeyThatHasExpiredUnderAClockThatWasAheadIsWrittenAsANewOne) {
  create();
  for (const char* const line : {"SET k a PX 1000", "HSET kh a 1 b 2", "PEXPIRE kh 1000"})
    run(line);
  const uint64_t true_ms = now_ms();
  advance_ms(2000);
  expire_keys();
  news();
  dynamic_cast<testing::ManualClock&>(server().clock).set_wall_ms(true_ms);
  EXPECT_THAT(news_of("SET k a PX 5000"), ElementsAre("set k string expires=5000 value=a"));
  run("HSET kh a 1");
  EXPECT_EQ(difference_of_copy(), "");
  EXPECT_THAT(news(), ElementsAre(HasSubstr("set kh hash")));
  EXPECT_THAT(news_of("PEXPIRE k 500"), ElementsAre("expire k string expires=500"));
}

TEST_F(FeedTest, ACommandThatDrainsReportsNoKeyOfAnotherShard) {
  create();
  run("SET k1 a PX 10");
  run("SET k2 a PX 10");
  news();
  keyspace().feeds().set_claim({{slot_of("k2"), slot_of("k2")}}, 1);
  advance_ms(10);
  {
    // As DBSIZE does in a transaction.
    Tick tick(keyspace());
    tick.begin_command(now_ms(), ReadTier::kDisk);
    tick.begin_write();
    ASSERT_EQ(tick.drain_expired(10), 2U);
    tick.end_command();
    ASSERT_TRUE(tick.commit().ok());
  }
  EXPECT_THAT(news(), ElementsAre("expired k2"));
}

TEST_F(FeedTest, AFieldThatExpiresBeforeTheNodeServesItsSlotIsReportedThen) {
  create();
  run("HSET kh a 1 b 2");
  run("HPEXPIRE kh 10 FIELDS 1 a");
  news();
  keyspace().feeds().set_claim({}, 1);
  advance_ms(10);
  expire_keys();
  keyspace().feeds().set_claim(SlotRanges::all(), 2);
  expire_keys();
  EXPECT_THAT(news(), ElementsAre("update kh hash cause=expiry -a="));
}

TEST_F(FeedTest, AFlushIsAnEntryAndLeavesTheFeedWithItsGroups) {
  create();
  run("XGROUP CREATE f g 0");
  run("SET k a");
  run("FLUSHALL");
  EXPECT_THAT(news(), ElementsAre("set k string value=a", "flush slots=0-16383"));
  EXPECT_THAT(show("XREADGROUP GROUP g c STREAMS f >"), HasSubstr("flush"));
  EXPECT_EQ(show("TYPE f") + show("DBSIZE") + show("KEYS *"), "stream0[]");
}

TEST_F(FeedTest, ASwapIsAFlushAfterWhichTheKeysAreListed) {
  create();
  run("SET k1 a");
  run("SET k2 b");
  run("MOVE k2 5");
  news();
  run("SWAPDB 5 " + std::to_string(client_.db));
  while (list_step()) {
  }
  EXPECT_THAT(news(), ElementsAre("flush slots=0-16383", "set k2 string cause=snapshot value=b",
                                  "snapshot-end slots=0-16383"));
}

TEST_F(FeedTest, AReadSeesTheEntriesOfTheCommandsBeforeIt) {
  create();
  for (int length = 1; length <= 3; ++length) {
    run("INCR k");
    EXPECT_EQ(run("XLEN f"), integer(length));
  }
  EXPECT_EQ(entries().size(), 3U);
}

TEST_F(FeedTest, TheFirstEntryLeftNamesTheLastOneThatWasTrimmed) {
  create("PREFIX k EVENTS set MAXLEN 2");
  run("SET k 1");
  const FeedItem first = entries().at(0);
  for (const char* const line : {"SET k 2", "DEL k", "SET k 3"}) run(line);
  EXPECT_EQ(first.previous, EntryId{});
  EXPECT_EQ(entries().at(0).previous, first.id);
  EXPECT_THAT(news(), ElementsAre("set k string", "set k string"));
}

TEST_F(FeedTest, NoFeedFeedsAFeed) {
  create("PREFIX '' MAXLEN 10");
  run("FEED CREATE other PREFIX '' MAXLEN 10");
  run("XGROUP CREATE other g 0");
  EXPECT_THAT(news_of("SET k a"), ElementsAre("set k string"));
}

TEST_F(FeedTest, ADroppedFeedLeavesNothing) {
  create();
  run("SET k a");
  EXPECT_EQ(show("FEED LIST"), "[f]");
  EXPECT_EQ(run("FEED DROP f"), integer(1));
  EXPECT_EQ(run("FEED DROP f"), integer(0));
  EXPECT_EQ(run("EXISTS f"), integer(0));
  EXPECT_EQ(show("FEED LIST"), "[]");
  create();
  EXPECT_THAT(entries(), IsEmpty());
}

TEST_F(FeedTest, BadDefinitionsAreRefused) {
  run("SET taken 1");
  create();
  create();
  const std::string long_name(kMaxFeedTextBytes + 1, 'n');
  for (const auto& [line, reason] : std::vector<std::pair<std::string, std::string>>{
           {"g MAXLEN 1", "needs a PREFIX"},
           {"g PREFIX a", "needs a MAXLEN"},
           {"g PREFIX a MAXLEN 0", "positive integer"},
           {"g PREFIX a EVENTS hset MAXLEN 1", "set update expire"},
           {"g PREFIX a MAXLEN", "syntax error"},
           {long_name + " PREFIX a MAXLEN 1", "512 bytes"},
           {"taken PREFIX a MAXLEN 1", "a key of that name"},
           {"f PREFIX a MAXLEN 1", "other options"}})
    EXPECT_THAT(run("FEED CREATE " + line), HasSubstr(reason));
  EXPECT_THAT(run("FEED RESTORE nonsense"), HasSubstr("not from FEED DUMP"));
  for (size_t feed = 1; feed < kMaxFeeds; ++feed)
    ASSERT_EQ(run("FEED CREATE " + std::to_string(feed) + " PREFIX a MAXLEN 1"), kOkReply);
  EXPECT_THAT(run("FEED CREATE g PREFIX a MAXLEN 1"), HasSubstr("64 feeds"));
}

TEST_F(FeedTest, ASnapshotWaitsForItsSlowestGroup) {
  for (int key = 0; key < 50; ++key) run("SET k" + std::to_string(key) + " v");
  create("PREFIX k SNAPSHOT MAXLEN 10");
  run("XGROUP CREATE f g 0");
  size_t listed = 0;
  for (int round = 0; round < 11; ++round) {
    while (list_step()) {
    }
    EXPECT_THAT(show("FEED INFO f"), HasSubstr(round < 10 ? "waiting-for-readers" : "done"));
    listed += news().size();
    run("XREADGROUP GROUP g c NOACK STREAMS f >");
  }
  EXPECT_EQ(listed, 51U);
}

std::string random_write(Random& random) {
  static const std::vector<std::string> kWrites = {"SET K V",
                                                   "SET K V PX T",
                                                   "APPEND K V",
                                                   "INCR K",
                                                   "SETRANGE K N V",
                                                   "SETBIT K N 1",
                                                   "PFADD K V",
                                                   "DEL K",
                                                   "PEXPIRE K T",
                                                   "PERSIST K",
                                                   "RENAME K K",
                                                   "COPY K K REPLACE",
                                                   "HSET K E V E V E V",
                                                   "HSET K E V",
                                                   "HDEL K E E",
                                                   "HINCRBY K E 2",
                                                   "HPEXPIRE K T FIELDS 1 E",
                                                   "SADD K E E E",
                                                   "SREM K E E",
                                                   "SPOP K",
                                                   "SUNIONSTORE K K K",
                                                   "SMOVE K K E",
                                                   "ZADD K N E N E",
                                                   "ZINCRBY K 0.5 E",
                                                   "ZPOPMIN K 2",
                                                   "ZREMRANGEBYRANK K 0 1",
                                                   "RPUSH K V V V",
                                                   "LPUSH K E",
                                                   "LPOP K 2",
                                                   "LSET K 0 V",
                                                   "LINSERT K AFTER E V",
                                                   "LTRIM K 1 -2",
                                                   "LMOVE K K LEFT RIGHT",
                                                   "XADD K * E V",
                                                   "XTRIM K MAXLEN 2",
                                                   "JSON.SET K $ {}",
                                                   "JSON.SET K $.E N",
                                                   "JSON.NUMINCRBY K $.E 1",
                                                   "JSON.DEL K $.E"};
  std::string line;
  const std::string& pattern = kWrites[random.below(kWrites.size())];
  for (size_t i = 0; i < pattern.size(); ++i) {
    const bool is_alone = (i + 1 == pattern.size() || pattern[i + 1] == ' ') && i > 0 &&
                          (pattern[i - 1] == ' ' || pattern[i - 1] == '.');
    const char letter = is_alone ? pattern[i] : ' ';
    if (letter == 'K') {
      line += "k" + std::to_string(random.below(7));
    } else if (letter == 'E') {
      line += "e" + std::to_string(random.below(9));
    } else if (letter == 'V') {
      line += std::string(random.one_in(9) ? 700 : 0, 'v') + std::to_string(random.below(3));
    } else if (letter == 'N' || letter == 'T') {
      line += std::to_string(1 + random.below(letter == 'N' ? 9000 : 60));
    } else {
      line += pattern[i];
    }
  }
  return line;
}

class FeedModelTest : public FeedTest, public ::testing::WithParamInterface<uint64_t> {};

TEST_P(FeedModelTest, ACopyFromTheFeedEqualsTheStore) {
  SeededRandom random(GetParam());
  PartLimits& limits = keyspace().shared().part_limits;
  if (GetParam() % 3 != 0) {
    limits.elements = limits.ordered_elements = limits.wide_elements = GetParam() % 5;
    limits.changed_string_bytes = 500;
  }
  for (int step = 0; step < 100; ++step) run(random_write(random));
  create("PREFIX k WITHVALUES SNAPSHOT MAXLEN 1000000");
  for (int step = 1; step <= 1500; ++step) {
    run(random.one_in(400) ? "FLUSHDB" : random_write(random));
    advance_ms(random.below(3));
    if (random.one_in(20)) expire_keys();
    if (random.one_in(5)) list_step();
    if (step % 100 == 0 && !list_step()) {
      ASSERT_EQ(difference_of_copy(), "") << "at step " << step;
    }
  }
  EXPECT_FALSE(list_step());
}

INSTANTIATE_TEST_SUITE_P(Seeds, FeedModelTest,
                         ::testing::Range<uint64_t>(1, 1 + testing::soak_rounds(6)));

}  // namespace
}  // namespace syntropy
