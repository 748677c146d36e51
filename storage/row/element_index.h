// ElementIndex: where each element of a collection's row begins, and one byte of the hash of its name.
// A search reads the index and about one element. A walk through the row would mostly wait for memory.
//
//   index := fingerprint:u8*count offset:u16*count near:u16      in the order of the row      (little-endian)
//
// An offset has 17 bits, of which the lower 16 are kept. The first `near` offsets are below 2^16.
//
// An index is derived, and never stored or sent. The row's block keeps it (storage/keyspace/memo/row_memo.h).
// An edit makes the new row's index from the old one, without reading the other elements.
//
// Thread safety: a value.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string_view>

#include "storage/base/splices/splice.h"
#include "storage/row/collection.h"

namespace syntropy {

class ElementIndex {
 public:
  // Of a row's elements. A shorter row is walked quickly enough.
  static constexpr size_t kMinBytes = 2048;
  static constexpr size_t kMaxBytes = size_t{128} << 10;
  static constexpr uint32_t kMinElements = 16;
  static constexpr uint32_t kMaxElements = 1024;
  static constexpr size_t kBytesPerElement = 3;
  static constexpr size_t kNearBytes = size_t{1} << 16;
  using Buffer = std::array<char, kMaxElements * kBytesPerElement + sizeof(uint16_t)>;

  /// The size of an index of `count` elements.
  static constexpr size_t bytes_for(size_t count) {
    return count * kBytesPerElement + sizeof(uint16_t);
  }
  /// Whether `count` elements, tombstones included, of so many bytes get an index.
  static bool suits(size_t bytes, uint32_t count) {
    return bytes >= kMinBytes && bytes <= kMaxBytes && count >= kMinElements &&
           count <= kMaxElements;
  }
  /// Writes the index of the `count` elements of a checked row that suits(), and returns it.
  static std::string_view build(std::string_view elements, uint32_t count, Buffer* out);

  /// No index. Only the conversion to bool may be used.
  ElementIndex() = default;
  /// `index` is from build() or after(), for these elements. Both must outlive this.
  ElementIndex(std::string_view elements, std::string_view index)
      : elements_(elements),
        index_(index.data()),
        count_(static_cast<uint32_t>(index.size() / kBytesPerElement)),
        // Only a long row pays for this read.
        near_(elements.size() > kNearBytes ? load_le<uint16_t>(offset_bytes(count_)) : count_) {}

  explicit operator bool() const { return count_ != 0; }
  uint32_t count() const { return count_; }

  // Elements are numbered from 0 on, in the order of the row.
  /// The number of the element with that name, which may be a tombstone. nullopt: there is none.
  std::optional<uint32_t> find(std::string_view name) const {
    const uint32_t number = number_of(name);
    return number != count_ ? std::optional(number) : std::nullopt;
  }
  /// The number of the first element whose name is not below `name`; count() if there is none.
  uint32_t lower_bound(std::string_view name) const;
  /// The same for a name that no element has. It is quickest at the two ends, where a list grows.
  uint32_t place_of_new(std::string_view name) const;
  /// Where an element begins among the elements. For count(), that is their end.
  size_t offset(uint32_t number) const {
    if (number == count_) return elements_.size();
    return load_le<uint16_t>(offset_bytes(number)) + (number < near_ ? 0 : kNearBytes);
  }
  ElementView at(uint32_t number) const;
  /// Asks the processor for all of an element.
  void prefetch(uint32_t number) const;
  /// Shows `visit` the encoded elements that may have that name. Reads only the index.
  template <typename Visit>
  void for_each_candidate(std::string_view name, Visit visit) const;

  /// The index of the row after an edit: the bytes of this one, or new ones in `out`. Empty: the new row
  /// doesn't suit. The splices are those of a RowTaker (collection_edit.h), and leave `count` elements.
  std::string_view after(Splices splices, uint32_t count, Buffer* out) const;
  /// Goes through the row after such an edit, from its first element on.
  /// `kept(first, end, shift)`: the old elements with these numbers follow, and may be none. Their
  /// offsets grow by `shift`, which wraps around if they move to the front.
  /// `added(elements, begin)`: these encoded elements follow, at that new offset, and may be none.
  template <typename Kept, typename Added>
  void walk_edit(Splices splices, Kept kept, Added added) const;

 private:
  class Writer;

  static char fingerprint_of(std::string_view name);
  const char* offset_bytes(uint32_t number) const {
    return index_ + count_ + number * sizeof(uint16_t);
  }
  uint32_t number_of(std::string_view name) const;
  uint32_t number_at(size_t begin, uint32_t from) const;
  bool keeps_layout(size_t begin, const Splice& splice) const;
  uint32_t search(std::string_view name) const;

  std::string_view elements_;
  const char* index_ = nullptr;
  uint32_t count_ = 0;
  uint32_t near_ = 0;
};

template <typename Visit>
void ElementIndex::for_each_candidate(std::string_view name, Visit visit) const {
  const std::string_view fingerprints(index_, count_);
  const char wanted = fingerprint_of(name);
  for (size_t match = fingerprints.find(wanted); match < count_;
       match = fingerprints.find(wanted, match + 1)) {
    const auto number = static_cast<uint32_t>(match);
    visit(elements_.substr(offset(number), offset(number + 1) - offset(number)));
  }
}

template <typename Kept, typename Added>
void ElementIndex::walk_edit(Splices splices, Kept kept, Added added) const {
  const size_t head_bytes = splices.front().dropped;
  uint32_t next = 0;  // the first old element that is neither kept nor dropped yet
  size_t shift = 0;
  for (const Splice& splice : splices.subspan(1)) {
    const size_t begin = splice.offset - head_bytes;
    const uint32_t end = number_at(begin, next);
    kept(next, end, shift);
    added(splice.added, begin + shift);
    next = end;
    while (offset(next) < begin + splice.dropped) ++next;
    shift += splice.added.size() - splice.dropped;
  }
  kept(next, count_, shift);
}

}  // namespace syntropy
