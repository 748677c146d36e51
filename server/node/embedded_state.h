// What the parts of the public API (server/public/syntropy/node.h) share: the server, and how a call is run.
//
// Thread safety: as Node.
#pragma once

#include <memory>
#include <thread>

#include "server/config/config_store.h"
#include "server/execution/execution.h"
#include "server/node/embedded/change_notifier.h"
#include "server/node/embedded/fork_guard.h"
#include "server/node/embedded/forwarded_calls.h"
#include "server/node/server.h"
#include "server/public/syntropy/node.h"
#include "server/services/upkeep/disk_reserve.h"
#include "server/system/stop_token.h"
#include "storage/types/ordered_reader.h"
#include "storage/types/types.h"

namespace syntropy {
namespace embedded {

inline constexpr uint16_t kDatabase = 0;

/// The error of a call on a node that isn't Node::is_open().
inline Status closed() {
  return is_forked_child() ? forked_child_error() : Status::unavailable("the node is closed");
}

inline Status follows_redis() {
  return Status::unavailable("this node follows a redis-server: REPLICAOF NO ONE ends that");
}

inline Status other_type(RowKind wanted) {
  return Status::invalid_argument(
      "the key does not hold a " +
      std::string(wanted == RowKind::kSortedSet ? "sorted set" : type_name(wanted)));
}

}  // namespace embedded

struct Node::State {
  ForkGuard fork_guard;  // first, so that it outlives the server
  std::unique_ptr<Server> server;
  std::thread loop;
  const bool forwards;
  Client client;  // as which the typed calls are admitted
  SessionPool sessions;
  ForwardedCalls commands{sessions};
  ChangeNotifier notifier;

  explicit State(const NodeOptions& options)
      : forwards(options.forwards),
        sessions(
            [this](Descriptor socket, bool readonly, bool is_listed) {
              server->serve_program(std::move(socket), readonly, is_listed);
            },
            options.reads_own_copy) {
    client.authenticated = true;
    client.shared.readonly = options.reads_own_copy;
  }
  ~State() { (void)stop(); }

  Status stop() {
    if (!server) return Status();
    notifier.stop();
    server->shutdown({});
    if (loop.joinable()) loop.join();
    const Status ended = server->ended();
    server.reset();
    return ended;
  }

  /// Whether a read or a write of the key has to run as a command.
  bool forwards_read(std::string_view key) const { return is_forwarded(key, /*writes=*/false); }
  bool forwards_write(std::string_view key) const { return is_forwarded(key, /*writes=*/true); }
  bool is_forwarded(std::string_view key, bool writes) const {
    Cluster* const cluster = server->context().cluster;
    if (!forwards || cluster == nullptr) return false;
    const std::shared_ptr<const Routing> routing = cluster->gate().routing();
    RequestKeys keys;
    keys.add(key);
    const Clock& clock = server->context().clock;
    const RequestTerms terms{
        .writes = writes,
        .readonly = client.shared.readonly,
        .may_serve = cluster->gate().may_serve(clock.lease_ms(), clock.wall_ms())};
    return static_cast<bool>(redirect(*routing, keys, terms));
  }

  /// For ForwardedCalls::write().
  static ForwardedCalls::Step step_of(const WriteBatch::Change& change);

