// Mending: puts right what a damaged disk has taken. That is single records, and the part records of a slot.
// The trees of sums say which these are (docs/internals/merkle.md).
//
// Errors are the engine's, unless a function names others. The caller makes the changes durable.
//
// Thread safety: any thread that may wait for the disk and doesn't hold the keyspace's lock.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "storage/base/status.h"

namespace syntropy {

class Keyspace;

/// Replaces `present`, which is what the disk has made of a row or an index record, by `value`, which is what
/// was written. For both, nullopt means none. This is no commit, because counts, log and trees account for
/// `value` already. So it works on a follower too, and only Engine::flush() makes it durable.
/// kUnavailable if the store no longer holds `present`, or the log has a change of it that is not written back.
Status mend_row(Keyspace& keyspace, const std::string& row_key,
                const std::optional<std::string>& present, std::optional<std::string_view> value);

/// On a writer: rebuilds the part records of a slot from its rows, in a commit.
Status settle_lost_parts(Keyspace& keyspace, uint16_t slot);

}  // namespace syntropy
