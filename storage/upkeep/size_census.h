// SizeCensus: fills the keyspace's SizeLedger from its rows, while others write. Each step reads some
// slots from a snapshot, without the lock.
//
// Thread safety: one thread at a time, which doesn't hold the keyspace's lock. One census for a keyspace.
#pragma once

#include <cstdint>
#include <memory>

#include "storage/base/status.h"

namespace syntropy {

class Keyspace;

class SizeCensus {
 public:
  /// `keyspace` must outlive this.
  explicit SizeCensus(Keyspace& keyspace);
  ~SizeCensus();

  /// Reads at most `rows` rows from the disk. True: call it again. After an error, which is the engine's,
  /// the next call starts from the first slot.
  Result<bool> advance(uint64_t rows);

 private:
  class OpenStep;

  Keyspace& keyspace_;
  std::unique_ptr<OpenStep> open_;  // null between steps
};

}  // namespace syntropy
