#include "storage/engine/rocks/memtable/memtable_list.h"

#include <cassert>
#include <string_view>

namespace syntropy {
namespace {

using std::memory_order_acquire;
using std::memory_order_relaxed;
using std::memory_order_release;

constexpr uint32_t kLeafItems = 64;  // 16, 32 and 64 measured alike
constexpr uint32_t kFirstDirectoryItems = 128;

// So often a reader tries to find the index at rest.
constexpr int kAttempts = 4;

}  // namespace

// Items in their order, each with the head of its (first) key. The heads lie behind this object, and
// behind them the items.
template <typename Item>
class MemtableList::Sorted {
 public:
  static Sorted* make(MemtableMemory& memory, uint32_t capacity) {
    constexpr size_t kItemBytes = sizeof(std::atomic<uint64_t>) + sizeof(std::atomic<Item*>);
    auto* sorted = new (memory.allocate(sizeof(Sorted) + capacity * kItemBytes)) Sorted(capacity);
    for (uint32_t i = 0; i < capacity; ++i) {
      new (&sorted->head(i)) std::atomic<uint64_t>;
      new (&sorted->item(i)) std::atomic<Item*>;
    }
    return sorted;
  }

  uint32_t size() const { return size_.load(memory_order_acquire); }
  bool full() const { return size_.load(memory_order_relaxed) == capacity_; }
  uint64_t head_at(uint32_t i) const { return head(i).load(memory_order_acquire); }
  Item* at(uint32_t i) const { return item(i).load(memory_order_acquire); }

  void insert(uint32_t position, uint64_t head_of_item, Item* new_item) {
    assert(!full());
    const uint32_t size = size_.load(memory_order_relaxed);
    for (uint32_t i = size; i > position; --i) {
      item(i).store(item(i - 1).load(memory_order_relaxed), memory_order_release);
      head(i).store(head(i - 1).load(memory_order_relaxed), memory_order_release);
    }
    item(position).store(new_item, memory_order_release);
    head(position).store(head_of_item, memory_order_release);
    size_.store(size + 1, memory_order_release);
  }

  // Moves all items from `from` on to `other`, which is empty.
  void move_tail(uint32_t from, Sorted& other) {
    const uint32_t size = size_.load(memory_order_relaxed);
    for (uint32_t i = from; i < size; ++i) other.insert(i - from, head_at(i), at(i));
    size_.store(from, memory_order_release);
  }

  // How many items lie before `key`. Without branches that no processor could foresee.
  uint32_t count_before(const MemtableKey& key) const {
    const uint32_t size = this->size();
    uint32_t from = 0;
    for (uint32_t left = size; left > 0;) {
      const uint32_t half = (left + 1) / 2;
      from += half * static_cast<uint32_t>(head_at(from + half - 1) < key.head);
      left -= half;
    }
    const bool alike = from < size && head_at(from) == key.head;
    return alike ? count_before_among_alike(key, from, size) : from;
  }

 private:
  explicit Sorted(uint32_t capacity) : capacity_(capacity) {}

  // The items from `from` on may share their heads with `key`, so their entries decide. What
  // overwrites a key comes before all its older versions, and a read wants the newest.
  uint32_t count_before_among_alike(const MemtableKey& key, uint32_t from, uint32_t to) const {
    if (compare(first_entry(*at(from)), key) >= 0) return from;
    for (++from; from < to;) {
      const uint32_t middle = from + (to - from) / 2;
      const uint64_t head = head_at(middle);
      const bool before =
          head != key.head ? head < key.head : compare(first_entry(*at(middle)), key) < 0;
      (before ? from : to) = before ? middle + 1 : middle;
    }
    return from;
  }

  static const char* first_entry(const MemtableNode& node) { return node.entry(); }
  static const char* first_entry(const Sorted<MemtableNode>& leaf) { return leaf.at(0)->entry(); }

  std::atomic<uint64_t>& head(uint32_t i) const {
    return reinterpret_cast<std::atomic<uint64_t>*>(const_cast<Sorted*>(this) + 1)[i];
  }
  std::atomic<Item*>& item(uint32_t i) const {
    return reinterpret_cast<std::atomic<Item*>*>(&head(capacity_))[i];
  }

