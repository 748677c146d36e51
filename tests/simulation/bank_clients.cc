#include "tests/simulation/bank_clients.h"

#include "storage/base/slot.h"
#include "storage/row/counter.h"

namespace syntropy::testing {

bool BankClients::Bank::descends(size_t state, size_t ancestor) const {
  while (state > ancestor) state = states[state].parent;
  return state == ancestor;
}

BankClients::BankClients(World& world) : world_(world) {
  for (size_t place = 0; place < kSlots; ++place) open_bank(place);
}

BankClients::Bank& BankClients::open_bank(size_t place) {
  const std::string prefix =
      "{bank" + std::to_string(place) + "}" + std::to_string(banks_.size()) + ":";
  open_[place] = &banks_.emplace_back(Bank{prefix, slot_of(prefix), world_.now()});
  return *open_[place];
}

BankClients::Bank& BankClients::bank_at(size_t place) {
  Bank& bank = *open_[place];
  const TimeMs rollback_end = world_.excuses().last_rollback_end();
  const bool is_excused = bank.opened_at <= rollback_end && rollback_end < world_.now() &&
                          world_.excuses().may_allow({bank.slot, bank.opened_at, world_.now()});
  return is_excused || bank.may_be_flushed ? open_bank(place) : bank;
}

void BankClients::request() {
  constexpr TimeMs kMaxDelayMs = 400;
  const Expected expected = expect(bank_at(world_.random().below(kSlots)));
  const bool writes = world_.random().one_in(2);
  const std::optional<Admitted> request =
      admit_anywhere(world_, expected.bank->prefix, {.writes = writes});
  if (!request) return;
  if (!world_.random().one_in(8)) return execute(*request, expected, writes);
  world_.in(1 + world_.random().below(kMaxDelayMs), [this, request, expected, writes] {
    if (may_still_execute(*request)) execute(*request, expected, writes);
  });
}

void BankClients::read_at(SimNode& node) {
  for (size_t place = 0; place < kSlots; ++place) {
    Bank& bank = bank_at(place);
    const std::optional<Admitted> request = admit_at(node, bank.prefix, {.writes = false});
    if (request) execute(*request, expect(bank), /*writes=*/false);
  }
}

void BankClients::execute(const Admitted& request, const Expected& expected, bool writes) {
  std::optional<Seen> seen;
  size_t state = 0;
  const Status done = execute_admitted(request, [&](Tick& tick) {
    seen = read(tick, *expected.bank);
    if (seen) state = writes ? transfer(tick, *expected.bank, seen->state) : seen->state;
  });
  if (done.ok()) show_when_released(request, writes, expected, seen, state);
}

Status BankClients::flush(const Admitted& request, const SlotRanges& served,
                          const SlotRanges& moving) {
  std::vector<std::pair<Expected, std::optional<Seen>>> flushed;
  const Status done = execute_admitted(request, [&](Tick& tick) {
    for (Bank& bank : banks_) {
      bank.may_be_flushed = bank.may_be_flushed || moving.contains(bank.slot);
      if (served.contains(bank.slot)) flushed.emplace_back(expect(bank), read(tick, bank));
    }
    tick.flush_db(0);
    tick.end_command();
    tick.next_in_command();
    for (const auto& [expected, seen] : flushed) {
      std::vector<State>& states = expected.bank->states;
      states.push_back({.parent = seen ? seen->state : 0});
      tick.put(0, expected.bank->prefix + "state", RowKind::kString,
               std::to_string(states.size() - 1), 0);
    }
  });
  if (!done.ok()) return done;
  for (const auto& [expected, seen] : flushed)
    show_when_released(request, /*wrote=*/true, expected, seen, expected.bank->states.size() - 1);
  return done;
}

void BankClients::show_when_released(const Admitted& request, bool wrote, const Expected& expected,
                                     const std::optional<Seen>& seen, size_t state) {
  when_released(*request.node, wrote, request.guarantee, [=, this] {
    if (seen) return show(expected, *seen, state);
    fail(*expected.bank, "is shown in no state that a transfer has left");
  });
}

// Nullopt: the keys are of different states.
std::optional<BankClients::Seen> BankClients::read(Tick& tick, const Bank& bank) {
  const auto number = [&](const char* name) -> int64_t {
    const std::optional<RowView> row = tick.get(0, bank.prefix + name);
    return row ? *counter_value(*row) : 0;
  };
  const auto id = static_cast<size_t>(number("state"));
  const auto lock = static_cast<size_t>(number("lock"));
  const State& state = bank.states.at(id);
  const bool is_whole = number("first") == state.balance && number("second") == -state.balance &&
                        (lock == 0 || lock == state.lock);
  return is_whole ? std::optional(Seen{id, lock != 0}) : std::nullopt;
}

size_t BankClients::transfer(Tick& tick, Bank& bank, size_t from) {
  constexpr uint64_t kMaxLockMs = 3000;
  const size_t id = bank.states.size();
  const auto amount = static_cast<int64_t>(1 + world_.random().below(100));
  State state{from, bank.states[from].balance + amount, bank.states[from].lock};
  (void)tick.increment(0, bank.prefix + "first", amount);
  tick.put(0, bank.prefix + "second", RowKind::kString, std::to_string(-state.balance), 0);
  tick.put(0, bank.prefix + "state", RowKind::kString, std::to_string(id), 0);
  if (world_.random().one_in(20)) {
    state.lock = id;
    tick.put(0, bank.prefix + "lock", RowKind::kString, std::to_string(id),
             tick.now_ms() + 1 + world_.random().below(kMaxLockMs));
  }
  bank.states.push_back(state);
  return id;
}

void BankClients::show(const Expected& expected, const Seen& seen, size_t state) {
  Bank& bank = *expected.bank;
  const std::string shown = "is shown in state " + std::to_string(state);
  if (!bank.descends(seen.state, expected.state)) {
    fail(bank, shown + ", without the earlier shown " + std::to_string(expected.state));
  } else if (bank.descends(state, bank.newest_shown)) {
    bank.newest_shown = state;
  } else if (!bank.descends(bank.newest_shown, state)) {
    fail(bank, shown + ", and in the unrelated " + std::to_string(bank.newest_shown));
  }
  const size_t lock = bank.states[seen.state].lock;
  if (seen.has_lock && expected.expired_locks.contains(lock))
    fail(bank, shown + " with a lock that was shown as expired");
  if (!seen.has_lock) bank.expired_locks.insert(lock);
  ++world_.figures().linearized;
}

void BankClients::check() {
  for (Bank& bank : banks_) {
    SimNode& owner = world_.owner_of(bank.slot);
    Tick tick(owner.keyspace());
    tick.begin_command(owner.clock().wall_ms(), ReadTier::kDisk);
    const std::optional<Seen> seen = read(tick, bank);
    seen ? show(expect(bank), *seen, seen->state)
         : fail(bank, "ends in no state that a transfer has left");
  }
}

void BankClients::fail(const Bank& bank, const std::string& what) {
  if (bank.may_be_flushed) return;
  world_.fail_unless_rolled_back({bank.slot, bank.opened_at, world_.now()},
                                 "bank " + bank.prefix + " " + what);
}

}  // namespace syntropy::testing
