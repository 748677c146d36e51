// The options of replication, of the cluster and of sites. See option_table.cc.
#include <cstdint>
#include <limits>
#include <string>

#include "membership/base/facts.h"
#include "server/config/config.h"
#include "server/config/option_builders.h"
#include "server/config/options.h"
#include "server/config/seeds.h"

namespace syntropy {
namespace {

constexpr auto kAtStart = TableBuilder::kAtStart;
constexpr auto kChangeable = TableBuilder::kChangeable;
constexpr auto kSensitive = TableBuilder::kSensitive;
constexpr auto kOfSet = TableBuilder::kOfSet;
constexpr auto kOfSetOnceChanged = TableBuilder::kOfSetOnceChanged;

constexpr std::int64_t kMaxInt = std::numeric_limits<int>::max();
constexpr std::uint64_t kMaxBytes = std::numeric_limits<std::int64_t>::max();
constexpr std::int64_t kLeastNodeTimeoutMs = 300;
constexpr std::uint64_t kLeastBacklog = 16 * kKiB;

// What others can't be told (AddressFact, membership/base/facts.h) is refused in Redis' words. It is more
// than they say: a name with an underscore is in use.
Status check_announced_hostname(const std::string& name) {
  if (name.size() > kMaxHostBytes) {
    return Status::invalid_argument("Hostnames must be less than 256 characters");
  }
  if (valid_host(name)) return {};
  return Status::invalid_argument(
      "Hostnames may only contain alphanumeric characters, hyphens or dots");
}

Status check_announced_address(const std::string& address) {
  if (valid_host(address)) return {};
  return Status::invalid_argument(
      "argument must be an IP address, or a host name of less than 256 characters");
}

void add_replication(TableBuilder& table) {
  table.begin(OptionGroup::kReplication);
  table.add("repl-backlog-size", kChangeable,
            "Disk space for the log that a returning replica needs. A replica that is further "
            "behind is compared with its primary. At the default value, the log takes at most an "
            "eighth of the free space. For other sites, and for a redis-server that follows, this "
            "is memory, by default at most 64mb.",
            memory_option(SYNTROPY_FIELD(std::uint64_t, replication.backlog_size), kLeastBacklog,
                          kMaxBytes));
  Option& ping = table.add(
      "repl-ping-replica-period", kChangeable, "How often an idle primary pings its replicas.",
      integer_option(SYNTROPY_FIELD(std::int64_t, replication.ping_replica_period_s), "seconds", 1,
                     kMaxInt));
  ping.alias = "repl-ping-slave-period";
  table.add(
      "repl-timeout", kChangeable,
      "If the link between primary and replica is silent this long, they reconnect.",
      integer_option(SYNTROPY_FIELD(std::int64_t, replication.timeout_s), "seconds", 1, kMaxInt));
  table
      .add("masteruser", kChangeable | kSensitive,
           "User with which REPLICAOF logs in to a redis-server; the default user if empty.",
           string_option(SYNTROPY_FIELD(std::string, replication.master_user), "<name>"))
      .alias = "primaryuser";
  const SecretFields password{SYNTROPY_FIELD(std::string, replication.master_auth),
                              SYNTROPY_FIELD(std::string, replication.master_auth_file)};
  table
      .add("masterauth", kChangeable | kSensitive, "The password of masteruser.",
           secret_option(password, "<password>"))
      .alias = "primaryauth";
  table.add("masterauth-file", kAtStart, "File that holds the password, in place of masterauth.",
            secret_file_option(password));
  table.add("replicaof-leave-out", kChangeable,
            "When following a redis-server, skip keys of unsupported types. Otherwise REPLICAOF "
            "stops and names the types.",
            bool_option(SYNTROPY_FIELD(bool, replication.leave_out)));
  table.add("anti-entropy-interval", kChangeable,
            "How often a primary and its replicas check that they hold the same rows, and repair "
            "them. 0 disables the check. Sites purge their deleted keys at this interval, or once "
            "a minute with 0.",
            integer_option(SYNTROPY_FIELD(std::int64_t, replication.anti_entropy_interval_s),
                           "seconds", 0, kMaxInt));
  table.add(
      "anti-entropy-rate", kChangeable,
      "Maximum bytes per second sent while comparing rows with a replica or moving slots; 0 is no "
      "limit.",
      memory_option(SYNTROPY_FIELD(std::uint64_t, replication.anti_entropy_rate), 0, kMaxBytes));
  table.add("anti-entropy-row-rate", kChangeable,
            "Maximum rows per second read for slot moves; 0 is no limit.",
            integer_option(SYNTROPY_FIELD(std::int64_t, replication.anti_entropy_row_rate), "rows",
                           0, kMaxInt));
  Option& replicas =
      table.add("min-replicas-to-write", kChangeable | kOfSet,
                "A primary with fewer healthy replicas refuses writes; 0 disables the check.",
                integer_option(SYNTROPY_FIELD(std::int64_t, replication.min_replicas_to_write),
                               "replicas", 0, kMaxInt));
  replicas.alias = "min-slaves-to-write";
  Option& lag =
      table.add("min-replicas-max-lag", kChangeable | kOfSet,
                "A replica is healthy if it was heard from within this time; 0 disables "
                "min-replicas-to-write.",
                integer_option(SYNTROPY_FIELD(std::int64_t, replication.min_replicas_max_lag_s),
                               "seconds", 0, kMaxInt));
  lag.alias = "min-slaves-max-lag";
}

Status check_declared_name(const std::string& name) {
  if (valid_host(name)) return {};
  return Status::invalid_argument(
      "argument must have at most 255 letters, digits, '-', '_' or '.'");
}

Option seeds_option() {
  Option option =
      string_option(SYNTROPY_FIELD(std::string, cluster.seeds), "<host[:port]>,...",
                    [](const std::string& text) { return parse_seeds(text, Config()).status(); });
  option.many_arguments = true;  // people write a space behind a comma
  option.set = [set = option.set](Config& config, const Option::Arguments& words) {
    std::string text;
    for (const std::string& word : words) text += (text.empty() ? "" : " ") + word;
    return set(config, {text});
  };
  return option;
}

void add_formation(TableBuilder& table) {
  table.add("replica-set", kAtStart,
            "Run as a member of the replica set with this name. Clients see one standalone server. "
            "The name is also the default of sentinel-master-name. With cluster-shards or "
            "cluster-enabled, the set becomes a cluster that keeps its databases.",
            string_option(SYNTROPY_FIELD(std::string, cluster.replica_set), "<name>",
                          check_declared_name));
  table.add("replica-set-port", kChangeable,
            "Additional client port on which the set is one Redis primary, for balancers and "
            "clients that ask for the role; 0 disables it.",
            integer_option(SYNTROPY_FIELD(std::int64_t, cluster.set_port), "port", 0, 65535));
  table.add("replica-set-witness", kAtStart, "This member votes, and keeps no data.",
            bool_option(SYNTROPY_FIELD(bool, cluster.is_witness)));
  table.add("leave-set", kAtStart,
            "Start a member of a replica set or a cluster as a single node, with the keys that it "
            "has. It forgets the other members, and can return only with an empty dir.",
            bool_option(SYNTROPY_FIELD(bool, cluster.leaves_set)));
  table.add("seeds", kChangeable,
            "The nodes by which a replica set or a cluster forms and heals, the same on all nodes. "
            "The port is the client port. With a secret, the default of bind is all addresses.",
            seeds_option());
  table.add(
      "cluster-shards", kAtStart,
      "With seeds, empty nodes form so many shards by themselves; 0 leaves that to you.",
      integer_option(SYNTROPY_FIELD(std::int64_t, cluster.shards), "shards", 0, 16384));
  table.add("cluster-replicas", kAtStart, "Replicas of each primary, with cluster-shards.",
            integer_option(SYNTROPY_FIELD(std::int64_t, cluster.replicas), "replicas", 0, 15));
  table.add("cluster-databases", kAtStart, "Number of databases in a cluster, at most 'databases'.",
            integer_option(SYNTROPY_FIELD(std::int64_t, cluster.databases), "count", 1, 32766));
  table.add(
      "availability-zone", kChangeable,
      "The zone of this node. Shards are spread over zones; without zones, over hosts.",
      string_option(SYNTROPY_FIELD(std::string, cluster.zone), "<name>", check_declared_name));
  table.add("replica-priority", kChangeable,
            "A replica with a lower number is promoted first; with 0, only by an operator.",
            integer_option(SYNTROPY_FIELD(std::int64_t, cluster.replica_priority), "priority", 0,
                           kMaxInt))
      .alias = "slave-priority";
  table.add("cluster-migration-barrier", kChangeable,
            "A replica moves to a primary without replicas only if its own primary keeps so many.",
            integer_option(SYNTROPY_FIELD(std::int64_t, cluster.migration_barrier), "replicas", 0,
                           kMaxInt));
}

Status check_front_id(const std::string& id) {
  if (id.empty() || NodeId::parse(id).ok()) return {};
  return Status::invalid_argument("argument must be a node id of 40 hexadecimal digits");
}

void add_machines(TableBuilder& table) {
  table.add("machine", kAtStart,
            "Run as a machine of a cluster that places its own shards. This process starts the "
            "nodes that hold the data, and forwards clients to them. It needs seeds, and has the "
            "defaults of a replica set.",
            bool_option(SYNTROPY_FIELD(bool, machine.is_front)));
  table.add("machine-shards", kAtStart,
            "Primaries on each machine. The lowest value among the machines counts.",
            integer_option(SYNTROPY_FIELD(std::int64_t, machine.shards), "shards", 1, 16));
  table.add(
      "machine-lost-after", kChangeable,
      "The copies of a machine that is silent this long are made anew on the others; 0 is "
      "never. The longest time among the machines counts.",
      integer_option(SYNTROPY_FIELD(std::int64_t, machine.lost_after_s), "seconds", 0, kMaxInt));
  table.add("machine-ports", kAtStart,
            "How many ports after 'port' the nodes of this machine may use; 0 is 8 for each shard.",
            integer_option(SYNTROPY_FIELD(std::int64_t, machine.ports), "ports", 0, 1000));
  table.add("machine-placement", kChangeable,
            "While any machine says no, the cluster begins no copy, move or hand-over.",
            bool_option(SYNTROPY_FIELD(bool, machine.placement)));
  table.add("machine-front", kAtStart,
            "A machine gives this to the nodes that it starts. Don't set it.",
            string_option(SYNTROPY_FIELD(std::string, machine.front_id), "<id>", check_front_id));
}

void add_bus(TableBuilder& table) {
  table.begin(OptionGroup::kCluster);
  table.add("cluster-enabled", kAtStart, "Run as a cluster node.",
            bool_option(SYNTROPY_FIELD(bool, cluster.enabled)));
  table.add("cluster-port", kAtStart,
            "Port on which the nodes talk to each other; 0 is the client port plus 10000.",
            integer_option(SYNTROPY_FIELD(std::int64_t, cluster.port), "port", 0, 65535));
  const SecretFields secret{SYNTROPY_FIELD(std::string, cluster.secret),
                            SYNTROPY_FIELD(std::string, cluster.secret_file)};
  table.add("cluster-secret", kAtStart | kSensitive,
            "Shared secret that authenticates nodes. If empty, any machine that reaches the port "
            "can join.",
            secret_option(secret, "<secret>"));
  table.add("cluster-secret-file", kAtStart,
            "File that holds the secret, in place of cluster-secret.", secret_file_option(secret));
  table.add(
      "cluster-tls-cert-file", kAtStart,
      "This node's certificate and chain for TLS between nodes. Requires the next two options.",
      string_option(SYNTROPY_FIELD(std::string, cluster.tls.cert_file), "<path>"));
  table.add("cluster-tls-key-file", kAtStart, "The private key of cluster-tls-cert-file.",
            string_option(SYNTROPY_FIELD(std::string, cluster.tls.key_file), "<path>"));
  table.add("cluster-tls-ca-cert-file", kAtStart, "CA certificates that verify the other nodes.",
            string_option(SYNTROPY_FIELD(std::string, cluster.tls.ca_cert_file), "<path>"));
  table.add("cluster-tls-optional", kChangeable,
            "Also talk to nodes without TLS, while TLS is turned on node by node.",
            bool_option(SYNTROPY_FIELD(bool, cluster.tls_optional)));
  table.add("cluster-routing", kChangeable,
            "How to handle requests for another node's slots: redirect answers MOVED, proxy "
            "forwards them. Applies to new connections; CLIENT ROUTING changes one connection.",
            enum_option(SYNTROPY_FIELD(int, cluster.routing),
                        {{"redirect", static_cast<int>(ClusterRouting::kRedirect)},
                         {"proxy", static_cast<int>(ClusterRouting::kProxy)}}));
  table.add("proxy-port", kAtStart,
            "Additional client port that always forwards requests; 0 disables it.",
            integer_option(SYNTROPY_FIELD(std::int64_t, cluster.proxy_port), "port", 0, 65535));
  table.add("proxy-split-requests", kChangeable | kOfSet,
            "A node that forwards requests splits MGET, MSET, DEL and the like by slot, instead of "
            "answering CROSSSLOT. Such a request is not atomic.",
            bool_option(SYNTROPY_FIELD(bool, cluster.proxy_splits)));
  table.add("sentinel-master-name", kChangeable | kOfSet,
            "Name under which Sentinel clients find the primary of the lowest slot. If set, a "
            "replaced primary closes its client connections, so that clients look it up again.",
            string_option(SYNTROPY_FIELD(std::string, cluster.sentinel_master_name), "<name>"));
  table.add(
      "cluster-announce-ip", kChangeable,
      "Address announced to others. If empty, the address at which other nodes reach this one.",
      string_option(SYNTROPY_FIELD(std::string, cluster.announce_ip), "<address>",
                    check_announced_address));
  table.add("cluster-announce-hostname", kChangeable,
            "Name of this node that CLUSTER SLOTS and SHARDS show beside its address.",
            string_option(SYNTROPY_FIELD(std::string, cluster.announce_hostname), "<name>",
                          check_announced_hostname));
  table.add(
      "cluster-preferred-endpoint-type", kChangeable | kOfSet,
      "Whether redirects name a node by its address, or by its cluster-announce-hostname.",
      enum_option(SYNTROPY_FIELD(int, cluster.prefers_hostnames), {{"ip", 0}, {"hostname", 1}}));
  table.add("cluster-announce-port", kChangeable,
            "Client port announced to others; 0 is the actual port.",
            integer_option(SYNTROPY_FIELD(std::int64_t, cluster.announce_port), "port", 0, 65535));
  table.add(
      "cluster-announce-bus-port", kChangeable,
      "Cluster port announced to others; 0 is the actual port.",
      integer_option(SYNTROPY_FIELD(std::int64_t, cluster.announce_bus_port), "port", 0, 65535));
}

void add_failover(TableBuilder& table) {
  table.add("cluster-node-timeout", kChangeable | kOfSetOnceChanged,
            "A node that is unreachable this long is considered failed. A primary that is cut off "
            "this long stops serving.",
            integer_option(SYNTROPY_FIELD(std::int64_t, cluster.node_timeout_ms), "milliseconds",
                           kLeastNodeTimeoutMs, kMaxInt));
  table.add("cluster-require-full-coverage", kChangeable,
            "If any slot has no healthy owner, serve no slots.",
            bool_option(SYNTROPY_FIELD(bool, cluster.require_full_coverage)));
  table.add("cluster-allow-reads-when-down", kChangeable | kOfSet,
            "Serve possibly stale reads of this node's slots while the cluster is down.",
            bool_option(SYNTROPY_FIELD(bool, cluster.allow_reads_when_down)));
  table.add("cluster-slot-stats-enabled", kChangeable,
            "Collect usage statistics per slot, for CLUSTER SLOT-STATS and 'syntropy cluster "
            "rebalance --by traffic'.",
            bool_option(SYNTROPY_FIELD(bool, cluster.slot_stats)));
  table.add("cluster-slot-migration-log-max-len", kChangeable,
            "Number of finished slot moves that CLUSTER GETSLOTMIGRATIONS lists.",
            integer_option(SYNTROPY_FIELD(std::int64_t, cluster.slot_migration_log_max_len),
                           "moves", 0, kMaxInt));
  table.add("cluster-slot-migration-percent", kChangeable,
            "Maximum share of time, in percent, spent sending, receiving and removing the rows of "
            "moving slots. Rows written during a move are not throttled.",
            integer_option(SYNTROPY_FIELD(std::int64_t, cluster.slot_migration_percent), "percent",
                           1, 100));
  table.add("cluster-allow-pubsubshard-when-down", kChangeable | kOfSet,
            "Serve shard channels even while the cluster is down.",
            bool_option(SYNTROPY_FIELD(bool, cluster.allow_pubsubshard_when_down)));
  Option& no_failover = table.add("cluster-replica-no-failover", kChangeable,
                                  "Promote this replica only by CLUSTER FAILOVER.",
                                  bool_option(SYNTROPY_FIELD(bool, cluster.replica_no_failover)));
  no_failover.alias = "cluster-slave-no-failover";
  table.add("cluster-allow-replica-migration", kChangeable,
            "A primary that loses its last slot becomes a replica of the new owner. A spare "
            "replica moves to a primary that has none.",
            bool_option(SYNTROPY_FIELD(bool, cluster.allow_replica_migration)));
  table.add("cluster-write-acks", kChangeable | kOfSet,
            "How many nodes of a shard must hold a write before the reply: only the primary, a "
 "majority, a majority with a second zone, or all. With 1, a failover can lose the last "
 "writes. CLIENT WRITE-ACKS overrides it for a connection.",
            enum_option(SYNTROPY_FIELD(int, cluster.write_acks),
                        {{"1", static_cast<int>(WriteAcks::kOne)},
                         {"majority", static_cast<int>(WriteAcks::kMajority)},
                         {"zones", static_cast<int>(WriteAcks::kZones)},
                         {"all", static_cast<int>(WriteAcks::kAll)}}));
  table.add("cluster-write-acks-timeout", kChangeable | kOfSet,
            "If too few nodes acknowledge a write within this time, the reply is an error.",
            integer_option(SYNTROPY_FIELD(std::int64_t, cluster.write_acks_timeout_ms),
                           "milliseconds", 1, kMaxInt));
}

void add_sites(TableBuilder& table) {
  table.begin(OptionGroup::kSites);
  table.add("site-port", kChangeable,
            "Port on which a core site takes links; 0 is the client port plus 20000. It is read "
            "when the node becomes linked, and at each start.",
            integer_option(SYNTROPY_FIELD(std::int64_t, site.port), "port", 0, 65535));
  table.add("site-announce-address", kChangeable,
            "Where other sites reach this node, as host or host:port. It is read like site-port.",
            string_option(SYNTROPY_FIELD(std::string, site.announce_address), "<address>"));
  table.add("site-tls-cert-file", kChangeable,
            "This node's certificate and chain for links between sites. Without it, a core site "
            "listens on loopback only. An edge needs none.",
            string_option(SYNTROPY_FIELD(std::string, site.tls.cert_file), "<path>"));
  table.add("site-tls-key-file", kChangeable, "The private key of site-tls-cert-file.",
            string_option(SYNTROPY_FIELD(std::string, site.tls.key_file), "<path>"));
  table.add("site-tls-ca-cert-file", kChangeable,
            "The authority that issues the certificates of all core sites. Only the founder needs "
            "it, because invitations carry it.",
            string_option(SYNTROPY_FIELD(std::string, site.tls.ca_cert_file), "<path>"));
  table.add(
      "site-channels", kChangeable,
      "Glob patterns of the Pub/Sub channels whose messages cross sites. Set it on all nodes of "
      "the sending and the receiving site.",
      site_channels_option());
  table.add("site-rate", kChangeable,
            "Maximum bytes a second that a link sends to another site; 0 is no limit.",
            memory_option(SYNTROPY_FIELD(std::uint64_t, site.rate), 0, kMaxBytes));
  table.add("site-log-size", kChangeable,
            "How much of the replication log is kept on disk for core sites that are away or slow. A site "
            "that is further behind catches up by a comparison.",
            memory_option(SYNTROPY_FIELD(std::uint64_t, site.log_size), 0, kMaxBytes));
  table.add("site-max-absence", kChangeable,
            "A hub retires an edge that has not linked for this long; 0 is never.",
            integer_option(SYNTROPY_FIELD(std::int64_t, site.max_absence_s), "seconds", 0, kMaxInt));
}

}  // namespace

void add_cluster_options(TableBuilder& table) {
  add_replication(table);
  add_bus(table);
  add_formation(table);
  add_machines(table);
  add_failover(table);
  add_sites(table);
}

}  // namespace syntropy
