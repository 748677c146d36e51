// ElementHint: what a command is likely to use of its key's value (row_prefetcher.h). A wrong hint costs
// only time.
//
// Thread safety: a value.
#pragma once

#include <cstdint>
#include <string_view>

namespace syntropy {

struct ElementHint {
  enum class What : uint8_t {
    kNone,   // only the beginning of the key's first row
    kNamed,  // the element `name` of a collection
    kFirst,  // the first element of a list or stream
    kEnds,   // the first and the last element of a list or stream
    kByte,   // the byte at `offset` of a string
  };

  What what = What::kNone;
  std::string_view name = {};  // not owned
  uint64_t offset = 0;
};

}  // namespace syntropy
