// PartSweeper: removes the parts of large values that were deleted, overwritten or have expired
// (storage/keyspace/large/parts.h). A site purges them by proof instead.
//
// It takes one slot at a time, in two passes:
//   1. The pages and nodes that a deleted value has left still name its parts. The sweeper looks these
//      up, so the cost doesn't depend on what else the slot holds.
//   2. If dead parts remain, it walks all parts of the slot. That happens if a new value at the key has
//      reused the pages.
// If much of the slot is dead, it begins with the walk, which reads the table files in their order.
// A walk begins with a seek in each of them. So one walk finds the parts for many commits, and leaves
// them in the row cache.
//
// Invariant: a part is removed only if it is found dead while the keyspace's lock is held exclusively.
//
// Thread safety: step() from one thread at a time, which may wait for the disk and doesn't hold the
// keyspace's lock. has_work() from any thread. One sweeper for a keyspace.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "storage/base/status.h"

namespace syntropy {

class Keyspace;
class Tick;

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
  enum class Pass : uint8_t {
    kNone,    // until a slot has a sweep record
    kByName,  // until all sweep records of the slot are done
    kByWalk,  // until the end of the slot
  };
  struct Batch {
    std::vector<std::string> row_keys;  // of parts that may be dead
    std::vector<std::string> finished;  // sweep records whose names have all been read
    size_t taken = 0;                   // of the row keys, by commits so far

    bool is_done() const { return taken == row_keys.size(); }
  };

  Result<bool> choose_slot(Tick& tick);
  Result<Batch> find_by_name();
  Status remove_some(Tick& tick);
  void end_pass();

  Keyspace& keyspace_;
  Pass pass_ = Pass::kNone;
  uint32_t slot_ = 0;        // with kNone, the first one to look at
  std::string next_;         // where the pass goes on: a sweep record, or a row key
  Batch found_;              // what the pass has found last, before `next_`
  uint64_t read_to_ = 0;     // the lowest page or node of `next_` that has been read
  bool needs_walk_ = false;  // the first pass has left dead parts in the slot
};

struct PartsInSlot {
  uint64_t listed = 0;
  bool may_have_dead = false;  // some parts are not listed, or their value has expired
};

/// How many parts belong to values, and so are not dead. Reads two records for each value that has parts.
/// `by_slot`, unless it is null, gets an entry for each slot that has parts which are not flushed.
Result<uint64_t> count_listed_parts(Keyspace& keyspace,
                                    std::map<uint16_t, PartsInSlot>* by_slot = nullptr);

}  // namespace syntropy
