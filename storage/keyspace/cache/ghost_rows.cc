#include "storage/keyspace/cache/ghost_rows.h"

#include <xxhash.h>

#include <algorithm>
#include <bit>
#include <cassert>
#include <optional>
#include <string>

#include "storage/base/prefetch.h"
#include "storage/row/local_keys.h"
#include "storage/row/row.h"

namespace syntropy {
namespace {

constexpr size_t kGhostGroupBytes = 896;  // of a group when all room is taken
constexpr size_t kMaxGroupGrowth = 4;     // beyond that, a search would be slow and unsure
constexpr size_t kMinGroupBytes = 96;
constexpr size_t kMaxGhostCredit = size_t{1} << 16;
constexpr int kExpiryLowBits = 36;
constexpr uint64_t kGhostExpiryEnd = uint64_t{1} << 42;  // in the year 2109
constexpr int kUnusedDigestBits = 64 - RowDigest::kHighBits;

bool may_have_ghost(std::string_view row_key) {
  return is_row_key(row_key) && row_key.size() > 2 * sizeof(uint16_t) && !has_subkey(row_key);
}

// nullopt: the row can have no ghost.
std::optional<RowView> string_in(std::string_view row_key, std::string_view value) {
  if (!may_have_ghost(row_key)) return std::nullopt;
  const Result<RowView> row = decode_row(value);
  if (!row.ok() || row->kind != RowKind::kString || row->expires_at_ms >= kGhostExpiryEnd)
    return std::nullopt;
  return *row;
}

}  // namespace

void GhostRows::set_max_bytes(size_t bytes) {
  max_bytes_ = bytes;
  const bool has_outgrown = bytes / kGhostGroupBytes > kMaxGroupGrowth * groups_.size();
  if (has_outgrown || groups_.size() * sizeof(Group) >= bytes) return clear();
  while (bytes_ > max_bytes_) {
    Group& group = next_group();
    size_ -= group.size();
    bytes_ -= group.capacity() * sizeof(Ghost);
    group = Group();
  }
  if (size_ == 0) clear();
}

void GhostRows::clear() {
  groups_ = std::vector<Group>();
  size_ = 0;
  bytes_ = 0;
}

void GhostRows::earn(size_t row_bytes) {
  credit_ = std::min(credit_ + (sizeof(RowBlock) + row_bytes) / sizeof(Ghost), kMaxGhostCredit);
}

void GhostRows::note_read(const RowBlock& row) {
  uint64_t& missed = missed_[row.hash() >> 58];
  if (missed == row.hash() && string_in(row.key(), row.value())) {
    missed = 0;
    ++avoidable_reads_;
    earn(row.key().size() + row.value_bytes());
  } else if (credit_ != 0) {
    --credit_;
  } else if (size_ != 0) {
    if (Group& group = next_group(); !group.empty()) remove(group, group.size() - 1);
  }
}

void GhostRows::add(uint64_t hash, std::string_view row_key, std::string_view value) {
  if (credit_ == 0 || max_bytes_ < sizeof(Group) + kMinGroupBytes) return;
  const std::optional<RowView> view = string_in(row_key, value);
  if (!view || view->version.stamp <= flushed_) return;
  if (size_ == 0) {
    groups_.resize(std::max<size_t>(1, max_bytes_ / kGhostGroupBytes));
    bytes_ = groups_.size() * sizeof(Group);
    oldest_ = newest_ = view->version.stamp;
  }
  Group& group = groups_[group_of(hash)];
  if (!make_room(group)) return;
  oldest_ = std::min(oldest_, view->version.stamp);
  newest_ = std::max(newest_, *newest_stamp_of(*view));
  const RowDigest digest = digest_row(hash, value);
  group.push_back({.digest_low = digest.low,
                   .digest_high = digest.high >> kUnusedDigestBits,
                   .expiry_low = view->expires_at_ms % (uint64_t{1} << kExpiryLowBits),
                   .expiry_high = view->expires_at_ms >> kExpiryLowBits,
                   .size_log2 = static_cast<uint64_t>(std::bit_width(value.size())) - 1,
                   .fingerprint = fingerprint_of(row_key)});
  ++size_;
  assert(bytes_ <= max_bytes_);
}

// False: the group is empty, and may not grow.
bool GhostRows::make_room(Group& group) {
  if (group.size() < group.capacity()) return true;
  // Allocators have four sizes for each power of two.
  const size_t had = group.capacity() * sizeof(Ghost);
  const size_t needed = std::max(had + sizeof(Ghost), kMinGroupBytes);
  const size_t step = std::bit_floor(needed) / 4;
  const size_t wanted = (needed + step - 1) / step * step;
  if (bytes_ - had + wanted <= max_bytes_ && wanted <= 2 * kMaxGroupGrowth * kGhostGroupBytes) {
    group.reserve(wanted / sizeof(Ghost));
    bytes_ += group.capacity() * sizeof(Ghost) - had;
    return true;
  }
  if (group.empty()) return false;
  group[hand_++ % group.size()] = group.back();
  group.pop_back();
  --size_;
  return true;
}

void GhostRows::remove(Group& group, size_t index) {
  group[index] = group.back();
  group.pop_back();
  if (--size_ == 0) return clear();
  if (2 * group.size() >= group.capacity()) return;
  bytes_ -= group.capacity() * sizeof(Ghost);
  group = Group(group);
  bytes_ += group.capacity() * sizeof(Ghost);
}

void GhostRows::erase(uint64_t hash, std::string_view row_key) {
  const Ghost* const ghost = search(hash, row_key);
  if (ghost == nullptr) return;
  Group& group = groups_[group_of(hash)];
  remove(group, static_cast<size_t>(ghost - group.data()));
}

bool GhostRows::contains(uint64_t hash, std::string_view row_key) const {
  return search(hash, row_key) != nullptr;
}

RowRef GhostRows::find(uint64_t hash, std::string_view row_key, const BlindWrite& write) {
  const Ghost* const ghost = search(hash, row_key);
  if (ghost == nullptr) return {};
  if (oldest_ <= write.flushed || newest_ > write.clock) {
    flushed_ = std::max(flushed_, write.flushed);
    clear();
    return {};
  }
  const uint64_t expires_at_ms = uint64_t{ghost->expiry_high} << kExpiryLowBits | ghost->expiry_low;
  std::string header;
  encode_row({RowKind::kString, {newest_, 0}, expires_at_ms, {}}, &header);
  const RowDigest digest{ghost->digest_low, uint64_t{ghost->digest_high} << kUnusedDigestBits};
  const size_t value_bytes = size_t{1} << ghost->size_log2;
  earn(row_key.size() + value_bytes);
  return RowBlock::make_ghost(hash, row_key, header, {digest, value_bytes});
}

uint64_t GhostRows::fingerprint_of(std::string_view row_key) const {
  return XXH3_64bits_withSeed(row_key.data(), row_key.size(), seed_) >> 11;
}

const GhostRows::Ghost* GhostRows::search(uint64_t hash, std::string_view row_key) const {
  if (size_ == 0 || !may_have_ghost(row_key)) return nullptr;
  const Group& group = groups_[group_of(hash)];
  for (size_t i = 0; i < group.size(); i += 2) prefetch_line(&group[i]);
  const uint64_t fingerprint = fingerprint_of(row_key);
  for (const Ghost& ghost : group) {
    if (ghost.fingerprint == fingerprint) return &ghost;
  }
  return nullptr;
}

}  // namespace syntropy
