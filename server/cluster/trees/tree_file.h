// TreeFile: the trees of a store on disk (record_sums.h), as of a point of the log at which a segment begins.
//
//   file := "SYNTREE3" point dead_rows:u8 databases:u64 slot*16384 check:u64       (little-endian)
//   slot := FF                                                  stale: its rows have to be read
//         | levels:u8 keys:u64 index_sum:u64 leaf * 2^levels    levels below the slot, how many keys it has
//   leaf := rows:u64 check:u64 sum:u64*4
//
// `point` is in storage/base/log_point.h. `databases` says which have, or had, rows: bit db % 64. `check` is
// XXH3, 64 bits, of all before it.
//
// Written beside the old one and moved over it when it is durable, so there is always one or none.
//
// Thread safety: pure functions; one writer of a path at a time.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "server/cluster/trees/record_sums.h"
#include "storage/base/status.h"

namespace syntropy {

std::string encode_tree(const StoredTree& stored);
/// kCorruption when the bytes are not exactly one file.
Result<StoredTree> decode_tree(std::string_view bytes);

// The journal's files use these too.
void append_file_check(std::string* bytes);
/// What lies between `magic` and the check. nullopt: one of them is wrong.
std::optional<std::string_view> checked_file_body(std::string_view bytes, std::string_view magic);
/// Durable when it returns ok.
Status write_tree_file(const std::string& path, std::string_view bytes);
/// kNotFound when there is none.
Result<std::string> read_tree_file(const std::string& path);

}  // namespace syntropy
