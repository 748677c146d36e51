// What the links of one node share: their options, the node's parts, and what it knows of each peer.
//
// Thread safety: the loop of the bus between sites.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "rpc/transport.h"
#include "server/cluster/replication/store_work.h"
#include "server/sites/compared_rows.h"
#include "server/sites/link_channel.h"
#include "server/sites/mark_book.h"
#include "server/sites/write_progress.h"

namespace syntropy {

class LogSpill;

struct SiteOptions {
  std::string address;  // "host:port" of this node, for other sites; empty for an edge
  uint64_t rate = 0;    // site-rate
  uint64_t log_bytes = uint64_t{1} << 30;  // site-log-size
  uint64_t max_drift_ms = 60'000;
  uint64_t max_absence_ms = 0;        // of an edge; 0: no limit
  std::vector<std::string> channels;  // site-channels
  bool evicts = false;                // by the use of keys

  TimeMs purge_ms = 60'000;     // anti-entropy-interval; there are four rounds of marks in it
  TimeMs compare_ms = 600'000;  // between two comparisons of core sites
  TimeMs heartbeat_ms = 1000;   // of an idle link; it ends after kSilentHeartbeats without a frame
  TimeMs edge_heartbeat_ms = 10'000;
  TimeMs edge_pace_ms = 50;  // between two batches for an edge, each of which waits for a sync
  TimeMs retry_ms = 500;     // after a dial that has failed

  size_t batch_bytes = size_t{64} << 10;      // of the log, for one commit of the receiver
  size_t window_bytes = size_t{4} << 20;      // of rows that are sent and not merged
  size_t max_batch_bytes = size_t{64} << 20;  // a larger commit is sent by a comparison
  size_t segment_bytes = size_t{1} << 20;     // of the log, in one file
  RowPull::Options pull;

  static constexpr TimeMs kSilentHeartbeats = 5;
};

/// A comparison has left this edge with rows that hold more than its hub's (site_merger.h).
struct EdgeSurplus {
  SlotRanges slots;    // of the link
  LineageId lineage;   // of the hub's log
  HlcStamp stamp = 0;  // the newest in those rows
};

/// What this node knows of a peer beyond its present links.
struct PeerState {
  /// Where the peer's log was merged up to, for each set of slots that had a link in this reign.
  std::vector<std::pair<SlotRanges, LogPoint>> positions;
  std::vector<EdgeSurplus> surpluses;  // at most one for a slot; cleared with `positions`
  WriteProgress progress;
  /// Raise it to ask the peer for all that it has now. LinkReceiver::polled() reaches it when that is here.
  uint64_t poll = 0;
  uint64_t date_ms = 0;  // the latest Unix time in a message of an admitted link

  // Since the start.
  LinkTraffic traffic;
  SiteMergeCounts merged;
  uint64_t comparisons = 0;
  uint64_t round_trips = 0;    // each LinkFollow and LinkAsk
  uint64_t sent_rows = 0;      // from the log
  int64_t clock_ahead_ms = 0;  // of the peer, with the time in transit

  TimeMs followed_at = 0;              // when all slots last followed the log
  std::optional<RefusalKind> refusal;  // of the last attempt to link, by either side
  uint64_t final_refusals = 0;         // that only an operator can end
  std::string error;                   // why the last link has ended or was refused
  std::string logged_refusal;
};

/// What a link hands to its node. Each is called on the loop.
struct LinkEvents {
  std::function<void(const Site& from, const LinkPublish& publication)> published;
  /// Writes of this site, or of the peer, have lost against the other side's.
  std::function<void(const Site& peer, bool are_own, std::vector<SiteRow> rows)> lost;
};

struct LinkContext {
  SiteStore& store;
  RowTrees& trees;
  StoreWork& work;
  Transport& transport;
  MarkBook& marks;
  LogSpill& spill;
  const SiteOptions& options;
  /// Called on the loop after the result of a job was taken.
  std::function<void()> pump;
  LinkEvents events = {};

  Keyspace& keyspace() const { return store.keyspace(); }
  SiteLog& log() const { return store.log(); }
};

/// Runs jobs off the loop and brings their results back, until it is cancelled or destroyed. A job that
/// has not begun by then never runs. A job must not use its owner, which may be gone.
class LoopCalls {
 public:
  explicit LoopCalls(const LinkContext& context) : context_(context) {}

  void cancel() { token_ = std::make_shared<bool>(); }

  /// Makes a function that any thread may call with one value. `take` then gets the value on the loop.
  template <class Take>
  auto on_loop(Take take) const {
    return
        [&context = context_, token = std::weak_ptr(token_), take = std::move(take)](auto value) {
          context.transport.post([&context, token, take, value = std::move(value)]() mutable {
            if (token.expired()) return;
            take(std::move(value));
            context.pump();
          });
        };
  }

  /// In the lanes of StoreWork. `take` gets what `job` returns.
  template <class Job, class Take>
  void change(Job job, Take take) const {
    context_.work.change(guarded(std::move(job), std::move(take)));
  }
  template <class Job, class Take>
  void read(Job job, Take take) const {
    context_.work.read(guarded(std::move(job), std::move(take)));
  }

 private:
  template <class Job, class Take>
  auto guarded(Job job, Take take) const {
    return [token = std::weak_ptr(token_), job = std::move(job), done = on_loop(std::move(take))] {
      if (!token.expired()) done(job());
    };
  }

  const LinkContext& context_;
  std::shared_ptr<bool> token_ = std::make_shared<bool>();
};

}  // namespace syntropy
