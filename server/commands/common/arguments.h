// Reading a command's arguments and rows: what several files of commands share.
//
// Numbers are read as Redis 7.0 reads them: strictly, without blanks, plus signs or leading zeros.
// Functions that take a Call write the error reply themselves when they fail; the handler then only
// returns.
//
// Thread safety: free functions on the caller's data.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "server/execution/command.h"
#include "storage/base/text.h"
#include "storage/row/counter.h"
#include "storage/types/string_reader.h"

namespace syntropy {

// --- text to numbers -----------------------------------------------------------------------------

/// A decimal integer in its shortest form ("0", "-12"; not "-0", "+1", "01", " 1").
inline std::optional<int64_t> parse_int64(std::string_view text) { return parse_integer(text); }
/// A number as strtod reads it ("1e3", "0x10", "inf" included), without blanks around it and
/// neither NaN nor out of range.
std::optional<double> parse_double(std::string_view text);
std::optional<long double> parse_long_double(std::string_view text);

/// The sign, 4933 digits before the point and 17 behind it.
using LongDoubleText = std::array<char, 5 * 1024>;
/// Up to 17 digits behind the point, no exponent, no trailing zeros, no minus before a zero.
std::string_view format_long_double(long double value, LongDoubleText* text);

/// If `word` is one of the names, which are in lower case, sets its flag and returns true.
bool set_flag(std::string_view word,
              std::initializer_list<std::pair<std::string_view, bool*>> flags);

/// The integer argument, or nothing after replying `error`.
std::optional<int64_t> int64_argument(Call& call, size_t index,
                                      std::string_view error = kNotInteger);

/// Replies with the error, for a function that then returns nothing.
inline std::nullopt_t refuse(Call& call, std::string_view error) {
  call.reply.error(error);
  return std::nullopt;
}
inline void reply_count(Call& call, uint64_t count) {
  call.reply.integer(static_cast<int64_t>(count));
}
/// "ERR " and the message of a failure; empty if the status is ok.
std::string error_text(const Status& status);
/// Replies with the error, or with OK if `error` is empty.
void reply_ok_or_error(Call& call, std::string_view error);
void reply_syntax_error(Call& call);
/// "ERR wrong number of arguments for '...' command".
void reply_wrong_arity(Call& call);

// --- expiry --------------------------------------------------------------------------------------

enum class TimeUnit : uint8_t { kSeconds, kMilliseconds };
enum class TimeBase : uint8_t { kNow, kUnixEpoch };

/// EX, PX, EXAT or PXAT.
struct ExpiryOption {
  std::string_view name;
  TimeUnit unit;
  TimeBase base;
};
/// Null: `name` is none of them.
const ExpiryOption* find_expiry_option(std::string_view name);

/// The expiry of SET, GETEX and SETEX: a positive number. Returns Unix milliseconds, which may be
/// past when the base is the epoch; or nothing after replying with an error.
std::optional<uint64_t> parse_expiry(Call& call, std::string_view text, TimeUnit unit,
                                     TimeBase base);

/// The expiry of the EXPIRE family, which may be zero, negative or past. Returns Unix milliseconds,
/// at least 1 (0 would mean: never); or nothing after replying with an error.
std::optional<uint64_t> parse_expire_time(Call& call, std::string_view text, TimeUnit unit,
                                          TimeBase base);

/// A condition on the string at a key: IFEQ, IFNE, IFDEQ or IFDNE with its argument.
struct StringCondition {
  bool is_negated = false;
  bool is_of_digest = false;
  std::string_view argument;

  /// nullopt: `name` is none of them.
  static std::optional<StringCondition> named(std::string_view name, std::string_view argument);
};

/// The options that SET, MSETEX and GETEX have in common.
struct StringOptions {
  bool only_if_absent = false;   // NX
  bool only_if_present = false;  // XX
  bool get = false;              // GET
  bool keep_expiry = false;      // KEEPTTL
  bool persist = false;          // PERSIST
  std::optional<StringCondition> condition;
  std::string_view expiry_name;  // "ex", "px", "exat" or "pxat"; empty: none was given
  std::string_view expiry;       // its argument, not yet parsed
  TimeUnit expiry_unit = TimeUnit::kSeconds;
  TimeBase expiry_base = TimeBase::kNow;

  bool has_expiry() const { return !expiry_name.empty(); }
};

enum class StringOptionSet : uint8_t { kSet, kMSetEx, kGetEx };

/// Reads the options from args[first] on; false after replying with a syntax error.
bool parse_string_options(Call& call, size_t first, StringOptionSet allowed,
                          StringOptions* options);

// --- rows ----------------------------------------------------------------------------------------

/// False after replying kWrongType: the key holds something else than the reader reads.
template <class Reader>
bool check_type(Call& call, const Reader& reader) {
  if (reader.is_other_type()) call.reply.error(kWrongType);
  return !reader.is_other_type();
}

/// Replies the key's first row as a bulk, or kWrongType (then false).
bool reply_string(Call& call, std::string_view key, const RowView& row);
/// Replies bytes that lie within the string.
void reply_range(Call& call, StringReader& string, uint64_t offset, uint64_t count);

/// Whether a string may be `size` bytes long: proto-max-bulk-len, and never above 2 GiB.
bool string_size_allowed(Call& call, uint64_t size);
/// The same; replies the error when it may not.
bool check_string_size(Call& call, uint64_t size);

/// A bit's position, or nothing after replying with an error. With `width` not 0, "#n" means n
/// times `width`.
std::optional<uint64_t> parse_bit_offset(Call& call, std::string_view text, unsigned width = 0);

}  // namespace syntropy
