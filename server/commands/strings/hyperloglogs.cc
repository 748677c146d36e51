// Commands on HyperLogLogs.
#include "server/commands/common/arguments.h"
#include "server/commands/common/key_events.h"
#include "storage/types/cardinality.h"

namespace syntropy {
namespace {

void reply_bad_registers(Call& call, std::string_view key, const Status& why) {
  if (!check_type(call, StringReader(call.tick, call.db(), key))) return;
  call.reply.error(why.is(StatusCode::kCorruption)
                       ? "INVALIDOBJ Corrupted HLL object detected"
                       : "WRONGTYPE Key is not a valid HyperLogLog string value.");
}

/// Of all arguments. False after replying with an error.
bool unite_registers(Call& call, HyperLogLog* registers) {
  for (const std::string_view key : call.args.subspan(1)) {
    const Status read = read_registers(call.tick, call.db(), key, registers);
    if (read.ok()) continue;
    reply_bad_registers(call, key, read);
    return false;
  }
  return true;
}

void pfadd_command(Call& call) {
  const Result<bool> changed =
      observe_elements(call.tick, call.db(), call.args[1], call.args.subspan(2));
  if (!changed.ok()) return reply_bad_registers(call, call.args[1], changed.status());
  if (*changed) notify(call, kStringEvent, "pfadd");
  call.reply.integer(*changed ? 1 : 0);
}

void reply_estimate(Call& call, std::string_view key) {
  const Result<uint64_t> estimate = estimate_elements(call.tick, call.db(), key);
  if (!estimate.ok()) return reply_bad_registers(call, key, estimate.status());
  reply_count(call, *estimate);
}

void pfcount_command(Call& call) {
  if (call.argc() == 2) return reply_estimate(call, call.args[1]);
  HyperLogLog registers;
  if (unite_registers(call, &registers)) reply_count(call, registers.estimate());
}

void pfmerge_command(Call& call) {
  HyperLogLog registers;
  if (!unite_registers(call, &registers)) return;
  write_registers(call.tick, call.db(), call.args[1], registers);
  notify(call, kStringEvent, "pfadd");
  call.reply.ok();
}

constexpr CommandSpec kHyperloglogCommands[] = {
    {.name = "pfadd",
     .arity = -2,
     .flags = kWrite | kDenyOom | kFast,
     .keys = {1, 1, 1, "RW insert"},
     .handler = pfadd_command,
     .since = "2.8.9",
     .summary = "Adds elements to a HyperLogLog.",
     .complexity = "O(1) for each element.",
     .syntax = "key [element [element ...]]"},
    {.name = "pfcount",
     .arity = -2,
     .flags = kReadOnly | kManyRows | kCountsAsWrite,
     .keys = {1, -1, 1, "RW access"},
     .handler = pfcount_command,
     .since = "2.8.9",
     .summary = "Estimates how many different elements the HyperLogLogs have seen.",
     .complexity = "O(1) for each key.",
     .syntax = "key [key ...]"},
    {.name = "pfmerge",
     .arity = -2,
     .flags = kWrite | kDenyOom,
     .keys = {1, -1, 1, "RW access insert|RO access"},
     .handler = pfmerge_command,
     .since = "2.8.9",
     .summary = "Merges HyperLogLogs into one.",
     .complexity = "O(1) for each key.",
     .syntax = "destkey [source [source ...]]"},
};

}  // namespace

std::span<const CommandSpec> hyperloglog_commands() { return kHyperloglogCommands; }

}  // namespace syntropy
