// Turn: the tick that a thread is executing, and what the thread has to remember until the commit.
//
// Thread safety: that thread.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "server/cluster/cluster.h"
#include "server/config/config.h"
#include "server/execution/command.h"
#include "server/execution/copies.h"
#include "server/services/stats/stats.h"

namespace syntropy {

class Session;
class TransactionCopies;

/// Where a reply lies in a session's output: the bytes [begin, end).
struct ReplySpan {
  size_t begin;
  size_t end;
};

struct Turn {
  using Clock = std::chrono::steady_clock;

  /// A reply that becomes an error if the commit fails, or if the replicas don't confirm it.
  struct Dependent {
    Session* session;
    ReplySpan span;
    const CommandSpec* spec;
  };
  /// The reply to a client that waited for elements. It depends on the commit too.
  struct Served {
    std::shared_ptr<Waiter> waiter;
    std::string reply;
    WriteAcks acks;  // Guarantee::acks
  };

  /// The rows of a tick are read several times until it is committed, for the log and the caches.
  /// So few bytes stay in a processor's cache. With 4 MiB, pipelined SETs took a fifth more time.
  static constexpr size_t kMaxPendingBytes = size_t{128} << 10;
  /// But a commit costs two system calls, and its replies wake their clients. So where a few commands on
  /// long rows fill a tick, it goes on until it has so many commands, or so many bytes.
  static constexpr uint32_t kMinCommands = 64;
  static constexpr size_t kMaxPendingBytesOfFew = size_t{1} << 20;
  /// A client whose turn has begun may add so many bytes, though they overfill the tick. Otherwise the
  /// rest of a short pipeline would wait for a second turn of all other clients.
  static constexpr size_t kMinShareBytes = size_t{64} << 10;
  /// The rows that a tick replaces each lie in another page, and the commit passes over them several
  /// times. So a tick with so many rows takes no further clients.
  static constexpr size_t kEnoughRows = 256;
  /// Replies leave, and count for 'maxmemory-clients', only when the tick has ended. So a tick with so
  /// many bytes of them takes no further clients.
  static constexpr size_t kEnoughReplyBytes = size_t{32} << 20;

  Tick& tick;
  ThreadStats& stats;
  const Config& config;
  uint64_t now_ms = 0;     // wall time of the turn
  Clock::time_point last;  // end of the last command executed
  // The share of the client at hand. It is looked at between commands.
  uint32_t commands_left = 0;
  Clock::time_point until = Clock::time_point::max();
  size_t bytes_before = 0;  // that were pending when its turn began
  uint32_t executed = 0;    // commands of all clients so far
  bool shut_out = false;    // a long script has the keyspace (ScriptGate): touch no rows

  std::vector<Dependent> dependents = {};  // of each session in the order of its output
  std::vector<Served> served = {};
  std::optional<LockedKey> locked_key = {};  // the last one that has stopped a command
  /// Replies that wait for copies have read the log up to here (Session::awaited_acks()).
  uint64_t read_offset = 0;
  std::shared_ptr<const Routing> known_routing = nullptr;  // see routing()
  TransactionCopies* copies = nullptr;  // of the transaction that runs on this worker; may be null
  size_t reply_bytes = 0;               // of all clients so far

  /// The same for the whole turn. Null until the node has one.
  const Routing* routing(const Cluster& cluster) {
    if (known_routing == nullptr) known_routing = cluster.gate().routing();
    return known_routing.get();
  }
  /// What the reply to a request of `client` must wait for. Call it after the request has run in this
  /// turn, and before the commit: it also notes an early reply in the tick.
  Guarantee promise(const Client& client, const Request& request) {
    if (known_routing == nullptr) return {};
    const WriteAcks acks = client.write_acks.value_or(config.cluster.write_acks);
    const Guarantee guarantee = guarantee_of(request, acks, *known_routing);
    if (guarantee.is_early_write) tick.note_early_reply();
    return guarantee;
  }
  /// The time since `last`, which moves to the present.
  Clock::duration lap() {
    const Clock::time_point began = std::exchange(last, Clock::now());
    return last - began;
  }
  /// It is time to commit, whichever client is next.
  bool full() const {
    return tick.pending_bytes() >
           (executed < kMinCommands ? kMaxPendingBytesOfFew : kMaxPendingBytes);
  }
  bool has_enough_replies() const { return reply_bytes >= kEnoughReplyBytes; }
  /// Whether the tick receives from further clients. A sync costs more than the passes of a commit.
  bool takes_clients() const {
    return !full() && !has_enough_replies() &&
           (tick.pending_rows() < kEnoughRows ||
            config.storage.append_fsync == FsyncPolicy::kAlways);
  }
  /// The client at hand has had its share.
  bool spent() const {
    return commands_left == 0 || last >= until ||
           (full() && tick.pending_bytes() > bytes_before + kMinShareBytes);
  }
};

}  // namespace syntropy
