// Commands on keys whatever they hold, and on whole databases.
//
// A row that is copied gets a version of its own; a counter becomes the string of its value, since
// the running totals of its writers belong to the key at which they were counted.

#include <optional>

#include "server/commands/common/arguments.h"
#include "server/commands/common/key_events.h"
#include "server/commands/keys/object.h"
#include "server/execution/context.h"
#include "server/services/clients/key_watch.h"
#include "storage/keyspace/keyspace.h"
#include "storage/types/types.h"

namespace syntropy {
namespace {

constexpr std::string_view kSameObject = "ERR source and destination objects are the same";
constexpr std::string_view kDbOutOfRange = "ERR DB index is out of range";
constexpr std::string_view kNotInt32 =
    "ERR value is out of range, value must between -2147483648 and 2147483647";

bool exists(Call& call, uint16_t db, std::string_view key) {
  return call.tick.get(db, key).has_value();
}

// Copies the first key of the command, whose row this is. False after replying with an error.
bool write_copy(Call& call, const RowView& row, uint16_t db, std::string_view key) {
  const Status copied =
      copy_value(call.tick, stored_value(call.tick, call.db(), call.args[1], row), db, key);
  if (!copied.ok()) call.reply.error("ERR " + std::string(copied.message()));
  return copied.ok();
}

// --- databases -----------------------------------------------------------------------------------

int64_t databases(const Call& call) { return call.server.keyspace.databases(); }

std::optional<int32_t> parse_int32(std::string_view text) {
  const std::optional<int64_t> value = parse_int64(text);
  if (!value || *value != static_cast<int32_t>(*value)) return std::nullopt;
  return static_cast<int32_t>(*value);
}

/// The database that an argument of COPY or MOVE names; nothing after replying with an error.
std::optional<uint16_t> db_argument(Call& call, std::string_view text) {
  const std::optional<int64_t> value = parse_int64(text);
  if (!value) {
    call.reply.error(kNotInteger);
  } else if (*value != static_cast<int32_t>(*value)) {
    call.reply.error(kNotInt32);
  } else if (*value < 0 || *value >= databases(call)) {
    call.reply.error(kDbOutOfRange);
  } else {
    return static_cast<uint16_t>(*value);
  }
  return std::nullopt;
}

// Any key may have come or gone.
void review_waiters(Call& call) {
  call.tick.key_changes().filled = call.server.watch->waiters().keys();
}

void swapdb_command(Call& call) {
  if (call.server.has_slots()) {
    return call.reply.error("ERR SWAPDB is not allowed in cluster mode");
  }
  // A set's members have one log. A site of one node has no way to tell the other sites.
  if (call.server.keyspace.covers_dead_rows() && !call.server.forwards_requests) {
    return call.reply.error("ERR SWAPDB is not possible once a node has been part of a cluster");
  }
  const std::optional<int32_t> first = parse_int32(call.args[1]);
  if (!first) return call.reply.error("ERR invalid first DB index");
  const std::optional<int32_t> second = parse_int32(call.args[2]);
  if (!second) return call.reply.error("ERR invalid second DB index");
  const int64_t count = databases(call);
  if (*first < 0 || *first >= count || *second < 0 || *second >= count) {
    return call.reply.error(kDbOutOfRange);
  }
  if (*first != *second) {
    call.server.watch->watched().swap_dbs(call.tick, static_cast<uint16_t>(*first),
                                          static_cast<uint16_t>(*second));
    review_waiters(call);
  }
  call.reply.ok();
}

/// ASYNC and SYNC mean the same here: a flush takes constant time.
bool check_flush_mode(Call& call) {
  if (call.argc() == 1) return true;
  const bool known =
      equals_ignoring_case(call.args[1], "async") || equals_ignoring_case(call.args[1], "sync");
  if (known && call.argc() == 2) return true;
  reply_syntax_error(call);
  return false;
}

void flushdb_command(Call& call) {
  if (!check_flush_mode(call)) return;
  call.tick.flush_db(call.db());
  review_waiters(call);
  call.reply.ok();
}

void flushall_command(Call& call) {
  if (!check_flush_mode(call)) return;
  const int64_t count = databases(call);
  for (int64_t db = 0; db < count; ++db) call.tick.flush_db(static_cast<uint16_t>(db));
  review_waiters(call);
  call.reply.ok();
}

// --- keys ----------------------------------------------------------------------------------------

void del_command(Call& call) {
  int64_t deleted = 0;
  for (const std::string_view key : call.args.subspan(1)) {
    if (!call.tick.erase(call.db(), key)) continue;
    ++deleted;
    notify(call, kGenericEvent, "del", key);
  }
  call.reply.integer(deleted);
}

/// A key that is named twice counts twice.
void count_existing(Call& call, bool touching) {
  call.tick.set_touching(touching);
  int64_t found = 0;
  for (const std::string_view key : call.args.subspan(1)) {
    if (exists(call, call.db(), key)) ++found;
  }
  call.reply.integer(found);
}

void exists_command(Call& call) { count_existing(call, false); }
void touch_command(Call& call) { count_existing(call, true); }

void type_command(Call& call) {
  call.tick.set_touching(false);
  const std::optional<RowView> row = call.tick.get(call.db(), call.args[1]);
  call.reply.simple_string(row ? type_name(row->kind) : "none");
}

void rename(Call& call, bool only_if_absent) {
  const std::string_view from = call.args[1];
  const std::string_view to = call.args[2];
  const std::optional<RowView> row = call.tick.get(call.db(), from);
  if (!row) return call.reply.error(kNoSuchKey);
  const bool same = from == to;
  if (only_if_absent && (same || exists(call, call.db(), to))) return call.reply.integer(0);
  if (!same) {
    if (!write_copy(call, *row, call.db(), to)) return;
    call.tick.erase(call.db(), from);
    notify(call, kGenericEvent, "rename_from", from);
    notify(call, kGenericEvent, "rename_to", to);
    call.tick.set_changes(1);
  }
  if (only_if_absent) {
    call.reply.integer(1);
  } else {
    call.reply.ok();
  }
}

void rename_command_handler(Call& call) { rename(call, false); }
void renamenx_command(Call& call) { rename(call, true); }

void copy_command(Call& call) {
  uint16_t target_db = call.db();
  bool replace = false;
  for (size_t i = 3; i < call.argc(); ++i) {
    if (equals_ignoring_case(call.args[i], "replace")) {
      replace = true;
    } else if (equals_ignoring_case(call.args[i], "db") && i + 1 < call.argc()) {
      const std::optional<uint16_t> db = db_argument(call, call.args[++i]);
      if (!db) return;
      target_db = *db;
    } else {
      return reply_syntax_error(call);
    }
  }
  if (target_db >= call.server.databases()) {
    return call.reply.error(call.server.databases() == 1
                                ? "ERR Copying to another database is not allowed in cluster mode"
                                : kDbOutOfRange);
  }
  const std::string_view from = call.args[1];
  const std::string_view to = call.args[2];
  if (target_db == call.db() && from == to) return call.reply.error(kSameObject);
  const std::optional<RowView> row = call.tick.get(call.db(), from);
  if (!row || (!replace && exists(call, target_db, to))) return call.reply.integer(0);
  if (!write_copy(call, *row, target_db, to)) return;
  notify(call, kGenericEvent, "copy_to", to, target_db);
  call.reply.integer(1);
}

void move_command(Call& call) {
  if (call.server.has_slots() && call.server.databases() == 1) {
    return call.reply.error("ERR MOVE is not allowed in cluster mode");
  }
  const std::string_view key = call.args[1];
  const std::optional<uint16_t> target_db = db_argument(call, call.args[2]);
  if (!target_db) return;
  if (*target_db >= call.server.databases()) return call.reply.error(kDbOutOfRange);
  if (*target_db == call.db()) return call.reply.error(kSameObject);
  const std::optional<RowView> row = call.tick.get(call.db(), key);
  if (!row || exists(call, *target_db, key)) return call.reply.integer(0);
  if (!write_copy(call, *row, *target_db, key)) return;
  notify(call, kGenericEvent, "move_from");
  notify(call, kGenericEvent, "move_to", key, *target_db);
  call.tick.erase(call.db(), key);
  call.tick.set_changes(1);
  call.reply.integer(1);
}

// --- the table -----------------------------------------------------------------------------------

const CommandSpec kKeysSpecs[] = {
    {.name = "copy",
     .arity = -3,
     .flags = kWrite | kDenyOom | kSpools,
     .keys = {1, 2, 1, "RO access|OW update"},
     .handler = copy_command,
     .since = "6.2.0",
     .summary = "Copies a key's value and expiry to another key.",
     .complexity = "O(N) where N is the size of the value",
     .syntax = "source destination [DB destination-db] [REPLACE]",
     .databases = DatabaseUse::kTarget},
    {.name = "del",
     .arity = -2,
     .flags = kWrite,
     .keys = {1, -1, 1, "RM delete"},
     .handler = del_command,
     .since = "1.0.0",
     .summary = "Deletes keys and returns how many there were.",
     .complexity = "O(N) where N is the number of keys",
     .syntax = "key [key ...]",
     .tips = "request_policy:multi_shard response_policy:agg_sum",
     .join = ReplyJoin::kSum},
    {.name = "exists",
     .arity = -2,
     .flags = kReadOnly | kFast | kManyRows,
     .keys = {1, -1, 1, "RO"},
     .handler = exists_command,
     .since = "1.0.0",
     .summary = "Counts how many of the named keys exist.",
     .complexity = "O(N) where N is the number of keys",
     .syntax = "key [key ...]",
     .tips = "request_policy:multi_shard response_policy:agg_sum",
     .join = ReplyJoin::kSum},
    {.name = "flushall",
     .arity = -1,
     .flags = kWrite,
     .handler = flushall_command,
     .group = "server",
     .since = "1.0.0",
     .summary = "Deletes all keys of all databases.",
     .complexity = "O(N) where N is the number of databases",
     .syntax = "[ASYNC|SYNC]",
     .categories = "@keyspace @write @slow @dangerous",
     .tips = "request_policy:all_shards response_policy:all_succeeded",
     .join = ReplyJoin::kAllOk,
     .databases = DatabaseUse::kAll},
    {.name = "flushdb",
     .arity = -1,
     .flags = kWrite,
     .handler = flushdb_command,
     .group = "server",
     .since = "1.0.0",
     .summary = "Deletes all keys of the selected database.",
     .complexity = "O(1)",
     .syntax = "[ASYNC|SYNC]",
     .categories = "@keyspace @write @slow @dangerous",
     .tips = "request_policy:all_shards response_policy:all_succeeded",
     .join = ReplyJoin::kAllOk},
    {.name = "move",
     .arity = 3,
     .flags = kWrite | kFast | kSpools,
     .keys = {1, 1, 1, "RW access update"},
     .handler = move_command,
     .since = "1.0.0",
     .summary = "Moves a key to another database, unless it exists there.",
     .complexity = "O(N) where N is the size of the value",
     .syntax = "key db",
     .databases = DatabaseUse::kTarget},
    {.name = "object",
     .arity = -2,
     .flags = 0,
     .since = "2.2.3",
     .summary = "Inspects how a key's value is stored.",
     .complexity = "Depends on the subcommand.",
     .subcommands = object_subcommands()},
    {.name = "rename",
     .arity = 3,
     .flags = kWrite | kSpools,
     .keys = {1, 2, 1, "RW access delete|OW update"},
     .handler = rename_command_handler,
     .since = "1.0.0",
     .summary = "Renames a key, replacing any key of the new name.",
     .complexity = "O(N) where N is the size of the value",
     .syntax = "key newkey"},
    {.name = "renamenx",
     .arity = 3,
     .flags = kWrite | kFast | kSpools,
     .keys = {1, 2, 1, "RW access delete|OW insert"},
     .handler = renamenx_command,
     .since = "1.0.0",
     .summary = "Renames a key if the new name does not exist.",
     .complexity = "O(N) where N is the size of the value",
     .syntax = "key newkey"},
    {.name = "swapdb",
     .arity = 3,
     .flags = kWrite | kFast,
     .handler = swapdb_command,
     .group = "server",
     .since = "4.0.0",
     .summary = "Exchanges the contents of two databases.",
     .complexity = "O(1)",
     .syntax = "index1 index2",
     .categories = "@keyspace @write @fast @dangerous",
     .databases = DatabaseUse::kArguments},
    {.name = "touch",
     .arity = -2,
     .flags = kReadOnly | kFast | kManyRows,
     .keys = {1, -1, 1, "RO"},
     .handler = touch_command,
     .since = "3.2.1",
     .summary = "Marks keys as used, and counts those that exist.",
     .complexity = "O(N) where N is the number of keys",
     .syntax = "key [key ...]",
     .tips = "request_policy:multi_shard response_policy:agg_sum",
     .join = ReplyJoin::kSum},
    {.name = "type",
     .arity = 2,
     .flags = kReadOnly | kFast,
     .keys = {1, 1, 1, "RO"},
     .handler = type_command,
     .since = "1.0.0",
     .summary = "Returns the type of a key's value.",
     .complexity = "O(1)",
     .syntax = "key"},
    {.name = "unlink",
     .arity = -2,
     .flags = kWrite | kFast,
     .keys = {1, -1, 1, "RM delete"},
     .handler = del_command,
     .since = "4.0.0",
     .summary = "Deletes keys and returns how many there were, like DEL.",
     .complexity = "O(N) where N is the number of keys",
     .syntax = "key [key ...]",
     .tips = "request_policy:multi_shard response_policy:agg_sum",
     .join = ReplyJoin::kSum},
};

}  // namespace

std::span<const CommandSpec> key_commands() { return kKeysSpecs; }

}  // namespace syntropy
