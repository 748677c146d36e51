// Commands on the bits of a string.
#include <algorithm>
#include <utility>

#include "server/commands/common/arguments.h"
#include "server/commands/common/key_events.h"
#include "server/commands/strings/bits.h"

namespace syntropy {
namespace {

constexpr std::string_view kBadBit = "ERR bit is not an integer or out of range";

enum class IndexUnit : uint8_t { kByte, kBit };

// Reads BYTE or BIT; false after replying with a syntax error.
bool parse_index_unit(Call& call, std::string_view text, IndexUnit* unit) {
  if (equals_ignoring_case(text, "bit")) {
    *unit = IndexUnit::kBit;
  } else if (equals_ignoring_case(text, "byte")) {
    *unit = IndexUnit::kByte;
  } else {
    reply_syntax_error(call);
    return false;
  }
  return true;
}

struct BitRange {
  uint64_t first = 0;
  uint64_t last = 0;
};

// Bits of a string of `size` bytes. Negative indexes count from its end; nullopt when the range is
// empty.
std::optional<BitRange> to_bit_range(int64_t first, int64_t last, IndexUnit unit, size_t size) {
  const int64_t bits_per_index = unit == IndexUnit::kBit ? 1 : 8;
  const int64_t length = static_cast<int64_t>(size) * 8 / bits_per_index;
  if (first < 0) first = std::max<int64_t>(first + length, 0);
  if (last < 0) last = std::max<int64_t>(last + length, 0);
  last = std::min(last, length - 1);
  if (first > last) return std::nullopt;
  return BitRange{static_cast<uint64_t>(first * bits_per_index),
                  static_cast<uint64_t>((last + 1) * bits_per_index - 1)};
}

// Calls `visit(bytes, bits, before)` for chunks of the string while it returns true. `bits`: those of the
// range, counted from the chunk's start. `before`: how many bits the string has in front of the chunk.
// Chunks without the bit `wanted` may be left out.
template <class Visit>
void walk_bits(StringReader& string, BitRange range, bool wanted, const Visit& visit) {
  const auto visit_chunk = [&](uint64_t offset, std::string_view bytes) {
    const uint64_t before = 8 * offset;
    const BitRange bits{std::max(range.first, before) - before,
                        std::min<uint64_t>(range.last - before, 8 * bytes.size() - 1)};
    return visit(bytes, bits, before);
  };
  const uint64_t first = range.first / 8;
  const uint64_t count = range.last / 8 - first + 1;
  if (wanted) return string.read_stored_chunks(first, count, visit_chunk);
  string.read_chunks(first, count, visit_chunk);
}

void combine_strings(BitOperation operation, const SparseString& source, SparseString* target) {
  target->size = std::max(target->size, source.size);
  const bool is_and = operation == BitOperation::kAnd;
  const bool adds_bits = !is_and && operation != BitOperation::kAndNot;
  if (is_and) {
    std::erase_if(target->pieces,
                  [&](const auto& piece) { return !source.pieces.contains(piece.first); });
  }
  for (const auto& [number, bytes] : source.pieces) {
    if (adds_bits || target->pieces.contains(number))
      combine_bits(operation, bytes, &target->pieces[number]);
  }
}

void invert_string(SparseString* string) {
  for (uint64_t offset = 0; offset < string->size; offset += kPieceBytes) {
    std::string& piece = string->pieces[offset / kPieceBytes];
    piece.resize(std::min<uint64_t>(kPieceBytes, string->size - offset));
    invert_bits(&piece);
  }
}

void setbit_command(Call& call) {
  const std::optional<uint64_t> position = parse_bit_offset(call, call.args[2]);
  if (!position) return;
  const std::optional<int64_t> bit = int64_argument(call, 3, kBadBit);
  if (!bit) return;
  if (*bit != 0 && *bit != 1) return call.reply.error(kBadBit);
  StringReader string(call.tick, call.db(), call.args[1]);
  if (!check_type(call, string)) return;

  std::string byte(string.read(*position / 8, 1));
  const bool old = get_bit(byte, *position % 8);
  // What changes nothing is no write: a watched key stays untouched, as in Redis.
  if (byte.empty() || old != (*bit == 1)) {
    byte.resize(1);
    set_bit(&byte, *position % 8, *bit == 1);
    string.write(call.db(), *position / 8, byte);
    notify(call, kStringEvent, call.spec.name);
  }
  call.reply.integer(old ? 1 : 0);
}

void getbit_command(Call& call) {
  const std::optional<uint64_t> position = parse_bit_offset(call, call.args[2]);
  if (!position) return;
  StringReader string(call.tick, call.db(), call.args[1]);
  if (!check_type(call, string)) return;
  call.reply.integer(get_bit(string.read(*position / 8, 1), *position % 8) ? 1 : 0);
}

// The arguments of BITCOUNT and BITPOS that name a range.
struct IndexRange {
  int64_t first = 0;
  int64_t last = -1;
  IndexUnit unit = IndexUnit::kByte;
};

// These two return nothing after replying with an error.
std::optional<IndexRange> bitcount_range(Call& call) {
  IndexRange range;
  if (call.argc() == 2) return range;
  // Valkey takes a start without an end.
  const bool has_end = call.argc() > 3;
  if (call.argc() > 5) return refuse(call, kSyntaxError);
  const std::optional<int64_t> first = parse_int64(call.args[2]);
  const std::optional<int64_t> last = has_end ? parse_int64(call.args[3]) : range.last;
  if (!first || !last) return refuse(call, kNotInteger);
  range = {*first, *last};
  if (call.argc() == 5 && !parse_index_unit(call, call.args[4], &range.unit))
    return std::nullopt;
  return range;
}

std::optional<IndexRange> bitpos_range(Call& call) {
  if (call.argc() > 6) return refuse(call, kSyntaxError);
  IndexUnit unit = IndexUnit::kByte;
  const std::optional<int64_t> first = call.argc() >= 4 ? int64_argument(call, 3) : 0;
  if (!first || (call.argc() == 6 && !parse_index_unit(call, call.args[5], &unit)))
    return std::nullopt;
  const std::optional<int64_t> last = call.argc() >= 5 ? int64_argument(call, 4) : -1;
  return last ? std::optional(IndexRange{*first, *last, unit}) : std::nullopt;
}

void bitcount_command(Call& call) {
  StringReader string(call.tick, call.db(), call.args[1]);
  const std::optional<IndexRange> indexes = bitcount_range(call);
  if (!indexes || !check_type(call, string)) return;
  const auto [first, last, unit] = *indexes;
  if (first < 0 && last < 0 && first > last) return call.reply.integer(0);
  const std::optional<BitRange> range = to_bit_range(first, last, unit, string.size());
  if (!range) return call.reply.integer(0);
  uint64_t count = 0;
  walk_bits(string, *range, true, [&](std::string_view bytes, BitRange bits, uint64_t) {
    count += count_bits(bytes, bits.first, bits.last);
    return true;
  });
  call.reply.integer(static_cast<int64_t>(count));
}

void bitpos_command(Call& call) {
  const std::optional<int64_t> bit = int64_argument(call, 2);
  if (!bit) return;
  if (*bit != 0 && *bit != 1) return call.reply.error("ERR The bit argument must be 1 or 0.");
  StringReader string(call.tick, call.db(), call.args[1]);
  const std::optional<IndexRange> indexes = bitpos_range(call);
  if (!indexes || !check_type(call, string)) return;
  if (!string.exists()) return call.reply.integer(*bit == 1 ? -1 : 0);
  const auto [first, last, unit] = *indexes;
  const bool has_end = call.argc() >= 5;
  const std::optional<BitRange> range = to_bit_range(first, last, unit, string.size());
  if (!range) return call.reply.integer(-1);
  std::optional<uint64_t> found;
  walk_bits(string, *range, *bit == 1, [&](std::string_view bytes, BitRange bits, uint64_t before) {
    found = find_bit(bytes, *bit == 1, bits.first, bits.last);
    if (found) *found += before;
    return !found;
  });
  if (found) return call.reply.integer(static_cast<int64_t>(*found));
  // Without an end, the string is taken as followed by zeros.
  const bool zero_behind = *bit == 0 && !has_end;
  call.reply.integer(zero_behind ? static_cast<int64_t>(8 * string.size()) : -1);
}

enum class Bitop : uint8_t { kAnd, kOr, kXor, kNot, kDiff, kDiff1, kAndOr, kOne };

// Nothing after replying with an error.
std::optional<Bitop> parse_bitop(Call& call) {
  constexpr std::string_view kNames[] = {"AND",  "OR",    "XOR",   "NOT",
                                         "DIFF", "DIFF1", "ANDOR", "ONE"};
  const std::string name = to_upper(call.args[1].substr(0, 8));
  const auto* const found = std::ranges::find(kNames, name);
  if (found == std::end(kNames)) return refuse(call, kSyntaxError);
  const auto bitop = static_cast<Bitop>(found - std::begin(kNames));
  if (bitop == Bitop::kNot && call.argc() != 4)
    return refuse(call, "ERR BITOP NOT must be called with a single source key.");
  if ((bitop == Bitop::kDiff || bitop == Bitop::kDiff1 || bitop == Bitop::kAndOr) &&
      call.argc() == 4)
    return refuse(call, "ERR BITOP " + name + " must be called with at least two source keys.");
  return bitop;
}

// Takes the strings of BITOP behind the first, one at a time.
class BitCombiner {
 public:
  BitCombiner(Bitop bitop, SparseString first) : bitop_(bitop), result_(std::move(first)) {}

