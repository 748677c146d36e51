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
#include "storage/types/collection_reader.h"

namespace syntropy {
namespace {

// Redis stores up to this length in one allocation with the object, and calls that embstr.
constexpr size_t kMaxEmbeddedString = 44;

/// The row of the key that OBJECT asks about; nothing after replying with null.
std::optional<RowView> object_row(Call& call) {
  call.tick.set_touching(false);
  const std::optional<RowView> row = call.tick.get(call.db(), call.args[2]);
  if (!row) call.reply.null();
  return row;
}

// As redis-server 7.0 has them without options.
constexpr size_t kMostInListpack = 512;
constexpr size_t kLongestInListpack = 64;
constexpr size_t kMostInIntset = 512;

std::string_view hash_encoding(const CollectionReader& fields) {
  if (fields.size() > kMostInListpack) return "hashtable";
  bool is_packed = true;
  bool expires = false;
  DigitsBuffer digits;
  fields.for_each([&](std::string_view name, const RowView& value) {
    expires = expires || value.expires_at_ms != 0;
    is_packed = is_packed && name.size() <= kLongestInListpack &&
                string_value(value, &digits).size() <= kLongestInListpack;
  });
  if (!is_packed) return "hashtable";
  return expires ? "listpackex" : "listpack";  // of Redis 7.4
}

std::string_view set_encoding(const CollectionReader& members) {
  if (members.size() > kMostInIntset) return "hashtable";
  bool is_intset = true;
  members.for_each([&](std::string_view name, const RowView&) {
    is_intset = is_intset && parse_int64(name).has_value();
  });
  return is_intset ? "intset" : "hashtable";
}

std::string_view sorted_set_encoding(const CollectionReader& members) {
  constexpr size_t kMostPackedMembers = 128;
  return members.size() <= kMostPackedMembers && hash_encoding(members) == "listpack" ? "listpack"
                                                                                      : "skiplist";
}

std::string_view encoding_name(Tick& tick, const StoredValue& value) {
  const RowView& row = value.row;
  if (row.kind == RowKind::kLongString || row.kind == RowKind::kSketch) return "raw";
  if (row.kind == RowKind::kList) return "quicklist";
  if (row.kind == RowKind::kStream) return "stream";
  if (row.kind == RowKind::kSortedSet) return sorted_set_encoding(CollectionReader(tick, value));
  if (row.kind == RowKind::kCounter) return "int";
  if (row.kind == RowKind::kHash) return hash_encoding(CollectionReader(tick, value));
  if (row.kind == RowKind::kSet) return set_encoding(CollectionReader(tick, value));
  if (parse_int64(row.payload)) return "int";
  return row.payload.size() <= kMaxEmbeddedString ? "embstr" : "raw";
}

/// What Redis would say of the same value freshly set. Values are all stored alike.
void encoding_command(Call& call) {
  const auto row = object_row(call);
  if (!row) return;
  call.reply.bulk(encoding_name(call.tick, stored_value(call.tick, call.db(), call.args[2], *row)));
}

KeyUses::Use use_of(Call& call, const RowView& row) {
  TickStore& store = call.tick.store();
  const uint64_t written_ms = hlc_ms(*newest_stamp_of(row));
  return store.shared().uses->of(store.locate(call.db(), call.args[2]).hash, written_ms,
                                 call.tick.now_ms());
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
  call.reply.integer(use_of(call, *row).frequency);
}

void idletime_command(Call& call) {
  const auto row = object_row(call);
  if (!row) return;
  if (is_lfu(call.server.config.current()->eviction.policy)) {
    return call.reply.error("ERR An LFU maxmemory policy is selected, idle time not tracked." +
                            std::string(kPolicyNote));
  }
  call.reply.integer(static_cast<int64_t>(use_of(call, *row).idle_ms / 1000));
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
     .group = "generic",
     .since = "2.2.3",
     .summary = "Returns the encoding that Redis would choose for the key's value.",
     .complexity = "O(1)",
     .syntax = "key",
     .categories = "@keyspace @read @slow",
     .tips = "nondeterministic_output"},
    {.name = "freq",
     .arity = 3,
     .flags = kReadOnly,
     .keys = {2, 2, 1, "RO"},
     .handler = freq_command,
     .group = "generic",
     .since = "4.0.0",
     .summary = "Returns how often the key is used, on a logarithmic scale.",
     .complexity = "O(1)",
     .syntax = "key",
     .categories = "@keyspace @read @slow",
     .tips = "nondeterministic_output"},
    {.name = "help",
     .arity = 2,
     .flags = kLoading | kStale | kNoRows,
     .keys = {},
     .handler = help_command,
     .group = "generic",
     .since = "6.2.0",
     .summary = "Lists the subcommands.",
     .complexity = "O(1)",
     .syntax = "",
     .categories = "@keyspace @slow"},
    {.name = "idletime",
     .arity = 3,
     .flags = kReadOnly,
     .keys = {2, 2, 1, "RO"},
     .handler = idletime_command,
     .group = "generic",
     .since = "2.2.3",
     .summary = "Returns how many seconds ago the key was last used.",
     .complexity = "O(1)",
     .syntax = "key",
     .categories = "@keyspace @read @slow",
     .tips = "nondeterministic_output"},
    {.name = "refcount",
     .arity = 3,
     .flags = kReadOnly,
     .keys = {2, 2, 1, "RO"},
     .handler = refcount_command,
     .group = "generic",
     .since = "2.2.3",
     .summary = "Returns how many references the key's value has, which is always one.",
     .complexity = "O(1)",
     .syntax = "key",
     .categories = "@keyspace @read @slow",
     .tips = "nondeterministic_output"},
};

}  // namespace

std::span<const CommandSpec> object_subcommands() { return kObjectSpecs; }

void debug_object(Call& call) {
  const std::optional<StoredValue> value = find_value(call.tick, call.db(), call.args[2]);
  if (!value) return call.reply.error(kNoSuchKey);
  constexpr size_t kDumpFrameBytes = 11;  // type, version, checksum
  constexpr uint64_t kLruClockPeriod = 1 << 24;
  const uint64_t idle_s = use_of(call, value->row).idle_ms / 1000;
  const std::string_view encoding = encoding_name(call.tick, *value);
  call.reply.simple_string(fmt::format(
      "Value at:0x0 refcount:1 encoding:{} serializedlength:{} lru:{} lru_seconds_idle:{}",
      encoding, dump_payload(call.tick, *value).size() - kDumpFrameBytes,
      (call.now_ms / 1000 - idle_s) % kLruClockPeriod, idle_s));
}

std::string_view type_name(RowKind kind) {
  switch (kind) {
    case RowKind::kString:
    case RowKind::kCounter:
    case RowKind::kLongString:
    case RowKind::kSketch:
      return "string";
    case RowKind::kHash:
      return "hash";
    case RowKind::kSet:
      return "set";
    case RowKind::kSortedSet:
      return "zset";
    case RowKind::kList:
      return "list";
    case RowKind::kStream:
      return "stream";
    case RowKind::kTombstone:
    case RowKind::kPiece:
      break;
  }
  return "none";
}

}  // namespace syntropy
