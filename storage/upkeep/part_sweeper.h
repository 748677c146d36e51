// PartSweeper: removes the parts of large values that were deleted, overwritten or have expired
// (storage/keyspace/large/parts.h). It works only in a store without peers; others purge by proof.
//
// Invariant: a part is removed only if it is found dead while the keyspace's lock is held exclusively.
//
// Thread safety: step() from one thread at a time, which may wait for the disk and doesn't hold the
// keyspace's lock. has_work() from any thread. One sweeper for a keyspace.
#pragma once

#include <cstdint>
#include <string>

#include "storage/base/status.h"

namespace syntropy {

class Keyspace;

class PartSweeper {
 public:
  /// `keyspace` must outlive this.
  explicit PartSweeper(Keyspace& keyspace) : keyspace_(keyspace) {}

  /// False: step() would do nothing.
  bool has_work() const;
  /// Removes some dead parts in one commit. True: call it again. Errors are those of reading and of
  /// Tick::commit(). The caller makes it durable.
  Result<bool> step();

 private:
  Keyspace& keyspace_;
  std::string swept_to_;  // where the next step goes on: a row key, or the end of a slot
};

/// How many parts belong to values, and so are not dead. Reads one record for each value that has parts.
Result<uint64_t> count_listed_parts(Keyspace& keyspace);

}  // namespace syntropy
