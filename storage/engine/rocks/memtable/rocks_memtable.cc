#include "storage/engine/rocks/memtable/rocks_memtable.h"

#include <algorithm>
#include <cassert>
#include <new>
#include <utility>

#include "storage/engine/rocks/memtable/memtable_list.h"

namespace syntropy {
namespace {

using rocksdb::MemTableRep;
using rocksdb::Slice;

MemtableKey key_of(const Slice& internal_key) {
  return MemtableKey::of_internal({internal_key.data(), internal_key.size()});
}

class Cursor : public MemTableRep::Iterator {
 public:
  explicit Cursor(const MemtableList& list) : list_(list) {}

  bool Valid() const override { return node_ != nullptr; }
  const char* key() const override { return node_->entry(); }

  void Next() override { move_to(node_->next.load(std::memory_order_acquire)); }
  void Prev() override { node_ = list_.neighbours(MemtableKey::of_entry(key())).previous; }
  void Seek(const Slice& internal_key, const char*) override {
    node_ = list_.neighbours(key_of(internal_key)).next;
  }
  void SeekForPrev(const Slice& internal_key, const char*) override {
    const MemtableKey target = key_of(internal_key);
    const MemtableList::Neighbours found = list_.neighbours(target);
    const bool exact = found.next != nullptr && compare(found.next->entry(), target) == 0;
    node_ = exact ? found.next : found.previous;
  }
  void SeekToFirst() override { move_to(list_.first()); }
  void SeekToLast() override { node_ = list_.last(); }

 private:
  // The entries lie anywhere in memory. The next one's key is fetched while this one is used; the rest
  // of this one, before its turn comes among the memtables that are flushed together.
  void move_to(const MemtableNode* node) {
    node_ = node;
    if (node == nullptr) return;
    const auto* const next =
        reinterpret_cast<const char*>(node->next.load(std::memory_order_relaxed));
    if (next != nullptr) {
      __builtin_prefetch(next);
      __builtin_prefetch(next + kCacheLineBytes);  // most keys end there
    }
    const std::string_view key = MemtableKey::field_at(node->entry());
    const std::string_view value = MemtableKey::field_at(key.data() + key.size());
    const char* end = value.data() + std::min(value.size(), kMostFetchedBytes);
    for (const char* line = value.data() + kCacheLineBytes; line < end; line += kCacheLineBytes) {
      __builtin_prefetch(line);
    }
  }

  static constexpr size_t kCacheLineBytes = 64;
  static constexpr size_t kMostFetchedBytes = 4096;

  const MemtableList& list_;
  const MemtableNode* node_ = nullptr;
};

// RocksDB wants some iterators in an Arena, which is no public class, and ends those without freeing
// them. So all live in blocks of the heap, of which each thread keeps one at hand.
class CursorMemory {
 public:
  static constexpr size_t kBytes = 64;

  static void* take() { return spare == nullptr ? ::operator new(kBytes) : spare.release(); }
  /// The block may still be written to until its thread takes or gives the next one.
  static void give(void* block) { spare.reset(block); }

 private:
  struct Free {
    void operator()(void* block) const { ::operator delete(block); }
  };
  static inline thread_local std::unique_ptr<void, Free> spare;
};

class HeapCursor final : public Cursor {
 public:
  HeapCursor(const MemtableList& list, bool in_arena) : Cursor(list), in_arena_(in_arena) {}
  ~HeapCursor() override {
    if (in_arena_) CursorMemory::give(this);
  }
  HeapCursor(const HeapCursor&) = delete;
  HeapCursor& operator=(const HeapCursor&) = delete;

  static void* operator new(size_t) {
    static_assert(sizeof(HeapCursor) <= CursorMemory::kBytes);
    return CursorMemory::take();
  }
  static void operator delete(void* block) { CursorMemory::give(block); }

 private:
  const bool in_arena_;
};

// What RocksDB looks up is in a LookupKey, which is no public class either: only MemTableRep::Get()
// can open it. That asks its table for an iterator and never deletes it (RocksDB 7.8.3). Here it gets
// one that lies in this object.
class Lookup final : public MemTableRep {
 public:
  explicit Lookup(const MemtableList& list) : MemTableRep(nullptr), list_(list) {}

  Iterator* GetIterator(rocksdb::Arena*) override { return new (memory_) StackCursor(list_); }
  void Insert(rocksdb::KeyHandle) override { assert(false); }
  bool Contains(const char*) const override { return false; }
  size_t ApproximateMemoryUsage() override { return 0; }

 private:
  struct StackCursor final : Cursor {
    using Cursor::Cursor;
    static void* operator new(size_t, void* memory) { return memory; }
    static void operator delete(void*) {}
  };

  const MemtableList& list_;
  alignas(StackCursor) char memory_[sizeof(StackCursor)];
};

class RocksMemtable final : public MemTableRep {
 public:
  RocksMemtable(rocksdb::Allocator* allocator, const std::shared_ptr<MemtablePool>& pool)
      : MemTableRep(allocator), list_(pool) {}

  rocksdb::KeyHandle Allocate(size_t bytes, char** buffer) override {
    MemtableNode* node = list_.allocate(bytes);
    *buffer = node->entry();
    return node;
  }
  void Insert(rocksdb::KeyHandle handle) override { (void)InsertKey(handle); }
  bool InsertKey(rocksdb::KeyHandle handle) override {
    return list_.insert(static_cast<MemtableNode*>(handle));
  }

  bool Contains(const char* entry) const override {
    return list_.contains(MemtableKey::of_entry(entry));
  }
  void Get(const rocksdb::LookupKey& key, void* argument,
           bool (*callback)(void*, const char*)) override {
    Lookup lookup(list_);
    lookup.MemTableRep::Get(key, argument, callback);
  }
  Iterator* GetIterator(rocksdb::Arena* arena) override {
    return new HeapCursor(list_, arena != nullptr);
  }

  uint64_t ApproximateNumEntries(const Slice& from, const Slice& to) override {
    const uint64_t before_from = list_.estimate_before(key_of(from));
    const uint64_t before_to = list_.estimate_before(key_of(to));
    return before_to - std::min(before_from, before_to);
  }
  size_t ApproximateMemoryUsage() override { return list_.memory_used(); }

 private:
  MemtableList list_;
};

class RocksMemtableFactory final : public rocksdb::MemTableRepFactory {
 public:
  explicit RocksMemtableFactory(size_t kept_bytes)
      : pool_(std::make_shared<MemtablePool>(kept_bytes)) {}

  const char* Name() const override { return "SyntropyMemtable"; }
  bool CanHandleDuplicatedKey() const override { return true; }

  using MemTableRepFactory::CreateMemTableRep;
  MemTableRep* CreateMemTableRep(const MemTableRep::KeyComparator&, rocksdb::Allocator* allocator,
                                 const rocksdb::SliceTransform*, rocksdb::Logger*) override {
    return new RocksMemtable(allocator, pool_);
  }

 private:
  const std::shared_ptr<MemtablePool> pool_;
};

}  // namespace

std::shared_ptr<rocksdb::MemTableRepFactory> rocks_memtable_factory(size_t kept_bytes) {
  return std::make_shared<RocksMemtableFactory>(kept_bytes);
}

}  // namespace syntropy