  void add(const SparseString& source) {
    switch (bitop_) {
      case Bitop::kAnd:
        return combine_strings(BitOperation::kAnd, source, &result_);
      case Bitop::kNot:
      case Bitop::kOr:
        return combine_strings(BitOperation::kOr, source, &result_);
      case Bitop::kXor:
        return combine_strings(BitOperation::kXor, source, &result_);
      case Bitop::kDiff:
        return combine_strings(BitOperation::kAndNot, source, &result_);
      case Bitop::kDiff1:
      case Bitop::kAndOr:
        return combine_strings(BitOperation::kOr, source, &others_);
      case Bitop::kOne: {
        SparseString twice = source;
        combine_strings(BitOperation::kAnd, result_, &twice);
        combine_strings(BitOperation::kOr, twice, &others_);
        return combine_strings(BitOperation::kOr, source, &result_);
      }
    }
  }

  /// Of memory, at most.
  uint64_t bytes() const { return (result_.pieces.size() + others_.pieces.size()) * kPieceBytes; }

  SparseString finish() && {
    if (bitop_ == Bitop::kNot) invert_string(&result_);
    if (bitop_ == Bitop::kAndOr) combine_strings(BitOperation::kAnd, others_, &result_);
    if (bitop_ == Bitop::kDiff1) std::swap(result_, others_);
    if (bitop_ == Bitop::kDiff1 || bitop_ == Bitop::kOne)
      combine_strings(BitOperation::kAndNot, others_, &result_);
    return std::move(result_);
  }

