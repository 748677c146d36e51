// FeedTail: prints a feed's entries from all shards, and keeps its place in a consumer group of each.
//
// A place is stored after its lines are out, and before any later line of another shard. So no line is lost,
// and a start after a crash repeats only the last run of one shard. It sets the group's place instead of
// acknowledging entries, so the entry there tells whether a later one was trimmed.
//
// An empty read proves nothing by itself. FEED INFO, asked before that read, says whether the last entries
// were removed, whether a snapshot or a long write has more to add, and whether the feed is still the same.
//
// Thread safety: one thread.
#pragma once

#include <chrono>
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
  bool once = false;      // stop when the streams are complete
  bool confirms =
      false;  // print a checkpoint, and wait for a line of input, before a place is stored
  bool reads_long_values = false;
  std::string feed_id;  // of a checkpoint of an earlier run; empty: the reader names none
};

class FeedTail {
 public:
  explicit FeedTail(FeedTailOptions options);

  /// Returns at a stop signal, or at the end with `once`. It tries again after kUnavailable, if a node
  /// has ever answered. kNotFound: a shard lacks the feed. kIoError: the output or the input is closed.
  /// With `once`, only the end is ok: a stop signal and a snapshot that another group holds up are errors.
  Status run();

 private:
  using Clock = std::chrono::steady_clock;

  /// What FEED INFO has said of one stream.
  struct StreamState {
    std::string feed_id;
    EntryId last_id;
    bool has_values = false;
    bool is_complete = false;        // neither a snapshot nor a long write has entries to add
    bool waits_for_readers = false;  // its snapshot does
  };

  struct Shard {
    NodeAddress primary;
    NodeConnection connection;
    StreamState state;
    SlotRanges slots = {};
    std::string epoch = {};                     // of the last entry that was read
    Clock::time_point moved_at = Clock::now();  // when its place was last stored
  };

  /// A stream that the reader has read, in this run or in an earlier one.
  struct KnownStream {
    std::string feed_id;
    std::string primary = {};
    std::optional<EntryId> place = {};  // as this run has stored it
  };

  Status follow();
  Status open_shards(const Topology& topology, std::vector<FeedOrder::Position>* positions);
  Result<std::optional<Shard>> connect(const NodeAddress& primary, bool has_slots);
  Result<StreamState> ask_state(NodeConnection& connection) const;
  Result<std::optional<EntryId>> stored_place(Shard& shard);
  std::optional<EntryId> own_place(const Shard& shard) const;
  Result<EntryId> create_group(Shard& shard, bool begins_at_end);
  Status report_replaced_feed();
  Result<FeedOrder::Position> position_at(Shard& shard, EntryId place);
  Result<bool> read(size_t shard, FeedOrder& order, uint64_t block_ms);
  Status check_topology(const Topology& known);
  Status refresh_state(Shard& shard);
  Result<bool> is_complete(const FeedOrder& order);
  Status held_up_snapshot(Shard& shard);
  Result<RespReply> read_key(const RespCommand& command);
  Status print_item(const Shard& shard, FeedOrder::Run::Item item);
  Status print(const FeedOrder::Run& run);

  const FeedTailOptions options_;
  TopologyFinder finder_;
  std::vector<Shard> shards_;
  std::vector<KnownStream> known_;         // one for each of shards_, once those are open
  std::vector<NodeAddress> without_feed_;  // primaries without slots
  /// The ids and versions of printed entries, until their place is stored. So a failover repeats no line.
  std::set<std::pair<EntryId, std::string>> unstored_;
  std::string last_error_;
};

}  // namespace syntropy
