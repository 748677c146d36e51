// RelayLinks: the streams of the bus on which the members of a replica set pass their clients on to the
// primary. They carry *batches* of any size, whole and in order (server/dispatch/relay_message.h).
//
// A replica keeps one link to its primary. A link ends when its stream breaks, or when the node at its
// other end is suspected, forgotten or out of direct reach. Its number is never used again.
//
// Thread safety: send(), guests() and marker() from any thread; the rest, and the events, on the cluster's loop.
// The batches of a DirectLink are received on the thread that reads it.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "membership/membership.h"
#include "rpc/transport.h"
#include "server/cluster/sets/direct_link.h"
#include "server/cluster/sets/leader_mark.h"
#include "storage/engine/commit_log.h"

namespace syntropy {

/// Purpose of its streams (rpc/transport.h).
inline constexpr uint8_t kRelayStream = 3;

class RelayLinks {
 public:
  /// All are empty outside of a replica set.
  struct Events {
    /// `is_inbound`: the other node has opened the link.
    std::function<void(StreamId link, bool is_inbound, std::string batch)> received;
    /// Told again for each send() after the link's end.
    std::function<void(StreamId link)> closed;
    /// A thread is to watch the socket until the link is closed.
    std::function<void(StreamId link, std::shared_ptr<DirectLink> direct)> watch;
  };

  /// `changed` is called when review() is due, though the transport has reported nothing.
  RelayLinks(Transport& transport, Events events, std::function<void()> changed)
      : transport_(transport), events_(std::move(events)), changed_(std::move(changed)) {}

  void send(StreamId link, std::string batch);
  /// The links that other members have opened.
  std::set<StreamId> guests() const;
  /// The open link to this node's primary, as of the last review(). 0: there is none.
  StreamId upstream() const { return upstream_; }
  bool has_links() const { return !links_.empty(); }
  /// False in a replica set while there is no upstream().
  bool can_relay() const { return !events_.received || upstream_ != 0; }
  /// After each event of the loop. Returns whether upstream() has changed.
  bool review(const Membership& membership, TimeMs node_timeout_ms);
  /// A message has come straight from that node.
  void note_message(const NodeId& from);
  /// Sends this node's LeaderMark to the members whose last one doesn't cover what replicas may have.
  /// `is_shipping`: the log is about to go to a replica, so this waits up to 20 ms for receipts. Without guests
  /// it sends nothing then: a call without `is_shipping` must follow as soon as the log has left.
  void send_marks(const CommitLog& log, const ClusterGate& gate, bool is_shipping);
  Marker& marker() { return marker_; }

  /// After the loop has ended, from any thread: ends the links that the transport has released.
  void stop();

  bool has(StreamId stream) const { return links_.contains(stream); }
  /// False: the stream is for something else.
  bool on_open(StreamId stream, const Remote& remote, uint8_t purpose);
  // Of a stream for which has() holds.
  Status on_frame(StreamId stream, uint8_t type, std::string_view payload);
  void on_writable(StreamId stream);
  void on_closed(StreamId stream);

 private:
  /// open() leads to kOpen. A DirectLink that was shut down is kEnding until its reader has seen that.
  enum class State : uint8_t { kOpening, kOpen, kEnding };
  struct PeerLink {
    NodeId node;
    bool is_inbound = false;
    TimeMs heard_at = 0;  // the node's last message, or the stream's opening; 0: not open yet
    State state = State::kOpening;
    std::vector<std::string> early = {};  // batches that have come before it was open
    std::deque<std::string> unsent = {};
    size_t sent_bytes = 0;      // of the first of those
    std::string arriving = {};  // the first frames of a batch
    LeaderMark mark = {};       // that was sent last
  };

  void open(StreamId stream, int tries);
  void write_queued();
  void close(StreamId stream);
  std::shared_ptr<DirectLink> find_direct(StreamId stream) const;

  Transport& transport_;
  const Events events_;
  const std::function<void()> changed_;
  std::map<StreamId, PeerLink> links_;
  StreamId upstream_ = 0;
  Marker marker_;
  uint64_t shipped_ = 0;              // no replica has more of the log
  std::map<NodeId, TimeMs> dial_at_;  // not before; by primary
  mutable std::mutex mutex_;          // guards all below
  std::set<StreamId> guests_;
  std::map<StreamId, std::shared_ptr<DirectLink>> direct_;
  std::vector<std::pair<StreamId, std::string>> queued_;  // batches for the other links
};

}  // namespace syntropy
