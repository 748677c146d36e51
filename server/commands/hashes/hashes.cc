// Commands on hashes. Fields that expire have theirs in hash_expiry.cc.
#include <cmath>

#include "server/commands/common/arguments.h"
#include "server/commands/common/collections.h"
#include "server/commands/common/key_events.h"
#include "storage/types/hash.h"
#include "storage/types/set.h"

namespace syntropy {
namespace {

std::optional<CollectionReader> hash_at(Call& call) {
  return elements_at(call, call.args[1], RowKind::kHash);
}

/// The number of new fields; nothing after replying with an error.
std::optional<size_t> set_all(Call& call) {
  if (call.argc() % 2 != 0) {
    reply_wrong_arity(call);
    return std::nullopt;
  }
  if (!check_kind(call, call.args[1], RowKind::kHash)) return std::nullopt;
  notify(call, kHashEvent, "hset");
  return set_fields(call.tick, call.db(), call.args[1], call.args.subspan(2));
}

void hset_command(Call& call) {
  if (const auto added = set_all(call)) call.reply.integer(static_cast<int64_t>(*added));
}

void hmset_command(Call& call) {
  if (set_all(call)) call.reply.ok();
}

void hsetnx_command(Call& call) {
  if (!check_kind(call, call.args[1], RowKind::kHash)) return;
  const bool added = add_field(call.tick, call.db(), call.args[1], call.args[2], call.args[3]);
  if (added) notify(call, kHashEvent, "hset");
  call.reply.integer(added ? 1 : 0);
}

void reply_value(Call& call, const std::optional<RowView>& field) {
  DigitsBuffer digits;
  if (!field) return call.reply.null();
  call.reply.bulk(string_value(*field, &digits));
}

void hget_command(Call& call) {
  if (const auto hash = hash_at(call)) reply_value(call, hash->find(call.args[2]));
}

void hmget_command(Call& call) {
  const auto hash = hash_at(call);
  if (!hash) return;
  call.reply.array(call.argc() - 2);
  for (const std::string_view field : call.args.subspan(2)) reply_value(call, hash->find(field));
}

void hgetall_command(Call& call) {
  const auto hash = hash_at(call);
  if (!hash) return;
  call.reply.map(hash->size());
  DigitsBuffer digits;
  hash->for_each([&](std::string_view name, const RowView& row) {
    call.reply.bulk(name);
    call.reply.bulk(string_value(row, &digits));
  });
}

void hkeys_command(Call& call) {
  const auto hash = hash_at(call);
  if (!hash) return;
  call.reply.array(hash->size());
  hash->list_names([&](std::string_view name, const RowView&) { call.reply.bulk(name); });
}

void hvals_command(Call& call) {
  const auto hash = hash_at(call);
  if (!hash) return;
  call.reply.array(hash->size());
  DigitsBuffer digits;
  hash->for_each(
      [&](std::string_view, const RowView& row) { call.reply.bulk(string_value(row, &digits)); });
}

void hlen_command(Call& call) {
  if (const auto hash = hash_at(call)) call.reply.integer(static_cast<int64_t>(hash->size()));
}

void hstrlen_command(Call& call) {
  const auto hash = hash_at(call);
  if (!hash) return;
  const std::optional<RowView> field = hash->find(call.args[2]);
  DigitsBuffer digits;
  call.reply.integer(field ? static_cast<int64_t>(string_value(*field, &digits).size()) : 0);
}

void hexists_command(Call& call) {
  if (const auto hash = hash_at(call)) call.reply.integer(hash->contains(call.args[2]) ? 1 : 0);
}

void hdel_command(Call& call) { remove_named(call, RowKind::kHash, kHashEvent, "hdel"); }

void hincrby_command(Call& call) {
  const std::optional<int64_t> delta = int64_argument(call, 3);
  if (!delta || !check_kind(call, call.args[1], RowKind::kHash)) return;
  const Result<int64_t> sum =
      increment_field(call.tick, call.db(), call.args[1], call.args[2], *delta);
  if (sum.ok()) {
    notify(call, kHashEvent, "hincrby");
    return call.reply.integer(*sum);
  }
  if (sum.status().is(StatusCode::kNotFound)) {
    return call.reply.error("ERR hash value is not an integer");
  }
  call.reply.error(kOverflow);
}

void hincrbyfloat_command(Call& call) {
  const std::optional<long double> delta = parse_long_double(call.args[3]);
  if (!delta) return call.reply.error(kNotFloat);
  if (!std::isfinite(*delta)) return call.reply.error("ERR value is NaN or Infinity");
  const auto hash = hash_at(call);
  if (!hash) return;
  const std::optional<RowView> field = hash->find(call.args[2]);
  DigitsBuffer digits;
  const std::optional<long double> value =
      field ? parse_long_double(string_value(*field, &digits)) : 0.0L;
  if (!value) return call.reply.error("ERR hash value is not a float");
  const long double sum = *value + *delta;
  if (!std::isfinite(sum)) return call.reply.error("ERR increment would produce NaN or Infinity");

  LongDoubleText text;
  ElementChange change;
  change.name = call.args[2];
  change.what = ElementChange::What::kSum;
  change.value = format_long_double(sum, &text);
  change.expires_at_ms = field ? field->expires_at_ms : 0;

  call.tick.change_elements(call.db(), call.args[1], RowKind::kHash, {&change, 1});
  notify(call, kHashEvent, "hincrbyfloat");
  call.reply.bulk(change.value);
}

void hrandfield_command(Call& call) { reply_random_pairs(call, RowKind::kHash); }

void hscan_command(Call& call) { scan_elements(call, RowKind::kHash); }

constexpr uint32_t kGrows = kWrite | kDenyOom | kFast;
constexpr std::string_view kCostOfAll = "O(N) where N is the number of fields.";

constexpr CommandSpec kHashesSpecs[] = {
    {.name = "hdel",
     .arity = -3,
     .flags = kWrite | kFast,
     .keys = {1, 1, 1, "RW delete"},
     .handler = hdel_command,
     .prefetch = Prefetch::kFirstNamed,
     .since = "2.0.0",
     .summary = "Removes fields from a hash; an empty hash is deleted.",
     .complexity = kCostOfAll,
     .syntax = "key field [field ...]"},
    {.name = "hexists",
     .arity = 3,
     .flags = kReadOnly | kFast,
     .keys = {1, 1, 1, "RO"},
     .handler = hexists_command,
     .prefetch = Prefetch::kFirstNamed,
     .since = "2.0.0",
     .summary = "Returns whether a hash has a field.",
     .complexity = "O(1)",
     .syntax = "key field"},
    {.name = "hget",
     .arity = 3,
     .flags = kReadOnly | kFast,
     .keys = {1, 1, 1, "RO access"},
     .handler = hget_command,
     .prefetch = Prefetch::kFirstNamed,
     .since = "2.0.0",
     .summary = "Returns the value of a field.",
     .complexity = "O(1)",
     .syntax = "key field"},
    {.name = "hgetall",
     .arity = 2,
     .flags = kReadOnly,
     .keys = {1, 1, 1, "RO access"},
     .handler = hgetall_command,
     .since = "2.0.0",
     .summary = "Returns all fields of a hash with their values.",
     .complexity = kCostOfAll,
     .syntax = "key",
     .tips = "nondeterministic_output_order"},
    {.name = "hincrby",
     .arity = 4,
     .flags = kGrows,
     .keys = {1, 1, 1, "RW access update"},
     .handler = hincrby_command,
     .prefetch = Prefetch::kFirstNamed,
     .since = "2.0.0",
     .summary = "Adds a number to the integer in a field; an absent field counts as 0.",
     .complexity = "O(1)",
     .syntax = "key field increment"},
    {.name = "hincrbyfloat",
     .arity = 4,
     .flags = kGrows,
     .keys = {1, 1, 1, "RW access update"},
     .handler = hincrbyfloat_command,
     .prefetch = Prefetch::kFirstNamed,
     .since = "2.6.0",
     .summary = "Adds a decimal fraction to the number in a field; an absent field counts as 0.",
     .complexity = "O(1)",
     .syntax = "key field increment"},
    {.name = "hkeys",
     .arity = 2,
     .flags = kReadOnly,
     .keys = {1, 1, 1, "RO access"},
     .handler = hkeys_command,
     .since = "2.0.0",
     .summary = "Returns the names of all fields of a hash.",
     .complexity = kCostOfAll,
     .syntax = "key",
     .tips = "nondeterministic_output_order"},
    {.name = "hlen",
     .arity = 2,
     .flags = kReadOnly | kFast,
     .keys = {1, 1, 1, "RO"},
     .handler = hlen_command,
     .since = "2.0.0",
     .summary = "Returns how many fields a hash has.",
     .complexity = "O(1)",
     .syntax = "key"},
    {.name = "hmget",
     .arity = -3,
     .flags = kReadOnly | kFast,
     .keys = {1, 1, 1, "RO access"},
     .handler = hmget_command,
     .prefetch = Prefetch::kFirstNamed,
     .since = "2.0.0",
     .summary = "Returns the values of several fields.",
     .complexity = "O(N) where N is the number of fields that are asked for.",
     .syntax = "key field [field ...]"},
    {.name = "hmset",
     .arity = -4,
     .flags = kGrows,
     .keys = {1, 1, 1, "RW update"},
     .handler = hmset_command,
     .prefetch = Prefetch::kFirstNamed,
     .since = "2.0.0",
     .summary = "Sets fields of a hash.",
     .complexity = kCostOfAll,
     .syntax = "key field value [field value ...]",
     .deprecated_since = "4.0.0",
     .replaced_by = "`HSET` with multiple field-value pairs"},
    {.name = "hrandfield",
     .arity = -2,
     .flags = kReadOnly,
     .keys = {1, 1, 1, "RO access"},
     .handler = hrandfield_command,
     .since = "6.2.0",
     .summary = "Returns fields chosen at random.",
     .complexity = kCostOfAll,
     .syntax = "key [count [WITHVALUES]]",
     .tips = "nondeterministic_output"},
    {.name = "hscan",
     .arity = -3,
     .flags = kReadOnly,
     .keys = {1, 1, 1, "RO access"},
     .handler = hscan_command,
     .since = "2.8.0",
     .summary = "Iterates over the fields of a hash with a cursor.",
     .complexity = kCostOfAll,
     .syntax = "key cursor [MATCH pattern] [COUNT count] [NOVALUES]",
     .tips = "nondeterministic_output"},
    {.name = "hset",
     .arity = -4,
     .flags = kGrows,
     .keys = {1, 1, 1, "RW update"},
     .handler = hset_command,
     .prefetch = Prefetch::kFirstNamed,
     .since = "2.0.0",
     .summary = "Sets fields of a hash and returns how many are new.",
     .complexity = kCostOfAll,
     .syntax = "key field value [field value ...]"},
    {.name = "hsetnx",
     .arity = 4,
     .flags = kGrows,
     .keys = {1, 1, 1, "RW insert"},
     .handler = hsetnx_command,
     .prefetch = Prefetch::kFirstNamed,
     .since = "2.0.0",
     .summary = "Sets a field if it does not exist.",
     .complexity = "O(1)",
     .syntax = "key field value"},
    {.name = "hstrlen",
     .arity = 3,
     .flags = kReadOnly | kFast,
     .keys = {1, 1, 1, "RO"},
     .handler = hstrlen_command,
     .prefetch = Prefetch::kFirstNamed,
     .since = "3.2.0",
     .summary = "Returns the length of a field's value.",
     .complexity = "O(1)",
     .syntax = "key field"},
    {.name = "hvals",
     .arity = 2,
     .flags = kReadOnly,
     .keys = {1, 1, 1, "RO access"},
     .handler = hvals_command,
     .since = "2.0.0",
     .summary = "Returns the values of all fields of a hash.",
     .complexity = kCostOfAll,
     .syntax = "key",
     .tips = "nondeterministic_output_order"},
};

}  // namespace

std::span<const CommandSpec> hash_commands() { return kHashesSpecs; }

}  // namespace syntropy
