#include "server/config/seeds.h"

#include <algorithm>
#include <optional>
#include <string>

#include "membership/base/facts.h"
#include "server/config/load.h"
#include "storage/base/text.h"

namespace syntropy {
namespace {

// Takes the number behind `at` off the text. False: it is no port.
bool take_port(std::string_view* text, size_t at, uint16_t* port) {
  if (at == std::string_view::npos) return true;
  const bool is_port = parse_number(text->substr(at + 1), port) && *port != 0;
  *text = text->substr(0, at);
  return is_port;
}

std::optional<Seed> parse_seed(std::string_view text, const Config& own) {
  Seed seed{{}, static_cast<uint16_t>(own.client_port())};
  if (!take_port(&text, text.find('@'), &seed.bus_port)) return std::nullopt;
  const bool has_port =
      text.starts_with('[') ? !text.ends_with(']') : std::ranges::count(text, ':') == 1;
  if (has_port && !take_port(&text, text.rfind(':'), &seed.port)) return std::nullopt;
  if (text.starts_with('[') && text.ends_with(']')) text = text.substr(1, text.size() - 2);
  if (text.empty() || !valid_host(text) || text.find_first_of("[]") != std::string_view::npos)
    return std::nullopt;
  seed.host = text;
  if (seed.bus_port != 0) return seed;
  const int bus_port = seed.port == own.client_port() ? own.effective_cluster_port()
                                                      : seed.port + kClusterPortDistance;
  seed.bus_port = static_cast<uint16_t>(bus_port);
  return bus_port <= UINT16_MAX ? std::optional(seed) : std::nullopt;
}

}  // namespace

Result<std::vector<Seed>> parse_seeds(std::string_view text, const Config& own) {
  std::vector<Seed> seeds;
  while (!text.empty()) {
    const std::string_view word = text.substr(0, text.find_first_of(", \t"));
    text.remove_prefix(std::min(text.size(), word.size() + 1));
    if (word.empty()) continue;
    const std::optional<Seed> seed = parse_seed(word, own);
    if (!seed) {
      return Status::invalid_argument(
          "the seed '" + shown(word) +
          "' is not host, host:port with a port up to 55535, or host:port@bus-port");
    }
    if (seeds.size() == kMaxSeeds) {
      return Status::invalid_argument("there are more than " + std::to_string(kMaxSeeds) +
                                      " seeds");
    }
    if (std::ranges::count(seeds, *seed) == 0) seeds.push_back(*seed);
  }
  return seeds;
}

void apply_declared_defaults(Config& config,
                             const std::function<bool(std::string_view)>& is_named) {
  const ClusterConfig& declared = config.cluster;
  // The secret guards the bus, and protected mode the clients' port.
  if (!declared.seeds.empty() && !declared.secret.empty() && !is_named("bind")) {
    config.network.bind = {{"*", false}, {"::*", true}};
  }
  const bool is_front = config.machine.is_front;
  if ((declared.shards != 0 || is_front) && !is_named("cluster-enabled"))
    config.cluster.enabled = true;
  if (is_front && !is_named("cluster-routing")) config.cluster.routing = ClusterRouting::kProxy;
  if (declared.replica_set.empty() && !is_front) return;
  // A set that has grown into a cluster keeps its databases, and its name for Sentinel clients.
  if (declared.enabled && !is_named("cluster-databases"))
    config.cluster.databases = config.general.databases;
  if (!is_named("sentinel-master-name")) config.cluster.sentinel_master_name = declared.replica_set;
}

}  // namespace syntropy
