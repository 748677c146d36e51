#include "storage/engine/wal/value_patch.h"

#include <algorithm>
#include <bit>
#include <cstdint>
#include <cstring>

#include "storage/base/splices/equal_bytes.h"

namespace syntropy {
namespace {

constexpr size_t kWordBytes = sizeof(uint64_t);
constexpr size_t kMaxSpliceOverhead = 3 * kMaxVarint64Bytes;
constexpr uint64_t kSpliceIsLast = 1;
constexpr uint64_t kSpliceResizes = 2;
constexpr int kSpliceFlagBits = 2;

// The elements of a collection have many bytes in common. So in a long value a word that is equal
// says little about where the two values run in step again.
constexpr size_t kLongRestBytes = 512;
constexpr size_t kLongMatchBytes = 32;
// In values of one size up to here, bytes that have moved are not looked for.
constexpr size_t kMaxInStepBytes = 256;
// A thorough search looks so far ahead in the old value.
constexpr size_t kSearchWindowBytes = 4096;

// A stretch in which the values differ.
struct Difference {
  size_t dropped = 0;  // bytes of the old value
  size_t added = 0;    // bytes of the new value
};

// Some place, not always the first, at which the values run in step again. Steps grow with the
// distance, so values that have nothing in common cost few looks.
Difference probe_for_match(std::string_view before, std::string_view after, PatchSearch search) {
  const size_t needed = after.size() > kLongRestBytes ? kLongMatchBytes : kWordBytes;
  const auto matches = [&](size_t dropped, size_t added) {
    return dropped + needed <= before.size() &&
           load_le<uint64_t>(before.data() + dropped) == load_le<uint64_t>(after.data() + added) &&
           std::memcmp(before.data() + dropped, after.data() + added, needed) == 0;
  };
  size_t next_search = kLongMatchBytes;
  for (size_t added = 0; added + needed <= after.size(); added += std::max(kWordBytes, added / 4)) {
    if (matches(added, added)) return {added, added};
    const size_t rest = after.size() - added;
    if (rest <= before.size() && matches(before.size() - rest, added)) {
      return {before.size() - rest, added};
    }
    if (search == PatchSearch::kQuick || added < next_search || rest < kLongMatchBytes) continue;
    next_search = 2 * added;
    const size_t window = std::min(before.size(), added + kSearchWindowBytes);
    const void* found = ::memmem(before.data(), window, after.data() + added, kLongMatchBytes);
    if (found != nullptr) {
      return {static_cast<size_t>(static_cast<const char*>(found) - before.data()), added};
    }
  }
  return {before.size(), after.size()};
}

// The values differ in their first bytes, or one of them is empty.
Difference first_difference(std::string_view before, std::string_view after, PatchSearch search) {
  const Difference probed = probe_for_match(before, after, search);
  const size_t passed =
      equal_suffix(before.substr(0, probed.dropped), after.substr(0, probed.added));
  return {probed.dropped - passed, probed.added - passed};
}

// Writes one splice after the other.
class PatchWriter {
 public:
  explicit PatchWriter(char* room) : room_(room), out_(room) {}

  size_t bytes() const { return static_cast<size_t>(out_.end() - room_); }
  /// Whether the patch stays below `limit` bytes with that splice.
  bool has_room(const Splice& splice, size_t limit) const {
    const bool resizes = splice.dropped != splice.added.size();
    return bytes() + varint_size(splice.offset - end_) +
               varint_size(splice.added.size() << kSpliceFlagBits) +
               (resizes ? varint_size(splice.dropped) : 0) + splice.added.size() <
           limit;
  }

  void add(const Splice& splice) {
    const bool resizes = splice.dropped != splice.added.size();
    out_.write_varint(splice.offset - end_);
    last_head_ = out_.end();
    out_.write_varint(splice.added.size() << kSpliceFlagBits | (resizes ? kSpliceResizes : 0));
    if (resizes) out_.write_varint(splice.dropped);
    out_.write_bytes(splice.added);
    end_ = splice.offset + splice.dropped;
    moves_bytes_ = moves_bytes_ || resizes;
  }

  /// A patch without a difference gets an empty splice, which takes two bytes.
  WrittenPatch finish() {
    if (last_head_ == nullptr) add({});
    *last_head_ = static_cast<char>(static_cast<uint8_t>(*last_head_) | kSpliceIsLast);
    return {bytes(), moves_bytes_};
  }

