// ChangeRecord: what a commit does to each key, down to the elements, whatever layout the value has.
//
// It lists results, and not commands: a key's new first row or head, and the rows of each element before
// and after. So a reader needs no rule of the writer's, such as whether dead elements are kept, and
// commands, merges and a primary's log all look the same. Events and the feed for Redis replicas read
// it by key. A site's log and the archive read it by row, through row_patcher.h.
//
// An edit of a long row has left its splices (overlay.h), and only these are read. A row that was
// written whole is compared with its base.
//
// Thread safety: as the commit. A record is made after Overlay::join_splices(), and must be gone before
// the batch is written, because the engine changes rows in place.
#pragma once

#include <cstdint>
#include <map>
#include <string_view>
#include <utility>
#include <vector>

#include "storage/keyspace/tick_store.h"
#include "storage/row/collection.h"

namespace syntropy {

/// The first bytes of an encoded row that may be a partial block. Of a collection they hold the whole head.
std::string_view beginning_of(const RowBlock& row);

/// Appends the elements in which two rows differ, in the order of their names. Both rows are checked
/// collections of one kind. If `row` is partial, it splices `base`. The result points into both blocks.
void list_changed_elements(const RowBlock& base, const RowBlock& row,
                           std::vector<ElementPair>* out);

/// What a commit writes of one key.
struct WrittenKey {
  uint16_t db = 0;  // physical
  std::string_view key;
  const Overlay::Entry* first_row = nullptr;      // null: the commit doesn't write it
  const RowBlock* block = nullptr;                // the new first row, maybe partial; null: none
  std::vector<const Overlay::Entry*> parts = {};  // in the order in which they were first written
  bool has_expired = false;                       // or is back, because the clock was wrong
};

/// An element or a piece. Its rows may be dead. Of a piece, `after` may have only the first bytes.
struct WrittenElement : ElementPair {
  RowKind owner = RowKind::kTombstone;  // the kind of the value that it belongs to
  bool is_part = false;                 // false: it is or was in the first row
};

class ChangeRecord {
 public:
  /// What became of the value that a key had before the commit.
  enum class OldValue : uint8_t {
    kContinues,
    kGone,  // it was dead, or the reader doesn't have it: the elements of its row count as absent
  };

  /// `store` must outlive this. Views stay valid if somebody makes a row whole.
  explicit ChangeRecord(TickStore& store);

  /// In the order in which they were first written, and then those that have only expired.
  const std::vector<WrittenKey>& keys() const { return keys_; }
  /// The key's parts that are written, and then the elements of its first row that differ. An element
  /// that moves from the row into a part is listed once, and may be the same before and after.
  std::vector<WrittenElement> elements_of(const WrittenKey& key, OldValue old_value);

 private:
  WrittenKey& key_of(std::string_view row_key);
  std::vector<ElementPair> elements_in_row(const WrittenKey& key, OldValue old_value);

  std::vector<WrittenKey> keys_;
  std::map<std::pair<uint16_t, std::string_view>, size_t> places_;  // in keys_
  std::vector<RowRef> held_;  // blocks that views point into, and that the overlay may not keep
};

}  // namespace syntropy
