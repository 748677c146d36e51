// A *successor* of a collection's row is a well-formed row that has all that the first one says. So the
// merge of the two is the successor itself. Nearly every row in a primary's log is a successor of what
// its replicas have, and differs from that in an element or two. Only those elements are decoded here.
//
// Thread safety: a pure function.
#pragma once

#include <boost/container/small_vector.hpp>
#include <cstdint>
#include <optional>
#include <string_view>

#include "storage/base/splice.h"
#include "storage/row/row.h"

namespace syntropy {

struct Succession {
  /// They turn the first row into its successor, and add the successor's bytes. The first one replaces
  /// the head, and the others drop and add whole elements.
  boost::container::small_vector<Splice, 4> splices;
  uint32_t count = 0;  // of the successor's elements
};

/// `present`: an encoded row of a collection, which was checked. `next`: any bytes.
/// nullopt: `next` is no successor, or only check_row() and merge() can tell. That is so if a row is
/// spread or has elements that expire, or if the two were not cleared at the same version.
std::optional<Succession> find_succession(std::string_view present, std::string_view next);

}  // namespace syntropy
