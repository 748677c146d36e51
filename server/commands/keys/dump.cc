// DUMP and RESTORE: a value as bytes, in the form that Redis uses (server/protocol/rdb/rdb_value.h).
//
// RESTORE's option APPEND is our own. With it, `syntropy import` sends a large collection in pieces.

#include <limits>
#include <optional>
#include <string>

#include "server/commands/common/arguments.h"
#include "server/commands/common/key_events.h"
#include "server/commands/common/values.h"
#include "server/config/config_store.h"
#include "server/execution/context.h"
#include "server/protocol/rdb/rdb_string.h"
#include "server/protocol/rdb/rdb_value.h"
#include "storage/keyspace/cache/key_uses.h"
#include "storage/types/types.h"

namespace syntropy {
namespace {

void dump_command(Call& call) {
  const std::optional<StoredValue> value = find_value(call.tick, call.db(), call.args[1]);
  if (!value) return call.reply.null();
  call.reply.bulk(dump_payload(call.tick, *value));
}

struct RestoreOptions {
  bool replace = false;
  bool append = false;
  bool absolute_ttl = false;
  std::optional<uint64_t> idle_ms;
  std::optional<uint8_t> frequency;
};

bool parse_restore_options(Call& call, RestoreOptions* options) {
  for (size_t i = 4; i < call.argc(); ++i) {
    const std::string_view name = call.args[i];
    const bool has_argument = i + 1 < call.argc();
    if (equals_ignoring_case(name, "replace") && !options->append) {
      options->replace = true;
    } else if (equals_ignoring_case(name, "append") && !options->replace) {
      options->append = true;
    } else if (equals_ignoring_case(name, "absttl")) {
      options->absolute_ttl = true;
    } else if (equals_ignoring_case(name, "idletime") && has_argument && !options->frequency) {
      const std::optional<int64_t> seconds = int64_argument(call, ++i);
      if (!seconds) return false;
      if (*seconds < 0) {
        call.reply.error("ERR Invalid IDLETIME value, must be >= 0");
        return false;
      }
      options->idle_ms = static_cast<uint64_t>(std::min<int64_t>(*seconds, UINT32_MAX)) * 1000;
    } else if (equals_ignoring_case(name, "freq") && has_argument && !options->idle_ms) {
      const std::optional<int64_t> frequency = int64_argument(call, ++i);
      if (!frequency) return false;
      if (*frequency < 0 || *frequency > 255) {
        call.reply.error("ERR Invalid FREQ value, must be >= 0 and <= 255");
        return false;
      }
      options->frequency = static_cast<uint8_t>(*frequency);
    } else {
      reply_syntax_error(call);
      return false;
    }
  }
  return true;
}

/// Unix milliseconds, 0 for never. A time beyond all clocks counts as the last one.
uint64_t restored_expiry(int64_t ttl_ms, bool absolute, uint64_t now_ms) {
  constexpr uint64_t kLast = std::numeric_limits<int64_t>::max();
  const auto ttl = static_cast<uint64_t>(ttl_ms);
  if (ttl == 0 || absolute) return ttl;
  return std::min(ttl + now_ms, kLast);
}

/// The value in a payload; nothing after replying with an error. In a tick that spools, the result is
/// only its last piece, and `importer` has had the others.
std::optional<ValueContent> decode_payload(Call& call, std::string_view payload,
                                           ValueImporter& importer) {
  if (!verify_dump_payload(payload).ok()) {
    call.reply.error("ERR DUMP payload version or checksum are wrong");
    return std::nullopt;
  }
  const uint64_t max_bytes = call.server.config.current()->clients.proto_max_bulk_len;
  const auto take = [&](const ValueContent& piece) { importer.add(piece); };
  Result<ValueContent> value = call.tick.long_command().spool() != nullptr
                                   ? decode_dump_pieces(payload, max_bytes, take)
                                   : decode_dump_value(payload, max_bytes);
  if (value.status().is(StatusCode::kIncomplete)) {
    value = decode_dump_value(payload, max_bytes);
    if (value.ok() && !call.tick.long_command().allow_other_write()) return std::nullopt;  // it is run again
  }
  // A short payload may unpack to very many elements, which a spool takes piece by piece.
  if (RequestBudget::current().is_exceeded()) {
    (void)call.tick.long_command().allow_write(UINT64_MAX, 0);
    return std::nullopt;
  }
  const Status checked = value.ok() ? check_content(*value) : value.status();
  if (checked.ok()) return std::move(*value);
  if (checked.is(StatusCode::kInvalidArgument)) {
    call.reply.error("ERR " + std::string(checked.message()));
  } else {
    call.reply.error("ERR Bad data format");
  }
  return std::nullopt;
}

/// As in Redis, the option that the policy has no use for is dropped.
void restore_use(Call& call, const RestoreOptions& options) {
  const bool counts = is_lfu(call.server.config.current()->eviction.policy);
  std::optional<KeyUses::Use> use;
  if (counts && options.frequency) use = KeyUses::Use{.frequency = *options.frequency};
  if (!counts && options.idle_ms) use = KeyUses::Use{.idle_ms = *options.idle_ms};
  reset_use(call.tick, call.db(), call.args[1], use);
}

/// Without `expires_at_ms` the key keeps its expiry.
void restore_piece(Call& call, const ValueContent& piece, uint64_t expires_at_ms) {
  const std::string_view key = call.args[1];
  const Status added = append_value(call.tick, call.db(), key, piece);
  if (!added.ok()) return call.reply.error("ERR " + std::string(added.message()));
  notify(call, kGenericEvent, "restore");
  if (expires_at_ms != 0) call.tick.set_expiry(call.db(), key, expires_at_ms);
  call.reply.ok();
}

void restore_command(Call& call) {
  RestoreOptions options;
  if (!parse_restore_options(call, &options)) return;
  const std::string_view key = call.args[1];
  if (!options.replace && !options.append && call.tick.get(call.db(), key)) {
    return call.reply.error("BUSYKEY Target key name already exists.");
  }
  const std::optional<int64_t> ttl = int64_argument(call, 2);
  if (!ttl) return;
  if (*ttl < 0) return call.reply.error("ERR Invalid TTL value, must be >= 0");
  const std::string_view payload = call.args[3];
  if ((options.append || is_string_payload(payload)) && !call.tick.long_command().allow_other_write()) return;
  // A long payload isn't decoded here just to count its elements.
  constexpr size_t kUsualElementBytes = 32;
  if (!call.tick.long_command().allow_write(payload.size() / kUsualElementBytes, 0)) return;
  const uint64_t expires_at_ms = restored_expiry(*ttl, options.absolute_ttl, call.now_ms);
  ValueImporter importer(call.tick, call.db(), key, expires_at_ms);
  const std::optional<ValueContent> value = decode_payload(call, payload, importer);
  if (!value) return;
  if (options.append) return restore_piece(call, *value, expires_at_ms);
  const bool is_past = expires_at_ms != 0 && expires_at_ms <= call.tick.now_ms();
  notify_store(call, kGenericEvent, "restore", key, is_past ? 0 : 1);
  const Status written = importer.finish(*value);
  if (!written.ok()) return call.reply.error("ERR " + std::string(written.message()));
  restore_use(call, options);
  call.reply.ok();
}

constexpr CommandSpec kRestore = {
    .name = "restore",
    .arity = -4,
    .flags = kWrite | kDenyOom | kSpools,
    .keys = {1, 1, 1, "OW update"},
    .handler = restore_command,
    .since = "2.6.0",
    .summary = "Creates a key from the bytes that DUMP returned.",
    .complexity = "O(N) where N is the size of the value",
    .syntax = "key ttl serialized-value [REPLACE] [ABSTTL] [IDLETIME seconds] [FREQ frequency]",
    .categories = "@keyspace @write @slow @dangerous"};

/// What the MIGRATE of a Redis cluster sends.
constexpr CommandSpec restore_asking() {
  CommandSpec spec = kRestore;
  spec.name = "restore-asking";
  spec.flags |= kAsking;
  spec.group = "server";
  spec.since = "3.0.0";
  spec.summary = "The same as RESTORE. The MIGRATE of a Redis cluster sends it.";
  return spec;
}

constexpr CommandSpec kDumpSpecs[] = {
    {.name = "dump",
     .arity = 2,
     .flags = kReadOnly,
     .keys = {1, 1, 1, "RO access"},
     .handler = dump_command,
     .since = "2.6.0",
     .summary = "Returns a key's value as bytes that RESTORE reads, here and in Redis.",
     .complexity = "O(N) where N is the size of the value",
     .syntax = "key",
     .tips = "nondeterministic_output"},
    kRestore,
    restore_asking(),
};

}  // namespace

std::span<const CommandSpec> dump_commands() { return kDumpSpecs; }

}  // namespace syntropy
