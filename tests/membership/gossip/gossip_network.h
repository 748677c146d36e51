// A virtual network of gossip cores alone: time is a queue of events, and every message can be
// lost or delayed. The same seed gives the same run.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "membership/gossip/gossip.h"
#include "storage/base/random.h"
#include "tools/simulate/lossy_network.h"
#include "tools/simulate/time_wheel.h"

namespace syntropy {

struct GossipNetworkOptions {
  size_t nodes = 100;
  uint64_t seed = 1;
  uint32_t loss_percent = 0;
  /// All nodes know all from the start; if not, each knows itself alone.
  bool agreed = true;
  GossipOptions gossip;
};

class GossipNetwork {
 public:
  explicit GossipNetwork(const GossipNetworkOptions& options)
      : options_(options),
        random_(options.seed),
        network_(clock_, random_, {.min_delay_ms = 1, .max_delay_ms = 50}) {
    for (size_t i = 0; i < options.nodes; ++i) ids_.push_back(NodeId::random(random_));
    MemberList view;
    for (size_t i = 0; i < options.nodes; ++i) {
      index_[ids_[i]] = i;
      auto record = std::make_shared<MemberRecord>();
      record->id = ids_[i];
      record->max_version = 1;
      record->entries.push_back({EntryKey::kAddress, 1, address_of(i)});
      view.put(std::move(record));
    }
    for (size_t i = 0; i < options.nodes; ++i) {
      nodes_.push_back(std::make_unique<Gossip>(options.gossip, ids_[i], random_, 0));
      if (options.agreed) {
        nodes_[i]->start_with(view);
      } else {
        nodes_[i]->set_own(EntryKey::kAddress, *address_of(i), 0);
      }
    }
    on_change = [](size_t, const MemberChange&) {};
    scheduled_.assign(options.nodes, ~TimeMs{0});
    for (size_t i = 0; i < options.nodes; ++i) collect(i);
  }

  size_t size() const { return nodes_.size(); }
  Gossip& node(size_t i) { return *nodes_[i]; }
  const NodeId& id(size_t i) const { return ids_[i]; }
  size_t index(const NodeId& id) const { return index_.at(id); }
  TimeMs now() const { return clock_.now_ms(); }
  /// Messages are lost on the links for which `links` is true, until heal().
  void cut(std::function<bool(size_t from, size_t to)> links) { network_.cut(std::move(links)); }
  void heal() { network_.heal(); }

  /// A node's restart. `view` is what it has on disk.
  void replace(size_t i, const MemberList& view) {
    nodes_[i] = std::make_unique<Gossip>(options_.gossip, ids_[i], random_, now());
    nodes_[i]->start_with(view);
    collect(i);
  }

  /// Call after anything was done to a node from outside.
  void collect(size_t i) {
    nodes_[i]->take_ready(ready_);
    for (const MemberChange& change : ready_.changes) on_change(i, change);
    for (GossipSend& send : ready_.sends) {
      const size_t to = index_.at(send.to);
      const size_t bytes = wire_size(send.message) + kFrame;
      sent_bytes += bytes;
      ++messages;
      largest = std::max(largest, bytes);
      // Not NetworkModel::loss, which draws other numbers: the tests bound the slowest change of
      // these very runs, and another run may have an outlier.
      if (random_.below(100) < options_.loss_percent) continue;
      auto message = std::make_shared<GossipMessage>(std::move(send.message));
      if (network_.send(i, to, {to, i, std::move(message)})) received_bytes += bytes;
    }
    schedule(i);
  }

  /// Runs events up to `until`, or until `done()`. Returns whether it was done.
  bool run_until(
      TimeMs until, const std::function<bool()>& done = [] { return false; }) {
    while (const std::optional<Event> taken = clock_.take(until)) {
      const Event& event = *taken;
      Gossip& node = *nodes_[event.node];
      if (event.message != nullptr) {
        node.step(ids_[event.from], *event.message, now());
      } else {
        if (now() != scheduled_[event.node]) continue;  // another deadline came in between
        scheduled_[event.node] = ~TimeMs{0};
        node.tick(now());
      }
      collect(event.node);
      if (done()) return true;
    }
    return done();
  }

  bool all_equal() const {
    for (const auto& node : nodes_) {
      if (node->hash() != nodes_[0]->hash()) return false;
    }
    return true;
  }

  std::function<void(size_t node, const MemberChange&)> on_change;
  uint64_t sent_bytes = 0;
  uint64_t received_bytes = 0;
  uint64_t messages = 0;
  size_t largest = 0;

  static constexpr size_t kFrame = 16;

 private:
  struct Event {
    size_t node;
    size_t from;
    std::shared_ptr<const GossipMessage> message;  // null: a tick
  };

  static std::shared_ptr<const std::string> address_of(size_t i) {
    return std::make_shared<const std::string>("10.0." + std::to_string(i / 256) + "." +
                                               std::to_string(i % 256) + ":7379@17379");
  }

  void schedule(size_t i) {
    const TimeMs at = std::max(nodes_[i]->next_deadline(), now());
    if (at >= scheduled_[i]) return;
    scheduled_[i] = at;
    clock_.add(at, {i, i, nullptr});
  }

  GossipNetworkOptions options_;
  SeededRandom random_;
  std::vector<NodeId> ids_;
  std::map<NodeId, size_t> index_;
  std::vector<std::unique_ptr<Gossip>> nodes_;
  std::vector<TimeMs> scheduled_;
  TimeWheel<Event> clock_;
  LossyNetwork<Event> network_;
  GossipReady ready_;
};

}  // namespace syntropy
