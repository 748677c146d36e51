#include "storage/keyspace/large/listing_batch.h"

#include <algorithm>

namespace syntropy {

void ListingBatch::gather(std::string_view name, const RowView& part, bool removes) {
  if (removes != removes_) apply();
  removes_ = removes;
  ends_.push_back(keys_.append(part.payload.substr(0, score_bytes_)).append(name).size());
  summary_.listed = removes ? summary_.listed - 1 : summary_.listed + 1;
}

std::string_view ListingBatch::key(size_t i) const {
  const size_t begin = i == 0 ? 0 : ends_[i - 1];
  return std::string_view(keys_).substr(begin, ends_[i] - begin);
}

void ListingBatch::apply() {
  if (ends_.empty()) return;
  // The directory counts them again.
  summary_.listed = removes_ ? summary_.listed + ends_.size() : summary_.listed - ends_.size();
  apply_to_directory();
  if (score_bytes_ != 0) apply_to_order();
  keys_.clear();
  ends_.clear();
}

void ListingBatch::apply_to_directory() {
  std::vector<std::string_view> names(ends_.size());
  for (size_t i = 0; i < names.size(); ++i) names[i] = key(i).substr(score_bytes_);
  if (names.size() >= 2 * summary_.pages) return directory_.rebuild(names, removes_);
  for (const std::string_view name : names)
    removes_ ? directory_.remove(name) : directory_.add(name);
}

void ListingBatch::apply_to_order() {
  std::vector<OrderNode::Entry> entries(ends_.size());
  for (size_t i = 0; i < entries.size(); ++i) entries[i].key = key(i);
  // A copy, a stored result and a range come in their order.
  if (!std::ranges::is_sorted(entries, {}, &OrderNode::Entry::key))
    std::ranges::sort(entries, {}, &OrderNode::Entry::key);
  removes_ ? order_.remove(entries) : order_.put(entries);
}

}  // namespace syntropy
