#include "storage/keyspace/order_node.h"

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

uint64_t OrderNode::count_before(size_t i) const {
  if (level_ == 0) return i;
  uint64_t count = 0;
  while (i > 0) count += child(--i).count;
  return count;
}

void OrderNode::splice(size_t from, size_t to, std::initializer_list<Entry> added,
                       std::string* out) const {
  const size_t size = size_ - (to - from) + added.size();
  assert(from <= to && to <= size_ && size <= UINT8_MAX);
  out->push_back(static_cast<char>(level_));
  out->push_back(static_cast<char>(size));
  out->append(ends_, from * sizeof(uint32_t));
  size_t end = begin(from);
  for (const Entry& entry : added) {
    assert(entry.value.size() <= kMostValueBytes);
    end += entry.key.size() + entry.value.size() + 1;
    put_fixed32_le(out, static_cast<uint32_t>(end));
  }
  const size_t moved = (size_ - to) * sizeof(uint32_t);
  const auto shift = static_cast<uint32_t>(end - begin(to));
  out->append(ends_ + to * sizeof(uint32_t), moved);
  char* const last = out->data() + out->size();
  for (char* at = last - moved; at != last; at += sizeof(uint32_t))
    store_le<uint32_t>(at, load_le<uint32_t>(at) + shift);
  out->append(entries_, begin(from));
  for (const Entry& entry : added)
    out->append(entry.key).append(entry.value).push_back(static_cast<char>(entry.value.size()));
  out->append(entries_ + begin(to), entry_bytes() - begin(to));
}

}  // namespace syntropy
