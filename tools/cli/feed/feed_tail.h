// FeedTail: prints a feed's entries from all shards, and keeps its place in a consumer group of each.
//
// A place is stored after its lines are out, and before any later line of another shard. So no line is lost,
// and a start after a crash repeats only the last run of one shard. It sets the group's place instead of
// acknowledging entries, so the entry there tells whether a later one was trimmed.
//
// Thread safety: one thread.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "tools/cli/feed/feed_order.h"
#include "tools/cli/topology.h"

namespace syntropy {

struct FeedTailOptions {
  NodeAddress address;
  uint32_t db = 0;
  std::string feed;
  std::string group = "tail";
  bool from_end = false;  // for a new group
  bool once = false;      // stop at the end of the streams
  bool confirms =
      false;  // print a checkpoint, and wait for a line of input, before a place is stored
};

class FeedTail {
 public:
  explicit FeedTail(FeedTailOptions options);

  /// Returns at a stop signal, or at the end with `once`. It tries again after kUnavailable, if a node
  /// has ever answered. kNotFound: a shard lacks the feed. kIoError: the output or the input is closed.
  Status run();

 private:
  struct Shard {
    NodeAddress primary;
    NodeConnection connection;
    std::string epoch = {};  // of the last entry that was read
  };

  Status follow();
  Status open_shards(const Topology& topology, std::vector<FeedOrder::Position>* positions);
  Result<std::optional<Shard>> connect(const NodeAddress& primary, bool has_slots);
  Result<std::optional<EntryId>> stored_place(Shard& shard);
  Result<FeedOrder::Position> position_at(Shard& shard, EntryId place);
  Result<bool> read(size_t shard, FeedOrder& order, uint64_t block_ms);
  Status check_topology(const Topology& known);
  Status print(const FeedOrder::Run& run);

  const FeedTailOptions options_;
  TopologyFinder finder_;
  std::vector<Shard> shards_;
  std::vector<NodeAddress> without_feed_;  // primaries without slots
  /// The ids and versions of printed entries, until their place is stored. So a failover repeats no line.
  std::set<std::pair<EntryId, std::string>> unstored_;
  std::string last_error_;
};

}  // namespace syntropy
