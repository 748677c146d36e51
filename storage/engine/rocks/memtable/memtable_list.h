// MemtableList: the entries of a memtable in their order, quick to fill. A linked list of all of
// them, and above it an index of two levels that fits into the processor's cache. An insertion reads
// hardly more than the index, where a skip list reads an entry for each comparison, each elsewhere
// in memory.
//
//   directory   [head, leaf] [head, leaf] ...           by the first entry of each leaf
//   leaf        [head, entry] [head, entry] ... 64      head: MemtableKey::head
//   list        first -> entry -> entry -> entry -> ...
//
// Invariants
//   1. Entries never change, move or go before the list does.
//   2. The first entry of a leaf stays its first; one that is before all keys is the first of all.
//   3. What a reader finds in the index beside a head that is before its key, then or later, is
//      before its key as well: an item is moved before its head, and only towards greater places.
//
// So a reader whom the writer disturbs again and again takes the entry that the index gives, and
// goes on from there in the list: it never waits.
//
// Thread safety: one thread allocates and inserts; any number read meanwhile.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <new>

#include "storage/engine/rocks/memtable/memtable_key.h"
#include "storage/engine/rocks/memtable/memtable_memory.h"

namespace syntropy {

/// An entry: the link, and behind it the bytes that storage/engine/rocks/memtable/memtable_key.h describes.
struct MemtableNode {
  char* entry() { return reinterpret_cast<char*>(this + 1); }
  const char* entry() const { return reinterpret_cast<const char*>(this + 1); }

  std::atomic<MemtableNode*> next{nullptr};
};

class MemtableList {
 public:
  explicit MemtableList(const std::shared_ptr<MemtablePool>& pool);
  MemtableList(const MemtableList&) = delete;
  MemtableList& operator=(const MemtableList&) = delete;

  /// Room for an entry of so many bytes, to be written and then given to insert(), or left alone.
  MemtableNode* allocate(size_t bytes) {
    return new (entries_.allocate(sizeof(MemtableNode) + bytes)) MemtableNode;
  }
  /// False: this very key, tag included, is there already. Then nothing has changed.
  bool insert(MemtableNode* node);

  struct Neighbours {
    const MemtableNode* previous;  // the last entry before the key; null: none
    const MemtableNode* next;      // the first one that isn't; null: none
  };
  Neighbours neighbours(const MemtableKey& key) const;
  bool contains(const MemtableKey& key) const;

  /// Null when the list is empty.
  const MemtableNode* first() const { return start_->next.load(std::memory_order_acquire); }
  const MemtableNode* last() const;

  /// About how many entries lie before `key`: as if all leaves but its own were as full as
  /// random keys leave them, to seven tenths.
  uint64_t estimate_before(const MemtableKey& key) const;
  /// In bytes.
  size_t memory_used() const { return entries_.used() + index_.used(); }

 private:
  template <typename Item>
  class Sorted;
  using Leaf = Sorted<MemtableNode>;
  using Directory = Sorted<Leaf>;

  // Where a key is or belongs.
  struct Place {
    Leaf* leaf;
    uint32_t leaf_number;
    uint32_t position;       // in the leaf
    MemtableNode* previous;  // never null
    MemtableNode* next;      // null: none
  };

  Place find(const MemtableKey& key) const;
  Leaf* split(Place* place);
  void add_leaf(uint32_t number, Leaf* leaf);
  const MemtableNode* unless_start(const MemtableNode* node) const {
    return node == start_ ? nullptr : node;
  }

  MemtableMemory entries_;
  MemtableMemory index_;
  MemtableNode* start_;  // an entry before all keys
  std::atomic<Directory*> directory_{nullptr};
  std::atomic<uint64_t> version_{0};  // odd while the writer changes the index
};

}  // namespace syntropy
