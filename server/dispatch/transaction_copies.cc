#include "server/dispatch/transaction_copies.h"

#include <algorithm>
#include <optional>

#include "server/execution/key_positions.h"
#include "storage/base/clock.h"
#include "storage/types/stored_value.h"

namespace syntropy {
namespace {

using Queue = std::span<const QueuedCommand>;

bool is_one_of(const QueuedCommand& command, std::initializer_list<std::string_view> names) {
  return std::ranges::count(names, full_name(*command.spec)) != 0;
}

bool is_copy(const QueuedCommand& command) {
  return (command.spec->flags & kSpools) != 0 &&
         is_one_of(command, {"rename", "renamenx", "move", "copy"});
}

// Whether it leaves the database as it is selected, and touches no key that it doesn't name.
bool keeps_to_its_keys(const QueuedCommand& command) {
  if ((command.spec->flags & (kRunsScript | kWorker)) != 0) return false;
  return takes_keys(*command.spec) ? command.spec->may_use_key == nullptr
                                   : is_one_of(command, {"publish", "ping", "echo"});
}

bool names(const QueuedCommand& command, std::string_view key) {
  const std::vector<std::string_view> args(command.args.begin(), command.args.end());
  bool is_named = false;
  for_each_key(*command.spec, args,
               [&](std::string_view one) { is_named = is_named || one == key; });
  return is_named;
}

// Until its spool has ended, a hash looks absent if the fields that came first have expired.
bool qualifies(Queue queue, size_t place, bool has_expiring_fields) {
  const QueuedCommand& copy = queue[place];
  const std::string_view target = copy.args[is_one_of(copy, {"move"}) ? 1 : 2];
  const auto writes_source = [&](const QueuedCommand& earlier) {
    return (earlier.spec->flags & kWrite) != 0 && names(earlier, copy.args[1]);
  };
  const auto uses_target = [&](const QueuedCommand& later) {
    return names(later, target) &&
           (has_expiring_fields ||
            !is_one_of(later, {"expire", "pexpire", "expireat", "pexpireat", "persist"}));
  };
  return std::ranges::none_of(queue.first(place), writes_source) &&
         std::ranges::none_of(queue.subspan(place + 1), uses_target);
}

}  // namespace

std::vector<size_t> TransactionCopies::find(const Client& client, Tick& tick) {
  const Queue queue = client.transaction.contents().queue;
  std::vector<size_t> places;
  if (tick.is_linked()) return places;  // another site must get a transaction whole
  // Each look at a large copy walks the queue, so their number is bounded.
  for (size_t place = 0, looks = 0; place < queue.size() && looks < kMaxCopies; ++place) {
    if (!is_copy(queue[place])) continue;
    const std::optional<StoredValue> source = find_value(tick, client.db, queue[place].args[1]);
    if (!source || !is_collection(source->row.kind) ||
        tick.long_command().fits_tick(part_count(tick, *source)))
      continue;
    ++looks;
    if (qualifies(queue, place, has_expiring_parts(tick, *source))) places.push_back(place);
  }
  if (!places.empty() && !std::ranges::all_of(queue, keeps_to_its_keys)) places.clear();
  return places;
}

bool TransactionCopies::prepare(ServerContext& server, Client& client, const Turn& turn) {
  std::vector<size_t> places;
  Tick tick(server.keyspace);
  const RunOutcome outcome = run_command(tick, {server.clock.wall_ms(), RunLock::kShared},
                                         [&] { places = find(client, tick); });
  if (outcome == RunOutcome::kLocked) return false;
  // The first spool locks all keys, so two transactions can't each have some that the other needs.
  std::vector<std::string_view> keys;
  client.transaction.for_each([&](const CommandSpec& spec, const auto& args) {
    for_each_key(spec, args, [&](std::string_view key) { keys.push_back(key); });
  });
  for (const size_t place : places) {
    const QueuedCommand& queued = client.transaction.contents().queue[place];
    const std::vector<std::string_view> args(queued.args.begin(), queued.args.end());
    const CommandRunner::Command command{*queued.spec, args};
    const auto copy = copies_.try_emplace(place, server, client, command, keys, turn).first;
    if (copy->second.state() == SpooledCommand::State::kLocked) return false;
    keys.clear();
  }
  return true;
}

void TransactionCopies::unlock_keys() {
  for (auto& [place, copy] : copies_) copy.spool().unlock_keys();
}

bool TransactionCopies::commit(size_t place, Tick& tick, ReplyWriter& reply) {
  const auto found = copies_.find(place);
  if (found == copies_.end()) return false;
  SpooledCommand& copy = found->second;
  if (copy.state() != SpooledCommand::State::kReady || !copy.spool().writes()) return false;
  if (copy.spool().commit(tick) == SpoolWriter::Outcome::kStale) return false;
  reply.raw(copy.reply());
  return true;
}

void TransactionCopies::finish(Tick& tick) {
  for (auto& [place, copy] : copies_) copy.spool().follow_expiry(tick);
}

}  // namespace syntropy
