// The arguments of SCAN, HSCAN and SSCAN.
//
// Thread safety: as handlers.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

#include "server/execution/command.h"
#include "storage/row/row.h"

namespace syntropy {

/// A number of 64 bits, as leniently as Redis reads it. Blanks may stand in front. Nullopt for an
/// empty text, and for a plain negative number.
std::optional<uint64_t> parse_cursor(std::string_view text);

struct ScanArguments {
  uint64_t count = 10;
  std::optional<std::string_view> pattern;  // nothing: all match
  std::optional<std::string_view> type;     // of SCAN
  bool without_values = false;              // of HSCAN and ZSCAN

  bool matches(std::string_view name) const;
};

/// Reads options from args[first] on. `of`: what is scanned, a hash or a set; kTombstone: a database.
/// False after replying with an error.
bool parse_scan_arguments(Call& call, size_t first, RowKind of, ScanArguments* arguments);

}  // namespace syntropy
