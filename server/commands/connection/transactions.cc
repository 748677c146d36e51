#include "server/commands/connection/transactions.h"

#include <array>
#include <cassert>
#include <optional>
#include <set>

#include "server/commands/common/arguments.h"
#include "server/execution/context.h"
#include "server/services/clients/key_watch.h"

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

void add_watched(Call& call, const std::vector<KeyState>& added) {
  for (const KeyState& key : added) {
    call.client.transaction.watch({key, call.server.watch->watched().add(key)});
  }
}

void watch(Call& call) {
  if (call.client.transaction.is_queueing()) return call.reply.error("ERR WATCH inside MULTI is not allowed");
  std::vector<KeyState> added;
  const HlcStamp since = call.tick.watch_stamp();
  // One pass over each list: comparing every key with all others takes minutes for a long WATCH.
  std::set<std::string_view> fresh(call.args.begin() + 1, call.args.end());
  for (const WatchedKey& watched : call.client.transaction.contents().watched) {
    if (watched.db == call.db()) fresh.erase(watched.key);
  }
  for (std::string_view key : call.args.subspan(1)) {
    if (fresh.erase(key) == 0) continue;
    added.push_back(
        {call.db(), std::string(key), call.tick.fingerprint(call.db(), key, since), since});
  }
  if (!call.tick.misses().empty()) return;  // it will be run again
  add_watched(call, added);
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
  std::vector<uint64_t> numbers;
  const HlcStamp since = call.tick.watch_stamp();
  for (const std::string_view key : call.args.subspan(2)) {
    numbers.push_back(call.tick.fingerprint(call.db(), key, since));
    numbers.push_back(since);
  }
  if (!call.tick.misses().empty()) return;  // it will be run again
  call.reply.array(numbers.size());
  for (const uint64_t number : numbers) call.reply.integer(static_cast<int64_t>(number));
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
  add_watched(call, added);
  call.reply.ok();
}

std::span<const CommandSpec> transaction_commands() { return kTransactionsSpecs; }

}  // namespace syntropy
