#include "storage/base/splices/changed_ranges.h"

#include <algorithm>
#include <span>

namespace syntropy {

bool ChangedRanges::add(Splices splices) {
  // From the last, so that none moves the bytes of those that are still to come.
  return std::all_of(splices.rbegin(), splices.rend(),
                     [this](const Splice& splice) { return add(splice); });
}

// One range takes the place of those that the splice touches. A shift is what an offset in the changed
// value has more than in the original. It wraps around if the value has shrunk.
bool ChangedRanges::add(const Splice& splice) {
  auto begin = static_cast<uint32_t>(splice.offset);
  auto end = static_cast<uint32_t>(splice.offset + splice.dropped);
  uint32_t shift_before = 0;
  Range* const all_end = ranges_.data() + size_;
  Range* first = ranges_.data();
  for (; first != all_end && first->offset + shift_before + first->added < begin; ++first)
    shift_before += first->added - first->dropped;

  uint32_t shift_after = shift_before;
  Range* last = first;
  for (; last != all_end && last->offset + shift_after <= end; ++last) {
    begin = std::min(begin, last->offset + shift_after);
    end = std::max(end, last->offset + shift_after + last->added);
    shift_after += last->added - last->dropped;
  }

  if (first == last) {
    if (size_ == kMaxRanges) return false;
    std::copy_backward(first, all_end, all_end + 1);
  } else if (first + 1 != last) {
    std::copy(last, all_end, first + 1);
  }
  size_ = size_ + 1 - static_cast<size_t>(last - first);
  const uint32_t offset = begin - shift_before;
  *first = {offset, end - shift_after - offset,
            static_cast<uint32_t>(end - begin - splice.dropped + splice.added.size())};
  return true;
}

Splices ChangedRanges::splices_to(std::string_view changed, Buffer* buffer) const {
  uint32_t shift = 0;
  for (size_t i = 0; i < size_; ++i) {
    const Range& range = ranges_[i];
    (*buffer)[i] = {range.offset, range.dropped, changed.substr(range.offset + shift, range.added)};
    shift += range.added - range.dropped;
  }
  return std::span(*buffer).first(size_);
}

}  // namespace syntropy
