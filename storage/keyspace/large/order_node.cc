#include "storage/keyspace/large/order_node.h"

#include <cassert>

#include "storage/base/compare_short.h"

namespace syntropy {

bool OrderNode::is_well_formed(std::string_view bytes) {
  constexpr size_t kLargestNode = 128;  // leaves room for a splice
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

size_t OrderNode::bytes_after(const Splice& splice) const {
  size_t bytes = 2 + (size_ - (splice.to - splice.from)) * sizeof(uint32_t) + entry_bytes() -
                 (begin(splice.to) - begin(splice.from));
  for (const Entry& entry : splice.added)
    bytes += sizeof(uint32_t) + entry.key.size() + entry.value.size() + 1;
  return bytes;
}

void OrderNode::write_spliced(const Splice& splice, ByteWriter* writer) const {
  const auto& [from, to, added] = splice;
  const size_t size = size_ - (to - from) + added.size();
  assert(from <= to && to <= size_ && size <= UINT8_MAX);
  ByteWriter out = *writer;  // a copy, which the compiler keeps in a register
  out.write_le<uint8_t>(level_);
  out.write_le<uint8_t>(static_cast<uint8_t>(size));
  out.write_bytes({ends_, from * sizeof(uint32_t)});
  size_t end = begin(from);
  for (const Entry& entry : added) {
    assert(entry.value.size() <= kMostValueBytes);
    end += entry.key.size() + entry.value.size() + 1;
    out.write_le<uint32_t>(static_cast<uint32_t>(end));
  }
  const auto shift = static_cast<uint32_t>(end - begin(to));
  const std::string_view moved(ends_ + to * sizeof(uint32_t), (size_ - to) * sizeof(uint32_t));
  for (size_t at = 0; at < moved.size(); at += sizeof(uint32_t))
    out.write_le<uint32_t>(load_le<uint32_t>(&moved[at]) + shift);
  out.write_bytes({entries_, begin(from)});
  for (const Entry& entry : added) {
    out.write_bytes(entry.key);
    out.write_bytes(entry.value);
    out.write_le<uint8_t>(static_cast<uint8_t>(entry.value.size()));
  }
  out.write_bytes({entries_ + begin(to), entry_bytes() - begin(to)});
  *writer = out;
}

}  // namespace syntropy
