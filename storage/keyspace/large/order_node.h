// OrderNode: a node of an OrderIndex, as a view of its bytes.
//
//   node  := level:u8 size:u8 end:u32*size entry*size      level 0: a leaf              (little-endian)
//   entry := key value value_bytes:u8                      `end`: where it ends among the entries
//
// Keys ascend. Above the leaves a value is `child:u32 count:u64`, and a key is a lower bound of the
// child's keys. The key of the first child is not looked at.
//
// Thread safety: a value.
#pragma once

#include <array>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "storage/base/coding.h"
#include "storage/base/splices/splice.h"

namespace syntropy {

class OrderNode {
 public:
  static constexpr size_t kMostValueBytes = UINT8_MAX;
  static constexpr size_t kChildBytes = 12;

  /// Without entries.
  explicit OrderNode(uint8_t level = 0) : level_(level) {}
  /// `bytes` are well-formed, and must outlive this.
  explicit OrderNode(std::string_view bytes)
      : level_(static_cast<uint8_t>(bytes[0])),
        size_(static_cast<uint8_t>(bytes[1])),
        ends_(bytes.data() + 2),
        entries_(ends_ + size_ * sizeof(uint32_t)) {}
  /// Whether the bytes are a node with entries that is safe to read.
  static bool is_well_formed(std::string_view bytes);

  uint8_t level() const { return level_; }
  size_t size() const { return size_; }
  size_t entry_bytes() const { return begin(size_); }

  std::string_view value(size_t i) const {
    const char* const last = entries_ + begin(i + 1) - 1;
    return {last - static_cast<uint8_t>(*last), last};
  }
  std::string_view key(size_t i) const { return {entries_ + begin(i), value(i).data()}; }

  struct Child {
    uint32_t number = 0;
    uint64_t count = 0;  // of the keys below it
  };
  Child child(size_t i) const {
    const char* const at = child_bytes(i);
    return {load_le<uint32_t>(at), load_le<uint64_t>(at + sizeof(uint32_t))};
  }
  const char* child_bytes(size_t i) const { return entries_ + begin(i + 1) - 1 - kChildBytes; }
  static void store_child(char* at, Child child) {
    store_le<uint32_t>(at, child.number);
    store_le<uint64_t>(at + sizeof(uint32_t), child.count);
  }
  static std::string child_value(Child child);

  /// In a leaf, the first entry that isn't below `key`; else the child in which `key` belongs.
  size_t search(std::string_view key) const;
  /// The same, quicker if that is the first or last place, as in a queue.
  size_t search_ends_first(std::string_view key) const;
  /// The keys in the leaves before entry `i`.
  uint64_t count_before(size_t i) const;

  struct Entry {
    std::string_view key;
    std::string_view value;
  };
  /// The entries from `from` on, before `to`, give way to `added`.
  struct Edit {
    size_t from = 0;
    size_t to = 0;
    std::span<const Entry> added = {};
  };
  /// How long the node is after that.
  size_t bytes_after(const Edit& edit) const;
  /// Writes that node.
  void write_edited(const Edit& edit, ByteWriter* writer) const;
  /// The same as splices of this node's bytes. The first one begins at 0, and adds what `writer` gets
  /// first. `writer` has room for added_bytes().
  std::array<Splice, 3> splices_of(const Edit& edit, ByteWriter writer) const;
  size_t added_bytes(const Edit& edit) const;

 private:
  void write_size(const Edit& edit, ByteWriter* out) const;
  void write_ends(const Edit& edit, ByteWriter* writer) const;
  static void write_added(const Edit& edit, ByteWriter* out);
  size_t begin(size_t i) const {
    return i == 0 ? 0 : load_le<uint32_t>(ends_ + (i - 1) * sizeof(uint32_t));
  }

  uint8_t level_ = 0;
  size_t size_ = 0;
  const char* ends_ = "";
  const char* entries_ = "";
};

}  // namespace syntropy
