// ValueContent: a value of any type in memory, or a piece of one, on its way to or from a dump or
// another key. It has no versions. storage/types/types.h exports and imports it.
//
// Thread safety: a value.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "storage/base/stream_content.h"

namespace syntropy {

/// The forms in which values travel. They are the types of Redis.
enum class ValueShape : uint8_t { kString, kHash, kSet, kList, kSortedSet, kStream, kJson };

/// Whether a value of that shape is one text, and has no elements.
constexpr bool is_text(ValueShape shape) {
  return shape == ValueShape::kString || shape == ValueShape::kJson;
}

/// What TYPE answers for a JSON document, and the name of its module type in dumps.
inline constexpr std::string_view kJsonTypeName = "ReJSON-RL";

struct ValueElement {
  std::string name;            // a field, a member, or the element of a list
  std::string value;           // of a hash's field
  uint64_t expires_at_ms = 0;  // of a hash's field, in Unix time; 0: never
  double score = 0;            // not NaN
};

struct ValueContent {
  ValueShape type = ValueShape::kString;
  std::string text;                    // of a string or a JSON document
  std::vector<ValueElement> elements;  // of a hash, set, list or sorted set
  StreamContent stream = {};
  std::string own_type = {};  // the name of a type that Redis lacks; empty: `type` says it all

  /// Whether no key can hold it.
  bool is_empty() const {
    return !is_text(type) && type != ValueShape::kStream && elements.empty();
  }
};

}  // namespace syntropy
