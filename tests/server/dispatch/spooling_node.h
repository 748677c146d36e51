// SpoolingNode: a TestNode whose commands go through spools, and where only the test applies them.
//
// Thread safety: none.
#pragma once

#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "storage/keyspace/spool/spool_applier.h"
#include "tests/server/test_node.h"
#include "tests/storage/keyspace/derived_records.h"

namespace syntropy::testing {

// A node on which a few elements are many.
class SpoolingNode : public TestNode {
 public:
  explicit SpoolingNode(bool spools = true, size_t row_cache_bytes = kRowCacheBytes)
      : TestNode(row_cache_bytes) {
    PartLimits& limits = keyspace->shared().part_limits;
    limits.elements = limits.ordered_elements = 4;
    limits.wide_elements = 0;
    if (!spools) return;
    limits.tick_changes = 6;
    limits.chunk_changes = 3;
    limits.sort_bytes = 200;
  }

  bool step() {
    const Result<bool> more = SpoolApplier(*keyspace).step();
    EXPECT_TRUE(more.ok()) << more.status().message();
    return more.ok() && *more;
  }
  size_t pending() { return keyspace->spools().pending_count(); }
  size_t spool_records() { return scan(engine, kSpoolRecordsBegin, kSpoolRecordsEnd).size(); }

  /// The reply. While the request waits for a key, spools are applied.
  std::string ask(const std::vector<std::string>& words) {
    std::string reply = exchange(session_, request(words));
    while (session_.wait() == Session::Wait::kPause && step()) {
      session_.resume();
      reply += exchange(session_, {});
    }
    return reply;
  }
  void fill(const std::vector<std::string>& command, int from, int to, int words_per_element = 1) {
    std::vector<std::string> words = command;
    for (int i = from; i < to; ++i) words.insert(words.end(), words_per_element, std::to_string(i));
    ASSERT_NE(ask(words).front(), '-');
  }

 private:
  Session& session_ = connect();
};

inline std::string unwrapped(const std::string& bulk_reply) {
  const size_t begin = bulk_reply.find('\n') + 1;
  return bulk_reply.substr(begin, bulk_reply.size() - std::min(bulk_reply.size(), begin + 2));
}

}  // namespace syntropy::testing
