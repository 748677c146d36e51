// What comes from a redis-server, in the store: keys, commands, transactions, what has no place.
#include "server/migration/upstream_store.h"

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <fstream>
#include <optional>
#include <sstream>
#include <string>
#include <vector>

#include "server/commands/server/store_dump.h"
#include "server/commands/table.h"
#include "server/execution/execution.h"
#include "server/migration/aof_replay.h"
#include "server/migration/redis_files.h"
#include "server/protocol/resp/quoting.h"
#include "storage/types/collection_reader.h"
#include "tests/support/test_services.h"

namespace syntropy {
namespace {

using ::testing::HasSubstr;
using ::testing::Pair;
using ::testing::UnorderedElementsAre;

class UpstreamStoreTest : public ::testing::Test {
 protected:
  Status apply(const std::vector<std::string_view>& command) { return store_->apply(command); }
  void expect_applied(const std::vector<std::string_view>& command) {
    const Status applied = apply(command);
    EXPECT_TRUE(applied.ok()) << applied.message();
  }
  void leave_out() { store_.emplace(services_.context, true); }
  std::optional<std::string> get(std::string_view key, uint16_t db = 0) {
    Tick tick(*services_.keyspace);
    tick.begin_command(services_.clock.wall_ms(), ReadTier::kDisk);
    const std::optional<RowView> row = tick.get(db, key);
    return row ? std::optional(std::string(row->payload)) : std::nullopt;
  }
  int64_t count(std::string_view key, uint16_t db) {
    Tick tick(*services_.keyspace);
    tick.begin_command(services_.clock.wall_ms(), ReadTier::kDisk);
    tick.begin_write();
    const Result<int64_t> sum = tick.increment(db, key, 0);
    return sum.ok() ? *sum : -1;
  }
  static RdbReader::Entry entry(uint32_t db, const std::string& key, const std::string& value) {
    RdbReader::Entry entry;
    entry.database = db;
    entry.key = key;
    entry.value.text = value;
    entry.type = "string";
    return entry;
  }
  static RdbReader::Entry module_value() {
    RdbReader::Entry entry;
    entry.key = "l";
    entry.type = "module value";
    return entry;
  }
  /// Applies commands that are separated by semicolons, and commits them.
  void send(std::string_view commands) {
    while (!commands.empty()) {
      const size_t end = std::min(commands.find(';'), commands.size());
      std::vector<std::string> words;
      ASSERT_TRUE(split_inline(commands.substr(0, end), &words));
      expect_applied({words.begin(), words.end()});
      commands.remove_prefix(std::min(end + 1, commands.size()));
    }
    commit();
  }
  /// A client's reply: its texts and numbers, each with a blank behind it.
  std::string ask(std::string_view line) {
    std::vector<std::string_view> args;
    EXPECT_TRUE(split_unquoted(line, &args));
    Tick tick(*services_.keyspace);
    Client client;
    std::string reply;
    ReplyWriter writer(&reply, 2);
    const uint64_t now_ms = services_.clock.wall_ms();
    Call call{args, *find_command(args[0]), client, tick, writer, services_.context, now_ms};
    (void)run_command(tick, {.now_ms = now_ms}, [&] { call.spec.handler(call); });
    std::istringstream lines(reply);
    std::string words;
    for (std::string word; lines >> word;) {
      if (word[0] != '*' && word[0] != '$') words += word.substr(word[0] == ':' ? 1 : 0) + " ";
    }
    return words;
  }
  std::string dump(RdbDialect dialect) {
    std::string bytes;
    const auto append = [&](const std::string& more) { return !bytes.append(more).empty(); };
    EXPECT_TRUE(StoreDump(services_.context, 0).write({dialect}, append).ok());
    return bytes;
  }
  /// Returns how many pieces the dump had.
  int copy(const std::string& bytes, uint64_t piece_bytes) {
    RdbReader reader(1 << 20, piece_bytes);
    reader.feed(bytes);
    EXPECT_TRUE(store_->begin_copy().ok());
    int pieces = 0;
    for (auto event = reader.next(); event.ok() && *event == RdbReader::Event::kValue;
         event = reader.next(), ++pieces)
      EXPECT_TRUE(store_->take(*event, reader.entry()).ok());
    EXPECT_TRUE(store_->end_copy(reader.stream_database()).ok());
    return pieces;
  }
  std::filesystem::path write_file(const std::string& name, const std::string& bytes) {
    const auto path = std::filesystem::path(folder_.path()) / name;
    std::ofstream(path, std::ios::binary) << bytes;
    return path;
  }
  Result<AofEnd> replay(const std::filesystem::path& path) {
    const auto files = redis_files_of(path);
    if (!files.ok()) return files.status();
    return replay_aof(*files, *store_, [](uint64_t) { return true; });
  }
  void commit() { EXPECT_TRUE(store_->commit().ok()); }

