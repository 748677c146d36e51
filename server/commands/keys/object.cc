#include "server/commands/keys/object.h"

#include <fmt/format.h>

#include <optional>

#include "server/commands/common/arguments.h"
#include "server/commands/common/help.h"
#include "server/commands/common/values.h"
#include "server/commands/server/diagnosis.h"
#include "server/config/config_store.h"
#include "server/execution/context.h"
#include "storage/keyspace/cache/key_uses.h"
#include "storage/types/types.h"

namespace syntropy {
namespace {

/// The row of the key that OBJECT asks about; nothing after replying with null.
std::optional<RowView> object_row(Call& call) {
  call.tick.set_touching(false);
  const std::optional<RowView> row = call.tick.get(call.db(), call.args[2]);
  if (!row) call.reply.null();
  return row;
}

/// What Redis would say of the same value freshly set. Values are all stored alike.
void encoding_command(Call& call) {
  const auto row = object_row(call);
  if (!row) return;
  const StoredValue value = stored_value(call.tick, call.db(), call.args[2], *row);
  call.reply.bulk(type_of(value.row.kind).encoding(call.tick, value));
}

KeyUses::Use use_of_key(Call& call, const RowView& row) {
  return use_of(call.tick, call.db(), call.args[2], row);
}

constexpr std::string_view kPolicyNote =
    " Please note that when switching between policies at runtime LRU and LFU data will take some "
    "time to adjust.";

void freq_command(Call& call) {
  const auto row = object_row(call);
  if (!row) return;
  if (!is_lfu(call.server.config.current()->eviction.policy)) {
    return call.reply.error(
        "ERR An LFU maxmemory policy is not selected, access frequency not tracked." +
        std::string(kPolicyNote));
  }
  call.reply.integer(use_of_key(call, *row).frequency);
}

void idletime_command(Call& call) {
  const auto row = object_row(call);
  if (!row) return;
  if (is_lfu(call.server.config.current()->eviction.policy)) {
    return call.reply.error("ERR An LFU maxmemory policy is selected, idle time not tracked." +
                            std::string(kPolicyNote));
  }
  call.reply.integer(static_cast<int64_t>(use_of_key(call, *row).idle_ms / 1000));
}

/// Always 1: no two keys share a value.
void refcount_command(Call& call) {
  if (object_row(call)) call.reply.integer(1);
}

const CommandSpec kObjectSpecs[] = {
    {.name = "encoding",
     .arity = 3,
     .flags = kReadOnly,
     .keys = {2, 2, 1, "RO"},
     .handler = encoding_command,
     .since = "2.2.3",
     .summary = "Returns the encoding that Redis would choose for the key's value.",
     .complexity = "O(1)",
     .syntax = "key",
     .tips = "nondeterministic_output"},
    {.name = "freq",
     .arity = 3,
     .flags = kReadOnly,
     .keys = {2, 2, 1, "RO"},
     .handler = freq_command,
     .since = "4.0.0",
     .summary = "Returns how often the key is used, on a logarithmic scale.",
     .complexity = "O(1)",
     .syntax = "key",
     .tips = "nondeterministic_output"},
    help_spec("6.2.0"),
    {.name = "idletime",
     .arity = 3,
     .flags = kReadOnly,
     .keys = {2, 2, 1, "RO"},
     .handler = idletime_command,
     .since = "2.2.3",
     .summary = "Returns how many seconds ago the key was last used.",
     .complexity = "O(1)",
     .syntax = "key",
     .tips = "nondeterministic_output"},
    {.name = "refcount",
     .arity = 3,
     .flags = kReadOnly,
     .keys = {2, 2, 1, "RO"},
     .handler = refcount_command,
     .since = "2.2.3",
     .summary = "Returns how many references the key's value has, which is always one.",
     .complexity = "O(1)",
     .syntax = "key",
     .tips = "nondeterministic_output"},
};

}  // namespace

std::span<const CommandSpec> object_subcommands() { return kObjectSpecs; }

void debug_object(Call& call) {
  const std::optional<StoredValue> value = find_value(call.tick, call.db(), call.args[2]);
  if (!value) return call.reply.error(kNoSuchKey);
  constexpr size_t kDumpFrameBytes = 11;  // type, version, checksum
  constexpr uint64_t kLruClockPeriod = 1 << 24;
  const uint64_t idle_s = use_of_key(call, value->row).idle_ms / 1000;
  const std::string_view encoding = type_of(value->row.kind).encoding(call.tick, *value);
  call.reply.simple_string(fmt::format(
      "Value at:0x0 refcount:1 encoding:{} serializedlength:{} lru:{} lru_seconds_idle:{}",
      encoding, dump_payload(call.tick, *value).size() - kDumpFrameBytes,
      (call.now_ms / 1000 - idle_s) % kLruClockPeriod, idle_s));
}

}  // namespace syntropy
