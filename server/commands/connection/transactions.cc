#include "server/commands/connection/transactions.h"

#include <array>
#include <cassert>
#include <optional>
#include <set>

#include "server/commands/common/arguments.h"
#include "server/execution/context.h"
#include "server/services/clients/key_watch.h"
#include "storage/types/watched_rows.h"

namespace syntropy {
namespace {

void multi(Call& call) {
  if (call.client.transaction.is_queueing()) return call.reply.error("ERR MULTI calls can not be nested");
  call.client.transaction.begin();
  call.reply.ok();
}

void exec(Call&) { assert(false && "the dispatcher executes EXEC"); }

void discard(Call& call) {
  if (!call.client.transaction.is_queueing()) return call.reply.error("ERR DISCARD without MULTI");
  call.client.transaction.take();
  call.reply.ok();
}

// Nullopt: the tick misses rows or has failed, so the command's reply doesn't count.
std::optional<std::vector<KeyState>> states_of(Call& call, std::span<const std::string_view> keys) {
  const auto read_states = [&] {
    std::vector<KeyState> states;
    const HlcStamp since = call.tick.watch_stamp();
    for (const std::string_view key : keys) {
      states.push_back(
          {call.db(), std::string(key), watch_fingerprint(call.tick, call.db(), key, since), since});
    }
    return states;
  };
  std::vector<KeyState> states = read_states();
  if (!call.tick.misses().empty() || !call.tick.error().ok()) return std::nullopt;
  // A primary deletes the expired keys that it reads. That must not count as a write after WATCH.
  if (call.tick.touched_uncommitted() && call.tick.bury_expired_keys()) states = read_states();
  return states;
}

void add_watched(Call& call, const std::vector<KeyState>& added,
                 std::optional<WatchList::Handover> handover = std::nullopt) {
  for (const KeyState& key : added) {
    call.client.transaction.watch({key, call.server.watch->watched().add(key, handover)});
  }
}

void watch(Call& call) {
  if (call.client.transaction.is_queueing()) return call.reply.error("ERR WATCH inside MULTI is not allowed");
  // One pass over each list: comparing every key with all others takes minutes for a long WATCH.
  std::set<std::string_view> fresh(call.args.begin() + 1, call.args.end());
  for (const WatchedKey& watched : call.client.transaction.contents().watched) {
    if (watched.db == call.db()) fresh.erase(watched.key);
  }
  const auto added = states_of(call, std::vector<std::string_view>(fresh.begin(), fresh.end()));
  if (!added) return;
  add_watched(call, *added);
  call.reply.ok();
}

void unwatch(Call& call) {
  call.client.transaction.take();  // UNWATCH is queued in MULTI, so there is no queue to lose
  call.reply.ok();
}

constexpr uint32_t kFlags = kNoScript | kLoading | kStale | kFast | kAllowBusy;

constexpr std::array<CommandSpec, 5> kTransactionsSpecs = {{
    {.name = "multi",
     .arity = 1,
     .flags = kFlags | kNoRows | kNotQueued,
     .handler = multi,
     .placement = with_effect(kRepeatable, CommandPlacement::Effect::kBeginsTransaction),
     .since = "1.2.0",
     .summary = "Starts a transaction: the commands that follow are queued.",
     .complexity = "O(1)"},
    {.name = "exec",
     .arity = 1,
     .flags = kNoScript | kLoading | kStale | kSkipSlowlog | kExec | kNotQueued,
     .handler = exec,
     .placement = with_effect(kRepeatable, CommandPlacement::Effect::kEndsTransaction),
     .since = "1.2.0",
     .summary = "Executes the queued commands as one, unless a watched key has changed.",
     .complexity = "Depends on commands in the transaction"},
    {.name = "discard",
     .arity = 1,
     .flags = kFlags | kNoRows | kNotQueued,
     .handler = discard,
     .placement = with_effect(kRepeatable, CommandPlacement::Effect::kEndsTransaction),
     .since = "2.0.0",
     .summary = "Drops the queued commands and forgets the watched keys.",
     .complexity = "O(N), when N is the number of queued commands"},
    {.name = "watch",
     .arity = -2,
     .flags = kFlags | kNotQueued,
     .keys = {1, -1, 1, "RO"},
     .handler = watch,
     .placement = kRepeatable,
     .since = "2.2.0",
     .summary = "Makes the next EXEC fail if any of these keys changes.",
     .complexity = "O(1) for every key.",
     .syntax = "key [key ...]"},
    {.name = "unwatch",
     .arity = 1,
     .flags = kFlags | kNoRows,
     .handler = unwatch,
     .placement = kRepeatable,
     .since = "2.2.0",
     .summary = "Stops watching all keys.",
     .complexity = "O(1)"},
}};

}  // namespace

// What a WATCH of these keys would note, as two numbers for each key.
void client_watch_state_command(Call& call) {
  const auto states = states_of(call, call.args.subspan(2));
  if (!states) return;
  call.reply.array(2 * states->size());
  for (const KeyState& state : *states) {
    call.reply.integer(static_cast<int64_t>(state.fingerprint));
    call.reply.integer(static_cast<int64_t>(state.since));
  }
}

// Inside MULTI, where an error ends the transaction: it must not be executed unwatched.
void client_watch_at_command(Call& call) {
  if (!call.client.transaction.is_queueing()) return call.reply.error("ERR CLIENT WATCH-AT without MULTI");
  std::vector<KeyState> added;
  for (size_t i = 2; i + 2 < call.argc(); i += 3) {
    const std::optional<int64_t> fingerprint = parse_int64(call.args[i + 1]);
    const std::optional<int64_t> since = parse_int64(call.args[i + 2]);
    if (!fingerprint || !since) break;
    added.push_back({call.db(), std::string(call.args[i]), static_cast<uint64_t>(*fingerprint),
                     static_cast<uint64_t>(*since)});
  }
  if (added.size() * 3 + 2 != call.argc()) {
    call.client.transaction.abort();
    return call.reply.error("ERR CLIENT WATCH-AT takes keys, with two integers each");
  }
  add_watched(call, added, WatchList::Handover{purged_keys_up_to(call.tick)});
  call.reply.ok();
}

std::span<const CommandSpec> transaction_commands() { return kTransactionsSpecs; }

}  // namespace syntropy
