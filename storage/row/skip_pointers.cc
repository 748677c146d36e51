#include "storage/row/skip_pointers.h"

#include <algorithm>
#include <bit>
#include <cassert>

#include "storage/base/compare_short.h"
#include "storage/base/prefetch.h"
#include "storage/row/collection.h"

namespace syntropy {
namespace {

constexpr size_t kSkipPointers = 4;
constexpr size_t kSkipPointerBits = std::bit_width(SkipPointers::kMaxBytes);
constexpr size_t kEditsShift = kSkipPointers * kSkipPointerBits;
constexpr uint64_t kMaxCountedEdits = UINT64_MAX >> kEditsShift;
constexpr uint32_t kElementsPerEdit = 4;

// Where an offset among the elements lies after the splices of the elements. If its element is
// dropped, that is where the splice begins.
size_t moved_offset(size_t offset, size_t head_bytes, Splices splices) {
  size_t added = 0;
  size_t dropped = 0;
  for (const Splice& splice : splices) {
    const size_t begin = splice.offset - head_bytes;
    if (begin >= offset) break;
    if (begin + splice.dropped > offset) return begin + added - dropped;
    added += splice.added.size();
    dropped += splice.dropped;
  }
  return offset + added - dropped;
}

}  // namespace

SkipPointers::SkipPointers(std::string_view elements, uint32_t count) {
  assert(suits(elements, count));
  ElementReader reader(elements);
  reader.prefetch();
  ElementView element;
  for (size_t i = 0, passed = 0; i < kSkipPointers; ++i) {
    while (passed < (i + 1) * count / (kSkipPointers + 1) && reader.next(&element)) ++passed;
    number_ |= (elements.size() - reader.rest().size()) << (i * kSkipPointerBits);
  }
}

size_t SkipPointers::pointer(size_t i) const {
  return (number_ >> (i * kSkipPointerBits)) & kMaxBytes;
}

uint64_t SkipPointers::edits() const { return number_ >> kEditsShift; }

bool SkipPointers::is_worn(uint32_t count) const {
  return edits() >= std::min<uint64_t>(count / kElementsPerEdit, kMaxCountedEdits);
}

size_t SkipPointers::start_for(std::string_view elements, std::string_view name) const {
  if (number_ == 0) return 0;
  assert(pointer(kSkipPointers - 1) <= elements.size());
  for (size_t i = 0; i < kSkipPointers; ++i) prefetch_line(elements.data() + pointer(i));
  size_t start = 0;
  size_t end = elements.size();
  for (size_t i = 0; i < kSkipPointers; ++i) {
    ElementView element;
    if (!ElementReader(elements.substr(pointer(i))).next(&element) ||
        compare_short(element.name, name) > 0) {
      end = pointer(i);
      break;
    }
    start = pointer(i);
  }
  ElementReader(elements.substr(start, end - start)).prefetch();
  return start;
}

SkipPointers SkipPointers::after(Splices splices) const {
  if (number_ == 0) return {};
  const size_t head_bytes = splices.front().dropped;
  splices = splices.subspan(1);
  // A splice that keeps its size has mostly replaced an element by another of that name.
  const auto resizes = [](const Splice& splice) { return splice.added.size() != splice.dropped; };
  const auto new_edits = static_cast<uint64_t>(std::ranges::count_if(splices, resizes));
  uint64_t number = std::min(edits() + new_edits, kMaxCountedEdits) << kEditsShift;
  for (size_t i = 0; i < kSkipPointers; ++i) {
    const size_t moved = moved_offset(pointer(i), head_bytes, splices);
    if (moved > kMaxBytes) return {};
    number |= moved << (i * kSkipPointerBits);
  }
  return SkipPointers(number);
}

}  // namespace syntropy
