// TurnOrder and TickBudget: which clients of an I/O thread go next, and how much each may have done,
// so that none waits for all that another has sent.
//
// Those who were left over from the last tick go first, then those who have come since, and last
// those who have had a turn and want more. So whoever asks waits for at most one turn of each other
// client, and for the next part of a long pipeline two. A turn is a fair share of what the tick may
// still do: a pipeline that nobody waits behind gets all of it.
//
// Thread safety: none.
#pragma once

#include <algorithm>
#include <cassert>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <utility>
#include <vector>

namespace syntropy {

template <class Client>
class TurnOrder {
 public:
  /// The client has something to do.
  void add(Client client) { waiting_.push_back(std::move(client)); }
  /// The client has had its turn and wants another: behind all who are added before the next tick.
  void add_again(Client client) { again_.push_back(std::move(client)); }
  bool empty() const { return waiting_.empty() && again_.empty(); }

  /// Moves all clients to `*tick`, which is empty, in the order in which they go.
  void begin_tick(std::vector<Client>* tick) {
    tick->swap(waiting_);
    tick->insert(tick->end(), std::make_move_iterator(again_.begin()),
                 std::make_move_iterator(again_.end()));
    again_.clear();
  }
  /// Takes back those behind the first `served`, before any other is added: the tick was spent.
  void put_back(std::vector<Client>* tick, size_t served) {
    assert(waiting_.empty() && served <= tick->size());
    const auto first = tick->begin() + static_cast<std::ptrdiff_t>(served);
    waiting_.assign(std::make_move_iterator(first), std::make_move_iterator(tick->end()));
    tick->erase(first, tick->end());
  }

 private:
  std::vector<Client> waiting_;
  std::vector<Client> again_;
};

/// What a tick may still do.
class TickBudget {
 public:
  using Time = std::chrono::steady_clock::time_point;

  /// Of a whole tick. A client alone may have all of it.
  static constexpr uint32_t kCommands = 4096;
  static constexpr std::chrono::milliseconds kTime{10};
  /// A client's share is no more beside others, for their replies leave when the tick is over.
  static constexpr uint32_t kMostCommands = 1024;
  /// And no less, however many they are: going from one to the next costs time as well.
  static constexpr uint32_t kLeastCommands = 256;
  static constexpr std::chrono::milliseconds kLeastTime{1};

  /// For so many clients, who have `time` together.
  TickBudget(size_t clients, Time now, std::chrono::milliseconds time = kTime)
      : most_(clients == 1 ? kCommands : kMostCommands), end_(now + time) {}

  struct Share {
    uint32_t commands;
    Time until;
  };
  /// For the next of `waiting` clients, which is one of them.
  Share share(size_t waiting, Time now) const {
    assert(waiting != 0);
    const auto clients = static_cast<uint32_t>(std::min<size_t>(waiting, kCommands));
    const Time::duration time = std::max(end_ - now, Time::duration::zero()) / clients;
    return {std::clamp(commands_ / clients, kLeastCommands, most_),
            now + std::max<Time::duration>(time, kLeastTime)};
  }
  void spend(uint32_t commands) { commands_ -= std::min(commands, commands_); }
  bool spent(Time now) const { return commands_ == 0 || now >= end_; }

 private:
  uint32_t commands_ = kCommands;
  const uint32_t most_;
  const Time end_;
};

}  // namespace syntropy
