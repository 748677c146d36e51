// Clients can't tell a stream in one row from one in parts: two nodes get the same commands, and one of
// them spreads every stream.
#include <gtest/gtest.h>

#include <random>
#include <string>
#include <vector>

#include "tests/server/test_node.h"
#include "tests/storage/keyspace/derived_records.h"
#include "tests/support/soak.h"

namespace syntropy::testing {
namespace {

class RandomStreamCommands {
 public:
  using Words = std::vector<std::string>;

  explicit RandomStreamCommands(uint32_t seed) : random_(seed), cap_(5U << seed % 8) {}

  Words next() {
    const std::string key = random_() % 8 == 0 ? "t" : "s";
    if (random_() % 400 == 0) return of_key(key);
    if (random_() % 2 == 0) return adding(key);
    return random_() % 2 == 0 ? delivering(key) : other(key);
  }

 private:
  std::string number(uint64_t below) { return std::to_string(random_() % below); }
  std::string recent_id() {
    return std::to_string(last_id_ - random_() % std::min(last_id_, cap_));
  }
  Words one_of(const std::vector<Words>& forms) { return forms[random_() % forms.size()]; }

  Words adding(const std::string& key) {
    const std::string cap = std::to_string(cap_);
    const std::string oldest = std::to_string(last_id_ - std::min(last_id_, cap_));
    Words words = one_of({{"XADD", key},
                          {"XADD", key, "MAXLEN", cap},
                          {"XADD", key, "MAXLEN", "~", cap},
                          {"XADD", key, "MINID", oldest},
                          {"XADD", key, "ACKED", "MAXLEN", cap},
                          {"XADD", key, "DELREF", "MAXLEN", cap}});
    const size_t bytes = random_() % 64 == 0 ? 3000 : random_() % 100;
    words.insert(words.end(), {std::to_string(++last_id_), "f", std::string(bytes, 'v')});
    return words;
  }

  Words delivering(const std::string& key) {
    const std::string group = "g" + number(2);
    const std::string consumer = "c" + number(3);
    return one_of({{"XREADGROUP", "GROUP", group, consumer, "COUNT", "2", "STREAMS", key, ">"},
                   {"XREADGROUP", "GROUP", group, consumer, "NOACK", "STREAMS", key, ">"},
                   {"XREADGROUP", "GROUP", group, consumer, "CLAIM", "40", "STREAMS", key, ">"},
                   {"XREADGROUP", "GROUP", group, consumer, "COUNT", "3", "STREAMS", key, "0"},
                   {"XGROUP", "CREATE", key, group, "0", "MKSTREAM"},
                   {"XACK", key, group, recent_id(), recent_id(), recent_id()},
                   {"XCLAIM", key, group, consumer, "0", recent_id(), "FORCE"},
                   {"XAUTOCLAIM", key, group, consumer, "30", recent_id(), "COUNT", "2"}});
  }

  Words other(const std::string& key) {
    const std::string group = "g" + number(2);
    return one_of({{"XRANGE", key, recent_id(), "+", "COUNT", number(5)},
                   {"XREVRANGE", key, recent_id(), "-", "COUNT", number(5)},
                   {"XREAD", "STREAMS", key, "+"},
                   {"XLEN", key},
                   {"XDEL", key, recent_id()},
                   {"XACKDEL", key, group, "IDS", "1", recent_id()},
                   {"XPENDING", key, group},
                   {"XINFO", "GROUPS", key},
                   {"XINFO", "CONSUMERS", key, group}});
  }

  Words of_key(const std::string& key) {
    return one_of({{"DEL", key},
                   {"COPY", "s", "t", "REPLACE"},
                   {"PEXPIRE", key, "1" + number(900)},
                   {"XTRIM", key, "MAXLEN", number(3)},
                   {"XGROUP", "SETID", key, "g0", recent_id()},
                   {"XGROUP", "DELCONSUMER", key, "g0", "c0"},
                   {"XGROUP", "DESTROY", key, "g1"}});
  }

  std::mt19937 random_;
  const uint64_t cap_;  // about so many entries stay
  uint64_t last_id_ = 1;
};

// 0 if the key is absent or spread.
size_t bytes_in_one_row(TestNode& node, std::string_view key) {
  Tick tick(*node.keyspace);
  tick.begin_command(node.clock.wall_ms(), ReadTier::kDisk);
  const std::optional<RowView> row = tick.get(0, key);
  return row && !is_spread(*row) ? row->payload.size() : 0;
}

TEST(StreamRows, RepliesAreThoseOfStreamsInParts) {
  const std::string look = "XINFO STREAM s FULL COUNT 0\r\nXINFO STREAM t FULL COUNT 0\r\n";
  size_t longest_row = 0;
  for (uint32_t seed = 1; seed <= soak_rounds(16); ++seed) {
    SCOPED_TRACE(seed);
    RandomStreamCommands commands(seed);
    TestNode in_rows(size_t{256} << 20);
    TestNode in_parts;
    in_parts.keyspace->shared().part_limits.elements = 0;
    Session& piping = in_rows.connect();
    Session& waiting = in_parts.connect();
    for (uint32_t round = 0; round < 200; ++round) {
      std::string pipeline;
      std::string replies;
      for (uint32_t i = 0; i <= (round + seed) % 16; ++i) {
        const std::string next = request(commands.next());
        pipeline += next;
        replies += in_parts.exchange(waiting, next);
      }
      ASSERT_EQ(in_rows.exchange(piping, pipeline), replies) << pipeline;
      longest_row = std::max(longest_row, bytes_in_one_row(in_rows, "s"));
      ASSERT_EQ(bytes_in_one_row(in_parts, "s"), 0U);
      for (TestNode* const node : {&in_rows, &in_parts}) node->clock.advance_ms(7);
    }
    ASSERT_EQ(in_rows.exchange(piping, look), in_parts.exchange(waiting, look));
    check_derived(*in_rows.keyspace, in_rows.clock.wall_ms());
  }
  EXPECT_GT(longest_row, 2 * PartLimits().collection_bytes);
}

}  // namespace
}  // namespace syntropy::testing
