#include "server/config/contradictions.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace syntropy {
namespace {

constexpr int kMaxPort = 65535;

void add_of_cluster(const Config& config, std::vector<std::string>* found) {
  if (config.effective_cluster_port() > kMaxPort) {
    found->push_back(fmt::format(
        "the port of the cluster would be {}: choose a 'port' up to {}, or set 'cluster-port'",
        config.effective_cluster_port(), kMaxPort - kClusterPortDistance));
  }
  if (!config.storage.merkle_trees) {
    found->push_back(
        "a cluster node needs its trees to catch up: 'merkle-trees no' is only for standalone "
        "nodes");
  }
  const ClusterTls& tls = config.cluster.tls;
  const bool any = !tls.cert_file.empty() || !tls.key_file.empty() || !tls.ca_cert_file.empty();
  if (any && (tls.cert_file.empty() || tls.key_file.empty() || tls.ca_cert_file.empty())) {
    found->push_back(
        "TLS between nodes requires all of cluster-tls-cert-file, cluster-tls-key-file and "
        "cluster-tls-ca-cert-file");
  }
}

void add_of_formation(const Config& config, std::vector<std::string>* found) {
  const ClusterConfig& cluster = config.cluster;
  const auto refuse_if = [found](bool is_wrong, const char* why) {
    if (is_wrong) found->emplace_back(why);
  };
  refuse_if(cluster.is_set() && cluster.shards != 0,
            "'cluster-shards' makes a cluster of the replica set: leave out 'cluster-enabled no'");
  refuse_if(
      (cluster.is_set() || cluster.shards != 0) && cluster.seeds.empty(),
      "'replica-set' and 'cluster-shards' need 'seeds', such as a.example,b.example,c.example");
  refuse_if(!cluster.seeds.empty() && !cluster.has_peers(),
            "'seeds' needs 'replica-set NAME' or 'cluster-enabled yes'");
  refuse_if(cluster.is_witness && cluster.replica_set.empty(),
            "'replica-set-witness' needs 'replica-set'");
  refuse_if(cluster.is_witness && cluster.enabled,
            "a cluster has no witness: start this member with an empty 'dir', and without "
            "'replica-set-witness'");
  refuse_if(cluster.leaves_set && cluster.has_peers(),
            "'leave-set' makes a single node: leave out either that option, or those of the set or "
            "the cluster");
  refuse_if(cluster.databases > config.general.databases,
            "'cluster-databases' is above 'databases': raise that too");
}

void add_of_machine(const Config& config, std::vector<std::string>* found) {
  const auto refuse_if = [found](bool is_wrong, std::string why) {
    if (is_wrong) found->push_back(std::move(why));
  };
  const MachineConfig& machine = config.machine;
  refuse_if(!config.cluster.replica_set.empty(),
            "'machine' takes the place of 'replica-set': leave that out. The data stays");
  refuse_if(config.cluster.shards != 0,
            "machines choose the number of shards: leave out 'cluster-shards'. The data stays");
  refuse_if(!config.cluster.enabled, "machines are a cluster: leave out 'cluster-enabled no'");
  refuse_if(config.cluster.seeds.empty(),
            "'machine' needs 'seeds', such as a.example,b.example,c.example");
  refuse_if(!machine.front_id.empty(),
            "'machine-front' is only for the nodes that a machine starts");
  refuse_if(config.client_port() == 0,
            "'machine' needs a 'port' or a 'tls-port', after which its nodes listen");
  refuse_if(
      static_cast<uint64_t>(machine.effective_ports()) < machine.node_shares(),
      fmt::format("'machine-ports' must be at least {} for so many shards", machine.node_shares()));
  const int last_port =
      std::max(config.client_port(), config.effective_cluster_port()) + machine.effective_ports();
  refuse_if(
      last_port > kMaxPort,
      fmt::format("the nodes of this machine would need the ports up to {}: choose lower ports",
                  last_port));
}

}  // namespace

std::vector<std::string> contradictions(const Config& config) {
  std::vector<std::string> found;
  if (config.cluster.has_peers()) add_of_cluster(config, &found);
  add_of_formation(config, &found);
  if (config.machine.is_front) add_of_machine(config, &found);
  if (!config.security.users.empty() && !config.security.acl_file.empty()) {
    found.emplace_back(
        "users are defined by 'user' lines and by 'aclfile': keep only one of the two");
  }
  if (!config.backup.to.empty() && config.cluster.enabled) {
    found.emplace_back(
        "'backup-to' is for a single node or a replica set: archive a cluster with 'syntropy "
        "backup archive'");
  }
  if (config.tls.port == 0 &&
      (config.tls.only || (config.tls.cluster && config.cluster.has_peers()))) {
    found.emplace_back("'tls-only' and 'tls-cluster' need a 'tls-port'");
  }
  return found;
}

}  // namespace syntropy
