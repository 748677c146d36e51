// CopySource: the collection that a spool copies, in the snapshot from which it was read. While the spool
// is pending, the copy is incomplete, but it has the same contents. So a read of the copy can be
// answered from its source (LongCommand::read_copy_source()).
//
// It is only in the memory of the node that ran the command.
//
// Thread safety: it doesn't change once it is in the SpoolTable.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "storage/base/hlc.h"
#include "storage/engine/engine.h"

namespace syntropy {

struct CopySource {
  std::shared_ptr<const EngineSnapshot> snapshot;
  uint16_t physical_db = 0;
  HlcStamp flush_stamp = 0;  // of that database, in the snapshot
  std::string key;
  /// The head of the copy, as its spool's commit wrote it. Every change of a value changes its head.
  std::string copy_head = {};
  bool has_other_expiry = false;  // the copy has got one, and the source has none
};

}  // namespace syntropy
