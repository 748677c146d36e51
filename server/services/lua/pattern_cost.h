// The work that a pattern of Lua 5.1 takes on a text.
//
// Lua's matcher backtracks, and can't be interrupted: `a*a*a*a*a*a*a*a*b` takes hours on 100 bytes. So a
// call that might be slow is tried here first. The trial makes the same choices in the same order, keeps no
// result, and can be stopped. If it ends, Lua's own matcher ends as soon.
//
// Thread safety: pure functions.
// Source: the Lua 5.1 Reference Manual, section 5.4.1.
#pragma once

#include <cstdint>
#include <functional>
#include <string_view>

namespace syntropy::lua {

struct PatternSearch {
  std::string_view text;
  std::string_view pattern;  // without the '^' of an anchor; it ends at its first NUL, as in Lua
  size_t from = 0;           // in `text`, at most its size
  bool is_anchored = false;  // only `from` is tried
  uint64_t max_matches = 1;  // each further search begins where a match has ended
};

/// False: the search is quick, whatever the bytes of its text are.
bool may_be_slow(const PatternSearch& search);

/// Tries the search, and calls `pay` after every few thousand bytes that it has compared. Returns false
/// as soon as `pay` does. An ill-formed pattern ends the trial where Lua raises its error.
bool try_search(const PatternSearch& search, const std::function<bool(uint64_t bytes)>& pay);

}  // namespace syntropy::lua
