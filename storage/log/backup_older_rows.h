// OlderRows: turns frozen rows into the forms of FormatLevel::kAllTypes, for a backup tool that names no
// format.
//
// Such a tool may read only that level, or all up to kPatches; the node can't tell. So a row that has an
// older form gets it, and any other row is sent as it is.
//
//   row                                           older form
//   a stream in one row                           a head, and a part for each element
//   a string whose expiry has a version           the string and its expiry
//   a counter of a linked site, a counted score   the sum
//   a stream's consumer or group                  without its time of activity, or the mark of a site
//
// Thread safety: none. No I/O.
#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "storage/base/status.h"
#include "storage/row/row.h"

namespace syntropy {

/// What a tool is told if it can't read a row.
inline constexpr std::string_view kUpgradeTheTool =
    "this node has data in a format that your version of 'syntropy backup' may not read: upgrade "
    "the tool to the version of the node";

class OlderRows {
 public:
  /// Parts lie behind all first rows of their slot, so those of one slot wait in memory.
  static constexpr size_t kMaxWaitingBytes = size_t{256} << 20;
  using Part = std::map<std::string, std::string>::value_type;  // row key and row

  /// Takes the checked rows in the order of their keys. Returns the row to send in its place, which is
  /// valid until the next call; empty: none. kInvalidArgument: too many parts would wait.
  Result<std::string_view> convert(std::string_view row_key, std::string_view row);

  /// The first waiting part, if its key is below `row_key`; otherwise null.
  const Part* part_before(std::string_view row_key) const;
  /// Forgets the first waiting part.
  void pop_part();

 private:
  Status spread_stream(std::string_view row_key, const RowView& row);

  std::map<std::string, std::string> parts_;
  std::set<std::string> heads_;  // row keys of the streams that were spread in the present slot
  size_t waiting_bytes_ = 0;     // of `parts_`
  std::string converted_;
};

}  // namespace syntropy
