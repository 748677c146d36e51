#include "server/node/cluster_service.h"

#include <algorithm>
#include <chrono>
#include <future>
#include <string>
#include <utility>

#include "membership/machines/layout.h"
#include "server/cluster/holds_keys.h"
#include "server/config/bind_host.h"
#include "server/config/seeds.h"
#include "server/node/certificates.h"
#include "server/node/store_options.h"
#include "server/services/clients/pubsub.h"
#include "server/services/version.h"
#include "server/system/logger.h"
#include "storage/base/slot.h"

namespace syntropy {
namespace {

constexpr int kMaxPort = 65535;
constexpr TimeMs kReplicaAckMs = 1000;     // as in Redis: min-replicas-max-lag counts on it
constexpr TimeMs kReconnectMostMs = 1000;

PlaceFact place_of(const Config& config) {
  const auto port = [](int announced, int own) {
    return static_cast<uint16_t>(announced != 0 && own != 0 ? announced : own);
  };
  const int plain = config.tls.only ? 0 : config.network.port;
  return {.zone = config.cluster.zone,
          .priority = static_cast<uint32_t>(config.cluster.replica_priority),
          .is_witness = config.cluster.is_witness,
          .announced = {port(config.cluster.announce_port, plain),
                        port(config.tls.announce_port, config.tls.port)},
          .listening = {port(0, plain), port(0, config.tls.port)}};
}

std::optional<MachineFact> machine_of(const Config& config) {
  if (config.machine.is_front) return MachineFact{FrontFact()};
  const Result<NodeId> front = NodeId::parse(config.machine.front_id);
  return front.ok() ? std::optional(MachineFact{.machine = *front}) : std::nullopt;
}

// On a machine, the planner alone says where a node belongs.
bool moves_replicas(const Config& config) {
  return config.cluster.allow_replica_migration && !machine_of(config);
}

FormationOptions formation_options(const Config& config) {
  const ClusterConfig& cluster = config.cluster;
  FormationOptions options;
  if (auto seeds = parse_seeds(cluster.seeds, config); seeds.ok()) options.seeds = *seeds;
  options.node_timeout_ms = cluster.node_timeout_ms;
  if (cluster.is_set()) {
    const auto replicas = static_cast<uint32_t>(std::max<size_t>(options.seeds.size(), 1) - 1);
    options.shape = {cluster.replica_set, 1, replicas,
                     static_cast<uint32_t>(config.general.databases)};
    return options;
  }
  options.shape = {{}, static_cast<uint32_t>(cluster.shards),
                   static_cast<uint32_t>(cluster.replicas),
                   static_cast<uint32_t>(cluster.databases)};
  if (config.machine.is_front) {
    options.shape.shards = 1;  // that its first node founds
    options.shape.replicas = kMachineCopies - 1;
  }
  if (moves_replicas(config))
    options.migration_barrier = static_cast<size_t>(cluster.migration_barrier);
  return options;
}

Status check_identity(const Config& config, const MembershipState& state) {
  if (state.own == nullptr || state.others.empty()) return {};
  if (is_front(*state.own) != config.machine.is_front) {
    return Status::invalid_argument(config.machine.is_front
                                        ? "'dir' has the store of a node beside the folder "
                                          "'nodes': move the store into a numbered folder there"
                                        : "this folder belongs to a machine, and its data is in "
                                          "the folder 'nodes': start it with 'machine yes'");
  }
  // The mark of a witness says that it has rows which it lacks.
  const auto place = fact_or_default<PlaceFact>(state.own->value(EntryKey::kPlace));
  if (place.is_witness != config.cluster.is_witness) {
    return Status::invalid_argument(
        "'replica-set-witness' has changed, which needs an empty 'dir'");
  }
  const auto has_part = [](const MemberRecordPtr& member) {
    const SlotRanges slots = fact_or_default<SlotsFact>(member->value(EntryKey::kSlots)).slots;
    return !slots.empty() && slots.count() != kSlotCount;
  };
  if (!config.cluster.is_set() || std::ranges::none_of(state.others, has_part)) return {};
  return Status::invalid_argument(
      "this node belongs to a cluster of several shards: start it with 'cluster-enabled yes'");
}

MembershipOptions membership_options(const Config& config) {
  MembershipOptions options;
  options.detector.node_timeout = config.cluster.node_timeout_ms;
  options.election.node_timeout_ms = static_cast<uint32_t>(config.cluster.node_timeout_ms);
  options.election.replica_no_failover = config.cluster.replica_no_failover ||
                                         config.cluster.is_witness ||
                                         config.cluster.replica_priority == 0;
  options.place = place_of(config);
  options.require_full_coverage = config.cluster.require_full_coverage;
  options.allow_replica_migration = moves_replicas(config);
  options.machine = machine_of(config);
  options.software = server_version();
  return options;
}

// The transport doesn't listen yet.
Result<std::unique_ptr<AsioTransport>> make_transport(const Config& config, const NodeId& self,
                                                      const ClusterSecret& secret) {
  BusOptions bus;
  bus.self = self;
  secret.put_keys(&bus);
  return AsioTransport::make(bus, bus_certificates(config));
}

CompareRate compare_rate(const Config& config) {
  return {config.replication.anti_entropy_rate, config.replication.anti_entropy_row_rate};
}

shipping::Options replication_options(const Config& config, uint64_t write_buffer_bytes) {
  const ReplicationConfig& replication = config.replication;
  shipping::Options options;
  options.hold_bytes = max_held_log_bytes(config);
  options.snapshot_bytes_per_second = replication.anti_entropy_rate;
  options.buffer_bytes = write_buffer_bytes;
  options.heartbeat_ms =
      std::min(static_cast<TimeMs>(replication.ping_replica_period_s) * 1000, kReplicaAckMs);
  options.timeout_ms = static_cast<TimeMs>(replication.timeout_s) * 1000;
  options.backoff_max_ms = kReconnectMostMs;
  options.check_interval_ms = static_cast<TimeMs>(replication.anti_entropy_interval_s) * 1000;
  return options;
}

}  // namespace

ClusterService::ClusterService(const Parts& parts) : parts_(parts), random_(system_seed()) {}

ClusterService::~ClusterService() { stop(); }

Result<std::unique_ptr<ClusterService>> ClusterService::open(const Config& config,
                                                             const Parts& parts) {
  if (config.effective_cluster_port() > kMaxPort) {
    return Status::invalid_argument("the port of the cluster would be " +
                                    std::to_string(config.effective_cluster_port()) +
                                    ": choose a 'port' up to 55535, or set 'cluster-port'");
  }
  std::unique_ptr<ClusterService> service(new ClusterService(parts));
  const Result<StateStore::Stored> stored =
      ClusterNode::identity(parts.keyspace.engine(), service->random_);
  const Status fits = stored.ok() ? check_identity(config, stored->membership) : stored.status();
  if (!fits.ok()) return fits;
  Result<std::unique_ptr<ClusterSecret>> secret = ClusterSecret::open(config);
  if (!secret.ok()) return secret.status();
  service->secret_ = std::move(*secret);
  Result<std::unique_ptr<AsioTransport>> transport =
      make_transport(config, stored->membership.id, *service->secret_);
  if (!transport.ok()) return transport.status();
  service->transport_ = std::move(*transport);
  service->identity_ = *stored;
  return service;
}

Status ClusterService::check_options(const Config& config) {
  SeededRandom random(system_seed());
  const Result<std::unique_ptr<ClusterSecret>> secret = ClusterSecret::open(config);
  if (!secret.ok()) return secret.status();
  return make_transport(config, NodeId::random(random), **secret).status();
}

Status ClusterService::check_databases(const Config& config, const Keyspace& keyspace) {
  if (config.cluster.is_witness && holds_keys(keyspace))
    return Status::invalid_argument("a witness keeps no data, and this store holds keys");
  if (config.cluster.is_set()) return {};
  const auto count = static_cast<uint32_t>(config.cluster.databases);
  for (uint32_t db = count; db < keyspace.databases(); ++db) {
    if (keyspace.key_count(static_cast<uint16_t>(db)) == 0) continue;
    return Status::invalid_argument(fmt::format(
        "database {} holds keys, and a cluster node has only database{}: raise "
        "'cluster-databases', or start without 'cluster-enabled yes' and move or delete them",
        db, count == 1 ? " 0" : fmt::format("s 0 to {}", count - 1)));
  }
  return {};
}

ClusterNodeOptions ClusterService::options(const Config& config) {
  ClusterNodeOptions options;
  options.membership = membership_options(config);
  options.formation = formation_options(config);
  options.prefers_hostnames = config.cluster.prefers_hostnames;
  options.replication = replication_options(config, parts_.write_buffer_bytes);
  options.mover.exports.rate = compare_rate(config);
  options.mover.exports.rate.percent = static_cast<uint64_t>(config.cluster.slot_migration_percent);
  options.mover.log_length = static_cast<size_t>(config.cluster.slot_migration_log_max_len);
  options.write_acks_timeout_ms = config.cluster.write_acks_timeout_ms;
  AddressFact& address = options.address;
  address.host = config.cluster.announce_ip;
  address.hostname = config.cluster.announce_hostname;
  const int port =
      config.tls.between_nodes() ? config.tls.announce_port : config.cluster.announce_port;
  const int bus_port = config.cluster.announce_bus_port;
  address.port = port != 0 ? static_cast<uint16_t>(port) : client_port_;
  address.bus_port = bus_port != 0 ? static_cast<uint16_t>(bus_port) : transport_->port();
  options.listening = listening_;
  options.pause_clients = [this](TimeMs span) {
    parts_.pause.pause_for_failover(parts_.clock.wall_ms() + span);
  };
  options.resume_clients = [this] { parts_.pause.end_failover(); };
  options.listeners.published = [this](const Publication& publication) {
    parts_.published(publication);
    if (publication.to_shard) {
      parts_.pubsub.publish_to_shard(publication.channel, publication.message);
    } else if (publication.channel != kSwitchMaster || primaries_.master_name().empty()) {
      parts_.pubsub.publish(publication.channel, publication.message);
    }
  };
  primaries_.set_master_name(config.cluster.sentinel_master_name);
  options.rerouted = [this](const Membership& membership, const Routing& routing) {
    rerouted(membership, routing);
  };
  if (config.cluster.is_set()) options.relay = parts_.relay;
  options.settings = &parts_.settings;
  options.listeners.receive_sites = parts_.receive_sites;
  return options;
}

void ClusterService::rerouted(const Membership& membership, const Routing& routing) {
  // Shard channels are served where their slot is.
  const NodeId& primary = routing.primary ? routing.primary : routing.self;
  parts_.pubsub.end_shard_channels([&](std::string_view channel) {
    const Routing::Node* const owner = routing.owner_of(slot_of(channel));
    return owner == nullptr || owner->id == primary;
  });
  for (const PrimaryChange& change : primaries_.changes(membership, routing)) {
    parts_.pubsub.announce(kSwitchMaster,
                           [change](const Client& to) { return change.message(to.uses_tls); });
  }
  if (routing.forwards_requests && routing.primary) parts_.pubsub.keep_messages();
  const bool demoted = std::exchange(was_primary_, !routing.primary) && routing.primary;
  if (demoted && (!primaries_.master_name().empty() || routing.forwards_requests))
    close_clients(routing.forwards_requests);
}

// In a cluster, a client of Sentinel stays with a primary until the connection ends. A set passes its
// clients on, except for those that would miss invalidations from now on.
void ClusterService::close_clients(bool forwards_requests) const {
  for (const std::shared_ptr<Client>& client : parts_.clients.all()) {
    const bool closes =
        forwards_requests ? client->shared.tracking != TrackingMode::kOff : !is_listening(*client);
    if (closes && client->request_close) client->request_close();
  }
}

Status ClusterService::listen(const Config& config) {
  const auto bus_port = static_cast<uint16_t>(config.effective_cluster_port());
  outer_address_ = address_beyond_loopback(config);
  Status refused;
  for (const BindAddress& address : config.network.bind) {
    // Where any port will do, all addresses have the same.
    const uint16_t port = transport_->port() != 0 ? transport_->port() : bus_port;
    const Result<std::string> host = bind_host(address);
    const Status listening = host.ok() ? transport_->listen({*host, port}) : host.status();
    if (!listening.ok() && !address.optional) return listening;
    if (!listening.ok()) {
      refused = listening;
    } else if (*host != "0.0.0.0" && *host != "::") {
      listening_.push_back(*host);
    }
  }
  if (transport_->port() != 0) return Status();
  return refused.ok() ? Status::invalid_argument("the cluster has no address to listen on ('bind')")
                      : refused;
}

Status ClusterService::start(const Config& config, uint16_t client_port) {
  client_port_ = client_port;
  const bool founds = !parts_.keyspace.is_member() && holds_keys(parts_.keyspace);
  if (config.cluster.is_set()) parts_.pubsub.keep_messages();
  Result<std::unique_ptr<MemberKeyspace>> member = MemberKeyspace::open(parts_.keyspace);
  if (!member.ok()) return member.status();
  member_ = *std::move(member);
  work_ = std::make_unique<StoreThreads>(parts_.durability);
  node_ = std::make_unique<ClusterNode>(
      ClusterNode::Parts{*transport_, parts_.keyspace, *member_, parts_.trees, *work_, parts_.clock, random_},
      options(config), identity_);
  node_->set_node_login(secret_->make_login());
  secret_->log_open_steps();
  const Status started = node_->start();
  if (!started.ok()) return started;
  started_ = true;
  // Its clients must not wait for seeds, which may be down or wrong.
  if (founds) {
    node_->post([&node = *node_] {
      (void)node.membership().add_slots(SlotRanges::all(), node.now());
      node.obey_membership();
    });
  }
  logger().info("cluster: node {}, bus port {}", identity_.membership.id.hex(), transport_->port());
  return Status();
}

bool ClusterService::is_exposed(const Config& config) const {
  return !outer_address_.empty() && node_->node_login() == nullptr && !bus_requires_tls(config);
}

Status ClusterService::check_guard(const Config& config, const Users& users) const {
  return is_exposed(config) && clients_need_password(users) ? unguarded_bus(outer_address_)
                                                            : Status();
}

Status ClusterService::check_guard(const Config& config, const Users& users,
                                   const SecretRequest& request) const {
  const bool removes_secret =
      request.action == SecretRequest::Action::kSet && request.secret.empty();
  const bool relies_on_secret =
      !outer_address_.empty() && !bus_requires_tls(config) && clients_need_password(users);
  return removes_secret && relies_on_secret ? unguarded_bus(outer_address_) : Status();
}

Result<std::string> ClusterService::run(const SecretRequest& request) {
  const ClusterSecret::Parts running{*node_, *transport_, parts_.clients};
  Status done;
  switch (request.action) {
    case SecretRequest::Action::kShow:
      return secret_->shown();
    case SecretRequest::Action::kSet:
      done = secret_->set(request.secret, running);
      break;
    case SecretRequest::Action::kRotate:
      done = secret_->rotate(request.secret, running);
      break;
    case SecretRequest::Action::kFinish:
      done = secret_->finish(request.secret, request.is_forced, running);
      break;
  }
  if (!done.ok()) return done;
  return std::string();
}

Status ClusterService::reload_certificates(const Config& config) {
  return transport_->reload_tls(bus_certificates(config));
}

void ClusterService::review_settings() {
  if (started_) node_->post([&node = *node_] { node.obey_membership(); });
}

SettingsOutcome ClusterService::await_settings(SettingsGoal goal, uint64_t node_timeout_ms) {
  if (!started_) return SettingsOutcome::kNoMajority;
  const auto promise = std::make_shared<std::promise<SettingsOutcome>>();
  std::future<SettingsOutcome> outcome = promise->get_future();
  node_->post([&node = *node_, goal, promise] {
    node.settings().await(goal, [promise](SettingsOutcome found) { promise->set_value(found); });
    node.obey_membership();
  });
  // The loop may hang with its disk.
  const bool has_ended =
      outcome.wait_for(std::chrono::milliseconds(2 * node_timeout_ms)) == std::future_status::ready;
  return has_ended ? outcome.get() : SettingsOutcome::kNoMajority;
}

void ClusterService::stop() {
  if (started_.exchange(false)) node_->stop();
  if (work_) work_->stop();
}

void ClusterService::apply(const Config& config) {
  client_port_ = static_cast<uint16_t>(config.client_port());
  if (started_) node_->set_options(options(config));
}

}  // namespace syntropy
