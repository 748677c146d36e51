// Stream::add_and_trim() against add() and trim().
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "storage/types/streams/stream.h"
#include "storage/types/streams/stream_nodes.h"
#include "tests/storage/merge/merging_node.h"

namespace syntropy::testing {
namespace {

StreamTrim random_stream_trim(Random& random, uint64_t last_ms,
                              std::span<const std::string_view> fields) {
  StreamTrim trim;
  const uint64_t kept = random.one_in(8) ? random.below(4) : 150 + random.below(8);
  if (random.one_in(3)) {
    trim.min_id = {last_ms + 1 - std::min(last_ms, kept), 0};
  } else {
    trim.max_length = kept;
  }
  trim.is_approximate = random.one_in(2);
  if (trim.is_approximate && random.one_in(2)) trim.min_step = StreamNodes::entries_like(fields);
  if (random.one_in(4)) trim.limit = 1 + random.below(40);
  if (random.one_in(8)) trim.references = StreamReferences::kDelete;
  return trim;
}

// Returns all that the stream says of itself afterwards.
std::vector<uint64_t> add_trimming(MergingNode& node, std::span<const Stream::NewEntry> entries,
                                   const StreamTrim& trim, bool is_at_once) {
  Tick tick(node.keyspace());
  tick.begin_command(node.clock().wall_ms(), ReadTier::kDisk);
  tick.begin_write();
  Stream stream(tick, 0, "s");
  if (!is_at_once) stream.add(entries);
  const uint64_t removed = is_at_once ? stream.add_and_trim(entries, trim) : stream.trim(trim);
  const StreamCounts counts = stream.counts();
  EXPECT_TRUE(tick.error().ok() && tick.commit().ok());
  return {removed, counts.length, counts.added, counts.first_id.ms, counts.last_id.ms};
}

TEST(StreamTrims, AtOnceLeavesWhatAnAddAndATrimLeave) {
  const std::string value(200, 'v');
  const std::string_view fields[] = {"f", value};
  for (uint64_t seed = 1; seed <= 12; ++seed) {
    SCOPED_TRACE(seed);
    SeededRandom random(seed);
    MergingNode at_once(1, {}, /*is_site=*/seed % 2 == 0);
    MergingNode in_turn(1, {}, /*is_site=*/seed % 2 == 0);
    for (uint64_t last_ms = 0; last_ms < 3000;) {
      std::vector<Stream::NewEntry> entries(1 + random.below(random.one_in(8) ? 200 : 3));
      for (Stream::NewEntry& entry : entries) entry = {{++last_ms, 0}, fields};
      const StreamTrim trim = random_stream_trim(random, last_ms, fields);
      ASSERT_EQ(add_trimming(at_once, entries, trim, true),
                add_trimming(in_turn, entries, trim, false));
    }
  }
}

}  // namespace
}  // namespace syntropy::testing
