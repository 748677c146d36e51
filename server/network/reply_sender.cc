#include "server/network/reply_sender.h"

#include <sys/socket.h>

#include <algorithm>
#include <cassert>
#include <cerrno>
#include <cstring>
#include <memory>
#include <optional>
#include <utility>

#include "server/config/config_store.h"
#include "server/execution/execution.h"
#include "server/services/clients/key_watch.h"
#include "server/services/stats/latency.h"
#include "server/system/logger.h"
#include "storage/base/clock.h"
#include "storage/keyspace/tick.h"

namespace syntropy {
namespace {

// More of them take so long that the next ones had better be executed during the sync.
constexpr uint32_t kFewCommands = 64;
// The last reply of a crowd is alone too. More in a row come from a client that is.
constexpr uint64_t kLoneReplies = 2;
constexpr size_t kKeptOutput = 64 * 1024;  // an output buffer that was larger gives memory back
// Who has yet to log in is told only that, and reads it. As much as redis-server lets pile up.
constexpr OutputLimit kUnauthenticatedLimit{16 * kKiB, 0, 0};

constexpr uint64_t kHungSyncUs = 2'000'000;

// Of one connection, before others have their turn. A quick reader never lets the socket become full.
constexpr size_t kMaxFlushedBytes = size_t{2} << 20;

/// Offers the kernel the next bytes that are unsent. Returns the bytes that it took.
Result<size_t> send_some(Connection& connection) {
  Result<size_t> taken =
      connection.stream.write_some({connection.session.output().data() + connection.sent,
                                    std::min(connection.unsent(), kMaxFlushedBytes)});
  if (taken.ok()) {
    connection.sent += *taken;
    connection.session.client().shared.total_out.fetch_add(*taken, std::memory_order_relaxed);
  }
  return taken;
}

}  // namespace

ReplySender::ReplySender(ServerContext& server, Durability& durability, ThreadStats& stats,
                         EventLoop& loop, Events events)
    : server_(server),
      durability_(durability),
      stats_(stats),
      loop_(loop),
      events_(std::move(events)) {}

void ReplySender::finish(Turn& turn, std::vector<ConnectionPtr>& connections) {
  const uint64_t started_us = server_.clock.monotonic_us();
  // An element that goes straight to a client that waited needn't touch the disk.
  // In a shard it must: receipts, and watches that come from other nodes, go by what the log has.
  if (!turn.served.empty() && server_.cluster == nullptr && server_.watch->watched().empty())
    turn.tick.drop_transient_writes();
  const Commit commit =
      server_.forwards_requests ? events_.commit(turn, connections) : commit_tick(turn.tick, durability_);
  if (commit.wrote) {
    server_.latency.record(kLatencyCommit, server_.clock.monotonic_us() - started_us,
                           turn.now_ms / 1000);
  }
  // Replies that wait for a sync or for copies take memory too, and each tick may add a long one.
  std::erase_if(connections, [&](const ConnectionPtr& connection) {
    if (connection->unsent() < LongReplies::kMinBytes) return false;
    check_limits(connection, started_us / 1000);
    if (!connection->closed) return false;
    std::erase_if(turn.dependents, [&](const Turn::Dependent& dependent) {
      return dependent.session == &connection->session;
    });
    return true;
  });
  Held tick{std::move(connections), std::move(turn.dependents), std::move(turn.served),
            commit.wrote, started_us};
  // Who has begun to wait may have missed elements that this tick took, and that are back.
  if (!commit.applied)
    server_.watch->waiters().signal(server_.watch->waiters().keys(), /*wakes=*/false);
  // In a shard, the commit is synced with its round (server/cluster/shipping/rounds.h). A lone client's round begins
  // at once, so this thread needn't leave that sync to another one.
  const bool has_lone_client = replies_for_copies_ == 0 && lone_replies_ >= kLoneReplies;
  if (turn.known_routing != nullptr) hold_for_copies(tick, commit, turn);
  ReplyGate gate(commit);
  const bool has_replies = !tick.connections.empty() || !tick.served.empty();
  if (gate.is_waiting() && turn.executed <= kFewCommands && (has_replies || has_lone_client)) {
    if (const auto synced = durability_.sync_here(gate.sync_point())) gate.synced(*synced);
  }
  if (!has_replies) return;
  if (gate.is_waiting()) {
    connections = {};
    return hold(std::move(tick), gate);
  }
  release(tick, gate);
  tick.connections.clear();
  connections = std::move(tick.connections);  // with its memory
}

void ReplySender::hold(Held replies, const ReplyGate& gate) {
  const bool for_sync_alone = gate.state() == ReplyGate::State::kAwaitsSync;
  for (const ConnectionPtr& connection : replies.connections) {
    connection->held = true;
    // A TLS session belongs to one thread.
    connection->sendable = !connection->writing && !connection->stream.is_tls() && !connection->guest;
  }
  if (!for_sync_alone) {
    replies.awaits_copies = true;
    replies_for_copies_ += replies.connections.size();
  }
  const size_t clients = for_sync_alone ? replies.connections.size() : 1;
  const std::string_view awaited = for_sync_alone ? kLatencyFsync : kStallReplicas;
  auto wait = std::make_shared<HeldWait>();
  wait->held = std::move(replies);
  wait->began_us = server_.clock.monotonic_us();
  if (server_.cluster != nullptr && wait->held.wrote && gate.sync_point() != 0) {
    while (!sync_waits_.empty() && sync_waits_.front().expired()) sync_waits_.pop_front();
    sync_waits_.push_back(wait);
  }
  await_gate(gate, gate_waits(server_, durability_, clients),
             [this, awaited, wait = std::move(wait)](const ReplyGate& ended) {
               if (wait->is_over.exchange(true)) return;
               if (ended.is_open()) send_held(wait->held);
               server_.latency.note_wait(awaited, server_.clock.monotonic_us() - wait->began_us);
               loop_.post([this, wait, ended] { release(wait->held, ended); });
             });
}

void ReplySender::abandon_hung_syncs() {
  if (sync_waits_.empty()) return;
  // A primary that serves has no successor to offer, so its clients wait as `appendfsync` demands.
  const bool serves =
      !server_.cluster->gate().routing()->primary &&
      server_.cluster->gate().may_serve(server_.clock.lease_ms(), server_.clock.wall_ms());
  while (!sync_waits_.empty()) {
    const std::shared_ptr<HeldWait> wait = sync_waits_.front().lock();
    if (wait && (serves || server_.clock.monotonic_us() < wait->began_us + kHungSyncUs)) return;
    sync_waits_.pop_front();
    if (!wait || wait->is_over.exchange(true)) continue;
    Held held = std::move(wait->held);
    const Status hung =
        Status::io_error("this node's disk has not finished a sync for two seconds");
    release(held, ReplyGate(Commit{.status = hung, .applied = true, .wrote = true}));
  }
}

void ReplySender::hold_for_copies(Held& tick, const Commit& commit, Turn& turn) {
  for (const WriteAcks acks : {WriteAcks::kMajority, WriteAcks::kZones, WriteAcks::kAll}) {
    Held apart = split(tick, acks);
    if (apart.connections.empty() && apart.served.empty()) continue;
    Copies copies{acks, turn.known_routing->quorum.term, turn.read_offset};
    if (commit.wrote || commit.saw_expiry) {
      copies.offset = std::max(copies.offset, server_.cluster->slot_offsets().end());
    }
    copies.replies = static_cast<uint32_t>(apart.connections.size());
    hold(std::move(apart), ReplyGate(commit, copies));
  }
  // Early replies stay with the tick, and wait only for its sync.
  for (const ConnectionPtr& connection : tick.connections) connection->session.awaited_acks().reset();
}

// Takes out of the tick those replies that wait for so many copies, with their connections.
ReplySender::Held ReplySender::split(Held& tick, WriteAcks acks) {
  Held apart;
  apart.wrote = tick.wrote;
  apart.committed_us = tick.committed_us;
  std::erase_if(tick.served, [&](const Turn::Served& served) {
    if (served.acks == acks) apart.served.push_back(served);
    return served.acks == acks;
  });
  std::erase_if(tick.connections, [&](const ConnectionPtr& connection) {
    const bool waits = connection->session.awaited_acks() == acks;
    if (waits) apart.connections.push_back(connection);
    return waits;
  });
  if (apart.connections.empty()) return apart;
  std::erase_if(tick.dependents, [&](const Turn::Dependent& dependent) {
    const bool waits = dependent.session->awaited_acks() == acks;
    if (waits) apart.dependents.push_back(dependent);
    return waits;
  });
  for (const ConnectionPtr& connection : apart.connections) {
    connection->session.awaited_acks().reset();
  }
  return apart;
}

// On the thread that has opened the gate.
void ReplySender::send_held(Held& held) {
  for (const ConnectionPtr& connection : held.connections) {
    if (!connection->sendable || connection->unsent() == 0) continue;
    // What the kernel doesn't take now, release() sends; it also meets the errors.
    const Result<size_t> taken = send_some(*connection);
    if (!taken.ok() || *taken == 0) continue;
    held.bytes += *taken;
    ++held.sends;
  }
}

void ReplySender::release(Held& held, const ReplyGate& gate) {
  if (held.awaits_copies) {
    assert(replies_for_copies_ >= held.connections.size());
    lone_replies_ = replies_for_copies_ == 1 ? lone_replies_ + 1 : 0;
    replies_for_copies_ -= held.connections.size();
  }
  const std::string error = gate.is_open() ? "" : gate.error();
  if (!gate.is_open()) {
    for (const Turn::Dependent& dependent : held.dependents) {
      const bool was_counted = dependent.session->output()[dependent.span.begin] == '-';
      if (!was_counted)
        server_.stats.record_late_error(stats_, command_index(*dependent.spec), error);
    }
    fail_dependents(std::move(held.dependents), error,
                    gate.state() == ReplyGate::State::kNotApplied);
  }
  for (auto& [waiter, reply, acks] : held.served)
    events_.served(*waiter, gate.is_open() ? std::move(reply) : waiter->refusal(error));
  if (held.wrote && !held.connections.empty())
    server_.latency.note_write_wait(server_.clock.monotonic_us() - held.committed_us);
  stats_.add(kOutputBytes, held.bytes);
  stats_.add(kWrites, held.sends);
  for (const ConnectionPtr& connection : held.connections) {
    connection->held = false;
    if (connection->closed) {
      connection->socket.close();
      continue;
    }
    if (!connection->pushed.empty()) {
      connection->session.output().append(std::exchange(connection->pushed, {}));
    }
    events_.released(connection);
  }
}

void ReplySender::flush(const ConnectionPtr& connection) {
  if (connection->held || connection->closed) return;
  for (const size_t before = connection->sent; connection->unsent() > 0 && !connection->guest;) {
    if (connection->sent - before >= kMaxFlushedBytes) {
      loop_.rearm(connection->socket.get(), connection.get());
      break;
    }
    const Result<size_t> taken = send_some(*connection);
    if (!taken.ok()) return events_.close(connection, taken.status().message());
    if (*taken == 0) break;
    stats_.add(kOutputBytes, *taken);
    stats_.add(kWrites);
  }
  if (connection->guest && connection->unsent() >= LongReplies::kMinBytes) {
    // The link would copy the replies, and so would the member.
    check_limits(connection, server_.clock.monotonic_us() / 1000);
    if (connection->closed) return;
  }
  if (connection->is_relayed()) events_.relay(connection);
  drop_sent(*connection);
  if (connection->unsent() != 0) connection->writing = true;
  check_limits(connection, server_.clock.monotonic_us() / 1000);
  const Session::Wait wait = connection->session.wait();
  const bool answered = wait != Session::Wait::kForward && wait != Session::Wait::kElements &&
                        !connection->session.relay().is_busy();
  if (answered && connection->unsent() == 0 && connection->session.client().close_after_reply) {
    events_.close(connection, "done");
  }
}

// Moving the rest of a long reply takes time. It is needed only if more may be added behind it.
void ReplySender::drop_sent(Connection& connection) {
  std::string& output = connection.session.output();
  const bool may_grow = output.size() > connection.flushed_bytes || !connection.is_backed_up();
  if (connection.unsent() == 0) {
    output.clear();
    connection.sent = 0;
    if (output.capacity() > kKeptOutput) {
      std::string spare;
      spare.swap(output);
      if (events_.dispose) events_.dispose(std::move(spare));
    }
  } else if (may_grow && connection.sent > output.size() / 2) {
    output.erase(0, std::exchange(connection.sent, 0));
  }
  connection.flushed_bytes = output.size();
}

void ReplySender::push(const ConnectionPtr& connection, std::string_view bytes) {
  if (connection->closed) return;
  Session& session = connection->session;
  // An invalidation must not pass the reply that a worker is still making of the old value.
  const bool reads = session.wait() == Session::Wait::kWorker &&
                     session.client().shared.tracking != TrackingMode::kOff;
  if (!connection->held && !reads && connection->pushed.empty()) {
    session.output().append(bytes);
    return flush(connection);
  }
  connection->pushed.append(bytes);
  const size_t waiting = connection->pushed.size();
  const OutputLimit& limit = limit_of(connection);
  if (limit.hard_bytes != 0 && waiting > limit.hard_bytes) close_unread(connection, waiting);
}

const OutputLimit& ReplySender::limit_of(const ConnectionPtr& connection) const {
  if (!connection->session.client().authenticated) return kUnauthenticatedLimit;
  const Client& client = connection->session.client();
  ClientClass which = is_listening(client) ? ClientClass::kPubSub : ClientClass::kNormal;
  if (client.shared.replica) which = ClientClass::kReplica;
  return limits_[static_cast<size_t>(which)];
}

void ReplySender::check_limits(const ConnectionPtr& connection, uint64_t now_ms) {
  if (connection->closed || connection->held) return;
  const size_t unsent = connection->unsent();
  const std::string& output = connection->session.output();
  // The room behind a long reply is only reserved.
  const size_t used =
      unsent == 0 ? 0 : std::min(output.capacity(), output.size() + LongReplies::kMinBytes);
  Client& client = connection->session.client();
  client.shared.output_bytes.store(used, std::memory_order_relaxed);
  // What a guest has yet to read may still be in the queue of its link.
  const uint64_t relayed = connection->guest ? connection->guest->unread_bytes : 0;
  const uint64_t of_others = connection->long_replies.count(used + relayed);
  if (of_others != 0 && exceeds_client_memory(of_others, used, client, *server_.config.current())) {
    stats_.add(kClientsEvicted);
    return events_.close(connection, "memory limit");
  }
  // What other nodes have answered waits here as well.
  const size_t waiting = unsent + client.shared.forwarded_bytes.load(std::memory_order_relaxed);
  const OutputLimit& limit = limit_of(connection);
  const bool over_soft = limit.soft_bytes != 0 && waiting > limit.soft_bytes;
  if (!over_soft) connection->over_soft_since_ms = 0;
  if (over_soft && connection->over_soft_since_ms == 0) connection->over_soft_since_ms = now_ms;
  const bool too_long =
      over_soft && now_ms - connection->over_soft_since_ms >= limit.soft_seconds * 1000;
  const bool over_hard = limit.hard_bytes != 0 && waiting > limit.hard_bytes;
  if (over_hard || too_long) close_unread(connection, waiting);
}

void ReplySender::close_unread(const ConnectionPtr& connection, size_t unsent) {
  stats_.add(kOutputLimitClosed);
  const Client& client = connection->session.client();
  logger().warn("closing client {}: {} bytes of unread replies exceed {}", client.address, unsent,
                client.authenticated ? "client-output-buffer-limit"
                                     : "the limit for unauthenticated clients");
  events_.close(connection, "output limit");
}

}  // namespace syntropy