  /// Why a request for these keys isn't served. A call doesn't wait for a slot or a pause.
  /// `added_bytes` is about what the call adds to the store; 0 if it adds nothing.
  template <class Keys>
  Status refusal(Tick& tick, const Keys& keys, bool writes, uint64_t added_bytes = 0) {
    const ServerContext& context = server->context();
    const std::shared_ptr<const Config> config = context.config.current();
    const uint64_t now_ms = context.clock.wall_ms();
    const bool changes = writes && !std::empty(keys);
    Request request{.flags = kReadOnly, .writes = changes, .may_write = changes};
    request.needs_room = added_bytes != 0;
    NodeState node = node_state(context, *config, request, now_ms);
    node.is_disk_full = context.disk->refuses(added_bytes);
    if (node.upstream != NodeState::Upstream::kNone && writes) return embedded::follows_redis();
    std::shared_ptr<const Routing> routing;
    if (node.in_cluster) {
      for (const std::string_view key : keys) request.keys.add(key);
      routing = context.cluster->gate().routing();
      add_routing(context, *config, request, routing.get(), now_ms, tick, &node);
    }
    if (node.is_joining) {
      const std::vector<std::string_view> named(std::begin(keys), std::end(keys));
      node.is_joining = !context.keyspace.site().serves_before_loading(named);
    }
    const Admission admission = admit(request, client, node);
    if (admission.refusal == RefusalCode::kNone && !admission.redirect) {
      if (request.needs_room && context.disk->is_near()) context.disk->charge(added_bytes);
      return Status();
    }
    if (node.is_joining)
      return Status::unavailable("this site has yet to copy its peer: call sync()");
    if (admission.refusal == RefusalCode::kLoading) return embedded::follows_redis();
    if (admission.refusal == RefusalCode::kDiskFailed) return node.disk;
    const bool lacks_room = admission.refusal == RefusalCode::kDiskFull ||
                            admission.refusal == RefusalCode::kReplicaDisksFull;
    return {lacks_room ? StatusCode::kNoSpace : StatusCode::kUnavailable,
            admission_error(admission, request, node)};
  }

  /// Waits while the shard's quorum for a request with these keys is awaited. If call_stop_token()
  /// asks for a stop, the result guarantees nothing, and the request must not run.
  template <class Keys>
  Guarantee guarantee_for(const Keys& keys, bool writes) {
    if (server->context().cluster == nullptr) return {};
    Request request{.may_write = writes && !std::empty(keys)};
    for (const std::string_view key : keys) request.keys.add(key);
    return await_quorum(server->context(), request);
  }

  /// Admits and runs `write`, and waits until it is as durable, on as many nodes, as is promised.
  /// `added_bytes` as in refusal().
  template <class Keys, class Write>
  Status commit(const Keys& keys, const Write& write, uint64_t added_bytes = 0) {
    const ServerContext& context = server->context();
    const auto admitted = [&](Tick& tick) {
      const Status refused = refusal(tick, keys, /*writes=*/true, added_bytes);
      return refused.ok() ? write(tick) : refused;
    };
    const Guarantee guarantee = guarantee_for(keys, /*writes=*/true);
    if (call_stop_token().stop_requested()) return interrupted_error();
    return run_alone(context, {context.clock.wall_ms(), RunLock::kExclusive}, admitted, guarantee);
  }

  /// Admits and runs `body`, which reads the key.
  template <class Body>
  Status read(std::string_view key, const Body& body) {
    const ServerContext& context = server->context();
    const auto admitted = [&](Tick& tick) {
      const Status refused = refusal(tick, std::array{key}, /*writes=*/false);
      return refused.ok() ? body(tick) : refused;
    };
    const Guarantee guarantee = guarantee_for(std::array{key}, /*writes=*/false);
    if (call_stop_token().stop_requested()) return interrupted_error();
    return run_alone(context, {.now_ms = context.clock.wall_ms()}, admitted, guarantee);
  }

  Result<std::vector<NamedValue>> range(std::string_view key, RowKind kind, int64_t start,
                                        int64_t stop) {
    std::vector<NamedValue> elements;
    const Status done = read(key, [&](Tick& tick) {
      const OrderedReader reader(tick, embedded::kDatabase, key, kind);
      elements = reader.copy(reader.all().between(start, stop));
      return reader.is_other_type() ? embedded::other_type(kind) : Status();
    });
    if (!done.ok()) return done;
    return elements;
  }

  uint64_t expiry_of(std::chrono::milliseconds ttl) const {
    if (ttl.count() == 0) return 0;
    return server->context().clock.wall_ms() + static_cast<uint64_t>(ttl.count());
  }
};

}  // namespace syntropy
