// Commands that read or write whole strings.
#include <fmt/format.h>
#include <xxhash.h>

#include <algorithm>
#include <array>

#include "server/commands/common/arguments.h"
#include "server/commands/common/key_events.h"

namespace syntropy {
namespace {

void put_string(Call& call, std::string_view key, std::string_view value, uint64_t expires_at_ms) {
  call.tick.put(call.db(), key, RowKind::kString, value, expires_at_ms);
  notify(call, kStringEvent, "set", key);
}

// Unix milliseconds, 0 for none; nothing after replying with an error.
std::optional<uint64_t> expiry_of(Call& call, const StringOptions& options) {
  if (!options.has_expiry()) return 0;
  return parse_expiry(call, options.expiry, options.expiry_unit, options.expiry_base);
}

bool holds(StringReader& string, std::string_view value) {
  return string.exists() && string.size() == value.size() && string.all() == value;
}

// XXH3, as 16 hexadecimal digits.
std::string digest_of(StringReader& string) {
  const std::string_view bytes = string.all();
  return fmt::format("{:016x}", XXH3_64bits(bytes.data(), bytes.size()));
}

// Nothing after replying with an error.
std::optional<bool> meets(Call& call, StringReader& string, const StringCondition& condition) {
  constexpr size_t kDigestDigits = 16;
  if (!string.exists()) return condition.is_negated;
  if (!condition.is_of_digest) return holds(string, condition.argument) != condition.is_negated;
  if (condition.argument.size() != kDigestDigits)
    return refuse(call, "ERR must be exactly 16 hexadecimal characters");
  return equals_ignoring_case(condition.argument, digest_of(string)) != condition.is_negated;
}

void set_with_options(Call& call) {
  StringOptions options;
  if (!parse_string_options(call, 3, StringOptionSet::kSet, &options)) return;
  const std::optional<uint64_t> expiry = expiry_of(call, options);
  if (!expiry) return;
  uint64_t expires_at_ms = *expiry;

  if (options.condition) {
    StringReader old(call.tick, call.db(), call.args[1]);
    if (!check_type(call, old)) return;
    const std::optional<bool> is_met = meets(call, old, *options.condition);
    if (!is_met) return;
    if (!*is_met)
      return options.get && old.exists() ? call.reply.bulk(old.all()) : call.reply.null();
  }
  const bool needs_old_row =
      options.get || options.only_if_absent || options.only_if_present || options.keep_expiry;
  if (needs_old_row) {
    const std::optional<RowView> old = call.tick.get(call.db(), call.args[1]);
    if (options.get) {
      if (!old) {
        call.reply.null();
      } else if (!reply_string(call, call.args[1], *old)) {
        return;
      }
    }
    if (old ? options.only_if_absent : options.only_if_present) {
      if (!options.get) call.reply.null();
      return;
    }
    if (old && options.keep_expiry) expires_at_ms = key_expiry(*old);
  }
  put_string(call, call.args[1], call.args[2], expires_at_ms);
  // Redis 7 makes the key even if its time has passed.
  if (expires_at_ms != 0 && expires_at_ms <= call.tick.now_ms()) touch_watched(call, call.args[1]);
  if (options.has_expiry()) notify(call, kGenericEvent, "expire");
  if (!options.get) call.reply.ok();
}

// SETEX and PSETEX: key, time, value.
void set_with_expiry(Call& call, TimeUnit unit) {
  const std::optional<uint64_t> expiry = parse_expiry(call, call.args[2], unit, TimeBase::kNow);
  if (!expiry) return;
  put_string(call, call.args[1], call.args[3], *expiry);
  notify(call, kGenericEvent, "expire");
  call.reply.ok();
}

// Whether an option names a time that has come. One that is none is no error where there is no key.
bool expires_in_the_past(const Call& call, const StringOptions& options) {
  if (!options.has_expiry() || options.expiry_base != TimeBase::kUnixEpoch) return false;
  const std::optional<int64_t> time = parse_int64(options.expiry);
  const uint64_t now = call.tick.now_ms() / (options.expiry_unit == TimeUnit::kSeconds ? 1000 : 1);
  return time && *time > 0 && static_cast<uint64_t>(*time) <= now;
}

// Writes the pairs of MSET and MSETNX. Of a key named twice the last value stays.
void put_pairs(Call& call) {
  for (size_t i = 1; i < call.argc(); i += 2) {
    put_string(call, call.args[i], call.args[i + 1], 0);
  }
}

bool is_always_blind(std::span<const std::string_view> /*args*/) { return true; }

// Without options, or with only a time.
bool is_blind_set(std::span<const std::string_view> args) {
  if (args.size() != 5) return args.size() == 3;
  return std::ranges::any_of(std::array{"ex", "px", "exat", "pxat"}, [&](std::string_view name) {
    return equals_ignoring_case(args[3], name);
  });
}

void get_command(Call& call) {
  const std::optional<RowView> row = call.tick.get(call.db(), call.args[1]);
  if (!row) return call.reply.null();
  reply_string(call, call.args[1], *row);
}

void set_command(Call& call) {
  if (call.argc() > 3) return set_with_options(call);
  put_string(call, call.args[1], call.args[2], 0);
  call.reply.ok();
}

void setnx_command(Call& call) {
  if (call.tick.get(call.db(), call.args[1])) return call.reply.integer(0);
  put_string(call, call.args[1], call.args[2], 0);
  call.reply.integer(1);
}

void setex_command(Call& call) { set_with_expiry(call, TimeUnit::kSeconds); }

void psetex_command(Call& call) { set_with_expiry(call, TimeUnit::kMilliseconds); }

void getset_command(Call& call) {
  const std::optional<RowView> old = call.tick.get(call.db(), call.args[1]);
  if (!old) {
    call.reply.null();
  } else if (!reply_string(call, call.args[1], *old)) {
    return;
  }
  put_string(call, call.args[1], call.args[2], 0);
}

void getdel_command(Call& call) {
  const std::optional<RowView> row = call.tick.get(call.db(), call.args[1]);
  if (row && !reply_string(call, call.args[1], *row)) return;
  if (!row) call.reply.null();
  if (row) notify(call, kGenericEvent, "del");
  call.tick.erase(call.db(), call.args[1]);  // another node may have it yet
}

void getex_command(Call& call) {
  StringOptions options;
  if (!parse_string_options(call, 2, StringOptionSet::kGetEx, &options)) return;
  StringReader string(call.tick, call.db(), call.args[1]);
  if (!check_type(call, string)) return;
  if (!string.exists()) {
    // Another node may have it yet.
    if (expires_in_the_past(call, options)) call.tick.erase(call.db(), call.args[1]);
    return call.reply.null();
  }
  if (options.has_expiry()) {
    const std::optional<uint64_t> expiry =
        parse_expiry(call, options.expiry, options.expiry_unit, options.expiry_base);
    if (!expiry) return;
    call.reply.bulk(string.all());
    notify(call, kGenericEvent, *expiry <= call.tick.now_ms() ? "del" : "expire");
    if (*expiry <= call.tick.now_ms()) {
      call.tick.erase(call.db(), call.args[1]);
    } else {
      call.tick.set_expiry(call.db(), call.args[1], *expiry);
    }
    return;
  }
  call.reply.bulk(string.all());
  if (options.persist && string.expires_at_ms() != 0) {
    call.tick.set_expiry(call.db(), call.args[1], 0);
    notify(call, kGenericEvent, "persist");
  }
}

void mget_command(Call& call) {
  call.reply.array(call.argc() - 1);
  for (size_t i = 1; i < call.argc(); ++i) {
    const std::optional<RowView> row = call.tick.get(call.db(), call.args[i]);
    if (row && is_string(*row)) {
      reply_string(call, call.args[i], *row);
    } else {
      call.reply.null();
    }
  }
}

void mset_command(Call& call) {
  if (call.argc() % 2 == 0) return reply_wrong_arity(call);
  put_pairs(call);
  call.reply.ok();
}

void msetnx_command(Call& call) {
  if (call.argc() % 2 == 0) return reply_wrong_arity(call);
  for (size_t i = 1; i < call.argc(); i += 2) {
    if (call.tick.get(call.db(), call.args[i])) return call.reply.integer(0);
  }
  put_pairs(call);
  call.reply.integer(1);
}

void msetex_command(Call& call) {
  const int64_t pairs = parse_int64(call.args[1]).value_or(0);
  if (pairs < 1 || pairs > INT32_MAX) return call.reply.error("ERR invalid numkeys value");
  const size_t end = 2 + 2 * static_cast<size_t>(pairs);
  if (end > call.argc()) return call.reply.error("ERR wrong number of key-value pairs");
  StringOptions options;
  if (!parse_string_options(call, end, StringOptionSet::kMSetEx, &options)) return;
  const std::optional<uint64_t> expiry = expiry_of(call, options);
  if (!expiry) return;
  for (size_t i = 2; i < end && (options.only_if_absent || options.only_if_present); i += 2) {
    const bool exists = call.tick.get(call.db(), call.args[i]).has_value();
    if (exists != options.only_if_present) return call.reply.integer(0);
  }
  const uint64_t expires_at_ms = *expiry;
  for (size_t i = 2; i < end; i += 2) {
    const std::string_view key = call.args[i];
    const auto old = options.keep_expiry ? call.tick.get(call.db(), key) : std::nullopt;
    put_string(call, key, call.args[i + 1], old ? key_expiry(*old) : expires_at_ms);
    if (options.has_expiry()) notify(call, kGenericEvent, "expire", key);
  }
  call.reply.integer(1);
}

void delifeq_command(Call& call) {
  StringReader string(call.tick, call.db(), call.args[1]);
  if (!check_type(call, string)) return;
  if (!holds(string, call.args[2])) return call.reply.integer(0);
  call.tick.erase(call.db(), call.args[1]);
  notify(call, kGenericEvent, "del");
  call.reply.integer(1);
}

void delex_command(Call& call) {
  if (call.argc() != 2 && call.argc() != 4) return reply_wrong_arity(call);
  if (call.argc() == 4) {
    StringReader string(call.tick, call.db(), call.args[1]);
    if (string.is_other_type())
      return call.reply.error("ERR Key should be of string type if conditions are specified");
    if (!string.exists()) return call.reply.integer(0);
    const auto condition = StringCondition::named(call.args[2], call.args[3]);
    if (!condition)
      return call.reply.error("ERR Invalid condition. Use IFEQ, IFNE, IFDEQ, or IFDNE");
    const std::optional<bool> is_met = meets(call, string, *condition);
    if (!is_met) return;
    if (!*is_met) return call.reply.integer(0);
  }
  const bool was_there = call.tick.erase(call.db(), call.args[1]);
  if (was_there) notify(call, kGenericEvent, "del");
  call.reply.integer(was_there ? 1 : 0);
}

void digest_command(Call& call) {
  StringReader string(call.tick, call.db(), call.args[1]);
  if (!check_type(call, string)) return;
  string.exists() ? call.reply.bulk(digest_of(string)) : call.reply.null();
}

constexpr CommandSpec kStringsSpecs[] = {
    {.name = "delex",
     .arity = -2,
     .flags = kWrite | kFast,
     .keys = {1, 1, 1, "RW delete variable_flags"},
     .handler = delex_command,
     .since = "8.4.0",
     .summary = "Deletes a key, if its string or the digest of that meets a condition.",
     .complexity = "O(N) where N is the length of the string.",
     .syntax = "key [IFEQ value|IFNE value|IFDEQ digest|IFDNE digest]"},
    {.name = "delifeq",
     .arity = 3,
     .flags = kWrite | kFast,
     .keys = {1, 1, 1, "RW access delete"},
     .handler = delifeq_command,
     .since = "9.0.0",
     .summary = "Deletes a key if it holds that string.",
     .complexity = "O(1)",
     .syntax = "key value"},
    {.name = "digest",
     .arity = 2,
     .flags = kReadOnly | kFast,
     .keys = {1, 1, 1, "RO access"},
     .handler = digest_command,
     .since = "8.4.0",
     .summary = "Returns the XXH3 hash of the string at a key.",
     .complexity = "O(N) where N is the length of the string.",
     .syntax = "key"},
    {.name = "get",
     .arity = 2,
     .flags = kReadOnly | kFast,
     .keys = {1, 1, 1, "RO access"},
     .handler = get_command,
     .since = "1.0.0",
     .summary = "Returns the string at a key.",
     .complexity = "O(1)",
     .syntax = "key"},
    {.name = "getdel",
     .arity = 2,
     .flags = kWrite | kFast,
     .keys = {1, 1, 1, "RW access delete"},
     .handler = getdel_command,
     .since = "6.2.0",
     .summary = "Returns the string at a key and deletes the key.",
     .complexity = "O(1)",
     .syntax = "key"},
    {.name = "getex",
     .arity = -2,
     .flags = kWrite | kFast,
     .keys = {1, 1, 1, "RW access update"},
     .handler = getex_command,
     .since = "6.2.0",
     .summary = "Returns the string at a key, and can set or remove its expiry.",
     .complexity = "O(1)",
     .syntax = "key [EX seconds|PX milliseconds|EXAT unix-time-seconds|"
               "PXAT unix-time-milliseconds|PERSIST]",
     .key_notes = "The key is written only when its expiry changes"},
    {.name = "getset",
     .arity = 3,
     .flags = kWrite | kDenyOom | kFast,
     .keys = {1, 1, 1, "RW access update"},
     .handler = getset_command,
     .since = "1.0.0",
     .summary = "Replaces the string at a key and returns the former one.",
     .complexity = "O(1)",
     .syntax = "key value",
     .deprecated_since = "6.2.0",
     .replaced_by = "`SET` with `GET`"},
    {.name = "mget",
     .arity = -2,
     .flags = kReadOnly | kFast | kManyRows,
     .keys = {1, -1, 1, "RO access"},
     .handler = mget_command,
     .since = "1.0.0",
     .summary = "Returns the strings at several keys, as of one moment.",
     .complexity = "O(N) where N is the number of keys.",
     .syntax = "key [key ...]",
     .tips = "request_policy:multi_shard",
     .join = ReplyJoin::kPlaces},
    {.name = "mset",
     .arity = -3,
     .flags = kWrite | kDenyOom,
     .keys = {1, -1, 2, "OW update"},
     .handler = mset_command,
     .since = "1.0.1",
     .summary = "Sets several keys at once.",
     .complexity = "O(N) where N is the number of keys.",
     .syntax = "key value [key value ...]",
     .tips = "request_policy:multi_shard response_policy:all_succeeded",
     .join = ReplyJoin::kAllOk,
     .is_blind = is_always_blind},
    {.name = "msetex",
     .arity = -4,
     .flags = kWrite | kDenyOom | kMovableKeys,
     .keys = {.flags = "OW update", .count_at = 1, .count_step = 2},
     .handler = msetex_command,
     .since = "8.4.0",
     .summary = "Sets several keys with one expiry, all of them or none.",
     .complexity = "O(N) where N is the number of keys.",
     .syntax = "numkeys key value [key value ...] [NX|XX] [EX seconds|PX milliseconds|"
               "EXAT unix-time-seconds|PXAT unix-time-milliseconds|KEEPTTL]"},
    {.name = "msetnx",
     .arity = -3,
     .flags = kWrite | kDenyOom,
     .keys = {1, -1, 2, "OW insert"},
     .handler = msetnx_command,
     .since = "1.0.1",
     .summary = "Sets several keys at once if none of them exists.",
     .complexity = "O(N) where N is the number of keys.",
     .syntax = "key value [key value ...]"},
    {.name = "psetex",
     .arity = 4,
     .flags = kWrite | kDenyOom,
     .keys = {1, 1, 1, "OW update"},
     .handler = psetex_command,
     .since = "2.6.0",
     .summary = "Sets a key that expires after some milliseconds.",
     .complexity = "O(1)",
     .syntax = "key milliseconds value",
     .is_blind = is_always_blind},
    {.name = "set",
     .arity = -3,
     .flags = kWrite | kDenyOom,
     .keys = {1, 1, 1, "RW access update variable_flags"},
     .handler = set_command,
     .since = "1.0.0",
     .summary = "Sets a key to a string, whatever it held; options add conditions and an expiry.",
     .complexity = "O(1)",
     .syntax = "key value [NX|XX|IFEQ comparison-value|IFNE comparison-value|IFDEQ digest|"
               "IFDNE digest] [GET] [EX seconds|PX milliseconds|"
               "EXAT unix-time-seconds|PXAT unix-time-milliseconds|KEEPTTL]",
     .key_notes = "The key is read only when GET or a comparison is given",
     .is_blind = is_blind_set},
    {.name = "setex",
     .arity = 4,
     .flags = kWrite | kDenyOom,
     .keys = {1, 1, 1, "OW update"},
     .handler = setex_command,
     .since = "2.0.0",
     .summary = "Sets a key that expires after some seconds.",
     .complexity = "O(1)",
     .syntax = "key seconds value",
     .is_blind = is_always_blind},
    {.name = "setnx",
     .arity = 3,
     .flags = kWrite | kDenyOom | kFast,
     .keys = {1, 1, 1, "OW insert"},
     .handler = setnx_command,
     .since = "1.0.0",
     .summary = "Sets a key if it does not exist.",
     .complexity = "O(1)",
     .syntax = "key value"},
};

}  // namespace

std::span<const CommandSpec> string_commands() { return kStringsSpecs; }

}  // namespace syntropy
