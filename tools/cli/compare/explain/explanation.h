// KeyExplanation: how one key differs between two sides, and what a repair would do about it.
//
// Both ways of comparing list a key's value as a ValueListing. explain() holds the two against each
// other. Only rows have times and writers.
//
// Thread safety: values and pure functions. No I/O.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

namespace syntropy {

/// A key or an element, as one side has it.
struct SideValue {
  enum class State : uint8_t { kAbsent, kDeleted, kLive };

  State state = State::kAbsent;
  std::string text = {};       // its value; empty for a collection, and for a member of a set
  uint64_t expires_at_ms = 0;  // Unix time; 0: never
  uint64_t written_ms = 0;     // Unix time of its last change or its deletion; 0: not known
  uint64_t writer = 0;         // 0: not known
  /// Equal for equal rows; 0 without rows.
  uint64_t digest = 0;
  std::string row = {};  // encoded, if it is known

  bool is_live() const { return state == State::kLive; }
  bool operator==(const SideValue&) const = default;
};

struct ValueListing {
  /// Beyond so many bytes, elements are not listed.
  static constexpr size_t kMaxBytes = size_t{256} << 20;

  struct Element {
    std::string name;  // for people: "f", "entry 5-1"
    SideValue value;
  };

  std::string type = {};  // "hash"; empty: the key is not alive
  SideValue key = {};
  std::map<std::string, Element> elements = {};  // by what identifies them on both sides
  size_t bytes = 0;

  /// False, and nothing is added: the listing is full.
  bool add(std::string identity, Element element);
  bool is_full() const { return bytes > kMaxBytes; }
};

enum class RepairStep : uint8_t { kNone, kCopyToA, kCopyToB, kMerge, kDeleteAtA, kDeleteAtB };

struct ElementDifference {
  std::string name;
  SideValue a;
  SideValue b;
  RepairStep step = RepairStep::kNone;

  bool operator==(const ElementDifference&) const = default;
};

struct KeyExplanation {
  std::string type_a;  // as in ValueListing
  std::string type_b;
  SideValue a;
  SideValue b;
  RepairStep step = RepairStep::kNone;  // kMerge if the elements decide
  // Of the elements, if both sides have a value of one type with elements.
  uint64_t only_in_a = 0;
  uint64_t only_in_b = 0;
  uint64_t different = 0;
  std::vector<ElementDifference> elements = {};  // the first of them
  bool is_too_large = false;                     // so the elements were not compared

  bool operator==(const KeyExplanation&) const = default;
};

/// What a repair does with an element that differs.
using ElementRule = std::function<RepairStep(const SideValue& a, const SideValue& b)>;

/// Names at most `max_elements`. Long values are cut to the part where they begin to differ.
KeyExplanation explain(const ValueListing& a, const ValueListing& b, RepairStep step,
                       const ElementRule& rule, size_t max_elements);

}  // namespace syntropy
