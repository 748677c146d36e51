// A patch chain stands for a long value in the dirty set and in the log. It holds only the patches
// (value_patch.h) that make that value of an older one, its *base*. The tables have the base, or an
// older segment has it.
//
//   chain := run+
//   run   := 'B' base_bytes:varint base_check:u64 ('P' patch)*            (little-endian)
//
// `base_check` is the lower half of XXH3-128 of the base. So a run is applied only to its own base.
//
// The tables may be ahead of a chain, because a write-back is under way or was cut short. And after a
// failure of the log, a later run may repeat an earlier one and go beyond it. So a reader applies the
// *last* run whose base is its value, and goes on in the same way with the runs behind that one. If no
// run fits, the value has all the patches already, or a damaged file has lost the base.
//
// Thread safety: pure functions.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

namespace syntropy {

/// Appends a run without patches.
void begin_chain_run(std::string_view base, std::string* chain);
/// Appends an encoded patch to the last run.
void add_to_chain_run(std::string_view patch, std::string* chain);

/// Whether the bytes are a chain, each of whose patches lies within the value before it.
bool is_well_formed_chain(std::string_view chain);

// The chain must be well-formed.
/// Of its first run.
size_t chain_base_bytes(std::string_view chain);
/// False: no run fits, and the value stays as it is.
bool apply_chain(std::string_view chain, std::string* value);
/// Replaces the patches of the last run by one with the same effect. `outcome` is the value that the run makes. The
/// chain stays as it is if that patch would be no shorter, or would have more than ChangedRanges::kMaxRanges splices.
void fold_chain_run(std::string_view outcome, std::string* chain);

}  // namespace syntropy
