#include "storage/base/row_block.h"

#include <array>
#include <cstring>
#include <new>

#include "storage/base/coding.h"

namespace syntropy {
namespace {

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

RowRef RowBlock::make_draft(uint64_t hash, std::string_view key, size_t value_bytes) {
  void* memory = ::operator new(footprint_of(key.size(), value_bytes));
  auto* block = new (memory) RowBlock(hash, key.size(), value_bytes);
  ByteWriter(block->at(sizeof(RowBlock))).write_bytes(key);
  return RowRef::adopt(block);
}

RowRef RowBlock::make(uint64_t hash, std::string_view key, std::string_view value) {
  RowRef row = make_draft(hash, key, value.size());
  ByteWriter(row->draft()).write_bytes(value);
  return row;
}

RowRef RowBlock::make_spliced(Splices splices) const {
  RowRef row = make_draft(hash_, key(), spliced_bytes(value_bytes_, splices));
  write_spliced(value(), splices, {row->draft(), row->value_bytes()});
  return row;
}

RowRef RowBlock::make_partial(Splices splices) const {
  assert(!splices.empty());
  const size_t splices_offset = partial_offset(key_bytes_) + sizeof(Partial);
  const size_t added_offset = splices_offset + splices.size_bytes();
  size_t footprint = added_offset;
  for (const Splice& splice : splices) footprint += splice.added.size();

  auto* const block = new (::operator new(footprint))
      RowBlock(hash_, key_bytes_, spliced_bytes(value_bytes_, splices));
  block->set(kPartial, true);
  ByteWriter(block->at(sizeof(RowBlock))).write_bytes(key());
  write_spliced(value(), splices, {block->draft(), block->leading_bytes().size()});
  auto* const copies = reinterpret_cast<Splice*>(block->at(splices_offset));
  ByteWriter added(block->at(added_offset));
  for (size_t i = 0; i < splices.size(); ++i) {
    const Splice& splice = splices[i];
    new (copies + i) Splice{splice.offset, splice.dropped, {added.end(), splice.added.size()}};
    added.write_bytes(splice.added);
  }
  new (block->at(partial_offset(key_bytes_))) Partial{this, {copies, splices.size()}, footprint, 0};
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
  RowRef row = partial().base->make_spliced(splices());
  row->set(kChecked, was_checked());
  row->set_memo(memo());
  return row;
}

RowBlock::Trailer* RowBlock::trailer() const {
  assert(value_bytes_ >= kLongValue && !is_partial());
  return reinterpret_cast<Trailer*>(at(footprint() - sizeof(Trailer)));
}

std::optional<RowDigest> RowBlock::kept_digest() const {
  return has(kHasDigest) ? std::optional(trailer()->digest) : std::nullopt;
}

RowDigest RowBlock::digest() const {
  if (is_partial()) return digest_row(hash_, make_whole()->value());
  if (is_ghost()) return original().digest;
  if (value_bytes_ < kLongValue) return digest_row(hash_, value());
  if (!has(kHasDigest)) {
    trailer()->digest = digest_row(hash_, value());
    set(kHasDigest, true);
  }
  return trailer()->digest;
}

std::atomic_ref<uint64_t> RowBlock::memo_place() const {
  return std::atomic_ref(is_partial() ? partial().memo : trailer()->memo);
}

std::optional<uint64_t> RowBlock::memo() const {
  if (!has(kHasMemo)) return std::nullopt;
  return memo_place().load(std::memory_order_relaxed);
}

void RowBlock::set_memo(std::optional<uint64_t> number) const {
  if (!number || value_bytes_ < kLongValue) return;
  memo_place().store(*number, std::memory_order_relaxed);
  set(kHasMemo, true);
}

uint64_t RowBlock::tag() const { return has(kHasTag) ? trailer()->tag : 0; }

void RowBlock::set_tag(uint64_t tag) const {
  assert(value_bytes_ >= kMinPartialBytes);
  trailer()->tag = tag;
  set(kHasTag, true);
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
  set(kHasMemo, false);
  // A short value may cover the trailer.
  if (value_bytes < kMinPartialBytes) set(kHasTag, false);
  if (digest) trailer()->digest = *digest;
}

void RowBlock::take_value_of(const RowBlock& other) const {
  assert(fits(other));
  set(kChecked, other.was_checked());
  const std::optional<uint64_t> new_memo = other.memo();
  if (other.is_partial()) {
    assert(other.partial().base == this);
    splice_in_place(draft(), value_bytes_, other.splices());
    set_value_bytes(other.value_bytes_, std::nullopt);
    return set_memo(new_memo);
  }
  const size_t old_bytes = value_bytes_;
  const std::optional<RowDigest> old_digest = kept_digest();
  const std::optional<RowDigest> new_digest = other.kept_digest();
  swap_bytes(draft(), other.draft(), std::max(value_bytes_, other.value_bytes_));
  set_value_bytes(other.value_bytes_, new_digest);
  set_memo(new_memo);
  other.set_value_bytes(old_bytes, old_digest);
}

void RowRef::destroy() {
  block_->~RowBlock();
  ::operator delete(block_);
}

}  // namespace syntropy
