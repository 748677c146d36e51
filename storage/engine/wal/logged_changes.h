// LoggedChanges: the changes of one commit (log_format.h), decoded. It uses its memory again for the next one.
//
// Thread safety: one thread at a time.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "storage/engine/wal/log_format.h"
#include "storage/engine/wal/value_patch.h"

namespace syntropy {

struct LoggedChange {
  ChangeKind kind = ChangeKind::kPut;
  bool was_absent = false;      // of kPutNew: the writer knew that the store had no such key
  uint32_t number = 0;          // of the key in its segment; not set for a first change
  std::string_view key = {};    // only of a first change
  uint64_t hash = 0;            // of that key, as in RowBlock
  std::string_view value = {};  // of a put, or the chain of kChainNew
  Splices splices = {};         // of kPatch: of the key's value, or of its chain if it has one

  /// Whether it is the first change of its key in the segment. The key then gets the next number.
  bool is_first() const {
    return kind == ChangeKind::kPutNew || kind == ChangeKind::kEraseNew ||
           kind == ChangeKind::kChainNew;
  }
  bool erases() const { return kind == ChangeKind::kEraseNew || kind == ChangeKind::kErase; }
};

class LoggedChanges {
 public:
  /// `bytes`: LogCommit::changes. False if they are ill-formed.
  bool decode(std::string_view bytes);
  /// Of the last decode(). They point into its bytes, or into this object.
  std::span<const LoggedChange> all() const { return changes_; }

 private:
  bool decode_one(ByteReader* reader);

  std::string decompressed_;
  std::vector<LoggedChange> changes_;
  std::vector<Splice> splices_;      // of all patches
  std::vector<size_t> splice_ends_;  // of each patch, in splices_
};

}  // namespace syntropy
