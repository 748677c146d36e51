// BankClients: they check that transactions stay whole, and that a strict shard is linearizable.
//
// Each of a few slots holds a bank: two accounts, the number of its last transfer, and a lock that
// expires. A transfer reads all of it and writes the next *state*. So the states of a bank form a tree.
// A state is *shown* once a reply has acknowledged it or has read it.
//
//   1. Whoever runs a request sees one state whole, and the accounts keep their total.
//   2. All shown states of a bank lie on one path of the tree.
//   3. A reply shows the newest state that was shown before its request was sent, or a later one.
//   4. A lock that a reply has shown as expired is never shown again.
//
// Where shards merge, each transfer is a unit (storage/merge/bundle.h). Rule 1 holds there too, and
//
//   5. An acknowledged transfer is in the last state or set aside, and never both.
//
// The checks end when something happens that docs/internals/consistency.md excludes (is_checked()).
//
// Thread safety: none.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "tests/simulation/request_path.h"
#include "tests/simulation/world.h"

namespace syntropy::testing {

class BankClients {
 public:
  explicit BankClients(World& world) : world_(world) {}

  static void add_slots(std::set<uint16_t>* slots);
  /// One read or transfer, at any node that admits it.
  void request();
  /// One read, if that node admits it.
  void read_at(SimNode& node);
  /// At rest: whether the owners have the newest shown states.
  void check();

 private:
  static constexpr size_t kBanks = 4;

  struct State {
    size_t parent = 0;
    int64_t balance = 0;  // of the first account; the second has the opposite
    size_t lock = 0;      // the state that has set it; 0: none has
    bool is_acknowledged = false;
  };
  struct Bank {
    std::vector<State> states{1};
    size_t newest_shown = 0;
    std::set<size_t> expired_locks;  // that were shown so

    bool descends(size_t state, size_t ancestor) const;
  };
  /// What a request must see, as of when it was sent.
  struct Expected {
    size_t bank = 0;
    size_t state = 0;
    std::set<size_t> expired_locks;
  };
  struct Seen {
    size_t state = 0;
    bool has_lock = false;
  };

  static std::string key_of(size_t bank, const char* name);
  Expected expect(size_t bank) const;
  void execute(const Admitted& request, const Expected& expected, bool writes);
  std::optional<Seen> read(Tick& tick, size_t bank);
  size_t transfer(Tick& tick, size_t bank, size_t from);
  void show(const Expected& expected, const Seen& seen, size_t state);
  void check_set_aside(size_t bank, size_t last);
  bool is_checked() const;
  void fail(size_t bank, const std::string& what);

  World& world_;
  std::array<Bank, kBanks> banks_;
};

}  // namespace syntropy::testing
