#include "storage/keyspace/large/order_node.h"

#include <cassert>

#include "storage/base/compare_short.h"

namespace syntropy {

bool OrderNode::is_well_formed(std::string_view bytes) {
  constexpr size_t kLargestNode = 128;  // leaves room for an edit
  const size_t size = bytes.size() < 2 ? 0 : static_cast<uint8_t>(bytes[1]);
  const size_t header = 2 + size * sizeof(uint32_t);
  if (size == 0 || size > kLargestNode || bytes.size() < header) return false;
  const OrderNode node(bytes);
  for (size_t i = 0; i < size; ++i) {
    const size_t end = node.begin(i + 1);
    if (end <= node.begin(i) || header + end > bytes.size()) return false;
    const size_t value_bytes = static_cast<uint8_t>(bytes[header + end - 1]);
    if (value_bytes >= end - node.begin(i) || (node.level_ != 0 && value_bytes != kChildBytes))
      return false;
  }
  return header + node.entry_bytes() == bytes.size();
}

std::string OrderNode::child_value(Child child) {
  std::string value(kChildBytes, '\0');
  store_child(value.data(), child);
  return value;
}

size_t OrderNode::search(std::string_view key) const {
  const bool is_leaf = level_ == 0;
  size_t low = is_leaf ? 0 : 1;
  for (size_t high = size_; low < high;) {
    const size_t middle = (low + high) / 2;
    const int order = compare_short(this->key(middle), key);
    if (order < 0 || (order == 0 && !is_leaf)) {
      low = middle + 1;
    } else {
      high = middle;
    }
  }
  return is_leaf ? low : low - 1;
}

size_t OrderNode::search_ends_first(std::string_view key) const {
  if (size_ < 2) return search(key);
  const bool is_leaf = level_ == 0;
  if (compare_short(key, this->key(size_ - 1)) > 0) return is_leaf ? size_ : size_ - 1;
  const bool is_first =
      is_leaf ? compare_short(key, this->key(0)) <= 0 : compare_short(key, this->key(1)) < 0;
  return is_first ? 0 : search(key);
}

uint64_t OrderNode::count_before(size_t i) const {
  if (level_ == 0) return i;
  uint64_t count = 0;
  while (i > 0) count += child(--i).count;
  return count;
}

size_t OrderNode::added_bytes(const Edit& edit) const {
  size_t bytes = 2 + (size_ - edit.to) * sizeof(uint32_t);
  for (const Entry& entry : edit.added)
    bytes += sizeof(uint32_t) + entry.key.size() + entry.value.size() + 1;
  return bytes;
}

size_t OrderNode::bytes_after(const Edit& edit) const {
  return added_bytes(edit) + edit.from * sizeof(uint32_t) + entry_bytes() -
         (begin(edit.to) - begin(edit.from));
}

void OrderNode::write_size(const Edit& edit, ByteWriter* out) const {
  const size_t size = size_ - (edit.to - edit.from) + edit.added.size();
  assert(edit.from <= edit.to && edit.to <= size_ && size <= UINT8_MAX);
  out->write_le<uint8_t>(level_);
  out->write_le<uint8_t>(static_cast<uint8_t>(size));
}

// Those from `edit.from` on.
void OrderNode::write_ends(const Edit& edit, ByteWriter* writer) const {
  ByteWriter out = *writer;  // a copy, which the compiler keeps in a register
  size_t end = begin(edit.from);
  for (const Entry& entry : edit.added) {
    assert(entry.value.size() <= kMostValueBytes);
    end += entry.key.size() + entry.value.size() + 1;
    out.write_le<uint32_t>(static_cast<uint32_t>(end));
  }
  const auto shift = static_cast<uint32_t>(end - begin(edit.to));
  const std::string_view moved(ends_ + edit.to * sizeof(uint32_t),
                               (size_ - edit.to) * sizeof(uint32_t));
  for (size_t at = 0; at < moved.size(); at += sizeof(uint32_t))
    out.write_le<uint32_t>(load_le<uint32_t>(&moved[at]) + shift);
  *writer = out;
}

void OrderNode::write_added(const Edit& edit, ByteWriter* out) {
  for (const Entry& entry : edit.added) {
    out->write_bytes(entry.key);
    out->write_bytes(entry.value);
    out->write_le<uint8_t>(static_cast<uint8_t>(entry.value.size()));
  }
}

void OrderNode::write_edited(const Edit& edit, ByteWriter* writer) const {
  write_size(edit, writer);
  writer->write_bytes({ends_, edit.from * sizeof(uint32_t)});
  write_ends(edit, writer);
  writer->write_bytes({entries_, begin(edit.from)});
  write_added(edit, writer);
  writer->write_bytes({entries_ + begin(edit.to), entry_bytes() - begin(edit.to)});
}

std::array<Splice, 3> OrderNode::splices_of(const Edit& edit, ByteWriter writer) const {
  const char* const size = writer.end();
  write_size(edit, &writer);
  const char* const ends = writer.end();
  write_ends(edit, &writer);
  const char* const added = writer.end();
  write_added(edit, &writer);
  const size_t ends_offset = 2 + edit.from * sizeof(uint32_t);
  const size_t entries_offset = 2 + size_ * sizeof(uint32_t);
  return {{{0, 2, {size, ends}},
           {ends_offset, entries_offset - ends_offset, {ends, added}},
           {entries_offset + begin(edit.from),
            begin(edit.to) - begin(edit.from),
            {added, writer.end()}}}};
}

}  // namespace syntropy
