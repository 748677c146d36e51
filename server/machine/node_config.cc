#include "server/machine/node_config.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <set>

#include "server/config/options.h"
#include "server/config/paths.h"
#include "server/config/seeds.h"
#include "server/sites/group/invitation.h"

namespace syntropy {
namespace {

constexpr uint64_t kMinNodeMemory = 32 * kMiB;

std::string host_and_port(const std::string& host, int port) {
  return host.find(':') == std::string::npos ? fmt::format("{}:{}", host, port)
                                             : fmt::format("[{}]:{}", host, port);
}

std::string seed_text(const std::string& host, int port, int bus_port) {
  return fmt::format("{}@{}", host_and_port(host, port), bus_port);
}

// A seed without a port would have the node's own.
std::string seeds_of_node(const Config& front, const AddressFact& address) {
  if (!address.host.empty()) return seed_text(address.host, address.port, address.bus_port);
  std::vector<std::string> texts;
  if (const Result<std::vector<Seed>> seeds = parse_seeds(front.cluster.seeds, front); seeds.ok()) {
    for (const Seed& seed : *seeds) texts.push_back(seed_text(seed.host, seed.port, seed.bus_port));
  }
  return fmt::format("{}", fmt::join(texts, ","));
}

void shift_ports(unsigned number, Config* node) {
  for (int* const port :
       {&node->network.port, &node->tls.port, &node->tls.announce_port, &node->cluster.port,
        &node->cluster.announce_port, &node->cluster.announce_bus_port, &node->site.port}) {
    if (*port != 0) *port += static_cast<int>(number);
  }
  if (const std::optional<PeerAddress> site = parse_site_address(node->site.announce_address))
    node->site.announce_address = host_and_port(site->host, site->port + static_cast<int>(number));
}

void remove_front_services(Config* node) {
  node->network.unix_socket.clear();
  node->general.pid_file.clear();
  node->general.daemonize = false;
  node->general.supervised = Supervision::kNone;
  node->monitor.dashboard_port = node->monitor.probe_port = 0;
  node->cluster.proxy_port = node->cluster.set_port = 0;
  node->cluster.routing = ClusterRouting::kRedirect;
}

}  // namespace

std::vector<unsigned> node_numbers(const Config& front) {
  const std::vector<int> own = {front.tls.only ? 0 : front.network.port, front.tls.port,
                                front.effective_cluster_port(), front.site.port};
  std::set<int> taken(own.begin(), own.end());
  taken.insert({front.cluster.proxy_port, front.cluster.set_port, front.monitor.dashboard_port,
                front.monitor.probe_port});
  std::vector<unsigned> numbers;
  for (int number = 1; number <= front.machine.effective_ports(); ++number) {
    const auto is_taken = [&](int port) { return port != 0 && taken.contains(port + number); };
    if (std::ranges::any_of(own, is_taken)) continue;
    for (const int port : own) taken.insert(port != 0 ? port + number : 0);
    numbers.push_back(static_cast<unsigned>(number));
  }
  return numbers;
}

Status check_node_shares(const Config& front, uint64_t memory_bytes) {
  const uint64_t shares = front.machine.node_shares();
  if (const size_t usable = node_numbers(front).size(); usable < shares) {
    return Status::invalid_argument(fmt::format(
        "this machine needs ports for {} nodes, and its other ports leave room for {}: raise "
        "'machine-ports', or put the ports further apart",
        shares, usable));
  }
  StorageConfig storage = front.storage;
  storage.memory_bytes = memory_bytes;
  if (storage.effective_max_memory() / shares >= kMinNodeMemory) return {};
  return Status::invalid_argument(fmt::format(
      "the {} nodes of this machine need {} MiB, and it has {} MiB: raise 'maxmemory', or lower "
      "'machine-shards'",
      shares, shares * kMinNodeMemory / kMiB, storage.effective_max_memory() / kMiB));
}

std::string node_folder(const Config& front, unsigned number) {
  return fmt::format("{}/nodes/{}", front.storage.dir, number);
}

Config node_config(const Config& front, const FrontIdentity& identity, unsigned number) {
  Config node = front;
  node.machine = {.front_id = identity.id.hex(), .shards = front.machine.shards};
  node.storage.dir = node_folder(front, number);
  // All processes append to one log, and each line begins with its process id.
  node.log.file = locate_file(front, front.log.file);
  node.security.acl_file = locate_file(front, front.security.acl_file);
  node.cluster.seeds = seeds_of_node(front, identity.address);
  if (!identity.address.host.empty()) node.cluster.announce_ip = identity.address.host;
  shift_ports(number, &node);
  remove_front_services(&node);
  return node;
}

std::vector<ConfigStore::Pair> changed_node_options(const Config& before, const Config& now) {
  std::vector<ConfigStore::Pair> pairs;
  for (const Option& option : all_options()) {
    if (option.changeable && option.scope == OptionScope::kNode &&
        option.get(before) != option.get(now))
      pairs.emplace_back(option.name, option.get(now));
  }
  return pairs;
}

}  // namespace syntropy