  testing::TempDir folder_;
  testing::TestServices services_;
  std::optional<UpstreamStore> store_{std::in_place, services_.context, false};
};

TEST_F(UpstreamStoreTest, ACopyReplacesWhatIsHere) {
  expect_applied({"SET", "old", "x"});
  commit();
  EXPECT_TRUE(store_->begin_copy().ok());
  EXPECT_TRUE(store_->put(entry(0, "a", "1")).ok());
  RdbReader::Entry expiring = entry(2, "b", "2");
  expiring.expires_at_ms = static_cast<int64_t>(services_.clock.wall_ms() + 1000);
  EXPECT_TRUE(store_->put(expiring).ok());
  EXPECT_TRUE(store_->end_copy().ok());
  EXPECT_EQ(get("old"), std::nullopt);
  EXPECT_EQ(get("a"), "1");
  EXPECT_EQ(get("b", 2), "2");
  services_.clock.advance_ms(1001);
  EXPECT_EQ(get("b", 2), std::nullopt);
}

TEST_F(UpstreamStoreTest, CommandsAreSeenWhenTheyAreCommitted) {
  expect_applied({"SELECT", "3"});
  expect_applied({"SET", "a", "1"});
  expect_applied({"INCRBY", "n", "5"});
  expect_applied({"PING"});
  expect_applied({"REPLCONF", "GETACK", "*"});
  EXPECT_EQ(get("a", 3), std::nullopt);
  commit();
  EXPECT_EQ(get("a", 3), "1");
  EXPECT_EQ(store_->counts().commands, 2u);
}

TEST_F(UpstreamStoreTest, ATransactionIsNotParted) {
  expect_applied({"SET", "before", "1"});
  expect_applied({"MULTI"});
  expect_applied({"SET", "a", "1"});
  EXPECT_FALSE(store_->at_rest());
  commit();  // more is awaited
  EXPECT_EQ(get("before"), "1");
  EXPECT_EQ(get("a"), std::nullopt);
  expect_applied({"SET", "b", "2"});
  expect_applied({"EXEC"});
  EXPECT_TRUE(store_->at_rest());
  commit();
  EXPECT_EQ(get("a"), "1");
  EXPECT_EQ(get("b"), "2");
}

TEST_F(UpstreamStoreTest, WhatIsNotCommittedIsGoneWithTheConnection) {
  expect_applied({"SET", "a", "1"});
  expect_applied({"MULTI"});
  expect_applied({"SET", "b", "1"});
  store_->abandon();
  EXPECT_TRUE(store_->at_rest());
  commit();
  EXPECT_EQ(get("a"), std::nullopt);
  // The writers' lock is free.
  Tick tick(*services_.keyspace);
  tick.begin_command(services_.clock.wall_ms(), ReadTier::kDisk);
  tick.begin_write();
  tick.put(0, "c", RowKind::kString, "1", 0);
  EXPECT_TRUE(tick.commit().ok());
}

TEST_F(UpstreamStoreTest, NothingExpiresBeforeTheOtherSaysSo) {
  expect_applied({"SET", "n", "5", "PXAT", std::to_string(services_.clock.wall_ms() + 10)});
  commit();
  services_.clock.advance_ms(1000);
  expect_applied({"APPEND", "n", "6"});
  expect_applied({"PERSIST", "n"});
  commit();
  EXPECT_EQ(get("n"), "56");
}

TEST_F(UpstreamStoreTest, HashesAndSetsComeAsTheyAre) {
  RdbReader::Entry hash = entry(0, "h", {});
  hash.type = "hash";
  hash.value.type = ValueShape::kHash;
  hash.value.elements = {{"a", "1", 0}, {"b", "2", 0}};
  EXPECT_TRUE(store_->begin_copy().ok());
  EXPECT_TRUE(store_->put(hash).ok());
  EXPECT_TRUE(store_->end_copy().ok());
  expect_applied({"HSET", "h", "c", "3"});
  expect_applied({"SADD", "s", "x"});
  commit();
  Tick tick(*services_.keyspace);
  tick.begin_command(services_.clock.wall_ms(), ReadTier::kDisk);
  EXPECT_EQ(CollectionReader(tick, 0, "h", RowKind::kHash).size(), 3u);
  EXPECT_TRUE(CollectionReader(tick, 0, "s", RowKind::kSet).contains("x"));
}

TEST_F(UpstreamStoreTest, WhatHasNoPlaceEndsIt) {
  EXPECT_TRUE(store_->begin_copy().ok());
  EXPECT_TRUE(store_->pass_over(module_value()).ok());
  EXPECT_TRUE(store_->put(entry(0, "a", "1")).ok());
  EXPECT_TRUE(store_->pass_over(module_value()).ok());
  const Status ended = store_->end_copy();
  EXPECT_TRUE(ended.is(StatusCode::kInvalidArgument));
  EXPECT_THAT(std::string(ended.message()),
              HasSubstr("2 module value, such as \"l\" in database 0"));
  EXPECT_EQ(get("a"), std::nullopt);
  const Status command = apply({"BF.ADD", "l", "f"});
  EXPECT_TRUE(command.is(StatusCode::kInvalidArgument));
  EXPECT_THAT(std::string(command.message()), HasSubstr("'bf.add'"));
}

TEST_F(UpstreamStoreTest, OrIsLeftOut) {
  leave_out();
  EXPECT_TRUE(store_->begin_copy().ok());
  EXPECT_TRUE(store_->pass_over(module_value()).ok());
  EXPECT_TRUE(store_->put(entry(0, "s", "1")).ok());
  EXPECT_TRUE(store_->end_copy().ok());
  expect_applied({"BF.ADD", "l", "f"});
  expect_applied({"BF.ADD", "l", "g"});
  // There "s" is a module's value now.
  expect_applied({"RENAME", "l", "s"});
  commit();
  EXPECT_EQ(get("s"), std::nullopt);
  EXPECT_THAT(store_->counts().left_out,
              UnorderedElementsAre(Pair("module value", 1), Pair("bf.add", 2), Pair("rename", 1)));
}

TEST_F(UpstreamStoreTest, WhatFailsHereEndsItAndTakesNothingWithIt) {
  expect_applied({"SET", "h", "text"});
  expect_applied({"SADD", "s", "a"});
  expect_applied({"SET", "t", "text"});
  const Status failed = apply({"HSET", "h", "b", "1"});
  EXPECT_TRUE(failed.is(StatusCode::kInvalidArgument));
  EXPECT_THAT(std::string(failed.message()),
              HasSubstr("'hset' for the key \"h\", which failed here: WRONGTYPE"));
  EXPECT_FALSE(apply({"SUNIONSTORE", "u", "s", "t"}).ok());
  commit();
  for (const char* key : {"h", "s", "t"}) EXPECT_TRUE(get(key).has_value()) << key;
}

TEST_F(UpstreamStoreTest, WhatFailsHereIsLeftOutUntilItIsReplaced) {
  leave_out();
  expect_applied({"SADD", "s", "a"});
  expect_applied({"SET", "t", "text"});
  expect_applied({"SUNIONSTORE", "u", "s", "t"});
  expect_applied({"SADD", "u", "later"});
  expect_applied({"SUNIONSTORE", "v", "u", "s"});
  commit();
  EXPECT_EQ(get("u"), std::nullopt) << "a part of it would look like all";
  EXPECT_EQ(get("v"), std::nullopt);
  EXPECT_TRUE(get("s").has_value());
  expect_applied({"DEL", "u"});
  expect_applied({"SADD", "u", "new"});
  expect_applied({"SET", "v", "text"});
  commit();
  EXPECT_TRUE(get("u").has_value());
  EXPECT_EQ(get("v"), "text");
}

TEST_F(UpstreamStoreTest, OfWhatWasTooLargeInTheDumpNoPartAppears) {
  leave_out();
  EXPECT_TRUE(store_->begin_copy().ok());
  RdbReader::Entry large = entry(0, "h", {});
  large.value = {ValueShape::kHash, {}, {{"a", "1"}}};
  large.is_last = false;
  EXPECT_TRUE(store_->put(large).ok());
  large.type = "hash of more than 1048576 bytes";
  large.is_first = false;
  large.is_last = true;  // as the reader reports a value that it gives up
  EXPECT_TRUE(store_->pass_over(large).ok());
  EXPECT_TRUE(store_->end_copy().ok());
  EXPECT_EQ(ask("EXISTS h"), "0 ");
  expect_applied({"HSET", "h", "later", "1"});
  commit();
  EXPECT_EQ(get("h"), std::nullopt);
}

TEST_F(UpstreamStoreTest, ADatabaseThatIsNotHereEndsIt) {
  const Status selected = apply({"SELECT", "99"});
  EXPECT_TRUE(selected.is(StatusCode::kInvalidArgument));
  EXPECT_THAT(std::string(selected.message()), HasSubstr("set 'databases' to 100"));
  EXPECT_TRUE(store_->put(entry(99, "a", "1")).is(StatusCode::kInvalidArgument));
  EXPECT_TRUE(apply({"SELECT", "x"}).is(StatusCode::kCorruption));
  EXPECT_TRUE(apply({"SET", "a"}).is(StatusCode::kCorruption));
}

TEST_F(UpstreamStoreTest, WhatTheDiskRefusesComesAgainWhereItBelongs) {
  expect_applied({"SELECT", "3"});
  expect_applied({"INCR", "n"});
  store_->reached(50);
  commit();
  services_.engine.fail_next_write(Status::no_space("the disk is full"));
  const auto rest = [&] {
    expect_applied({"INCR", "n"});
    expect_applied({"SELECT", "5"});
    expect_applied({"INCR", "n"});
    store_->reached(120);
  };
  rest();
  EXPECT_TRUE(store_->commit().is(StatusCode::kNoSpace));
  EXPECT_EQ(store_->offset(), 50u);
  store_->abandon();
  ASSERT_TRUE(services_.engine.recover().ok());
  rest();
  commit();
  EXPECT_EQ(store_->offset(), 120u);
  EXPECT_EQ(count("n", 3), 2);
  EXPECT_EQ(count("n", 5), 1);
}

TEST_F(UpstreamStoreTest, WhatIsVisibleDoesNotComeAgainThoughItIsNotStoredYet) {
  // The one whose health is asked.
  services_.idle_engine.fail_next_recover(Status::no_space("the disk is full"));
  services_.idle_engine.fail_next_sync(Status::no_space("the disk is full"));
  ASSERT_FALSE(services_.idle_engine.sync().ok());
  expect_applied({"INCR", "n"});
  store_->reached(50);
  EXPECT_TRUE(store_->commit().is(StatusCode::kNoSpace));
  store_->abandon();
  EXPECT_EQ(store_->offset(), 50u);
  EXPECT_EQ(count("n", 0), 1);
}

TEST_F(UpstreamStoreTest, RelativeTimesCountFromNow) {
  send("SET a 1 PX 5000; SETEX b 5 1; SET c 1; EXPIRE c 5; SET d 1; GETEX d PX 5000");
  send("EVAL \"redis.call('psetex','e',5000,1)\" 0; HSET h f 1; HEXPIRE h 5 FIELDS 1 f");
  for (const std::string key : {"a", "b", "c", "d", "e"}) EXPECT_EQ(ask("PTTL " + key), "5000 ");
  EXPECT_EQ(ask("HPTTL h FIELDS 1 f"), "5000 ");
}

TEST_F(UpstreamStoreTest, CommandsBeginInTheDatabaseThatTheDumpNames) {
  copy("REDIS0009\xFA\x0Erepl-stream-db\xC0\x05\xFF" + std::string(8, '\0'), 100);
  send("SET a 1");
  EXPECT_EQ(get("a", 5), "1");
}

TEST_F(UpstreamStoreTest, ScriptsDoWhatTheyDidInRedis6) {
  const std::string code = "redis.call('rpush','l',unpack(redis.call('smembers','s')))";
  std::string members;
  for (int i = 1000; i < 1600; ++i) members += std::to_string(i) + " ";
  send("SADD s " + members);
  expect_applied({"SCRIPT", "LOAD", code});
  send("EVALSHA " + std::string(text_of(sha1_hex(code))) + " 0");
  EXPECT_EQ(ask("LRANGE l 0 -1"), members);
  send("EVAL \"redis.call('select',1) redis.call('set','a',1)\" 0; SET b 1");
  EXPECT_EQ(get("a", 1), "1");
  EXPECT_EQ(get("b", 0), "1");
  EXPECT_THAT(std::string(apply({"EVALSHA", std::string(40, '0'), "0"}).message()),
              HasSubstr("NOSCRIPT"));
  EXPECT_THAT(std::string(apply({"EVAL", "redis.pcall('bf.add','a')", "0"}).message()),
              HasSubstr("'bf.add', which is not supported"));
}

TEST_F(UpstreamStoreTest, NewerFormsOfCommandsAreApplied) {
  send("SET a 1; SET a 2 IFNE 7; HSETEX h FIELDS 1 f v PX 5000");
  EXPECT_EQ(get("a"), "2");
  EXPECT_EQ(ask("HPTTL h FIELDS 1 f"), "5000 ");
  send("XADD s IDMP p i 1-1 f v; XADD s IDMP p i * f v; XIDMPRECORD s p i 1-1");
  EXPECT_EQ(ask("XLEN s"), "1 ");
}

TEST_F(UpstreamStoreTest, EntriesThatAGroupStillNeedsStayIfThatIsAsked) {
  send("XADD s 1 f v; XADD s 2 f v; XADD s 3 f v; XADD s 4 f v; XADD s 5 f v; XGROUP CREATE s g 4");
  send("XCLAIM s g c 0 1 3 FORCE; XDELEX s ACKED IDS 3 1 2 5");
  EXPECT_EQ(ask("XRANGE s - +"), "1-0 f v 3-0 f v 4-0 f v 5-0 f v ");
  send("XTRIM s MAXLEN 1 ACKED; XACKDEL s g DELREF IDS 2 1 5");
  EXPECT_EQ(ask("XRANGE s - +"), "3-0 f v 5-0 f v ");
  EXPECT_EQ(ask("XPENDING s g"), "1 3-0 3-0 c 1 ");
}

TEST_F(UpstreamStoreTest, AKeyThatAnUnknownCommandChangesDoesNotStayAsItWas) {
  leave_out();
  send("SET a 1; SET b 1; NEWCOMMAND a; ARSET array 0 x; COPY array b REPLACE");
  EXPECT_EQ(get("a"), std::nullopt);
  EXPECT_EQ(get("b"), std::nullopt);
}

TEST_F(UpstreamStoreTest, ADumpInPiecesGivesTheSameKeysInEveryDialect) {
  for (int i = 1; i <= 250; ++i) {
    send(fmt::format("RPUSH l {0}; SADD s {0}; ZADD z {0} {0}; HSET h {0} v; XADD x {0} f v", i));
  }
  send("HEXPIRE h 50 FIELDS 2 1 200; HEXPIRE h 70 FIELDS 1 9; EXPIRE l 90; EXPIRE x 90");
  send("XGROUP CREATE x g 7; XCLAIM x g c 0 2 3 240 FORCE; XDEL x 3 250");
  const auto contents = [&] {
    std::string all = ask("LRANGE l 0 -1") + ask("ZRANGE z 0 -1 WITHSCORES") + ask("SORT_RO s") +
                      ask("HLEN h") + ask("HMGET h 1 125 250") + ask("DUMP x");
    for (const std::string key : {"l", "s", "x"}) all += ask("PTTL " + key);
    return all;
  };
  const std::string whole = contents();
  for (const RdbDialect dialect : {RdbDialect::kRedis74, RdbDialect::kValkey9}) {
    EXPECT_GT(copy(dump(dialect), 2000), 50);
    EXPECT_TRUE(contents() == whole);
  }
  EXPECT_EQ(ask("HTTL h FIELDS 3 1 2 9"), "50 -1 70 ");
  EXPECT_EQ(copy(dump(RdbDialect::kRedis70), 1 << 20), 5);
  EXPECT_EQ(ask("HTTL h FIELDS 1 1"), "-1 ");
}

TEST_F(UpstreamStoreTest, AnAofIsReplayedBehindItsPreambleUpToItsLastWholeTransaction) {
  const std::string increment = "*2\r\n$4\r\nINCR\r\n$1\r\nn\r\n";
  const std::string preamble = std::string("REDIS0009\0\1n\1", 13) + "5\xFF" + std::string(8, '\0');
  const std::string unfinished = "*1\r\n$5\r\nMULTI\r\n" + increment;
  const Result<AofEnd> end =
      replay(write_file("a.aof", preamble + "#TS:1\r\n" + increment + unfinished));
  ASSERT_TRUE(end.ok()) << end.status().message();
  EXPECT_THAT(end->truncation, HasSubstr("within a transaction, which begins at byte 51"));
  EXPECT_EQ(ask("GET n"), "6 ");
}

TEST_F(UpstreamStoreTest, AnAofWithOtherLineEndsIsNotTakenForATruncatedOne) {
  for (const char* const text :
       {"*1\n$4\nPING\n", "*1\r\n$4\nPING\n", "*1\r\n$4\r\nPING\n", "*1\r$4\rPING\r",
        "*1\r\r\n$4\r\r\nPING\r\r\n", "#TS:1\r*1\r$4\rPING\r"}) {
    EXPECT_THAT(std::string(replay(write_file("a.aof", text)).status().message()),
                HasSubstr("the line ends of an AOF are CRLF"))
        << text;
  }
}

TEST_F(UpstreamStoreTest, AnAofMayBeTruncatedAtAnyByte) {
  const std::string whole = "*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$10\r\na\nb\rc\r\n*1\n\r\n";
  for (size_t size = 1; size <= whole.size(); ++size) {
    const Result<AofEnd> end = replay(write_file("a.aof", whole.substr(0, size)));
    ASSERT_TRUE(end.ok()) << size << ": " << end.status().message();
    EXPECT_EQ(end->truncation.empty(), size == whole.size());
  }
}

TEST_F(UpstreamStoreTest, OnlyTheLastFileOfAnAofMayBeTruncated) {
  write_file("a.manifest", "file 2 seq 1 type i\nfile 1 seq 1 type b\n");
  const auto base = write_file("1", "*2\r\n$4\r\nINCR\r\n");
  write_file("2", "#TS:1\r\n");
  EXPECT_THAT(std::string(replay(folder_.path()).status().message()),
              HasSubstr("more files follow"));
  EXPECT_THAT(std::string(replay(base).status().message()), HasSubstr("only a part"));
}

}  // namespace
}  // namespace syntropy
