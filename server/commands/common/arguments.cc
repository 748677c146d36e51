#include "server/commands/common/arguments.h"

#include <cctype>
#include <cerrno>
#include <cmath>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <limits>

#include "server/commands/table.h"
#include "server/config/config_store.h"
#include "server/execution/context.h"

namespace syntropy {
namespace {

// No option sets proto-max-bulk-len below this, so that a short string needs no look at it.
constexpr uint64_t kAlwaysAllowedSize = 1 << 20;

// Whatever the option says: the engine takes no row of 4 GiB, and a few bytes of request must not
// ask for more memory than there is.
constexpr uint64_t kLongestString = uint64_t{2} << 30;

// Longer texts are no numbers to Redis either; all digits of the greatest long double fit.
constexpr size_t kMaxFloatText = 5 * 1024;

constexpr ExpiryOption kExpiryOptions[] = {
    {"ex", TimeUnit::kSeconds, TimeBase::kNow},
    {"px", TimeUnit::kMilliseconds, TimeBase::kNow},
    {"exat", TimeUnit::kSeconds, TimeBase::kUnixEpoch},
    {"pxat", TimeUnit::kMilliseconds, TimeBase::kUnixEpoch},
};

double strto(const char* text, char** end, double) { return std::strtod(text, end); }
long double strto(const char* text, char** end, long double) { return std::strtold(text, end); }

template <class Float>
std::optional<Float> parse_float(std::string_view text) {
  if (text.empty() || text.size() >= kMaxFloatText) return std::nullopt;
  if (std::isspace(static_cast<unsigned char>(text.front()))) return std::nullopt;
  char terminated[kMaxFloatText];
  std::memcpy(terminated, text.data(), text.size());
  terminated[text.size()] = '\0';

  char* end = nullptr;
  errno = 0;
  const Float value = strto(terminated, &end, Float());
  if (end != terminated + text.size() || std::isnan(value)) return std::nullopt;
  // A subnormal result also sets ERANGE, and is a fine number.
  if (errno == ERANGE && (std::isinf(value) || value == 0)) return std::nullopt;
  return value;
}

bool reply_bad_expiry(Call& call) {
  std::string text = "ERR invalid expire time in '";
  text.append(full_name(call.spec)).append("' command");
  call.reply.error(text);
  return false;
}

// The integer in milliseconds, moved to the epoch. False when it leaves the range of int64_t.
bool to_unix_ms(int64_t number, TimeUnit unit, TimeBase base, uint64_t now_ms, int64_t* unix_ms) {
  if (unit == TimeUnit::kSeconds && __builtin_mul_overflow(number, 1000, &number)) return false;
  const int64_t start = base == TimeBase::kNow ? static_cast<int64_t>(now_ms) : 0;
  return !__builtin_add_overflow(number, start, unix_ms);
}

constexpr std::string_view kBadBitOffset = "ERR bit offset is not an integer or out of range";

bool is_same_kind(const StringCondition& a, const StringCondition& b) {
  return a.is_negated == b.is_negated && a.is_of_digest == b.is_of_digest;
}

}  // namespace

const ExpiryOption* find_expiry_option(std::string_view name) {
  for (const ExpiryOption& option : kExpiryOptions) {
    if (equals_ignoring_case(name, option.name)) return &option;
  }
  return nullptr;
}

// Most scores are integers, for which strtod() is slow. Both ways round to the nearest double.
std::optional<double> parse_double(std::string_view text) {
  const std::optional<int64_t> integer = parse_int64(text);
  return integer ? static_cast<double>(*integer) : parse_float<double>(text);
}

std::optional<long double> parse_long_double(std::string_view text) {
  return parse_float<long double>(text);
}

std::string_view format_long_double(long double value, LongDoubleText* text) {
  const int printed = std::snprintf(text->data(), text->size(), "%.17Lf", value);
  assert(printed > 0 && static_cast<size_t>(printed) < text->size());
  std::string_view shown(text->data(), static_cast<size_t>(printed));
  shown.remove_suffix(shown.size() - 1 - shown.find_last_not_of('0'));
  if (shown.back() == '.') shown.remove_suffix(1);
  return shown == "-0" ? "0" : shown;
}

std::optional<int64_t> int64_argument(Call& call, size_t index, std::string_view error) {
  const std::optional<int64_t> value = parse_int64(call.args[index]);
  if (!value) call.reply.error(error);
  return value;
}

bool set_flag(std::string_view word,
              std::initializer_list<std::pair<std::string_view, bool*>> flags) {
  const auto* const named = std::find_if(flags.begin(), flags.end(), [word](const auto& flag) {
    return equals_ignoring_case(word, flag.first);
  });
  if (named != flags.end()) *named->second = true;
  return named != flags.end();
}

std::string error_text(const Status& status) {
  return status.ok() ? std::string() : "ERR " + std::string(status.message());
}

void reply_ok_or_error(Call& call, std::string_view error) {
  error.empty() ? call.reply.ok() : call.reply.error(error);
}

void reply_syntax_error(Call& call) { call.reply.error(kSyntaxError); }

void reply_wrong_arity(Call& call) {
  std::string text = "ERR wrong number of arguments for '";
  text.append(full_name(call.spec)).append("' command");
  call.reply.error(text);
}

std::optional<uint64_t> parse_expiry(Call& call, std::string_view text, TimeUnit unit,
                                     TimeBase base) {
  const std::optional<int64_t> number = parse_int64(text);
  if (!number) return refuse(call, kNotInteger);
  int64_t unix_ms = 0;
  if (*number <= 0 || !to_unix_ms(*number, unit, base, call.now_ms, &unix_ms)) {
    reply_bad_expiry(call);
    return std::nullopt;
  }
  return static_cast<uint64_t>(unix_ms);
}

std::optional<uint64_t> parse_expire_time(Call& call, std::string_view text, TimeUnit unit,
                                          TimeBase base) {
  const std::optional<int64_t> number = parse_int64(text);
  if (!number) return refuse(call, kNotInteger);
  int64_t unix_ms = 0;
  if (!to_unix_ms(*number, unit, base, call.now_ms, &unix_ms)) {
    reply_bad_expiry(call);
    return std::nullopt;
  }
  return static_cast<uint64_t>(unix_ms < 1 ? 1 : unix_ms);
}

std::optional<StringCondition> StringCondition::named(std::string_view name,
                                                      std::string_view argument) {
  if (equals_ignoring_case(name, "ifeq")) return StringCondition{false, false, argument};
  if (equals_ignoring_case(name, "ifne")) return StringCondition{true, false, argument};
  if (equals_ignoring_case(name, "ifdeq")) return StringCondition{false, true, argument};
  if (equals_ignoring_case(name, "ifdne")) return StringCondition{true, true, argument};
  return std::nullopt;
}

bool parse_string_options(Call& call, size_t first, StringOptionSet allowed,
                          StringOptions* options) {
  const bool is_set = allowed != StringOptionSet::kGetEx;
  const bool of_one_key = allowed == StringOptionSet::kSet;
  for (size_t i = first; i < call.argc(); ++i) {
    const std::string_view name = call.args[i];
    const bool takes_nx = is_set && !options->condition && !options->only_if_present;
    const bool takes_xx = is_set && !options->condition && !options->only_if_absent;
    const bool takes_condition =
        of_one_key && !options->only_if_present && !options->only_if_absent && i + 1 < call.argc();
    const std::optional<StringCondition> condition =
        takes_condition ? StringCondition::named(name, call.args[i + 1]) : std::nullopt;
    if (takes_nx && equals_ignoring_case(name, "nx")) {
      options->only_if_absent = true;
    } else if (takes_xx && equals_ignoring_case(name, "xx")) {
      options->only_if_present = true;
    } else if (condition && is_same_kind(*condition, options->condition.value_or(*condition))) {
      options->condition = condition;
      ++i;
    } else if (of_one_key && equals_ignoring_case(name, "get")) {
      options->get = true;
    } else if (is_set && !options->has_expiry() && equals_ignoring_case(name, "keepttl")) {
      options->keep_expiry = true;
    } else if (!is_set && !options->has_expiry() && equals_ignoring_case(name, "persist")) {
      options->persist = true;
    } else {
      const ExpiryOption* expiry = find_expiry_option(name);
      // The same option twice is allowed, as in Redis: the last one counts.
      const bool conflicts =
          options->keep_expiry || options->persist ||
          (options->has_expiry() && expiry != nullptr && options->expiry_name != expiry->name);
      if (expiry == nullptr || conflicts || i + 1 == call.argc()) {
        reply_syntax_error(call);
        return false;
      }
      options->expiry_name = expiry->name;
      options->expiry_unit = expiry->unit;
      options->expiry_base = expiry->base;
      options->expiry = call.args[++i];
    }
  }
  return true;
}

void reply_range(Call& call, StringReader& string, uint64_t offset, uint64_t count) {
  if (count > kPieceBytes) string.add_input();
  call.reply.bulk_header(count);
  string.read_chunks(offset, count, [&](uint64_t, std::string_view bytes) {
    call.reply.raw(bytes);
    return true;
  });
  call.reply.end_bulk();
}

bool reply_string(Call& call, std::string_view key, const RowView& row) {
  if (!is_string(row)) {
    call.reply.error(kWrongType);
    return false;
  }
  if (row.kind == RowKind::kLongString) {
    StringReader string(call.tick, stored_value(call.tick, call.db(), key, row));
    reply_range(call, string, 0, string.size());
    return true;
  }
  DigitsBuffer digits;
  call.reply.bulk(string_value(row, &digits));
  return true;
}

bool string_size_allowed(Call& call, uint64_t size) {
  if (size <= kAlwaysAllowedSize) return true;
  return size <= kLongestString && size <= call.server.config.current()->clients.proto_max_bulk_len;
}

bool check_string_size(Call& call, uint64_t size) {
  if (string_size_allowed(call, size)) return true;
  call.reply.error("ERR string exceeds maximum allowed size (proto-max-bulk-len)");
  return false;
}

std::optional<uint64_t> parse_bit_offset(Call& call, std::string_view text, unsigned width) {
  const bool scaled = width != 0 && text.starts_with('#');
  if (scaled) text.remove_prefix(1);
  const std::optional<int64_t> number = parse_int64(text);
  int64_t offset = number.value_or(-1);
  const int64_t scale = scaled ? static_cast<int64_t>(width) : 1;
  if (offset < 0 || __builtin_mul_overflow(offset, scale, &offset) ||
      !string_size_allowed(call, static_cast<uint64_t>(offset) / 8 + 1)) {
    return refuse(call, kBadBitOffset);
  }
  return static_cast<uint64_t>(offset);
}

}  // namespace syntropy
