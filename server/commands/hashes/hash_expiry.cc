// Fields of hashes that expire: the commands of Redis 7.4 and 8.
//
//   HEXPIRE and its kin     for each field -2: there is none; 0: the condition isn't met; 1: set;
//                           2: removed, as that time has come
//   HTTL and its kin        -2; -1: it doesn't expire; else the time
#include <limits>
#include <map>
#include <string>
#include <vector>

#include "server/commands/common/arguments.h"
#include "server/commands/common/collections.h"
#include "server/commands/common/key_events.h"
#include "server/commands/table.h"
#include "server/execution/context.h"
#include "server/services/scripts/script_attempt.h"
#include "storage/keyspace/keyspace.h"
#include "storage/keyspace/large/field_counts.h"

namespace syntropy {
namespace {

using What = ElementChange::What;

constexpr uint64_t kLastExpiryMs = (uint64_t{1} << 46) - 1;  // Redis needs two bits for itself
constexpr int64_t kNoField = -2;

/// Fields as a command leaves them, one after the other.
class Fields {
 public:
  struct Field {
    bool exists = false;
    uint64_t expires_at_ms = 0;
    std::string_view value;
    DigitsBuffer digits;
  };

  explicit Fields(const CollectionReader& elements) : elements_(elements) {}

  Field& operator[](std::string_view name) {
    const auto [at, is_new] = fields_.try_emplace(name);
    if (!is_new) return at->second;
    if (const std::optional<RowView> row = elements_.find(name)) {
      at->second.exists = true;
      at->second.expires_at_ms = row->expires_at_ms;
      at->second.value = string_value(*row, &at->second.digits);
    }
    return at->second;
  }

