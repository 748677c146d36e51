// BankClients: they check that transactions stay whole, and that a shard is linearizable.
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
// A flush is a transfer that empties both accounts. After a rollback (excuses.h), the slot gets a new bank
// with other keys, so the checks go on.
//
// Thread safety: none.
#pragma once

#include <array>
#include <cstdint>
#include <deque>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "tests/simulation/request_path.h"
#include "tests/simulation/world.h"

namespace syntropy::testing {

class BankClients {
 public:
  explicit BankClients(World& world);

  /// One read or transfer, at any node that admits it.
  void request();
  /// One read, if that node admits it.
  void read_at(SimNode& node);
  /// Executes FLUSHDB at a node that serves the slots `served`. It may or may not reach those of `moving`.
  Status flush(const Admitted& request, const SlotRanges& served, const SlotRanges& moving);
  /// At rest: whether the owners have the newest shown states.
  void check();

 private:
  static constexpr size_t kSlots = 4;

  struct State {
    size_t parent = 0;
    int64_t balance = 0;  // of the first account; the second has the opposite
    size_t lock = 0;      // the state that has set it; 0: none has
  };
  struct Bank {
    std::string prefix;  // of its keys
    uint16_t slot = 0;
    TimeMs opened_at = 0;
    bool may_be_flushed = false;  // without a state that says so; it is checked no more
    std::vector<State> states{1};
    size_t newest_shown = 0;
    std::set<size_t> expired_locks = {};  // that were shown so

    bool descends(size_t state, size_t ancestor) const;
  };
  /// What a request must see, as of when it was sent.
  struct Expected {
    Bank* bank = nullptr;
    size_t state = 0;
    std::set<size_t> expired_locks;
  };
  struct Seen {
    size_t state = 0;
    bool has_lock = false;
  };

  Bank& open_bank(size_t place);
  Bank& bank_at(size_t place);
  static Expected expect(Bank& bank) { return {&bank, bank.newest_shown, bank.expired_locks}; }
  void execute(const Admitted& request, const Expected& expected, bool writes);
  void show_when_released(const Admitted& request, bool wrote, const Expected& expected,
                          const std::optional<Seen>& seen, size_t state);
  static std::optional<Seen> read(Tick& tick, const Bank& bank);
  size_t transfer(Tick& tick, Bank& bank, size_t from);
  void show(const Expected& expected, const Seen& seen, size_t state);
  void fail(const Bank& bank, const std::string& what);

  World& world_;
  std::deque<Bank> banks_;
  std::array<Bank*, kSlots> open_{};  // the newest bank of each slot
};

}  // namespace syntropy::testing
