// LossyNetwork: carries the messages of a simulation between nodes, which are numbers. It loses,
// duplicates and delays them, and so reorders them. A link can be cut, also in one direction.
//
// A message is an event of the simulation's clock, a TimeWheel: send() adds the event for the time
// at which the message arrives. The same random numbers and calls give the same arrivals.
//
// Thread safety: one thread.
#pragma once

#include <algorithm>
#include <cassert>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <type_traits>
#include <utility>
#include <vector>

#include "storage/base/random.h"
#include "tools/simulate/time_wheel.h"

namespace syntropy {

struct NetworkModel {
  double loss = 0;  // the probability that a copy of a message is lost
  uint64_t min_delay_ms = 1;
  uint64_t max_delay_ms = 50;  // evenly distributed, for each copy
  double duplication = 0;      // the probability of a second copy; 0 if events can't be copied
};

template <class Event>
class LossyNetwork {
 public:
  /// Whether the link from one node to another is cut.
  using Cut = std::function<bool(size_t from, size_t to)>;

  /// `clock` and `random` must outlive the network.
  LossyNetwork(TimeWheel<Event>& clock, Random& random, const NetworkModel& model)
      : clock_(clock), random_(random), model_(model) {
    assert(model.min_delay_ms <= model.max_delay_ms);
    assert(model.duplication == 0 || std::is_copy_constructible_v<Event>);
  }

  /// Adds `arrival` to the clock once for each copy that gets through. Returns whether any does.
  bool send(size_t from, size_t to, Event arrival) {
    if (is_cut(from, to)) return false;
    bool duplicate_arrives = false;
    if constexpr (std::is_copy_constructible_v<Event>) {
      duplicate_arrives = happens(model_.duplication) && carry(Event(arrival));
    }
    return carry(std::move(arrival)) || duplicate_arrives;
  }

  /// Cuts more links, until heal(). A message that is under way still arrives. A simulation that
  /// wants to lose it too asks is_cut() when it arrives.
  void cut(Cut links) { cuts_.push_back(std::move(links)); }
  void cut(size_t from, size_t to) {
    cut([from, to](size_t sender, size_t receiver) { return sender == from && receiver == to; });
  }
  void heal() { cuts_.clear(); }
  bool is_cut(size_t from, size_t to) const {
    return std::any_of(cuts_.begin(), cuts_.end(), [&](const Cut& each) { return each(from, to); });
  }

 private:
  bool happens(double probability) {
    return probability > 0 && static_cast<double>(random_.next() >> 11) * 0x1p-53 < probability;
  }

  bool carry(Event&& arrival) {
    if (happens(model_.loss)) return false;
    const uint64_t jitter_ms = random_.below(model_.max_delay_ms - model_.min_delay_ms + 1);
    clock_.add(clock_.now_ms() + model_.min_delay_ms + jitter_ms, std::move(arrival));
    return true;
  }

  TimeWheel<Event>& clock_;
  Random& random_;
  const NetworkModel model_;
  std::vector<Cut> cuts_;
};

}  // namespace syntropy
