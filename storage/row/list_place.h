// Place: the name of a list's element. The list is its elements in the byte order of their places.
//
//   place := step+
//   step  := 02 stamp:u64 writer:u32 index:u32       right of all older steps           (big-endian)
//          | 01 and the same with all bits flipped   left of all older steps
//
// A push makes a place of one step, so it reads no neighbour, and pushes that two nodes made apart stand in
// the order of their time. No place is used twice: a pop on one node never takes what another has pushed.
// An insertion continues the path of a neighbour.
//
// Source: Weidner, Kleppmann: "The art of the Fugue", 2023 (positions as paths in a tree).
// Thread safety: pure functions.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "storage/row/version.h"

namespace syntropy {

enum class ListEnd : uint8_t { kLeft = 1, kRight = 2 };

inline constexpr size_t kStepBytes = 17;

/// `now` is newer than all steps of the list; `index` counts the elements of one command.
std::string place_step(ListEnd end, Version now, uint32_t index);
/// The same, behind what `*place` has.
void append_step(std::string* place, ListEnd end, Version now, uint32_t index);
/// place_step() into room for kStepBytes.
void write_step(ByteWriter* writer, ListEnd end, Version now, uint32_t index);

/// The shortest new place between two neighbours.
std::string place_between(std::string_view left, std::string_view right, Version now);

}  // namespace syntropy
