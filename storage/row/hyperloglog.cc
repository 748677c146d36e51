#include "storage/row/hyperloglog.h"

#include <algorithm>
#include <bit>
#include <cmath>
#include <numbers>

#include "storage/base/coding.h"
#include "storage/row/kinds.h"

namespace syntropy {
namespace {

constexpr size_t kRegisters = HyperLogLog::kRegisters;
constexpr int kIndexBits = 14;
constexpr size_t kRankBits = 64 - kIndexBits;
constexpr size_t kHeaderBytes = 16;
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
uint8_t dense_register(std::string_view encoded, size_t index) {
  const auto four = load_le<uint32_t>(encoded.data() + kHeaderBytes - 1 + index / 4 * 3);
  return static_cast<uint8_t>((four >> (8 + 6 * (index % 4))) & 0x3F);
}

// Calls `visit(index, value)` for the registers that aren't zero. False: damaged.
template <class Visit>
bool walk_sparse(std::string_view encoded, const Visit& visit) {
  size_t index = 0;
  for (size_t at = kHeaderBytes; at < encoded.size(); ++at) {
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

// The two series of Ertl's paper. Their terms vanish long before the last.
constexpr int kTerms = 64;

double sigma(double x) {
  double sum = x;
  for (int k = 0; k < kTerms; ++k) {
    x *= x;
    sum += std::ldexp(x, k);
  }
  return sum;
}

double tau(double x) {
  if (x == 0) return 0;
  double sum = 1 - x;
  for (int k = 1; k < kTerms; ++k) {
    x = std::sqrt(x);
    sum -= std::ldexp((1 - x) * (1 - x), -k);
  }
  return sum / 3;
}

}  // namespace

Status HyperLogLog::unite(std::string_view encoded) {
  const auto raise = [this](size_t index, uint8_t value) {
    registers_[index] = std::max(registers_[index], value);
  };
  const bool has_header = encoded.size() >= kHeaderBytes && encoded.starts_with("HYLL");
  if (has_header && encoded[kEncodingAt] == 1) {
    return walk_sparse(encoded, raise) ? Status() : Status::corruption("a HyperLogLog is damaged");
  }
  if (!has_header || encoded[kEncodingAt] != 0 || encoded.size() != kHeaderBytes + kDenseBytes) {
    return Status::invalid_argument("the string is not a HyperLogLog");
  }
  for (size_t index = 0; index < kRegisters; ++index) raise(index, dense_register(encoded, index));
  return {};
}

bool HyperLogLog::add(std::string_view element) {
  const Observation seen = observe(element);
  if (registers_[seen.index] >= seen.rank) return false;
  registers_[seen.index] = seen.rank;
  return true;
}

bool HyperLogLog::would_change(std::string_view canonical, std::string_view element) {
  const Observation seen = observe(element);
  if (canonical[kEncodingAt] == 0) return dense_register(canonical, seen.index) < seen.rank;
  uint8_t present = 0;
  walk_sparse(canonical, [&](size_t index, uint8_t value) {
    if (index == seen.index) present = value;
  });
  return present < seen.rank;
}

uint64_t HyperLogLog::estimate() const {
  constexpr double kAll = kRegisters;
  std::array<uint32_t, 64> histogram{};
  for (const uint8_t value : registers_) ++histogram[value];
  double sum = kAll * tau(1 - histogram[kRankBits + 1] / kAll);
  for (size_t rank = kRankBits; rank > 0; --rank) sum = (sum + histogram[rank]) / 2;
  sum += kAll * sigma(histogram[0] / kAll);
  const double count = std::round(kAll * kAll / (2 * std::numbers::ln2) / sum);
  return count < 0x1p63 ? static_cast<uint64_t>(count) : INT64_MAX;
}

std::string HyperLogLog::encode() const {
  size_t used = 0;
  uint8_t highest = 0;
  for (const uint8_t value : registers_) {
    used += value != 0 ? 1 : 0;
    highest = std::max(highest, value);
  }
  std::string out = "HYLL";
  out.resize(kHeaderBytes);
  out.back() = '\x80';
  if (used > kMostSparseRegisters || highest > kMostSparseValue) {
    encode_dense(&out);
  } else {
    out[kEncodingAt] = 1;
    encode_sparse(&out);
  }
  return out;
}

void HyperLogLog::encode_dense(std::string* out) const {
  out->resize(kHeaderBytes + kDenseBytes + 1);
  for (size_t index = 0; index < kRegisters; index += 4) {
    uint32_t four = 0;
    for (size_t i = 0; i < 4; ++i) four |= uint32_t{registers_[index + i]} << (6 * i);
    store_le<uint32_t>(out->data() + kHeaderBytes + index / 4 * 3, four);
  }
  out->pop_back();
}

void HyperLogLog::encode_sparse(std::string* out) const {
  for (size_t index = 0; index < kRegisters;) {
    const size_t value = registers_[index];
    const size_t first = index;
    const size_t end = value == 0 ? kRegisters : std::min(index + 4, kRegisters);
    while (index < end && registers_[index] == value) ++index;
    const size_t more = index - first - 1;
    if (more >= 0x40) out->push_back(static_cast<char>(0x40 | (more >> 8)));
    out->push_back(static_cast<char>(value == 0 ? more : 0x80 | ((value - 1) << 2) | more));
  }
}

namespace {

Status check_registers(std::string_view state) {
  HyperLogLog registers;
  if (registers.unite(state).ok() && registers.encode() == state) return {};
  return Status::corruption("a HyperLogLog is damaged");
}

std::string join_registers(std::string_view a, std::string_view b) {
  HyperLogLog registers;
  (void)registers.unite(a);
  (void)registers.unite(b);
  return registers.encode();
}

}  // namespace

const JoinRules kHyperLogLogRules = {"HyperLogLog", check_registers, join_registers};

}  // namespace syntropy
