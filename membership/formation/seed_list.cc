#include "membership/formation/seed_list.h"

#include <xxhash.h>

#include <algorithm>
#include <utility>

namespace syntropy {
namespace {

constexpr TimeMs kEagerLookupMs = 500;
constexpr TimeMs kRecheckMs = 3000;
constexpr TimeMs kCalmLookupMs = 30'000;

uint64_t seed_hash(std::string_view text) { return XXH3_64bits(text.data(), text.size()) | 1; }

bool is_ipv6_address(const std::string& ip) { return ip.find(':') != std::string::npos; }

}  // namespace

bool SeedList::SeedState::is_answered() const {
  const auto is_family_answered = [this](const Address& one) {
    return std::ranges::all_of(addresses, [&one](const Address& other) {
      return other.node || is_ipv6_address(other.ip) != is_ipv6_address(one.ip);
    });
  };
  return std::ranges::any_of(addresses, is_family_answered);
}

std::set<NodeId> SeedList::SeedState::nodes() const {
  std::set<NodeId> found;
  for (const Address& address : addresses) {
    if (address.node) found.insert(address.node);
  }
  return found;
}

std::string SeedList::SeedState::name(const Address& address) const {
  const bool has_sibling = std::ranges::any_of(addresses, [&address](const Address& other) {
    return other.ip != address.ip && is_ipv6_address(other.ip) == is_ipv6_address(address.ip);
  });
  return "the seed " + seed.text() + (has_sibling ? " at " + address.ip : "");
}

void SeedList::set(const std::vector<Seed>& seeds, Random& random) {
  seeds_.clear();
  for (const Seed& seed : seeds) seeds_.push_back({seed, random.next()});
}

TimeMs SeedList::lookup_interval_ms(const SeedState& state, const Pace& pace) const {
  if (!pace.has_joined) return kEagerLookupMs;
  if (!state.is_answered()) return pace.is_calm ? pace.interval_ms : kEagerLookupMs;
  // A name may have led to this node only because its record was out of date.
  return pace.is_calm && !state.nodes().contains(self_) ? kCalmLookupMs : kRecheckMs;
}

std::vector<std::string> SeedList::take_lookups(const Pace& pace, TimeMs now) {
  std::vector<std::string> hosts;
  for (SeedState& state : seeds_) {
    if (state.looked_up_at && now < *state.looked_up_at + lookup_interval_ms(state, pace)) continue;
    state.looked_up_at = now;
    if (std::ranges::count(hosts, state.seed.host) == 0) hosts.push_back(state.seed.host);
  }
  return hosts;
}

void SeedList::on_resolved(const std::string& host, const Result<std::vector<std::string>>& ips) {
  for (SeedState& state : seeds_) {
    if (state.seed.host != host) continue;
    state.lookup_error = ips.status().message();
    if (!ips.ok()) continue;
    std::erase_if(state.addresses,
                  [&ips](const Address& known) { return std::ranges::count(*ips, known.ip) == 0; });
    for (const std::string& ip : *ips) {
      if (std::ranges::count(state.addresses, ip, &Address::ip) == 0)
        state.addresses.push_back({ip, (state.salt ^ seed_hash(ip)) | 1});
    }
  }
}

std::vector<SeedList::Question> SeedList::take_questions(const Pace& pace, TimeMs now) {
  std::vector<Question> questions;
  for (SeedState& state : seeds_) {
    const bool is_answered = state.is_answered();
    for (Address& address : state.addresses) {
      const bool is_of_unused_family = is_answered && !address.node;
      const bool is_self = address.node == self_;
      if (is_of_unused_family || (now < address.ask_at && (pace.is_calm || is_self))) continue;
      address.ask_at = now + (is_self ? kRecheckMs : pace.interval_ms);
      questions.push_back({{address.ip, state.seed.port, state.seed.bus_port}, address.token});
    }
  }
  return questions;
}

void SeedList::on_answer(uint64_t token, const NodeId& node) {
  for (SeedState& state : seeds_) {
    const auto address = std::ranges::find(state.addresses, token, &Address::token);
    if (address == state.addresses.end()) continue;
    address->node = node;
    address->error.clear();
    state.is_shared = state.is_shared || state.nodes().size() > 1;
  }
}

bool SeedList::on_dial_failed(const std::string& ip, uint16_t bus_port, const Status& why) {
  bool is_seed = false;
  for (SeedState& state : seeds_) {
    const auto address = std::ranges::find(state.addresses, ip, &Address::ip);
    if (address == state.addresses.end() || state.seed.bus_port != bus_port) continue;
    is_seed = true;
    address->node = NodeId();
    address->error = why.message();
    if (why.ok()) on_answer(address->token, self_);
  }
  return is_seed;
}

std::optional<std::set<NodeId>> SeedList::all_nodes() const {
  std::set<NodeId> all;
  for (const SeedState& state : seeds_) {
    if (!state.lookup_error.empty() || !state.is_answered()) return std::nullopt;
    for (const NodeId& node : state.nodes()) {
      if (!all.insert(node).second) return std::nullopt;
    }
  }
  return all;
}

std::string SeedList::ip_of(const NodeId& node) const {
  for (const SeedState& state : seeds_) {
    const auto address = std::ranges::find(state.addresses, node, &Address::node);
    if (address != state.addresses.end()) return address->ip;
  }
  return {};
}

std::string SeedList::name_of(const NodeId& node) const {
  for (const SeedState& state : seeds_) {
    const auto address = std::ranges::find(state.addresses, node, &Address::node);
    if (address != state.addresses.end()) return state.name(*address);
  }
  return {};
}

uint64_t SeedList::seat(uint64_t present) const {
  uint64_t own = 0;
  for (const SeedState& state : seeds_) {
    const uint64_t hash = seed_hash(state.seed.text());
    if (state.is_shared) {
      // The name had only this node's address at first.
      if (hash == present) present = 0;
    } else if (state.is_answered() && state.nodes().contains(self_)) {
      if (own == 0 || hash == present) own = hash;
    }
  }
  return own != 0 ? own : present;
}

std::vector<FormationProblem> SeedList::problems(bool has_joined) const {
  using Kind = FormationProblem::Kind;
  std::vector<FormationProblem> found;
  std::set<NodeId> seen;
  for (const SeedState& state : seeds_) {
    const std::string name = "the seed " + state.seed.text();
    const bool is_answered = state.is_answered();
    if (!state.lookup_error.empty() && !(is_answered && has_joined)) {
      found.push_back({Kind::kSilentSeed, name + " can't be reached: " + state.lookup_error});
      continue;
    }
    const auto has_failed = [](const Address& address) { return !address.error.empty(); };
    const auto silent = std::ranges::find_if(state.addresses, has_failed);
    if (!is_answered && silent != state.addresses.end()) {
      found.push_back(
          {Kind::kSilentSeed, state.name(*silent) + " can't be reached: " + silent->error});
    }
    for (const NodeId& node : state.nodes()) {
      if (!seen.insert(node).second && !has_joined)
        found.push_back({Kind::kMismatch, name + " leads to the same node as another seed"});
    }
  }
  return found;
}

}  // namespace syntropy