 private:
  const Bitop bitop_;
  SparseString result_;
  SparseString others_;  // the bits of any later string; for ONE, those that came twice
};

void bitop_command(Call& call) {
  const std::optional<Bitop> bitop = parse_bitop(call);
  if (!bitop) return;
  StringReader first(call.tick, call.db(), call.args[3]);
  if (!check_type(call, first)) return;
  RequestBudget& budget = RequestBudget::current();
  BitCombiner combiner(*bitop, first.read_sparse());
  RequestBudget::Hold held(&budget);
  // NOT fills the holes of its source.
  if (!held.resize(*bitop == Bitop::kNot ? first.size() : combiner.bytes())) return;
  for (const std::string_view key : call.args.subspan(4)) {
    StringReader string(call.tick, call.db(), key);
    if (!check_type(call, string)) return;
    combiner.add(string.read_sparse());
    if (!held.resize(combiner.bytes()) || !budget.take_steps(combiner.bytes() / kPieceBytes)) return;
  }
  held.resize(0);  // each piece is freed as it becomes a row
  SparseString result = std::move(combiner).finish();
  const uint64_t size = result.size;
  notify_store(call, kStringEvent, "set", call.args[2], size);
  if (size == 0) {
    call.tick.erase(call.db(), call.args[2]);
  } else {
    put_sparse(call.tick, call.db(), call.args[2], std::move(result), 0);
  }
  call.reply.integer(static_cast<int64_t>(size));
}

constexpr CommandSpec kBitmapsSpecs[] = {
    {.name = "bitcount",
     .arity = -2,
     .flags = kReadOnly,
     .keys = {1, 1, 1, "RO access"},
     .handler = bitcount_command,
     .since = "2.6.0",
     .summary = "Counts the set bits of a string or of a range of it.",
     .complexity = "O(N)",
     .syntax = "key [start [end [BYTE|BIT]]]"},
    {.name = "bitop",
     .arity = -4,
     .flags = kWrite | kDenyOom,
     .keys = {2, -1, 1, "OW update|RO access"},
     .handler = bitop_command,
     .since = "2.6.0",
     .summary = "Combines strings bit by bit into another key.",
     .complexity = "O(N)",
     .syntax = "<AND|OR|XOR|NOT|DIFF|DIFF1|ANDOR|ONE> destkey key [key ...]"},
    {.name = "bitpos",
     .arity = -3,
     .flags = kReadOnly,
     .keys = {1, 1, 1, "RO access"},
     .handler = bitpos_command,
     .since = "2.8.7",
     .summary = "Finds the first set or clear bit of a string or of a range of it.",
     .complexity = "O(N)",
     .syntax = "key bit [start [end [BYTE|BIT]]]"},
    {.name = "getbit",
     .arity = 3,
     .flags = kReadOnly | kFast,
     .keys = {1, 1, 1, "RO access"},
     .handler = getbit_command,
     .prefetch = Prefetch::kBitAtOffset,
     .since = "2.2.0",
     .summary = "Returns one bit of a string; 0 beyond its end.",
     .complexity = "O(1)",
     .syntax = "key offset"},
    {.name = "setbit",
     .arity = 4,
     .flags = kWrite | kDenyOom,
     .keys = {1, 1, 1, "RW access update"},
     .handler = setbit_command,
     .prefetch = Prefetch::kBitAtOffset,
     .since = "2.2.0",
     .summary = "Sets or clears one bit of a string, growing it with zero bytes.",
     .complexity = "O(N) where N is the length of the string.",
     .syntax = "key offset value"},
};

}  // namespace

std::span<const CommandSpec> bitmap_commands() { return kBitmapsSpecs; }

}  // namespace syntropy
