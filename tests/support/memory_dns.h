// MemoryDns: the names of the hosts of a MemoryNetwork, for MemoryTransport::use_dns(). It fails or hangs
// on demand, for all hosts or for some.
//
// Threading: that of the network.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "rpc/resolver.h"
#include "tests/support/memory_network.h"

namespace syntropy {

class MemoryDns {
 public:
  enum class State : uint8_t {
    kUp,
    kFails,  // at once
    kHangs,  // it fails after kHangMs
  };
  static constexpr TimeMs kHangMs = 20'000;

  /// `network` must outlive this.
  explicit MemoryDns(MemoryNetwork& network) : network_(network) {}

  /// From now on, `name` is that host's.
  void set(const std::string& name, const std::string& host) { hosts_[name] = {host}; }
  /// From now on, `name` stands for all these hosts, which are at least one.
  void set_all(const std::string& name, const std::vector<std::string>& hosts) {
    hosts_[name] = hosts;
  }
  /// For the lookups that begin from now on.
  void set_state(State state) {
    state_ = state;
    states_.clear();
  }
  /// Only for the lookups of the host `asker`, until the next set_state(State).
  void set_state(const std::string& asker, State state) { states_[asker] = state; }
  /// How many lookups have begun, and how many of them got no address.
  uint64_t lookups() const { return lookups_; }
  uint64_t failures() const { return failures_; }

  void look_up(const std::string& asker, const std::string& name,
               std::function<void(const ResolvedHost&)> done) {
    const State state = states_.contains(asker) ? states_.at(asker) : state_;
    ResolvedHost answer = Status::unavailable("cannot resolve " + name);
    if (state == State::kUp && hosts_.contains(name)) answer = hosts_.at(name);
    ++lookups_;
    if (!answer.ok()) ++failures_;
    network_.at(network_.now() + (state == State::kHangs ? kHangMs : 1),
                [done = std::move(done), answer] { done(answer); });
  }

 private:
  MemoryNetwork& network_;
  std::map<std::string, std::vector<std::string>> hosts_;  // by name
  State state_ = State::kUp;
  std::map<std::string, State> states_;  // by asker
  uint64_t lookups_ = 0;
  uint64_t failures_ = 0;
};

}  // namespace syntropy
