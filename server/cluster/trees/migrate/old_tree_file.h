// The file of the trees that versions up to 1.1.0 wrote. It names no point of the log and has no index sums, so
// the trees are rebuilt once. Only its count of rows is of use, to a site that looks for lost deletions
// (server/sites/lost_deletions.h).
//
//   file := "SYNTREE2" commit:u64 databases:u64 slot*16384 check:u64       (little-endian)
//   slot := FF | levels:u8 keys:u64 leaf * 2^levels                        FF: the slot is stale
//   leaf := rows:u64 check:u64 sum:u64*4
//
// Later changes lay beside it in files `journal-*`. A clean stop left none.
//
// Thread safety: any thread that may wait for the disk.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace syntropy {

bool is_old_tree_file(std::string_view bytes);

/// How many rows the trees had when that version stopped. `bytes` are those of the file in `dir`. nullopt: the
/// file is damaged, a slot is stale, or the stop was not clean.
std::optional<uint64_t> count_old_tree_rows(std::string_view bytes, const std::string& dir);

}  // namespace syntropy
