// DirtyEntry: a key that was changed since the last checkpoint, and its value. It also keeps the older
// values that open snapshots see.
//
// Thread safety: the key never changes. DirtySet (dirty_set.h) says who may touch the rest.
#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <string_view>

#include "storage/base/row_block.h"

namespace syntropy {

struct DirtyVersion {
  RowRef row = {};             // empty: the key is erased
  uint64_t sequence : 63 = 0;  // of the commit that put `row` here; 0: that is still under way
  uint64_t is_chain : 1 = 0;   // the value of `row` is a patch chain (patch_chain.h)
  std::unique_ptr<DirtyVersion> older = {};
};

/// The bytes of the key lie right behind it.
struct DirtyEntry {
  DirtyVersion newest = {};
  uint32_t key_bytes = 0;
  uint32_t number : 30 = 0;     // by which the log's segment names the key
  uint32_t was_absent : 1 = 0;  // the store had no such key when the entry was made
  uint32_t is_staged : 1 = 0;   // the commit that is under way has changed it

  std::string_view key() const { return {reinterpret_cast<const char*>(this + 1), key_bytes}; }

  /// The commit that has last changed it, also in place. For the writer.
  uint64_t changed_at() const {
    return std::max<uint64_t>(newest.sequence, newest.row ? newest.row->log_sequence() : 0);
  }

  /// What a reader sees after the commit `sequence`. Null: the key was not dirty then.
  const DirtyVersion* at(uint64_t sequence) const {
    if (newest.sequence == 0) return nullptr;
    const DirtyVersion* version = &newest;
    while (version != nullptr && version->sequence > sequence) version = version->older.get();
    return version;
  }
};

}  // namespace syntropy
