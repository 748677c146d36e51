// Joinable: the payload of a kind that brings its own merge, such as a HyperLogLog. It is a
// state-based CRDT, whose check and join are the JoinRules of its entry (storage/row/kinds.h).
//
//   payload := changed:version expiry_version:version state
//
// As a counter does, the row keeps the version of the write that began the value. Two rows of one
// version merge to the join of their states. SET and DEL make a new version, which wins.
//
// Thread safety: pure functions and values.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "storage/base/status.h"
#include "storage/row/row.h"

namespace syntropy {

struct Joinable {
  Version version;             // of the row
  uint64_t expires_at_ms = 0;  // Unix time; 0: never
  Version changed;             // the newest change to anything in it
  Version expiry_version;      // when the expiry was set; zero: with the row's version
  std::string_view state;      // not owned
};

/// kCorruption when the versions in the payload are ill-formed.
Result<Joinable> parse_joinable(const RowView& row);
/// kCorruption when the versions or the state are ill-formed.
Status check_joinable(const RowView& row);
/// The encoded row.
std::string encode_joinable(RowKind kind, const Joinable& value);
/// What the encoded row has before its state, at most.
inline constexpr size_t kMaxJoinableHeadBytes =
    row_detail::kHeaderBytes + sizeof(uint64_t) + 2 * sizeof(Version);
/// encode_joinable() into room for kMaxJoinableHeadBytes and the state.
void write_joinable(ByteWriter* writer, RowKind kind, const Joinable& value);

/// merge() of two rows of one version. A sound joinable row wins over any other row, and of two
/// kinds the greater wins. False, and nothing is appended, if neither is a sound joinable row.
bool merge_joinables(const RowView& a, const RowView& b, std::string* out);

}  // namespace syntropy
