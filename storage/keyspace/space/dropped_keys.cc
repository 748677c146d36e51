#include "storage/keyspace/space/dropped_keys.h"

#include <xxhash.h>

#include <algorithm>

#include "storage/base/coding.h"
#include "storage/base/slot.h"

namespace syntropy {

void DroppedKeys::begin(HlcStamp unknown_up_to) {
  const std::lock_guard lock(mutex_);
  buckets_.resize(kBuckets);
  unknown_up_to_ = std::max(unknown_up_to_, unknown_up_to);
  has_begun_ = true;
}

// A start knows only the clock's stored bound, which lies ahead of the writes that follow.
void DroppedKeys::note_leader(HlcStamp clock) {
  const std::lock_guard lock(mutex_);
  unknown_up_to_ = std::min(unknown_up_to_, clock);
}

void DroppedKeys::note_dropped(std::string_view row_key, HlcStamp stamp) {
  if (!has_begun_) return;
  const uint64_t hash = XXH3_64bits(row_key.data(), row_key.size());
  const std::lock_guard lock(mutex_);
  Bucket& bucket = buckets_[hash % kBuckets];
  if (bucket.hash != hash)
    bucket.forgotten_up_to = std::max(bucket.forgotten_up_to, std::min(bucket.stamp, stamp));
  if (stamp <= bucket.stamp) return;
  bucket.hash = hash;
  bucket.stamp = stamp;
}

void DroppedKeys::note_arrival(const SlotRanges& slots, HlcStamp clock) {
  const std::lock_guard lock(mutex_);
  arrived_at_.resize(kSlotCount);
  for (const SlotRange& range : slots.ranges()) {
    for (size_t slot = range.first; slot <= range.last; ++slot)
      arrived_at_[slot] = std::max(arrived_at_[slot], clock);
  }
}

DroppedKeys::Fate DroppedKeys::fate(std::string_view row_key, HlcStamp since,
                                    bool has_seen_own_writes) const {
  const uint64_t hash = XXH3_64bits(row_key.data(), row_key.size());
  const std::lock_guard lock(mutex_);
  const Bucket bucket = buckets_.empty() ? Bucket() : buckets_[hash % kBuckets];
  if (bucket.hash == hash && bucket.stamp > since) return Fate::kCameAndWent;
  // A row's key begins with its slot.
  if (!arrived_at_.empty() && arrived_at_[load_be<uint16_t>(row_key.data())] > since)
    return Fate::kUnknown;
  if (has_seen_own_writes && since >= own_writes_from_) return Fate::kStayedAbsent;
  const bool may_have_gone = std::max(unknown_up_to_, bucket.forgotten_up_to) > since;
  return may_have_gone ? Fate::kUnknown : Fate::kStayedAbsent;
}

}  // namespace syntropy
