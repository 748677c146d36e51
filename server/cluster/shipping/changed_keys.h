// Which keys the end of a log has changed, read from the log itself.
//
// Thread safety: it may wait for the disk. Nobody may truncate the log meanwhile.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>

#include "storage/base/status.h"
#include "storage/engine/commit_log.h"

namespace syntropy::shipping {

/// For each key, the Unix time in milliseconds of the last commit that has put or erased it.
using ChangedKeys = std::map<std::string, uint64_t, std::less<>>;

/// Of the commits from `offset` on. It holds no values, so its memory follows the keys.
/// kNotFound: the log doesn't reach back. Other errors are those of CommitCursor::next().
Result<ChangedKeys> keys_changed_from(CommitLog& log, uint64_t offset);

}  // namespace syntropy::shipping
