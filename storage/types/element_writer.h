// ElementWriter: takes a command's changes to one collection one by one, while the command still reads.
//
// In a tick that spools, they go to the spool at once (storage/keyspace/spool/spool_writer.h). In any
// other tick they are gathered, and finish() writes them. Either way, the command's readers are valid
// until then.
//
// Thread safety: as the tick.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "storage/keyspace/tick.h"
#include "storage/types/ordered_reader.h"

namespace syntropy {

class ElementWriter {
 public:
  struct Target {
    uint16_t db = 0;
    std::string_view key;  // must outlive the writer
    RowKind kind = RowKind::kHash;
    bool replaces = false;  // whatever is at the key. Otherwise that is of this kind, or absent
    uint64_t expires_at_ms = 0;  // if it replaces; as Tick::put()'s
  };

  ElementWriter(Tick& tick, const Target& target);

  // No name comes twice. False: the command will be run again or fail, so the caller may stop.
  bool put(std::string_view name, std::string_view value = {}) {
    return add({.name = name, .value = value});
  }
  /// Of an element that the collection has.
  bool remove(std::string_view name) { return add({name, ElementChange::What::kRemove, {}}); }
  bool add(const ElementChange& change);

  /// How many changes it has taken.
  uint64_t count() const { return count_; }
  /// A collection that is replaced by no elements is deleted.
  void finish();

 private:
  void write_gathered();

  Tick& tick_;
  Target target_;
  std::string gathered_;  // encoded as a chunk of a spool
  uint64_t count_ = 0;
};

/// Removes the elements at `ranks` from the ordered value that `elements` reads at the target. The
/// ranges ascend, and don't overlap. `others` are further changes, to names outside of them.
void remove_ranks(Tick& tick, const ElementWriter::Target& target, const OrderedReader& elements,
                  std::span<const RankRange> ranks, std::span<const ElementChange> others = {});

}  // namespace syntropy
