// Mending: puts right what a damaged disk has taken. That is single rows, and what rows that are lost for
// good have left in the expiry index, the part records and the counts. The trees of sums say which rows
// these are (docs/internals/merkle.md).
//
// Errors are the engine's, unless a function names others. The caller makes the changes durable.
//
// Thread safety: any thread that may wait for the disk and doesn't hold the keyspace's lock.
#pragma once

#include <cstdint>
#include <functional>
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

/// A replica may replace or purge a row that it can't read (TickRows::load()), which leaves the row's
/// record in the expiry index. Removes such records where `was_lost`, and recounts the expiring keys.
/// Reads the whole index.
Status settle_lost_expiries(Keyspace& keyspace,
                            const std::function<bool(std::string_view row_key)>& was_lost);

/// Rebuilds the part records of a slot from its rows.
Status settle_lost_parts(Keyspace& keyspace, uint16_t slot);

/// Corrects the number of keys of each database. Reads all rows, while writes go on.
Status recount_keys(Keyspace& keyspace);

}  // namespace syntropy
