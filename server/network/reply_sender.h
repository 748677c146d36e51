// ReplySender: the last part of a tick's way, for one I/O thread: commit, wait until what was
// answered is durable enough, send it.
//
// A ReplyGate says when replies may leave. Until then they are *held*. The thread goes on with other
// connections. The thread that opens the gate sends them, which spares them the wait for another thread.
// That is the thread that syncs, or the cluster's loop.
// Then the I/O thread *releases* them: it sends what the kernel did not take.
//
// In a cluster, replies may also have to wait for replicas (cluster-write-acks, or what the client
// chose; server/execution/copies.h): those have a gate of their own.
//
// Invariants: nothing that depends on a write leaves before that is as durable as the policy
// demands, and on as many nodes as the client does; of one connection, bytes leave in the order in
// which they were answered and pushed; what a client doesn't read is no more than
// client-output-buffer-limit allows.
//
// Thread safety: everything on the I/O thread.
#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <string_view>
#include <vector>

#include "server/config/config.h"
#include "server/dispatch/turn.h"
#include "server/execution/reply_gate.h"
#include "server/network/connection.h"
#include "server/system/event_loop.h"
#include "storage/engine/durability.h"

namespace syntropy {

class ReplySender {
 public:
  struct Events {
    /// The replies to a connection's part of a tick may leave: flush() it.
    std::function<void(const ConnectionPtr&)> released;
    /// So may the reply to a client that waited for elements.
    std::function<void(const Waiter&, std::string reply)> served = {};
    /// The connection is at its end, or has to be ended.
    std::function<void(const ConnectionPtr&, std::string_view why)> close;
    /// RelayPort::on_flush().
    std::function<void(const ConnectionPtr&)> relay = {};
    /// In a replica set: GuestPort::commit().
    std::function<Commit(Turn&, const std::vector<ConnectionPtr>&)> commit = {};
    /// Takes a long buffer that is no longer needed.
    std::function<void(std::string)> dispose = {};
  };

  /// `loop` is the I/O thread's. All references must outlive what was held.
  ReplySender(ServerContext& server, Durability& durability, ThreadStats& stats, EventLoop& loop,
              Events events);

  /// Of what a client doesn't read, by ClientClass.
  void set_limits(const std::array<OutputLimit, kClientClassCount>& limits) { limits_ = limits; }

  /// Commits the turn. Releases its `connections`, now or when they are durable; what depends on
  /// the turn's writes becomes an error where these failed. Leaves `connections` empty.
  void finish(Turn& turn, std::vector<ConnectionPtr>& connections);

  /// Sends what was answered, unless that is held; what the kernel doesn't take follows by itself.
  /// Closes a connection that failed, exceeds its limit, or shall be closed when all is sent.
  void flush(const ConnectionPtr& connection);
  /// Sends bytes outside of a reply, behind all that was answered.
  void push(const ConnectionPtr& connection, std::string_view bytes);
  /// Closes the connection if too many replies wait in it, or for too long. `now_ms` monotonic.
  void check_limits(const ConnectionPtr& connection, uint64_t now_ms);
  /// Closes the connection, because `unsent` bytes wait for it and that exceeds a limit.
  void close_unread(const ConnectionPtr& connection, size_t unsent);
  /// Call it regularly. In a cluster node that has stopped serving as a primary, writes that have waited
  /// two seconds for their sync get an error. Their clients can then turn to the successor.
  void abandon_hung_syncs();

 private:
  // A tick's connections, and which of their replies depend on its writes.
  struct Held {
    std::vector<ConnectionPtr> connections;
    std::vector<Turn::Dependent> dependents;
    std::vector<Turn::Served> served = {};
    bool wrote = false;
    uint64_t committed_us = 0;  // monotonic, when the commit began
    uint64_t bytes = 0;  // sent by the thread that has opened the gate, in so many calls
    uint64_t sends = 0;
    bool awaits_copies = false;
  };

  // Held replies, until their gate ends the wait or abandon_hung_syncs() does.
  struct HeldWait {
    Held held;  // belongs to the thread that has set `is_over`
    uint64_t began_us = 0;
    std::atomic<bool> is_over{false};
  };

  /// Until its gate has opened or failed.
  void hold(Held replies, const ReplyGate& gate);
  void hold_for_copies(Held& tick, const Commit& commit, Turn& turn);
  static Held split(Held& tick, WriteAcks acks);
  static void send_held(Held& held);
  void release(Held& held, const ReplyGate& gate);
  void drop_sent(Connection& connection);
  const OutputLimit& limit_of(const ConnectionPtr& connection) const;

  ServerContext& server_;
  Durability& durability_;
  ThreadStats& stats_;
  EventLoop& loop_;
  const Events events_;
  std::array<OutputLimit, kClientClassCount> limits_;
  std::deque<std::weak_ptr<HeldWait>> sync_waits_;  // of writes in a cluster node; oldest first
  size_t replies_for_copies_ = 0;  // connections that are held for copies
  uint64_t lone_replies_ = 0;      // in a row, that were released while no other one waited for copies
};

}  // namespace syntropy
