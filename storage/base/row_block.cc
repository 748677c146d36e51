#include "storage/base/row_block.h"

#include <array>
#include <cstring>
#include <new>

#include "storage/base/coding.h"

namespace syntropy {
namespace {

// A queue that moves to the middle of its block has at least one spare byte for so many of its own.
constexpr size_t kBytesPerSpare = 16;

// Whether the splices are those of a queue: they leave most of the value in one stretch.
bool changes_only_ends(size_t value_bytes, Splices splices) {
  return longest_stretch(value_bytes, splices) >= value_bytes - value_bytes / 8;
}

template <size_t kStep>
size_t swap_in_steps(char* a, char* b, size_t from, size_t end) {
  for (std::array<char, kStep> held; end - from >= kStep; from += kStep) {
    std::memcpy(held.data(), a + from, kStep);
    std::memcpy(a + from, b + from, kStep);
    std::memcpy(b + from, held.data(), kStep);
  }
  return from;
}

void swap_bytes(char* a, char* b, size_t bytes) {
  const size_t done = swap_in_steps<4>(a, b, swap_in_steps<16>(a, b, 0, bytes), bytes);
  swap_in_steps<1>(a, b, done, bytes);
}

}  // namespace

RowBlock* RowBlock::make_in(size_t footprint, size_t front_bytes, uint64_t hash,
                            std::string_view key, size_t value_bytes) {
  static_assert(__STDCPP_DEFAULT_NEW_ALIGNMENT__ >= kAlignment);
  char* const address = static_cast<char*>(::operator new(footprint)) + front_bytes;
  if (front_bytes != 0) {
    auto* const annex = new (address - sizeof(Annex)) Annex;
    annex->memo_room = static_cast<uint16_t>(front_bytes - sizeof(Annex));
  }
  // NOLINTNEXTLINE(clang-analyzer-cplusplus.NewDeleteLeaks): the block knows where its memory begins
  auto* const block = new (address) RowBlock(hash, key.size(), value_bytes);
  ByteWriter(block->at(sizeof(RowBlock))).write_bytes(key);
  return block;
}

// A block that is too small to slide gets no spare bytes.
RowRef RowBlock::make_roomy(uint64_t hash, std::string_view key, size_t value_bytes,
                            size_t memo_room, size_t spare_bytes) {
  assert(memo_room <= kMaxMemoBytes);
  const size_t front = front_bytes_of(value_bytes, memo_room);
  size_t footprint = footprint_of(front + key.size() + value_bytes);
  const bool slides = front != 0 && footprint >= kMinSlidingFootprint;
  if (slides) footprint = footprint_of(front + key.size() + value_bytes + spare_bytes);
  RowBlock* const block = make_in(footprint, front, hash, key, value_bytes);
  if (slides) {
    block->annex().size_class = class_of_footprint(footprint);
    block->set(kSlides, true);
  }
  return RowRef::adopt(block);
}

RowRef RowBlock::make_draft(uint64_t hash, std::string_view key, size_t value_bytes,
                            size_t memo_room) {
  return make_roomy(hash, key, value_bytes, memo_room, 0);
}

RowRef RowBlock::make(uint64_t hash, std::string_view key, std::string_view value,
                      size_t memo_room) {
  RowRef row = make_draft(hash, key, value.size(), memo_room);
  ByteWriter(row->draft()).write_bytes(value);
  return row;
}

RowRef RowBlock::make_spliced(Splices splices, NewMemo memo) const {
  const size_t bytes = spliced_bytes(value_bytes_, splices);
  const size_t spare_bytes = spare_wanted(splices, slide_for(splices), bytes);
  RowRef row = make_roomy(hash_, key(), bytes, memo.room, spare_bytes);
  write_spliced(value(), splices, {row->draft(), row->value_bytes()});
  row->set_memo(memo.bytes);
  return row;
}

RowRef RowBlock::make_partial(Splices splices, const NewMemo& memo) const {
  assert(!splices.empty());
  const bool copies_memo = memo.bytes.data() != this->memo().data();
  const size_t splices_offset = partial_offset(key_bytes_) + sizeof(Partial);
  const size_t added_offset = splices_offset + splices.size_bytes();
  size_t footprint = added_offset + (copies_memo ? memo.bytes.size() : 0);
  for (const Splice& splice : splices) footprint += splice.added.size();

  RowBlock* const block = make_in(footprint, 0, hash_, key(), spliced_bytes(value_bytes_, splices));
  block->set(kPartial, true);
  write_spliced(value(), splices, {block->draft(), block->leading_bytes().size()});
  auto* const copies = reinterpret_cast<Splice*>(block->at(splices_offset));
  ByteWriter added(block->at(added_offset));
  for (size_t i = 0; i < splices.size(); ++i) {
    const Splice& splice = splices[i];
    new (copies + i) Splice{splice.offset, splice.dropped, {added.end(), splice.added.size()}};
    added.write_bytes(splice.added);
  }
  const std::string_view memo_bytes(copies_memo ? added.end() : memo.bytes.data(),
                                    memo.bytes.size());
  if (copies_memo) added.write_bytes(memo.bytes);
  new (block->at(partial_offset(key_bytes_))) Partial{
      this, {copies, splices.size()}, slide_for(splices), footprint, {memo_bytes, memo.room}};
  return RowRef::adopt(block);
}

RowRef RowBlock::make_ghost(uint64_t hash, std::string_view key, std::string_view header,
                            const Original& original) {
  RowRef row = make_draft(hash, key, header.size() + sizeof(Original));
  ByteWriter(row->draft()).write_bytes(header);
  std::memcpy(row->draft() + header.size(), &original, sizeof(Original));
  row->set(kGhost, true);
  return row;
}

RowBlock::Original RowBlock::original() const {
  assert(is_ghost());
  Original original;
  std::memcpy(&original, draft() + value_bytes_ - sizeof(Original), sizeof(Original));
  return original;
}

RowRef RowBlock::make_whole() const {
  RowRef row = partial().base->make_spliced(splices(), partial().memo);
  row->set(kChecked, was_checked());
  return row;
}

std::optional<RowDigest> RowBlock::kept_digest() const {
  return has(kHasDigest) ? std::optional(annex().digest) : std::nullopt;
}

RowDigest RowBlock::digest() const {
  if (is_partial()) return digest_row(hash_, make_whole()->value());
  if (is_ghost()) return original().digest;
  if (!has_annex()) return digest_row(hash_, value());
  if (!has(kHasDigest)) {
    annex().digest = digest_row(hash_, value());
    set(kHasDigest, true);
  }
  return annex().digest;
}

void RowBlock::extend_memo(size_t known_bytes, std::string_view added) const {
  assert(!is_partial());
  if (added.empty() || known_bytes + added.size() > memo_room()) return;
  auto expected = static_cast<uint16_t>(known_bytes);
  const auto growing = static_cast<uint16_t>(known_bytes | kMemoGrows);
  if (!annex().memo_bytes.compare_exchange_strong(expected, growing)) return;
  write_memo(known_bytes, added);
}

// Nobody else sees the block.
void RowBlock::set_memo(std::string_view memo) const {
  if (has_annex()) write_memo(0, memo.size() <= memo_room() ? memo : std::string_view());
}

// The caller is the only writer, and nobody reads beyond `offset`.
void RowBlock::write_memo(size_t offset, std::string_view bytes) const {
  char* const place = memory() + offset;
  if (bytes.data() != place) bytes.copy(place, bytes.size());
  annex().memo_bytes.store(static_cast<uint16_t>(offset + bytes.size()), std::memory_order_release);
}

uint8_t RowBlock::count_scan() const {
  if (!has_annex()) return 0;
  uint8_t scans = annex().scans.load(std::memory_order_relaxed);
  if (scans != UINT8_MAX) annex().scans.store(++scans, std::memory_order_relaxed);
  return scans;
}

void RowBlock::set_log_place(uint64_t sequence, uint32_t number) const {
  assert(sequence >> 48 == 0);  // a hundred thousand commits a second, for 89 years
  log_sequence_low_ = static_cast<uint32_t>(sequence);
  log_sequence_high_ = static_cast<uint16_t>(sequence >> 32);
  log_number_ = number;
}

// The value has changed, so nothing that was derived from the old one stays.
void RowBlock::set_value_bytes(size_t value_bytes, std::optional<RowDigest> digest) const {
  value_bytes_ = static_cast<uint32_t>(value_bytes);
  set(kHasDigest, digest.has_value());
  if (!has_annex()) return;
  if (digest) annex().digest = *digest;
  annex().memo_bytes.store(0, std::memory_order_relaxed);
  annex().scans.store(0, std::memory_order_relaxed);
}

// Only a queue that has reached an end of this block wants any. A value that just grows has no gap.
size_t RowBlock::spare_wanted(Splices splices, ptrdiff_t slide, size_t new_bytes) const {
  if (!has(kSlides)) return 0;
  const ptrdiff_t new_gap = static_cast<ptrdiff_t>(gap()) + slide;
  if (new_gap == 0 || (new_gap > 0 && static_cast<size_t>(new_gap) + new_bytes <= value_room()))
    return 0;
  return changes_only_ends(value_bytes_, splices) ? new_bytes / kBytesPerSpare : 0;
}

// A value that shrinks keeps its block for a while. Otherwise, one whose size swings around the border
// of two classes would be copied by each change.
[[gnu::flatten]] bool RowBlock::has_room_for(const RowBlock& other) const {
  const size_t needed =
      other.value_bytes_ + spare_wanted(other.splices(), other.partial().slide, other.value_bytes_);
  return needed <= value_room() && value_room() - needed <= footprint() / 3;
}

// Between two moves to the middle, a queue grows at one end by half of its spare bytes at least.
size_t RowBlock::moved_bytes(size_t value_bytes, Splices splices) {
  if (value_bytes < kMinSlidingFootprint || !changes_only_ends(value_bytes, splices))
    return value_bytes / 2;
  size_t moved = value_bytes - longest_stretch(value_bytes, splices);
  for (const Splice& splice : splices) {
    const size_t growth = splice.added.size() - std::min(splice.added.size(), splice.dropped);
    moved += 2 * kBytesPerSpare * growth;
  }
  return std::min(moved, value_bytes / 2);
}

// A value that has no room on one side goes to the middle, where it has some on both.
size_t RowBlock::gap_after(ptrdiff_t slide, size_t new_bytes) const {
  if (!has(kSlides)) return 0;
  const size_t spare = value_room() - new_bytes;
  const auto most = static_cast<ptrdiff_t>(std::min<size_t>(spare, UINT16_MAX));
  const ptrdiff_t wanted = static_cast<ptrdiff_t>(gap()) + slide;
  return static_cast<size_t>(wanted >= 0 && wanted <= most ? wanted : most / 2);
}

// The caller sets the new size.
void RowBlock::splice_value(Splices splices, size_t new_gap) const {
  const size_t old_gap = gap();
  splice_in_place(draft(), value_bytes_, splices,
                  static_cast<ptrdiff_t>(new_gap) - static_cast<ptrdiff_t>(old_gap));
  if (new_gap == old_gap) return;
  annex().gap = static_cast<uint16_t>(new_gap);
  set(kHasGap, new_gap != 0);
}

[[gnu::flatten]] void RowBlock::take_value_of(const RowBlock& other) const {
  assert(fits(other));
  set(kChecked, other.was_checked());
  if (other.is_partial()) {
    assert(other.partial().base == this);
    splice_value(other.splices(), gap_after(other.partial().slide, other.value_bytes_));
    set_value_bytes(other.value_bytes_, std::nullopt);
    return set_memo(other.memo());
  }
  for (const RowBlock* block : {this, &other}) {
    if (block->gap() != 0) block->splice_value({}, 0);
  }
  const size_t old_bytes = value_bytes_;
  const std::optional<RowDigest> old_digest = kept_digest();
  const std::optional<RowDigest> new_digest = other.kept_digest();
  swap_bytes(draft(), other.draft(), std::max(value_bytes_, other.value_bytes_));
  set_value_bytes(other.value_bytes_, new_digest);
  set_memo(other.memo());
  other.set_value_bytes(old_bytes, old_digest);
}

void RowRef::destroy() {
  char* const memory = block_->memory();
  block_->~RowBlock();
  ::operator delete(memory);
}

}  // namespace syntropy
