#include "storage/row/element_index.h"

#define XXH_INLINE_ALL
#include <xxhash.h>

#include <algorithm>
#include <cassert>

#include "storage/base/compare_short.h"
#include "storage/base/prefetch.h"
#include "storage/base/sectioned_search.h"

namespace syntropy {

char ElementIndex::fingerprint_of(std::string_view name) {
  return static_cast<char>(XXH3_64bits(name.data(), name.size()));
}

// Writes an index of `count` elements, from the first one on.
class ElementIndex::Writer {
 public:
  Writer(uint32_t count, Buffer* out) : index_(out->data()), count_(count) {}

  /// Adds encoded elements, which begin at `offset` among all.
  void add(std::string_view elements, size_t offset) {
    ElementReader reader(elements);
    size_t begin = offset;
    for (ElementView element; reader.next(&element); ++written_) {
      assert(written_ < count_);
      index_[written_] = fingerprint_of(element.name);
      store_le<uint16_t>(next_offset(), static_cast<uint16_t>(begin));
      near_ += begin < kNearBytes ? 1 : 0;
      begin = offset + elements.size() - reader.rest().size();
    }
  }

  /// Adds the elements of `old` from `first` on, before `end`. `shift` as in walk_edit().
  void copy(const ElementIndex& old, uint32_t first, uint32_t end, size_t shift) {
    const size_t count = end - first;
    if (count == 0) return;
    assert(written_ + count <= count_);
    std::copy_n(old.index_ + first, count, index_ + written_);
    const char* const offsets = old.offset_bytes(first);
    char* const moved = next_offset();
    if (shift == 0) {
      std::copy_n(offsets, count * sizeof(uint16_t), moved);
    } else {
      for (size_t at = 0; at < count * sizeof(uint16_t); at += sizeof(uint16_t))
        store_le<uint16_t>(moved + at,
                           static_cast<uint16_t>(load_le<uint16_t>(offsets + at) + shift));
    }
    written_ += count;
    if (old.offset(end - 1) + shift < kNearBytes) {
      near_ += count;
    } else if (old.offset(first) + shift < kNearBytes) {
      near_ += old.number_at(kNearBytes - shift, first) - first;
    }
  }

  std::string_view finish() const {
    assert(written_ == count_);
    store_le<uint16_t>(next_offset(), static_cast<uint16_t>(near_));
    return {index_, bytes_for(count_)};
  }

 private:
  char* next_offset() const { return index_ + count_ + written_ * sizeof(uint16_t); }

  char* const index_;
  const size_t count_;
  size_t written_ = 0;
  size_t near_ = 0;
};

std::string_view ElementIndex::build(std::string_view elements, uint32_t count, Buffer* out) {
  assert(suits(elements.size(), count));
  ElementReader(elements).prefetch();
  Writer writer(count, out);
  writer.add(elements, 0);
  return writer.finish();
}

ElementView ElementIndex::at(uint32_t number) const {
  ElementView element;
  ElementReader(elements_.substr(offset(number))).next(&element);
  return element;
}

void ElementIndex::prefetch(uint32_t number) const {
  const size_t begin = offset(number);
  const std::string_view element = elements_.substr(begin, offset(number + 1) - begin);
  ElementReader(element).prefetch();
  prefetch_line(&element.back());
}

// count() if there is none. GCC returns an optional number through memory, and the processor waits for it.
uint32_t ElementIndex::number_of(std::string_view name) const {
  const std::string_view fingerprints(index_, count_);
  const char wanted = fingerprint_of(name);
  // Among many elements several have the fingerprint. The waits for their memory overlap.
  if (count_ > UINT8_MAX)
    for_each_candidate(name, [](std::string_view element) { prefetch_line(element.data()); });
  for (size_t match = fingerprints.find(wanted); match < count_;
       match = fingerprints.find(wanted, match + 1)) {
    const auto number = static_cast<uint32_t>(match);
    prefetch(number);
    if (equal_short(at(number).name, name)) return number;
  }
  return count_;
}

uint32_t ElementIndex::lower_bound(std::string_view name) const {
  const std::optional<uint32_t> found = find(name);
  return found ? *found : search(name);
}

uint32_t ElementIndex::place_of_new(std::string_view name) const {
  if (compare_short(name, at(0).name) < 0) return 0;
  return compare_short(at(count_ - 1).name, name) < 0 ? count_ : search(name);
}

uint32_t ElementIndex::search(std::string_view name) const {
  return sectioned_search<6>(
      count_, [&](uint32_t number) { prefetch_line(elements_.data() + offset(number)); },
      [&](uint32_t number) { return compare_short(at(number).name, name) < 0; });
}

// The number of the first element from `from` on whose offset is not below `begin`; or count().
uint32_t ElementIndex::number_at(size_t begin, uint32_t from) const {
  // A queue changes at its ends.
  if (begin >= elements_.size()) return count_;
  if (offset(from) >= begin) return from;
  for (uint32_t end = count_; from < end;) {
    const uint32_t middle = from + (end - from) / 2;
    if (offset(middle) < begin) {
      from = middle + 1;
    } else {
      end = middle;
    }
  }
  return from;
}

// Whether the splice, at `begin` among the elements, replaces one element by one of its name and size.
bool ElementIndex::keeps_layout(size_t begin, const Splice& splice) const {
  if (splice.added.size() != splice.dropped) return false;
  ElementReader old_reader(elements_.substr(begin, splice.dropped));
  ElementReader new_reader(splice.added);
  ElementView old_element;
  ElementView new_element;
  return old_reader.next(&old_element) && new_reader.next(&new_element) &&
         old_reader.rest().empty() && new_reader.rest().empty() &&
         equal_short(old_element.name, new_element.name);
}

std::string_view ElementIndex::after(Splices splices, uint32_t count, Buffer* out) const {
  const size_t head_bytes = splices.front().dropped;
  const Splices of_elements = splices.subspan(1);
  const auto keeps = [&](const Splice& splice) {
    return keeps_layout(splice.offset - head_bytes, splice);
  };
  if (std::all_of(of_elements.begin(), of_elements.end(), keeps))
    return {index_, bytes_for(count_)};
  if (!suits(spliced_bytes(head_bytes + elements_.size(), of_elements) - head_bytes, count))
    return {};
  Writer writer(count, out);
  walk_edit(
      splices,
      [&](uint32_t first, uint32_t end, size_t shift) { writer.copy(*this, first, end, shift); },
      [&](std::string_view elements, size_t begin) { writer.add(elements, begin); });
  return writer.finish();
}

}  // namespace syntropy