  const uint32_t capacity_;
  std::atomic<uint32_t> size_{0};
};

MemtableList::MemtableList(const std::shared_ptr<MemtablePool>& pool)
    : entries_(pool), index_(pool) {
  // An empty user key with the greatest tag: each key has a leaf and an entry before it.
  constexpr std::string_view kStart = "\x08\xff\xff\xff\xff\xff\xff\xff\xff";
  start_ = allocate(kStart.size());
  std::memcpy(start_->entry(), kStart.data(), kStart.size());
  Leaf* leaf = Leaf::make(index_, kLeafItems);
  leaf->insert(0, 0, start_);
  Directory* directory = Directory::make(index_, kFirstDirectoryItems);
  directory->insert(0, 0, leaf);
  directory_.store(directory, memory_order_release);
}

bool MemtableList::insert(MemtableNode* node) {
  const MemtableKey key = MemtableKey::of_entry(node->entry());
  Place place = find(key);
  const bool may_be_there = place.position < place.leaf->size()
                                ? place.leaf->head_at(place.position) == key.head
                                : place.next != nullptr;
  if (may_be_there && compare(place.next->entry(), key) == 0) return false;
  node->next.store(place.next, memory_order_relaxed);

  const uint64_t version = version_.load(memory_order_relaxed);
  version_.store(version + 1, memory_order_relaxed);
  place.previous->next.store(node, memory_order_release);
  Leaf* added = place.leaf->full() ? split(&place) : nullptr;
  place.leaf->insert(place.position, key.head, node);
  if (added != nullptr) add_leaf(place.leaf_number + 1, added);
  version_.store(version + 2, memory_order_release);
  return true;
}

// Exact for the writer. For others only if the version was even and stayed the same; else `previous`
// alone can be relied on: an entry before the key, and near it.
MemtableList::Place MemtableList::find(const MemtableKey& key) const {
  const Directory& directory = *directory_.load(memory_order_acquire);
  Place place{};
  place.leaf_number = directory.count_before(key) - 1;
  place.leaf = directory.at(place.leaf_number);
  place.position = place.leaf->count_before(key);
  place.previous = place.leaf->at(place.position - 1);
  place.next = place.position < place.leaf->size()
                   ? place.leaf->at(place.position)
                   : place.previous->next.load(memory_order_acquire);
  return place;
}

// The writer may have been put aside amid an insertion: nobody waits for it.
MemtableList::Neighbours MemtableList::neighbours(const MemtableKey& key) const {
  for (int attempt = 0; attempt < kAttempts; ++attempt) {
    const uint64_t version = version_.load(memory_order_acquire);
    const Place place = find(key);
    const bool at_rest = version % 2 == 0 && version_.load(memory_order_relaxed) == version;
    if (at_rest) return {unless_start(place.previous), place.next};
  }
  const MemtableNode* previous = find(key).previous;
  const MemtableNode* next = previous->next.load(memory_order_acquire);
  while (next != nullptr && compare(next->entry(), key) < 0) {
    previous = next;
    next = next->next.load(memory_order_acquire);
  }
  return {unless_start(previous), next};
}

bool MemtableList::contains(const MemtableKey& key) const {
  const MemtableNode* next = neighbours(key).next;
  return next != nullptr && compare(next->entry(), key) == 0;
}

const MemtableNode* MemtableList::last() const {
  const Directory& directory = *directory_.load(memory_order_acquire);
  const MemtableNode* node = directory.at(directory.size() - 1)->at(0);
  while (const MemtableNode* next = node->next.load(memory_order_acquire)) node = next;
  return unless_start(node);
}

uint64_t MemtableList::estimate_before(const MemtableKey& key) const {
  const Place place = find(key);
  return uint64_t{place.leaf_number} * (kLeafItems * 7 / 10) + place.position;
}

// Makes room in the full leaf of `place`, and lets it point to where the key then belongs. The caller
// adds the new leaf to the directory once its first entry, which stays the first, is there.
MemtableList::Leaf* MemtableList::split(Place* place) {
  Leaf* upper = Leaf::make(index_, kLeafItems);
  // Keys that ascend leave full leaves behind them.
  const uint32_t kept = place->position == kLeafItems ? kLeafItems : kLeafItems / 2;
  place->leaf->move_tail(kept, *upper);
  if (place->position > kept || kept == kLeafItems) {
    place->leaf = upper;
    place->position -= kept;
  }
  return upper;
}

void MemtableList::add_leaf(uint32_t number, Leaf* leaf) {
  Directory* directory = directory_.load(memory_order_relaxed);
  if (directory->full()) {
    // Readers may still be in the old one, which stays until the list goes.
    Directory* larger = Directory::make(index_, 2 * directory->size());
    for (uint32_t i = 0; i < directory->size(); ++i) {
      larger->insert(i, directory->head_at(i), directory->at(i));
    }
    directory_.store(larger, memory_order_release);
    directory = larger;
  }
  directory->insert(number, leaf->head_at(0), leaf);
}

}  // namespace syntropy
