// Shorthand for tests that play leader and follower by hand.
#pragma once

#include <gtest/gtest.h>

#include <cstdint>
#include <string>

#include "storage/engine/commit_log.h"
#include "tests/storage/engine/logged_contents.h"

namespace syntropy::testing {

inline LogState state_of(Engine& engine) { return engine.log()->state(); }

/// The log from `begin` up to `end`. Any error fails the test.
inline std::string read_log(Engine& engine, uint64_t begin, uint64_t end) {
  std::string bytes;
  while (begin + bytes.size() < end) {
    const uint64_t offset = begin + bytes.size();
    const Result<CommitLog::Piece> piece =
        engine.log()->read(offset, end - offset, ReadTier::kDisk);
    if (!piece.ok() || piece->bytes.empty()) {
      ADD_FAILURE() << "offset " << offset << " cannot be read: " << piece.status().message();
      break;
    }
    bytes += piece->bytes;
  }
  return bytes;
}

/// Appends what `follower` lacks of the leader's log, and syncs it.
inline Status copy_log(Engine& leader, Engine& follower) {
  const Status appended =
      follower.log()->append(read_log(leader, state_of(follower).end, state_of(leader).end));
  return appended.ok() ? follower.sync() : appended;
}

/// Commits all of the follower's log, applies what is synced, and returns the records.
inline Contents commit_and_apply(Engine& follower) {
  follower.log()->set_committed(UINT64_MAX);
  Result<CommitLog::Applied> applied = follower.log()->apply(UINT64_MAX);
  while (applied.ok() && *applied != CommitLog::Applied::kAll && follower.flush().ok())
    applied = follower.log()->apply(UINT64_MAX);
  EXPECT_TRUE(applied.ok() && follower.health().ok()) << applied.status().message();
  return contents_of(follower);
}

}  // namespace syntropy::testing
