#include "tests/simulation/bank_clients.h"

#include "storage/base/slot.h"
#include "storage/merge/set_aside.h"
#include "storage/row/counter.h"

namespace syntropy::testing {

bool BankClients::Bank::descends(size_t state, size_t ancestor) const {
  while (state > ancestor) state = states[state].parent;
  return state == ancestor;
}

std::string BankClients::key_of(size_t bank, const char* name) {
  return "{bank" + std::to_string(bank) + "}" + name;
}

void BankClients::add_slots(std::set<uint16_t>* slots) {
  for (size_t bank = 0; bank < kBanks; ++bank) slots->insert(slot_of(key_of(bank, "")));
}

BankClients::Expected BankClients::expect(size_t bank) const {
  return {bank, banks_[bank].newest_shown, banks_[bank].expired_locks};
}

void BankClients::request() {
  constexpr TimeMs kMaxDelayMs = 400;
  const Expected expected = expect(world_.random().below(kBanks));
  const bool writes = world_.random().one_in(2);
  const std::optional<Admitted> request =
      admit_anywhere(world_, key_of(expected.bank, ""), {WriteAcks::kOne, writes});
  if (!request) return;
  if (!world_.random().one_in(8)) return execute(*request, expected, writes);
  world_.in(1 + world_.random().below(kMaxDelayMs), [this, request, expected, writes] {
    if (may_still_execute(*request)) execute(*request, expected, writes);
  });
}

void BankClients::read_at(SimNode& node) {
  for (size_t bank = 0; bank < kBanks; ++bank) {
    const auto request = admit_at(node, key_of(bank, ""), {WriteAcks::kOne, /*writes=*/false});
    if (request) execute(*request, expect(bank), /*writes=*/false);
  }
}

void BankClients::execute(const Admitted& request, const Expected& expected, bool writes) {
  std::optional<Seen> seen;
  size_t state = 0;
  const Status done = execute_admitted(request, [&](Tick& tick) {
    seen = read(tick, expected.bank);
    if (seen) state = writes ? transfer(tick, expected.bank, seen->state) : seen->state;
  });
  if (!done.ok()) return;
  when_released(*request.node, writes, request.guarantee, [=, this] {
    if (seen && writes) banks_[expected.bank].states[state].is_acknowledged = true;
    if (seen) return show(expected, *seen, state);
    fail(expected.bank, "is shown in no state that a transfer has left");
  });
}

// Nullopt: the keys are of different states.
std::optional<BankClients::Seen> BankClients::read(Tick& tick, size_t bank) {
  const auto number = [&](const char* name) -> int64_t {
    const std::optional<RowView> row = tick.get(0, key_of(bank, name));
    return row ? *counter_value(*row) : 0;
  };
  const auto id = static_cast<size_t>(number("state"));
  const auto lock = static_cast<size_t>(number("lock"));
  const State& state = banks_[bank].states.at(id);
  const bool is_whole = number("first") == state.balance && number("second") == -state.balance &&
                        (lock == 0 || lock == state.lock);
  return is_whole ? std::optional(Seen{id, lock != 0}) : std::nullopt;
}

size_t BankClients::transfer(Tick& tick, size_t bank, size_t from) {
  constexpr uint64_t kMaxLockMs = 3000;
  std::vector<State>& states = banks_[bank].states;
  const size_t id = states.size();
  const auto amount = static_cast<int64_t>(1 + world_.random().below(100));
  State state{from, states[from].balance + amount, states[from].lock};
  (void)tick.increment(0, key_of(bank, "first"), amount);
  tick.put(0, key_of(bank, "second"), RowKind::kString, std::to_string(-state.balance), 0);
  tick.put(0, key_of(bank, "state"), RowKind::kString, std::to_string(id), 0);
  if (world_.random().one_in(20)) {
    state.lock = id;
    tick.put(0, key_of(bank, "lock"), RowKind::kString, std::to_string(id),
             tick.now_ms() + 1 + world_.random().below(kMaxLockMs));
  }
  Unit unit{.requests = {{key_of(bank, ""), std::to_string(id)}}};
  for (const char* const name : {"first", "second", "state", "lock"}) {
    unit.note_key({0, key_of(bank, name)}, /*is_written=*/true);
  }
  if (tick.wants_units()) tick.add_unit(unit);
  states.push_back(state);
  return id;
}

void BankClients::show(const Expected& expected, const Seen& seen, size_t state) {
  if (!world_.mix().strict) return;
  Bank& bank = banks_[expected.bank];
  const std::string shown = "is shown in state " + std::to_string(state);
  if (!bank.descends(seen.state, expected.state)) {
    fail(expected.bank, shown + ", without the earlier shown " + std::to_string(expected.state));
  } else if (bank.descends(state, bank.newest_shown)) {
    bank.newest_shown = state;
  } else if (!bank.descends(bank.newest_shown, state)) {
    fail(expected.bank, shown + ", and in the unrelated " + std::to_string(bank.newest_shown));
  }
  const size_t lock = bank.states[seen.state].lock;
  if (seen.has_lock && expected.expired_locks.contains(lock)) {
    fail(expected.bank, shown + " with a lock that was shown as expired");
  }
  if (!seen.has_lock) bank.expired_locks.insert(lock);
  if (world_.is_linearizable()) ++world_.figures().linearized;
}

void BankClients::check() {
  for (size_t bank = 0; bank < kBanks; ++bank) {
    SimNode& owner = world_.owner_of(slot_of(key_of(bank, "")));
    Tick tick(owner.keyspace());
    tick.begin_command(owner.clock().wall_ms(), ReadTier::kDisk);
    const std::optional<Seen> seen = read(tick, bank);
    if (!seen) return fail(bank, "ends in no state that a transfer has left");
    show(expect(bank), *seen, seen->state);
    check_set_aside(bank, seen->state);
  }
}

void BankClients::check_set_aside(size_t bank, size_t last) {
  std::set<size_t> set_aside;
  for (const auto& node : world_.nodes()) {
    if (!node->up()) continue;
    for (const SetAsideEntry& entry : node->set_aside()) {
      for (const Unit& unit : entry.units) {
        if (unit.requests[0][0] == key_of(bank, ""))
          set_aside.insert(std::stoul(unit.requests[0][1]));
      }
    }
  }
  world_.figures().set_aside += set_aside.size();
  if (!set_aside.empty()) world_.reach(RareState::kTransactionSetAside);
  const std::vector<State>& states = banks_[bank].states;
  for (size_t id = 1; id < states.size(); ++id) {
    const bool is_there = banks_[bank].descends(last, id);
    if (is_there && set_aside.contains(id)) {
      return fail(bank, "has transfer " + std::to_string(id) + ", which is set aside too");
    }
    const bool is_required = states[id].is_acknowledged && !world_.may_have_lost();
    if (is_required && !is_there && !set_aside.contains(id)) {
      return fail(bank, "has lost the acknowledged transfer " + std::to_string(id));
    }
  }
}

bool BankClients::is_checked() const {
  const Past& past = world_.past();
  if (world_.figures().flushes != 0) return false;
  if (world_.mix().strict) return world_.is_linearizable();
  if (!world_.mix().reads(FormatLevel::kTerms)) return false;  // transactions are merged row by row
  return past.changed_disks == 0 && past.forgotten.empty();
}

void BankClients::fail(size_t bank, const std::string& what) {
  if (!is_checked()) return;
  world_.fail("bank " + std::to_string(bank) + " " + what);
}

}  // namespace syntropy::testing
