// DocumentWrites: the elements that changes of a stored JSON document amount to (storage/json/document_elements.h).
//
//   1. To set or delete a value, it removes the elements at and below the value's path, and writes one. A set also
//      writes the runs of its long values.
//   2. A whole increment changes the number's sum. An inserted item is an element, and so is the removal of an item
//      of a text.
//   3. At a linked site, a write within an item writes the item's kItem element again. So the item stays if
//      another site removes it meanwhile, as a member does.
//   4. A deletion below a contested path ends that contest, or another type could show. Any other write there is
//      the latest one, and is of the type that shows.
//
// All nodes are those of the document before the changes. The changes within a value come before its own, and a set or
// a deletion discards them. Work and memory are taken from the current RequestBudget.
//
// Invariant: a read afterwards gives exactly the changed document, whatever commits were merged before. While only
// a part of a commit has come, an item that it has written by rule 3 may be missing, or may show twice.
//
// Thread safety: as the tick, which has begun to write.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>

#include "storage/types/json/document_node.h"

namespace syntropy {

/// Writes a whole document, whatever was at the key. `expires_at_ms` as Tick::put()'s. It writes nothing if
/// the text exceeds the current RequestBudget.
void put_document(Tick& tick, uint16_t db, std::string_view key, const JsonValue& root,
                  uint64_t expires_at_ms);

class DocumentWrites {
 public:
  /// `table` has the document at the key. Both must outlive this. `max_bytes`: of all texts that are written.
  DocumentWrites(ElementTable& table, uint16_t db, std::string_view key, size_t max_bytes)
      : table_(table), db_(db), key_(key), room_bytes_(max_bytes) {}

  /// It reads nothing of the old document but the names of its elements.
  void set_root(const JsonValue& value);
  void set(DocumentNode& node, const JsonValue& value);
  /// Of a member or an item.
  void erase(DocumentNode& node);
  void add_to_sum(DocumentNode& number, int64_t delta);
  /// `index` is at most the array's size.
  void insert(DocumentNode& array, uint64_t index, const JsonArray& items);

  /// kInvalidArgument: a value is nested too deep or is too large, or the budget is exceeded.
  Status status() const { return budget_.is_exceeded() ? budget_.status() : status_; }
  /// Gives the elements to the tick, unless status() or the table has a failure. Call it once.
  void write();

 private:
  struct Write {
    ElementChange::What what = ElementChange::What::kPut;
    std::string value = {};
    int64_t delta = 0;
    bool is_unique = false;
  };

  void keep_enclosing_items(const DocumentNode& node);
  void end_enclosing_contests(const DocumentNode& node);
  void clear_path(std::string_view path, RankRange ranks);
  void remove_elements(RankRange ranks);
  void put_set(std::string_view path, HlcStamp born, SplitText text);
  SplitText stored_text_of(const JsonValue& value, size_t depth);
  void add(std::string name, Write write);

  ElementTable& table_;
  Tick& tick_ = table_.tick();
  const uint16_t db_;
  const std::string_view key_;
  size_t room_bytes_;
  RequestBudget& budget_ = RequestBudget::current();

  std::map<std::string, Write, std::less<>> writes_;   // by name
  std::set<std::string, std::less<>> ended_contests_;  // their paths
  bool replaces_collection_ = false;                   // then `writes_` has only the new elements
  Status status_;
};

}  // namespace syntropy
