// Session: one client's conversation, without its socket: its requests, its replies, and what its
// next request waits for. A Dispatcher executes the requests.
//
// A session stops in the midst of a pipeline when its next request has to wait. It is *parked* until
// its I/O thread resumes it; other sessions go on meanwhile.
//
// Thread safety: belongs to one I/O thread. While it waits for a worker, the worker may use client(),
// and set Tries::locked_key.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "server/dispatch/forwarder.h"
#include "server/dispatch/pipeline.h"
#include "server/dispatch/relay.h"
#include "server/services/clients/client.h"
#include "server/services/clients/guest_channel.h"
#include "storage/keyspace/spool/locked_key.h"

namespace syntropy {

class Session {
 public:
  /// While a client has so many bytes of replies to read, none of its requests is executed.
  static constexpr size_t kMaxUnreadBytes = size_t{16} << 20;

  /// park() moves it away from kNone, and resume() back.
  enum class Wait : uint8_t {
    kNone,
    // The request stays in the pipeline and is executed anew. Nothing of its first try is kept.
    kFetch,  // rows are being read from disk: misses() says which
    kPause,  // for a pause, a long script, a locked key, a slot's owner or the quorum; looked at now and then
    kRoom,     // a round of eviction (server/services/upkeep/evictor.h)
    kReplay,   // this replica replays what it has acknowledged (Cluster::await_read())
    kLogin,    // its address has been wrong too often (server/services/clients/login_throttle.h)
    kForward,  // other nodes execute the forwarder's batch
    kRelay,    // the primary of a replica set answers the requests before it
    kRelease,  // the member of a guest releases the request from its term (resumption.h)
    // The request has left the pipeline, and ends elsewhere.
    kWorker,    // a worker executes worker_request()
    kReplicas,  // client().replica_wait says for how many
    kElements,  // client().waiter says for which
  };

  /// What the request at hand has been through. It is reset when the request leaves the pipeline.
  struct Tries {
    int fetches = 0;
    bool waited_for_room = false;
    bool waited_for_replay = false;
    bool is_blocking = false;                  // it would take an element or an entry
    uint64_t unserved_since_ms = 0;            // wall; it waits for a slot's owner. 0: it doesn't
    std::optional<LockedKey> locked_key = {};  // that has stopped it, here or on a worker

    bool has_waited_for_owner(uint64_t timeout_ms, uint64_t now_ms) const {
      return unserved_since_ms != 0 && now_ms >= unserved_since_ms + timeout_ms;
    }
  };

  /// A session of `client`, which must be authenticated already if it needs no password.
  Session(std::shared_ptr<Client> client, const RequestLimits& limits);

  Client& client() { return *client_; }
  const std::shared_ptr<Client>& shared_client() const { return client_; }
  Pipeline& pipeline() { return pipeline_; }
  Forwarder& forwarder() { return forwarder_; }
  Relay& relay() { return relay_; }
  GuestChannel& guest() { return guest_; }
  Tries& tries() { return tries_; }
  /// Replies for the socket. The I/O thread removes what the kernel took.
  std::string& output() { return output_; }
  /// Bytes of output() that may leave.
  size_t sendable() const { return forwarder_.sendable(output_); }

  /// Whether the client is a node's proxy, for which refusals are marked (link_protocol.h).
  bool is_link() const { return is_link_; }
  void become_link() { is_link_ = true; }

  /// As Pipeline::warm(), if the session will execute something.
  void warm(std::string_view fresh, Tick& tick);
  /// Where the request at hand may read rows.
  ReadTier read_tier() const;

  Wait wait() const { return wait_; }
  void park(Wait wait);
  void resume();
  /// The wait of the request at hand for the tick's misses, and for those of the requests behind it:
  /// a pipeline of cold rows waits once.
  Wait await_rows(Turn& turn);
  /// The wait of that request for a worker.
  Wait await_worker();
  /// The wait of that request for a replica's replay. It also counts for the requests behind it that have come.
  Wait await_replay();
  bool has_waited_for_replay() const { return tries_.waited_for_replay || is_replayed_for_all(); }
  /// Whether requests may lie behind the one at hand that have come since its wait began.
  bool has_waited_for_replay_alone() const {
    return tries_.waited_for_replay && !is_replayed_for_all();
  }
  const std::vector<std::string>& misses() const { return misses_; }
  /// Until resume().
  HeldRequest& worker_request() { return worker_request_; }
  /// Whether the request that waits is a blocking command.
  bool waits_to_take() const;
  /// Whether a request has left the pipeline, and has no reply yet.
  bool runs_elsewhere() const {
    return wait_ == Wait::kWorker || wait_ == Wait::kReplicas || wait_ == Wait::kElements;
  }
  /// True when requests are left in the pipeline only because the turn was spent.
  bool has_more() const { return wait_ == Wait::kNone && !pipeline_.needs_input(); }
  /// Bytes held beside input and unsent replies: spare room of buffers, a worker's arguments.
  size_t other_bytes() const;

  /// Notes that the reply at `span` has been written for `request`, and adds it to the turn's
  /// dependents if it rests on writes that aren't committed, here or at the replicas.
  void note_reply(const ServerContext& server, const Request& request, ReplySpan span, Turn& turn) {
    const bool is_pending = turn.tick.touched_uncommitted();
    const bool is_routed = turn.known_routing != nullptr;
    if ((is_routed && await_copies(server, request, is_pending, turn)) || is_pending) {
      turn.dependents.push_back({this, span, request.spec});
    }
  }
  /// The copies that this turn's replies wait for. kOne: they wait for none, but one of them
  /// acknowledges a write early. Unset: neither is so. The ReplySender takes it.
  std::optional<WriteAcks>& awaited_acks() { return awaited_acks_; }

  /// Replaces replies, in ascending order, by an error. `undone`: nothing of their commands was
  /// applied.
  void replace_replies(const std::vector<ReplySpan>& spans, std::string_view error,
                       bool undone = false);

 private:
  bool is_replayed_for_all() const {
    return replayed_for_bytes_ == client_->shared.total_in.load(std::memory_order_relaxed);
  }
  bool await_copies(const ServerContext& server, const Request& request, bool is_pending,
                    Turn& turn);

  std::shared_ptr<Client> client_;
  Pipeline pipeline_;
  Forwarder forwarder_;
  Relay relay_;
  GuestChannel guest_;
  std::string output_;
  bool is_link_ = false;
  Wait wait_ = Wait::kNone;
  std::optional<WriteAcks> awaited_acks_;
  Tries tries_;
  std::optional<uint64_t> replayed_for_bytes_;  // ClientShared::total_in at the last await_replay()
  std::vector<std::string> misses_;
  HeldRequest worker_request_;
};

/// Every request ends here, on whichever thread. Uses up CLIENT CACHING, and applies
/// CLIENT REPLY to the request's reply, which begins at `mark` in `output`.
void end_request(Client& client, std::string* output, size_t mark);

/// Replaces these replies by an error, as Session::replace_replies().
void fail_dependents(std::vector<Turn::Dependent> dependents, std::string_view error, bool undone);

}  // namespace syntropy
