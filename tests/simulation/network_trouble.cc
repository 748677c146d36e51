#include "tests/simulation/network_trouble.h"

#include <string>
#include <vector>

namespace syntropy::testing {

void NetworkTrouble::cut(const SimNode& from, const SimNode& to) {
  world_.network().cut(from.host(), to.host());
}

void NetworkTrouble::cut_both(const SimNode& a, const SimNode& b) {
  cut(a, b);
  cut(b, a);
}

void NetworkTrouble::heal(const SimNode& from, const SimNode& to) {
  if (dark_.contains(from.index()) || dark_.contains(to.index())) return;
  world_.network().heal(from.host(), to.host());
}

void NetworkTrouble::go_dark(const SimNode& node) {
  dark_.insert(node.index());
  for (auto& other : world_.nodes()) {
    if (other.get() != &node) cut_both(node, *other);
  }
}

void NetworkTrouble::reconnect(const SimNode& node) {
  if (dark_.erase(node.index()) == 0) return;
  for (auto& other : world_.nodes()) {
    world_.network().heal(node.host(), other->host());
    world_.network().heal(other->host(), node.host());
  }
}

void NetworkTrouble::partition() {
  std::vector<bool> side;
  std::string left;
  for (size_t i = 0; i < world_.nodes().size(); ++i) {
    side.push_back(world_.random().one_in(3));
    if (side.back()) left += " " + std::to_string(i);
  }
  world_.trace("partition:" + left);
  for (size_t a = 0; a < world_.nodes().size(); ++a) {
    for (size_t b = 0; b < a; ++b) {
      if (side[a] != side[b]) cut_both(world_.node(a), world_.node(b));
    }
  }
}

void NetworkTrouble::isolate() {
  SimNode& node = world_.any_node();
  world_.trace(node.name() + " is cut off");
  for (auto& other : world_.nodes()) {
    if (other.get() != &node) cut_both(node, *other);
  }
}

void NetworkTrouble::one_way() {
  SimNode& node = world_.any_node();
  const bool deaf = world_.random().one_in(2);
  world_.trace(node.name() + (deaf ? " hears nobody" : " is heard by nobody"));
  for (auto& other : world_.nodes()) {
    if (other.get() == &node) continue;
    if (deaf) {
      cut(*other, node);
    } else {
      cut(node, *other);
    }
  }
}

// Two halves, and one node that sees both.
void NetworkTrouble::bridge() {
  const size_t middle = world_.random().below(world_.nodes().size());
  world_.trace("two halves, joined by node " + std::to_string(middle));
  for (size_t a = 0; a < world_.nodes().size(); ++a) {
    for (size_t b = 0; b < a; ++b) {
      if (a != middle && b != middle && a % 2 != b % 2) cut_both(world_.node(a), world_.node(b));
    }
  }
}

// Both still reach all others.
void NetworkTrouble::cut_link() {
  SimNode& node = world_.any_node();
  const std::vector<SimNode*> peers = node.up() ? world_.peers_of(node) : std::vector<SimNode*>();
  if (peers.empty()) return;
  SimNode& peer = *peers[world_.random().below(peers.size())];
  const bool is_one_way = world_.random().one_in(4);
  world_.trace(node.name() + " doesn't reach " + peer.name() + (is_one_way ? "" : ", nor back"));
  cut(node, peer);
  if (!is_one_way) cut(peer, node);
}

void NetworkTrouble::heal_network() {
  world_.trace("the network is whole");
  for (auto& a : world_.nodes()) {
    for (auto& b : world_.nodes()) heal(*a, *b);
  }
}

void NetworkTrouble::slow_links() {
  if (world_.random().one_in(3)) return world_.network().clear_links();
  SimNode& node = world_.any_node();
  const uint64_t ms = 1 + world_.random().below(60);
  const uint64_t jitter_ms = world_.random().below(150);
  world_.trace(node.name() + " has slow links");
  for (auto& other : world_.nodes()) {
    world_.network().set_link(node.host(), other->host(), ms, jitter_ms);
    if (world_.random().one_in(2))
      world_.network().set_link(other->host(), node.host(), ms, jitter_ms);
  }
}

void NetworkTrouble::fail_resolver() {
  const bool hangs = world_.random().one_in(2);
  const MemoryDns::State state = hangs ? MemoryDns::State::kHangs : MemoryDns::State::kFails;
  const SimNode* const only = world_.random().one_in(4) ? &world_.any_node() : nullptr;
  world_.trace((hangs ? "DNS hangs" : "DNS fails") +
               (only != nullptr ? " for " + only->name() : ""));
  only != nullptr ? world_.dns().set_state(only->host(), state) : world_.dns().set_state(state);
  world_.past().resolver_fails_until = UINT64_MAX;
  has_hung_lookups_ = has_hung_lookups_ || hangs;
}

void NetworkTrouble::repair_resolver() {
  if (world_.past().resolver_fails_until != UINT64_MAX) return;
  world_.trace("DNS works");
  world_.dns().set_state(MemoryDns::State::kUp);
  world_.past().resolver_fails_until = world_.now() + (has_hung_lookups_ ? MemoryDns::kHangMs : 0);
}

void NetworkTrouble::message_trouble() {
  MessageTrouble& messages = world_.settings().messages;
  messages = {};
  if (world_.random().one_in(4)) return;
  messages.lost_per_mille = world_.random().one_in(2) ? world_.random().below(300) : 0;
  messages.doubled_per_mille = world_.random().below(100);
  messages.late_per_mille = world_.random().below(300);
  messages.late_ms = 1 + world_.random().below(100);
  world_.trace("of 1000 messages " + std::to_string(messages.lost_per_mille) + " are lost");
}

}  // namespace syntropy::testing