 private:
  char* const room_;
  ByteWriter out_;
  char* last_head_ = nullptr;
  size_t end_ = 0;  // of the last splice, in the old value
  bool moves_bytes_ = false;
};

// Both values have one size, of a word at least. Each run of words that differ becomes a splice.
std::optional<WrittenPatch> write_patch_in_step(std::string_view before, std::string_view after,
                                                char* room) {
  constexpr size_t kMaxHeadBytes = varint_size(kMaxInStepBytes) + varint_size(4 * kMaxInStepBytes);
  const size_t size = after.size();
  const auto differs_at = [&](size_t at) {
    const size_t from = std::min(at, size - kWordBytes);
    return (load_le<uint64_t>(before.data() + from) ^ load_le<uint64_t>(after.data() + from)) >>
           (8 * (at - from));
  };
  PatchWriter patch(room);
  for (size_t at = 0; at < size; at += kWordBytes) {
    uint64_t differs = differs_at(at);
    if (differs == 0) continue;
    const size_t begin = at + static_cast<size_t>(std::countr_zero(differs)) / 8;
    size_t end = 0;
    do {
      at += kWordBytes;
      end = at - static_cast<size_t>(std::countl_zero(differs)) / 8;
    } while (at < size && (differs = differs_at(at)) != 0);
    const Splice splice{begin, end - begin, {after.data() + begin, end - begin}};
    if (patch.bytes() + kMaxHeadBytes + splice.dropped >= size) return std::nullopt;
    patch.add(splice);
  }
  return patch.finish();
}

}  // namespace

std::optional<WrittenPatch> write_patch(std::string_view before, std::string_view after,
                                        PatchSearch search, char* room, size_t limit) {
  limit = std::min(limit, after.size());
  if (before.size() == limit && after.size() == limit && limit >= kWordBytes &&
      limit <= kMaxInStepBytes) {
    return write_patch_in_step(before, after, room);
  }
  const size_t suffix = equal_suffix(before, after);
  before.remove_suffix(suffix);
  after.remove_suffix(suffix);
  PatchWriter patch(room);
  size_t offset = 0;
  do {
    const size_t kept = equal_prefix(before, after);
    before.remove_prefix(kept);
    after.remove_prefix(kept);
    const Difference difference = first_difference(before, after, search);
    const Splice splice{offset + kept, difference.dropped, after.substr(0, difference.added)};
    if (!patch.has_room(splice, limit)) return std::nullopt;
    patch.add(splice);
    offset += kept + difference.dropped;
    before.remove_prefix(difference.dropped);
    after.remove_prefix(difference.added);
  } while (!before.empty() || !after.empty());
  return patch.finish();
}

WrittenPatch write_patch(std::string_view before, Splices splices, char* room) {
  PatchWriter patch(room);
  for (Splice splice : splices) {
    std::string_view dropped = before.substr(splice.offset, splice.dropped);
    const size_t prefix = equal_prefix(dropped, splice.added);
    dropped.remove_prefix(prefix);
    splice.added.remove_prefix(prefix);
    const size_t suffix = splice.added.empty() ? 0 : equal_suffix(dropped, splice.added);
    if (prefix + suffix == splice.dropped && suffix == splice.added.size()) continue;
    splice.added.remove_suffix(suffix);
    patch.add({splice.offset + prefix, dropped.size() - suffix, splice.added});
  }
  return patch.finish();
}

WrittenPatch write_patch(Splices splices, char* room) {
  PatchWriter patch(room);
  for (const Splice& splice : splices) patch.add(splice);
  return patch.finish();
}

size_t max_patch_bytes(Splices splices) {
  size_t bytes = 0;
  for (const Splice& splice : splices) bytes += kMaxSpliceOverhead + splice.added.size();
  return bytes;
}

bool read_patch(ByteReader* patch, std::vector<Splice>* splices) {
  size_t at = 0;
  for (uint64_t head = 0; (head & kSpliceIsLast) == 0;) {
    uint64_t kept = 0;
    patch->read_varint64(&kept);
    patch->read_varint64(&head);
    uint64_t dropped = head >> kSpliceFlagBits;
    if ((head & kSpliceResizes) != 0) patch->read_varint64(&dropped);
    std::string_view added;
    if (!patch->read_bytes(head >> kSpliceFlagBits, &added)) return false;
    if (kept > SIZE_MAX - at || dropped > SIZE_MAX - at - kept) return false;
    splices->push_back({at + kept, dropped, added});
    at += kept + dropped;
  }
  return true;
}

bool fits_value(Splices splices, size_t value_bytes) {
  return splices.back().offset + splices.back().dropped <= value_bytes;
}

}  // namespace syntropy