 private:
  const CollectionReader& elements_;
  std::map<std::string_view, Field> fields_;
};

/// Unix milliseconds; nothing after replying with an error.
std::optional<uint64_t> field_expiry(Call& call, std::string_view text, TimeUnit unit,
                                     TimeBase base) {
  const std::optional<int64_t> number = parse_int64(text);
  if (!number) {
    call.reply.error(kNotInteger);
    return std::nullopt;
  }
  if (*number < 0) {
    call.reply.error("ERR invalid expire time, must be >= 0");
    return std::nullopt;
  }
  const uint64_t scale = unit == TimeUnit::kSeconds ? 1000 : 1;
  const uint64_t start = base == TimeBase::kNow ? call.now_ms : 0;
  const auto time = static_cast<uint64_t>(*number);
  if (time > kLastExpiryMs / scale || time * scale > kLastExpiryMs - start) {
    call.reply.error("ERR invalid expire time in '" + std::string(full_name(call.spec)) +
                     "' command");
    return std::nullopt;
  }
  return start + time * scale;
}

/// What stands behind "FIELDS n", which must be at `index`; nothing after replying with an error.
std::optional<std::span<const std::string_view>> fields_argument(
    Call& call, size_t index,
    std::string_view bad_number = "ERR Number of fields must be a positive integer") {
  if (index >= call.argc() || !equals_ignoring_case(call.args[index], "fields")) {
    call.reply.error("ERR Mandatory argument FIELDS is missing or not at the right position");
    return std::nullopt;
  }
  const std::optional<int64_t> count =
      index + 1 < call.argc() ? parse_int64(call.args[index + 1]) : std::nullopt;
  if (!count || *count < 1) {
    call.reply.error(bad_number);
    return std::nullopt;
  }
  if (static_cast<uint64_t>(*count) != call.argc() - index - 2) {
    call.reply.error("ERR The `numfields` parameter must match the number of arguments");
    return std::nullopt;
  }
  return call.args.subspan(index + 2);
}

void change(Call& call, std::vector<ElementChange>* changes) {
  if (changes->empty()) return;
  call.tick.change_elements(call.db(), call.args[1], RowKind::kHash, *changes);
  const ElementChange& first = changes->front();  // the others are like it
  if (first.what == What::kRemove) return notify_removal(call, kHashEvent, "hdel", call.args[1]);
  notify(call, kHashEvent, first.expires_at_ms == 0 ? "hpersist" : "hexpire");
}

// Fields that a command has removed because their new time has passed count as expired, as in Redis.
void count_as_expired(Call& call, uint64_t fields) {
  // Otherwise the command runs again, or fails.
  if (fields == 0 || !call.tick.misses().empty() || !call.tick.error().ok()) return;
  const auto count = [&counts = call.server.keyspace.fields(), fields] {
    counts.note_expired(fields);
  };
  call.client.attempt != nullptr ? call.client.attempt->once(count, 0) : count();
}

ElementChange change_of(std::string_view name, What what, uint64_t expires_at_ms = 0) {
  ElementChange change;
  change.name = name;
  change.what = what;
  change.expires_at_ms = expires_at_ms;
  return change;
}

// --- HEXPIRE and its kin -------------------------------------------------------------------------

enum class Condition : uint8_t { kNone, kNx, kXx, kGt, kLt };

Condition condition_of(std::string_view text) {
  if (equals_ignoring_case(text, "nx")) return Condition::kNx;
  if (equals_ignoring_case(text, "xx")) return Condition::kXx;
  if (equals_ignoring_case(text, "gt")) return Condition::kGt;
  return equals_ignoring_case(text, "lt") ? Condition::kLt : Condition::kNone;
}

/// Whether a field that expires at `present` (0: never) may get `wanted` instead.
bool allows(Condition condition, uint64_t present, uint64_t wanted) {
  switch (condition) {
    case Condition::kNone:
      return true;
    case Condition::kNx:
      return present == 0;
    case Condition::kXx:
      return present != 0;
    case Condition::kGt:
      return present != 0 && present < wanted;
    case Condition::kLt:
      return present == 0 || present > wanted;
  }
  return false;
}

void expire_fields(Call& call, TimeUnit unit, TimeBase base) {
  const auto hash = elements_at(call, call.args[1], RowKind::kHash);
  if (!hash) return;
  const std::optional<uint64_t> expires_at_ms = field_expiry(call, call.args[2], unit, base);
  if (!expires_at_ms) return;
  const Condition condition = condition_of(call.args[3]);
  const auto names = fields_argument(call, condition == Condition::kNone ? 3 : 4,
                                     "ERR Parameter `numFields` should be greater than 0");
  if (!names) return;
  const bool is_past = *expires_at_ms <= call.tick.now_ms();
  Fields fields(*hash);
  std::vector<ElementChange> changes;
  call.reply.array(names->size());
  for (const std::string_view name : *names) {
    Fields::Field& field = fields[name];
    if (!field.exists) {
      call.reply.integer(kNoField);
    } else if (!allows(condition, field.expires_at_ms, *expires_at_ms)) {
      call.reply.integer(0);
    } else {
      changes.push_back(is_past ? change_of(name, What::kRemove)
                                : change_of(name, What::kExpire, *expires_at_ms));
      field.exists = !is_past;
      field.expires_at_ms = *expires_at_ms;
      call.reply.integer(is_past ? 2 : 1);
    }
  }
  change(call, &changes);
  if (is_past) count_as_expired(call, changes.size());
}

void hexpire_command(Call& call) { expire_fields(call, TimeUnit::kSeconds, TimeBase::kNow); }
void hpexpire_command(Call& call) { expire_fields(call, TimeUnit::kMilliseconds, TimeBase::kNow); }
void hexpireat_command(Call& call) {
  expire_fields(call, TimeUnit::kSeconds, TimeBase::kUnixEpoch);
}
void hpexpireat_command(Call& call) {
  expire_fields(call, TimeUnit::kMilliseconds, TimeBase::kUnixEpoch);
}

void hpersist_command(Call& call) {
  const auto hash = elements_at(call, call.args[1], RowKind::kHash);
  if (!hash) return;
  const auto names = fields_argument(call, 2);
  if (!names) return;
  Fields fields(*hash);
  std::vector<ElementChange> changes;
  call.reply.array(names->size());
  for (const std::string_view name : *names) {
    Fields::Field& field = fields[name];
    if (field.exists && field.expires_at_ms != 0) {
      changes.push_back(change_of(name, What::kExpire));
      field.expires_at_ms = 0;
      call.reply.integer(1);
    } else {
      call.reply.integer(field.exists ? -1 : kNoField);
    }
  }
  change(call, &changes);
}

// --- HTTL and its kin ----------------------------------------------------------------------------

void time_to_live(Call& call, TimeUnit unit, TimeBase base) {
  const auto hash = elements_at(call, call.args[1], RowKind::kHash);
  if (!hash) return;
  const auto names = fields_argument(call, 2);
  if (!names) return;
  call.reply.array(names->size());
  for (const std::string_view name : *names) {
    const std::optional<RowView> row = hash->find(name);
    if (!row || row->expires_at_ms == 0) {
      call.reply.integer(row ? -1 : kNoField);
      continue;
    }
    const uint64_t ms = row->expires_at_ms - (base == TimeBase::kNow ? call.tick.now_ms() : 0);
    // Seconds are rounded up.
    call.reply.integer(static_cast<int64_t>(unit == TimeUnit::kSeconds ? (ms + 999) / 1000 : ms));
  }
}

void httl_command(Call& call) { time_to_live(call, TimeUnit::kSeconds, TimeBase::kNow); }
void hpttl_command(Call& call) { time_to_live(call, TimeUnit::kMilliseconds, TimeBase::kNow); }
void hexpiretime_command(Call& call) {
  time_to_live(call, TimeUnit::kSeconds, TimeBase::kUnixEpoch);
}
void hpexpiretime_command(Call& call) {
  time_to_live(call, TimeUnit::kMilliseconds, TimeBase::kUnixEpoch);
}

// --- HGETDEL, HGETEX, HSETEX ---------------------------------------------------------------------

/// Replies the values of fields, and lets `note(name, field)` say what becomes of those that exist.
template <class Note>
void reply_and_change(Call& call, const CollectionReader& hash,
                      std::span<const std::string_view> names, const Note& note) {
  Fields fields(hash);
  std::vector<ElementChange> changes;
  call.reply.array(names.size());
  for (const std::string_view name : names) {
    Fields::Field& field = fields[name];
    field.exists ? call.reply.bulk(field.value) : call.reply.null();
    if (!field.exists) continue;
    if (const std::optional<ElementChange> change = note(name, &field)) changes.push_back(*change);
  }
  change(call, &changes);
}

void hgetdel_command(Call& call) {
  const auto hash = elements_at(call, call.args[1], RowKind::kHash);
  if (!hash) return;
  const auto names = fields_argument(call, 2);
  if (!names) return;
  reply_and_change(call, *hash, *names, [](std::string_view name, Fields::Field* field) {
    field->exists = false;
    return std::optional(change_of(name, What::kRemove));
  });
}

void hgetex_command(Call& call) {
  const auto hash = elements_at(call, call.args[1], RowKind::kHash);
  if (!hash) return;
  size_t fields_at = 2;
  std::optional<uint64_t> expires_at_ms;  // 0: never
  if (const ExpiryOption* const option = find_expiry_option(call.args[2])) {
    expires_at_ms = field_expiry(call, call.args[3], option->unit, option->base);
    if (!expires_at_ms) return;
    fields_at = 4;
  } else if (equals_ignoring_case(call.args[2], "persist")) {
    expires_at_ms = 0;
    fields_at = 3;
  }
  const auto names = fields_argument(call, fields_at);
  if (!names) return;
  const bool persists = fields_at == 3;
  const bool is_past = expires_at_ms && !persists && *expires_at_ms <= call.tick.now_ms();
  uint64_t expired = 0;
  reply_and_change(
      call, *hash, *names,
      [&](std::string_view name, Fields::Field* field) -> std::optional<ElementChange> {
        if (!expires_at_ms || (persists && field->expires_at_ms == 0)) return {};
        if (is_past) ++expired;
        field->exists = !is_past;
        field->expires_at_ms = *expires_at_ms;
        return is_past ? change_of(name, What::kRemove)
                       : change_of(name, What::kExpire, *expires_at_ms);
      });
  count_as_expired(call, expired);
}

struct SetOptions {
  bool needs_key = false;     // XX
  bool needs_no_key = false;  // NX
  bool only_if_all = false;   // FXX
  bool only_if_none = false;  // FNX
  bool keep_expiry = false;   // KEEPTTL
  std::optional<uint64_t> expires_at_ms;
  std::span<const std::string_view> pairs;
};

/// False after replying with an error.
bool parse_set_options(Call& call, SetOptions* options) {
  const auto refuse = [&call](std::string_view why) {
    call.reply.error(why);
    return false;
  };
  for (size_t i = 2; i < call.argc(); ++i) {
    const std::string_view name = call.args[i];
    if (equals_ignoring_case(name, "fields")) {
      if (i + 3 >= call.argc()) break;
      const std::optional<int64_t> count = parse_int64(call.args[i + 1]);
      if (!count || *count < 1 || *count > std::numeric_limits<int32_t>::max()) {
        return refuse("ERR invalid number of fields");
      }
      options->pairs = call.args.subspan(i + 2);
      if (options->pairs.size() != 2 * static_cast<uint64_t>(*count)) break;
      return true;
    }
    if (set_flag(name, {{"nx", &options->needs_no_key}, {"xx", &options->needs_key}})) {
      if (options->needs_key && options->needs_no_key) return refuse(kSyntaxError);
      continue;
    }
    const ExpiryOption* const expiry = find_expiry_option(name);
    const bool keeps = equals_ignoring_case(name, "keepttl");
    const bool only_if_all = equals_ignoring_case(name, "fxx");
    if (expiry != nullptr || keeps) {
      if (options->keep_expiry || options->expires_at_ms) {
        return refuse("ERR Only one of EX, PX, EXAT, PXAT or KEEPTTL arguments can be specified");
      }
      options->keep_expiry = keeps;
      if (keeps) continue;
      if (i + 1 == call.argc()) return refuse("ERR missing expire time");
      options->expires_at_ms = field_expiry(call, call.args[++i], expiry->unit, expiry->base);
      if (!options->expires_at_ms) return false;
    } else if (only_if_all || equals_ignoring_case(name, "fnx")) {
      if (options->only_if_all || options->only_if_none) {
        return refuse("ERR Only one of FXX or FNX arguments can be specified");
      }
      (only_if_all ? options->only_if_all : options->only_if_none) = true;
    } else {
      return refuse("ERR unknown argument: " + std::string(name.substr(0, name.find('\0'))));
    }
  }
  reply_wrong_arity(call);
  return false;
}

void hsetex_command(Call& call) {
  SetOptions options;
  if (!parse_set_options(call, &options)) return;
  const auto hash = elements_at(call, call.args[1], RowKind::kHash);
  if (!hash) return;
  if (hash->exists() ? options.needs_no_key : options.needs_key) return call.reply.integer(0);
  std::vector<ElementChange> changes;
  for (size_t i = 0; i < options.pairs.size(); i += 2) {
    const std::string_view name = options.pairs[i];
    const std::optional<RowView> present = hash->find(name);
    if (present ? options.only_if_none : options.only_if_all) return call.reply.integer(0);
    ElementChange& change = changes.emplace_back(change_of(name, What::kPut));
    change.value = options.pairs[i + 1];
    if (options.keep_expiry && present) change.expires_at_ms = present->expires_at_ms;
    // 0 would mean: never.
    if (options.expires_at_ms) change.expires_at_ms = std::max<uint64_t>(*options.expires_at_ms, 1);
  }

  call.tick.change_elements(call.db(), call.args[1], RowKind::kHash, changes);
  notify(call, kHashEvent, "hset");
  if (options.expires_at_ms)
    notify_removal(call, kHashEvent,
                   *options.expires_at_ms <= call.tick.now_ms() ? "hdel" : "hexpire", call.args[1]);
  call.reply.integer(1);
}

// --- the table -----------------------------------------------------------------------------------

constexpr std::string_view kCost = "O(N) where N is the number of fields that are named.";

constexpr CommandSpec expiring(std::string_view name, CommandHandler handler,
                               std::string_view summary, std::string_view syntax) {
  return {.name = name,
          .arity = -6,
          .flags = kWrite | kDenyOom | kFast,
          .keys = {1, 1, 1, "RW update"},
          .handler = handler,
          .since = "7.4.0",
          .summary = summary,
          .complexity = kCost,
          .syntax = syntax};
}

constexpr CommandSpec telling(std::string_view name, CommandHandler handler,
                              std::string_view summary) {
  return {.name = name,
          .arity = -5,
          .flags = kReadOnly | kFast,
          .keys = {1, 1, 1, "RO access"},
          .handler = handler,
          .since = "7.4.0",
          .summary = summary,
          .complexity = kCost,
          .syntax = "key FIELDS numfields field [field ...]"};
}

constexpr CommandSpec kHashExpirySpecs[] = {
    expiring("hexpire", hexpire_command, "Sets the time to live of fields in seconds.",
             "key seconds [NX|XX|GT|LT] FIELDS numfields field [field ...]"),
    expiring("hexpireat", hexpireat_command, "Sets the expiry of fields as a Unix time in seconds.",
             "key unix-time-seconds [NX|XX|GT|LT] FIELDS numfields field [field ...]"),
    telling("hexpiretime", hexpiretime_command,
            "Returns the Unix times in seconds at which fields expire."),
    {.name = "hgetdel",
     .arity = -5,
     .flags = kWrite | kFast,
     .keys = {1, 1, 1, "RW access delete"},
     .handler = hgetdel_command,
     .since = "8.0.0",
     .summary = "Returns the values of fields and removes them.",
     .complexity = kCost,
     .syntax = "key FIELDS numfields field [field ...]"},
    {.name = "hgetex",
     .arity = -5,
     .flags = kWrite | kFast,
     .keys = {1, 1, 1, "RW access update"},
     .handler = hgetex_command,
     .since = "8.0.0",
     .summary = "Returns the values of fields, and can set or remove their expiry.",
     .complexity = kCost,
     .syntax = "key [EX seconds|PX milliseconds|EXAT unix-time-seconds|"
               "PXAT unix-time-milliseconds|PERSIST] FIELDS numfields field [field ...]"},
    {.name = "hpersist",
     .arity = -5,
     .flags = kWrite | kFast,
     .keys = {1, 1, 1, "RW update"},
     .handler = hpersist_command,
     .since = "7.4.0",
     .summary = "Removes the expiry of fields.",
     .complexity = kCost,
     .syntax = "key FIELDS numfields field [field ...]"},
    expiring("hpexpire", hpexpire_command, "Sets the time to live of fields in milliseconds.",
             "key milliseconds [NX|XX|GT|LT] FIELDS numfields field [field ...]"),
    expiring("hpexpireat", hpexpireat_command,
             "Sets the expiry of fields as a Unix time in milliseconds.",
             "key unix-time-milliseconds [NX|XX|GT|LT] FIELDS numfields field [field ...]"),
    telling("hpexpiretime", hpexpiretime_command,
            "Returns the Unix times in milliseconds at which fields expire."),
    telling("hpttl", hpttl_command, "Returns the time to live of fields in milliseconds."),
    {.name = "hsetex",
     .arity = -6,
     .flags = kWrite | kDenyOom | kFast,
     .keys = {1, 1, 1, "RW update"},
     .handler = hsetex_command,
     .since = "8.0.0",
     .summary = "Sets fields atomically, with an optional expiry.",
     .complexity = kCost,
     .syntax = "key [NX|XX] [FNX|FXX] [EX seconds|PX milliseconds|EXAT unix-time-seconds|"
               "PXAT unix-time-milliseconds|KEEPTTL] FIELDS numfields field value "
               "[field value ...]"},
    telling("httl", httl_command, "Returns the time to live of fields in seconds."),
};

}  // namespace

std::span<const CommandSpec> hash_expiry_commands() { return kHashExpirySpecs; }

}  // namespace syntropy
