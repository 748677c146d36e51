#include "storage/row/hyperloglog.h"

#include <algorithm>
#include <bit>
#include <cmath>
#include <numbers>
#include <optional>
#include <utility>

#include "storage/base/coding.h"
#include "storage/base/splices/equal_bytes.h"
#include "storage/row/kinds.h"

namespace syntropy {
namespace {

constexpr size_t kRegisters = HyperLogLog::kRegisters;
constexpr int kIndexBits = 14;
constexpr size_t kRankBits = 64 - kIndexBits;
constexpr size_t kSketchHeaderBytes = 16;
constexpr size_t kEncodingAt = 4;
constexpr size_t kDenseBytes = kRegisters / 4 * 3;
constexpr size_t kMostSparseRegisters = 1500;  // that aren't zero: about 3,000 bytes
constexpr uint8_t kMostSparseValue = 32;

uint64_t murmur64(std::string_view bytes) {
  constexpr uint64_t kFactor = 0xc6a4a7935bd1e995;
  constexpr uint64_t kSeed = 0xadc83b19;
  const auto fold = [](uint64_t word) { return word ^ (word >> 47); };
  uint64_t hash = kSeed ^ (bytes.size() * kFactor);
  for (; bytes.size() >= sizeof(hash); bytes.remove_prefix(sizeof(hash))) {
    hash = (hash ^ (fold(load_le<uint64_t>(bytes.data()) * kFactor) * kFactor)) * kFactor;
  }
  std::array<char, sizeof(hash)> tail{};
  if (bytes.copy(tail.data(), tail.size()) != 0)
    hash = (hash ^ load_le<uint64_t>(tail.data())) * kFactor;
  return fold(fold(hash) * kFactor);
}

struct Observation {
  size_t index;
  uint8_t rank;
};

Observation observe(std::string_view element) {
  const uint64_t hash = murmur64(element);
  const int zeros = std::countr_zero((hash >> kIndexBits) | (uint64_t{1} << kRankBits));
  return {hash % kRegisters, static_cast<uint8_t>(zeros + 1)};
}

// Four registers share three bytes. They are read with the byte before them, which is always there.
uint32_t dense_four(const char* encoded, size_t index) {
  return load_le<uint32_t>(encoded + kSketchHeaderBytes - 1 + index / 4 * 3) >> 8;
}

uint8_t dense_register(const char* encoded, size_t index) {
  return static_cast<uint8_t>((dense_four(encoded, index) >> (6 * (index % 4))) & 0x3F);
}

// Eight registers share six bytes. Three steps part them, and each doubles the number of fields.
uint64_t unpack_eight(uint64_t six) {
  const uint64_t fours = (six & 0xFFFFFF) | (six << 8 & 0x00FFFFFF00000000);
  const uint64_t twos = (fours & 0x00000FFF00000FFF) | (fours << 4 & 0x0FFF00000FFF0000);
  return (twos & 0x003F003F003F003F) | (twos << 2 & 0x3F003F003F003F00);
}

uint64_t pack_eight(uint64_t eight) {
  const uint64_t twos = (eight & 0x003F003F003F003F) | (eight >> 2 & 0x0FC00FC00FC00FC0);
  const uint64_t fours = (twos & 0x00000FFF00000FFF) | (twos >> 4 & 0x00FFF00000FFF000);
  return (fours & 0xFFFFFF) | (fours >> 8 & 0xFFFFFF000000);
}

// Where the word of dense_four() begins.
size_t dense_word_offset(size_t index) { return kSketchHeaderBytes - 1 + index / 4 * 3; }

// False if the register in that word is that high already.
bool raise_in_word(char* word, Observation seen) {
  const size_t shift = 8 + 6 * (seen.index % 4);
  const uint32_t present = load_le<uint32_t>(word) >> shift & 0x3F;
  if (present >= seen.rank) return false;
  store_le<uint32_t>(word, load_le<uint32_t>(word) + ((seen.rank - present) << shift));
  return true;
}

bool raise_dense(char* encoded, Observation seen) {
  return raise_in_word(encoded + dense_word_offset(seen.index), seen);
}

// Neighbouring registers of one value.
struct RegisterRun {
  size_t value = 0;
  size_t length = 0;
};

// Reads the code at `*at` of a well-formed sparse one, and moves behind it.
[[gnu::always_inline]] inline RegisterRun read_run(std::string_view encoded, size_t* at) {
  const size_t code = static_cast<uint8_t>(encoded[(*at)++]);
  if ((code & 0xC0) == 0x40) [[unlikely]] {
    return {0, ((code & 0x3F) << 8) + static_cast<uint8_t>(encoded[(*at)++]) + 1};
  }
  // Without a branch, which the processor would often predict wrongly.
  const size_t has_value = code >> 7;
  return {has_value * ((code & 0x7F) / 4 + 1), (code & (0x3F >> (4 * has_value))) + 1};
}

// The canonical codes of a run that no neighbour continues.
void append_run(RegisterRun run, std::string* out) {
  while (run.length != 0) {
    const size_t more = (run.value == 0 ? run.length : std::min<size_t>(run.length, 4)) - 1;
    if (more >= 0x40) out->push_back(static_cast<char>(0x40 | (more >> 8)));
    out->push_back(static_cast<char>(run.value == 0 ? more : 0x80 | ((run.value - 1) << 2) | more));
    run.length -= more + 1;
  }
}

// The code of a sparse one that has a certain register.
struct SparsePlace {
  size_t previous_begin = 0;  // of the code before it; `begin` if there is none
  size_t begin = 0;
  size_t end = 0;
  RegisterRun run;
  size_t offset = 0;  // of the register in the run
};

// Up to eight codes of one byte each, which are added up at once.
struct ShortCodes {
  size_t bytes = 0;
  size_t registers = 0;
};

// Those from `at` on, before a code of two bytes. None if fewer than eight bytes are left.
[[gnu::always_inline]] inline ShortCodes peek_short_codes(std::string_view encoded, size_t at) {
  constexpr uint64_t kEachByte = 0x0101010101010101;
  constexpr uint64_t kEvenBytes = 0x00FF00FF00FF00FF;
  if (at + sizeof(uint64_t) > encoded.size()) return {};
  const auto codes = load_le<uint64_t>(encoded.data() + at);
  const uint64_t has_value = codes >> 7 & kEachByte;
  const uint64_t is_long = codes >> 6 & ~has_value & kEachByte;
  const uint64_t before_long = (is_long & -is_long) - 1;
  const uint64_t lengths =
      ((codes & (0x3F * kEachByte ^ 0x3C * has_value)) + kEachByte) & before_long;
  return {static_cast<size_t>(std::countr_zero(is_long)) / 8,
          ((lengths & kEvenBytes) + (lengths >> 8 & kEvenBytes)) * 0x0001000100010001 >> 48};
}

SparsePlace find_sparse(std::string_view encoded, size_t index) {
  size_t previous = kSketchHeaderBytes;
  size_t at = kSketchHeaderBytes;
  for (bool is_near = false;;) {
    while (!is_near) {
      const ShortCodes codes = peek_short_codes(encoded, at);
      is_near = codes.registers > index;
      if (is_near || codes.bytes == 0) break;
      index -= codes.registers;
      // The next read needn't wait for the count of bytes where the processor predicts this.
      if (codes.bytes == sizeof(uint64_t)) [[likely]] {
        at += sizeof(uint64_t);
        previous = at - 1;
        continue;
      }
      at += codes.bytes;
      previous = at - 1;
      break;
    }
    const size_t begin = at;
    const RegisterRun run = read_run(encoded, &at);
    if (index < run.length) return {previous, begin, at, run, index};
    index -= run.length;
    previous = begin;
  }
}

// Not below the number of registers that aren't zero. It takes the second byte of a long code for a code.
size_t max_used_registers(std::string_view codes) {
  constexpr uint64_t kEachByte = 0x0101010101010101;
  size_t used = 0;
  for (; codes.size() >= sizeof(uint64_t); codes.remove_prefix(sizeof(uint64_t))) {
    const auto word = load_le<uint64_t>(codes.data());
    const uint64_t has_value = word >> 7 & kEachByte;
    used += ((word & 3 * has_value) + has_value) * kEachByte >> 56;
  }
  return used + 4 * codes.size();
}

// Whether one more register of a sparse one may be set.
bool has_room_for_register(std::string_view encoded) {
  const std::string_view codes = encoded.substr(kSketchHeaderBytes);
  if (4 * codes.size() < kMostSparseRegisters || max_used_registers(codes) < kMostSparseRegisters)
    return true;
  size_t used = 0;
  for (size_t at = kSketchHeaderBytes; at < encoded.size();) {
    const RegisterRun run = read_run(encoded, &at);
    used += run.value != 0 ? run.length : 0;
  }
  return used < kMostSparseRegisters;
}

// Encodes anew the register's code, the code before it, and those behind it that continue the last run.
void raise_sparse(std::string* encoded, const SparsePlace& place, size_t rank) {
  std::string codes;
  RegisterRun last;
  const auto add = [&](RegisterRun run) {
    if (run.length == 0) return;
    if (run.value != last.value) append_run(std::exchange(last, {run.value, 0}), &codes);
    last.length += run.length;
  };
  if (size_t at = place.previous_begin; at != place.begin) add(read_run(*encoded, &at));
  add({place.run.value, place.offset});
  add({rank, 1});
  add({place.run.value, place.run.length - place.offset - 1});
  size_t end = place.end;
  for (size_t at = end; at < encoded->size(); end = at) {
    const RegisterRun next = read_run(*encoded, &at);
    if (next.value != last.value) break;
    add(next);
  }
  append_run(last, &codes);
  encoded->replace(place.previous_begin, end - place.previous_begin, codes);
}

// Calls `visit(index, value)` for the registers that aren't zero. False: damaged.
template <class Visit>
bool walk_sparse(std::string_view encoded, const Visit& visit) {
  size_t index = 0;
  for (size_t at = kSketchHeaderBytes; at < encoded.size(); ++at) {
    const size_t code = static_cast<uint8_t>(encoded[at]);
    if (code < 0x40) {
      index += code + 1;
    } else if (code < 0x80) {
      if (++at == encoded.size()) return false;
      index += ((code & 0x3F) << 8) + static_cast<uint8_t>(encoded[at]) + 1;
    } else {
      const size_t end = index + code % 4 + 1;
      if (end > kRegisters) return false;
      for (; index < end; ++index) visit(index, static_cast<uint8_t>((code & 0x7F) / 4 + 1));
    }
  }
  return index == kRegisters;
}

// The two series of Ertl's paper. Each ends when its terms no longer change the sum.
constexpr int kMaxTerms = 64;

double sigma(double x) {
  double sum = x;
  double weight = 1;
  for (int k = 0; k < kMaxTerms; ++k, weight *= 2) {
    x *= x;
    if (const double before = std::exchange(sum, sum + x * weight); before == sum) break;
  }
  return sum;
}

double tau(double x) {
  if (x == 0) return 0;
  double sum = 1 - x;
  double weight = 0.5;
  for (int k = 1; k < kMaxTerms; ++k, weight /= 2) {
    x = std::sqrt(x);
    const double before = std::exchange(sum, sum - (1 - x) * (1 - x) * weight);
    if (before == sum) break;
  }
  return sum / 3;
}

// How many registers have each value.
using RegisterCounts = std::array<uint32_t, 64>;

// `four_at(index)` has four registers, each in a field of kFieldBits.
template <int kFieldBits, class FourAt>
RegisterCounts count_by_fours(const FourAt& four_at) {
  std::array<RegisterCounts, 4> counts{};  // so that an increment needn't wait for the one before
  for (size_t index = 0; index < kRegisters; index += 4) {
    const uint32_t four = four_at(index);
    ++counts[0][four & 0x3F];
    ++counts[1][four >> kFieldBits & 0x3F];
    ++counts[2][four >> 2 * kFieldBits & 0x3F];
    ++counts[3][four >> 3 * kFieldBits];
  }
  for (size_t value = 0; value < counts[0].size(); ++value)
    counts[0][value] += counts[1][value] + counts[2][value] + counts[3][value];
  return counts[0];
}

RegisterCounts count_dense(const char* encoded) {
  return count_by_fours<6>([encoded](size_t index) { return dense_four(encoded, index); });
}

RegisterCounts count_sparse(std::string_view encoded) {
  RegisterCounts counts{};
  for (size_t at = kSketchHeaderBytes; at < encoded.size();) {
    const RegisterRun run = read_run(encoded, &at);
    counts[run.value] += static_cast<uint32_t>(run.length);
  }
  return counts;
}

uint64_t estimate_from(const RegisterCounts& histogram) {
  constexpr double kAll = kRegisters;
  double sum = kAll * tau(1 - histogram[kRankBits + 1] / kAll);
  for (size_t rank = kRankBits; rank > 0; --rank) sum = (sum + histogram[rank]) / 2;
  sum += kAll * sigma(histogram[0] / kAll);
  const double count = std::round(kAll * kAll / (2 * std::numbers::ln2) / sum);
  return count < 0x1p63 ? static_cast<uint64_t>(count) : INT64_MAX;
}

std::string canonical_header(bool is_dense) {
  std::string header = "HYLL";
  header.resize(kSketchHeaderBytes);
  header[kEncodingAt] = is_dense ? 0 : 1;
  header.back() = '\x80';
  return header;
}

}  // namespace

Status HyperLogLog::unite(std::string_view encoded) {
  const auto raise = [this](size_t index, uint8_t value) {
    registers_[index] = std::max(registers_[index], value);
  };
  const bool has_header = encoded.size() >= kSketchHeaderBytes && encoded.starts_with("HYLL");
  if (has_header && encoded[kEncodingAt] == 1) {
    return walk_sparse(encoded, raise) ? Status() : Status::corruption("a HyperLogLog is damaged");
  }
  if (!has_header || encoded[kEncodingAt] != 0 ||
      encoded.size() != kSketchHeaderBytes + kDenseBytes) {
    return Status::invalid_argument("the string is not a HyperLogLog");
  }
  // Loops that each do one thing become vector instructions.
  std::array<uint64_t, kRegisters / 8> words;
  for (size_t i = 0; i < words.size(); ++i)
    words[i] = load_le<uint64_t>(encoded.data() + kSketchHeaderBytes - 2 + 6 * i);
  std::array<char, kRegisters> other;
  for (size_t i = 0; i < words.size(); ++i)
    store_le<uint64_t>(&other[8 * i], unpack_eight(words[i] >> 16));
  for (size_t index = 0; index < kRegisters; ++index)
    raise(index, static_cast<uint8_t>(other[index]));
  return {};
}

bool HyperLogLog::add(std::string_view element) {
  const Observation seen = observe(element);
  if (registers_[seen.index] >= seen.rank) return false;
  registers_[seen.index] = seen.rank;
  return true;
}

bool HyperLogLog::is_dense(std::string_view canonical) { return canonical[kEncodingAt] == 0; }

bool HyperLogLog::would_change(std::string_view canonical, std::string_view element) {
  const Observation seen = observe(element);
  if (is_dense(canonical)) return dense_register(canonical.data(), seen.index) < seen.rank;
  return find_sparse(canonical, seen.index).run.value < seen.rank;
}

void HyperLogLog::add_to_dense(char* canonical, std::string_view element) {
  raise_dense(canonical, observe(element));
}

Splice HyperLogLog::dense_splice(std::string_view canonical, std::string_view element,
                                 std::array<char, 4>* room) {
  const Observation seen = observe(element);
  const size_t offset = dense_word_offset(seen.index);
  canonical.copy(room->data(), room->size(), offset);
  raise_in_word(room->data(), seen);
  return {offset, room->size(), {room->data(), room->size()}};
}

bool HyperLogLog::add_to(std::string* canonical, std::string_view element) {
  const Observation seen = observe(element);
  if (is_dense(*canonical)) return raise_dense(canonical->data(), seen);
  const SparsePlace place = find_sparse(*canonical, seen.index);
  if (place.run.value >= seen.rank) return false;
  if (seen.rank <= kMostSparseValue &&
      (place.run.value != 0 || has_room_for_register(*canonical))) {
    raise_sparse(canonical, place, seen.rank);
    return true;
  }
  HyperLogLog registers;  // it becomes dense
  (void)registers.unite(*canonical);
  registers.add(element);
  *canonical = registers.encode();
  return true;
}

uint64_t HyperLogLog::estimate() const {
  const auto* const bytes = reinterpret_cast<const char*>(registers_.data());
  return estimate_from(
      count_by_fours<8>([bytes](size_t index) { return load_le<uint32_t>(bytes + index); }));
}

uint64_t HyperLogLog::estimate_of(std::string_view canonical) {
  return estimate_from(is_dense(canonical) ? count_dense(canonical.data())
                                           : count_sparse(canonical));
}

std::string HyperLogLog::encode() const {
  uint16_t used = 0;  // narrow, so that a vector holds many counts
  uint8_t highest = 0;
  for (const uint8_t value : registers_) used += value != 0;
  for (const uint8_t value : registers_) highest = std::max(highest, value);
  const bool must_be_dense = used > kMostSparseRegisters || highest > kMostSparseValue;
  std::string out = canonical_header(must_be_dense);
  must_be_dense ? encode_dense(&out) : encode_sparse(&out);
  return out;
}

void HyperLogLog::encode_dense(std::string* out) const {
  const auto* const bytes = reinterpret_cast<const char*>(registers_.data());
  std::array<uint64_t, kRegisters / 8> words;
  for (size_t i = 0; i < words.size(); ++i) words[i] = pack_eight(load_le<uint64_t>(bytes + 8 * i));
  out->resize(kSketchHeaderBytes + kDenseBytes + 2);  // the last word has two bytes too many
  char* const body = out->data() + kSketchHeaderBytes;
  for (size_t i = 0; i < words.size(); ++i) store_le<uint64_t>(body + 6 * i, words[i]);
  out->resize(kSketchHeaderBytes + kDenseBytes);
}

void HyperLogLog::encode_sparse(std::string* out) const {
  for (size_t index = 0; index < kRegisters;) {
    const size_t value = registers_[index];
    const size_t first = index;
    while (index < kRegisters && registers_[index] == value) ++index;
    append_run({value, index - first}, out);
  }
}

namespace {

bool is_too_full_to_be_sparse(const char* dense) {
  constexpr uint64_t kEachByte = 0x0101010101010101;
  size_t used = 0;
  for (size_t at = 0; at < kDenseBytes && used <= kMostSparseRegisters; at += 6) {
    const uint64_t eight =
        unpack_eight(load_le<uint64_t>(dense + kSketchHeaderBytes - 2 + at) >> 16);
    used += ((eight + 0x3F * kEachByte) >> 6 & kEachByte) * kEachByte >> 56;
  }
  return used > kMostSparseRegisters;
}

// Looks only at the registers whose bytes differ.
std::string join_dense(std::string_view a, std::string_view b) {
  std::string joined(a);
  for (size_t at = kSketchHeaderBytes;;) {
    at += equal_prefix(a.substr(at), b.substr(at));
    if (at == a.size()) return joined;
    const size_t first = (at - kSketchHeaderBytes) / 3 * 4;
    for (size_t index = first; index < first + 4; ++index)
      raise_dense(joined.data(), {index, dense_register(b.data(), index)});
    at = kSketchHeaderBytes + (first / 4 + 1) * 3;
  }
}

// Whether encode() gives these bytes, and they are sparse.
bool is_canonical_sparse(std::string_view state) {
  if (!state.starts_with(canonical_header(false))) return false;
  size_t registers = 0;
  size_t used = 0;
  size_t split_runs = 0;  // that one code could have held
  RegisterRun last{.value = SIZE_MAX};
  for (size_t at = kSketchHeaderBytes; at < state.size();) {
    const bool is_long = (state[at] & 0xC0) == 0x40;
    if (is_long && at + 1 == state.size()) return false;
    const RegisterRun run = read_run(state, &at);
    if (is_long && run.length <= 0x40) return false;
    // Without a branch, as in read_run().
    const auto has_value = static_cast<size_t>(run.value != 0);
    const size_t may_repeat = has_value & static_cast<size_t>(last.length == 4);
    split_runs += static_cast<size_t>(run.value == last.value) & (may_repeat ^ 1);
    registers += run.length;
    used += has_value * run.length;
    last = run;
  }
  return split_runs == 0 && registers == kRegisters && used <= kMostSparseRegisters;
}

// Goes through the runs of both. nullopt: the union is dense.
std::optional<std::string> join_sparse(std::string_view a, std::string_view b) {
  std::string joined = canonical_header(false);
  size_t used = 0;
  RegisterRun left, right, last;
  for (size_t in_a = kSketchHeaderBytes, in_b = in_a; in_a < a.size() || left.length != 0;) {
    if (left.length == 0) left = read_run(a, &in_a);
    if (right.length == 0) right = read_run(b, &in_b);
    const RegisterRun run{std::max(left.value, right.value), std::min(left.length, right.length)};
    left.length -= run.length;
    right.length -= run.length;
    used += run.value != 0 ? run.length : 0;
    if (run.value != last.value) append_run(std::exchange(last, {run.value, 0}), &joined);
    last.length += run.length;
  }
  append_run(last, &joined);
  return used <= kMostSparseRegisters ? std::optional(std::move(joined)) : std::nullopt;
}

Status check_registers(std::string_view state) {
  if (is_canonical_sparse(state)) return {};
  // Any bytes are registers here, so a dense one that is too full to be sparse needs no decoding.
  if (state.size() == kSketchHeaderBytes + kDenseBytes &&
      state.starts_with(canonical_header(true)) && is_too_full_to_be_sparse(state.data())) {
    return {};
  }
  HyperLogLog registers;
  if (registers.unite(state).ok() && registers.encode() == state) return {};
  return Status::corruption("a HyperLogLog is damaged");
}

std::string join_registers(std::string_view a, std::string_view b) {
  if (HyperLogLog::is_dense(a) && HyperLogLog::is_dense(b)) return join_dense(a, b);
  if (!HyperLogLog::is_dense(a) && !HyperLogLog::is_dense(b)) {
    if (std::optional<std::string> joined = join_sparse(a, b)) return *std::move(joined);
  }
  HyperLogLog registers;
  (void)registers.unite(a);
  (void)registers.unite(b);
  return registers.encode();
}

}  // namespace

const JoinRules kHyperLogLogRules = {"HyperLogLog", check_registers, join_registers};

}  // namespace syntropy
