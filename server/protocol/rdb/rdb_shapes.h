// How the values of each type lie in a dump, so that a reader can find their end without unpacking them.
// A shape is a text of these letters:
//
//   S  a string                       N  a string that packs many elements
//   L  a length                       I  a length that is the id of a module's type
//   4 8 G  so many bytes; G: 16       D  the text of a number behind its length
//   n{...}  a length, then so many times what is in the braces
//   M  parts of a module's value, each behind its kind, until a kind of 0
//   A  an array's head and elements   E  one of its elements
//
// Thread safety: pure functions.
// Source: as server/protocol/rdb/rdb_reader.h.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

namespace syntropy {

/// nullopt: the type is unknown, or nobody but its module can tell where it ends.
std::optional<std::string_view> rdb_shape_of(uint8_t type, bool valkey);

/// Where the brace closes that opens at `open`.
size_t rdb_shape_end(std::string_view shape, size_t open);

}  // namespace syntropy
