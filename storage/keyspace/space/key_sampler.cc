#include "storage/keyspace/space/key_sampler.h"

#include <algorithm>
#include <cassert>

#include "storage/base/coding.h"

namespace syntropy {
namespace {

constexpr int kDatabaseShift = 16;

uint16_t database_in(uint32_t id) { return static_cast<uint16_t>(id >> kDatabaseShift); }
uint16_t slot_in(uint32_t id) { return static_cast<uint16_t>(id); }

}  // namespace

KeyPlace place_of_key(std::string_view row_key) {
  assert(row_key.size() > sizeof(uint64_t));
  return {.db = load_be<uint16_t>(row_key.data() + sizeof(uint16_t)),
          .slot = load_be<uint16_t>(row_key.data()),
          .hash = load_be<uint32_t>(row_key.data() + 2 * sizeof(uint16_t))};
}

void KeySampler::add(KeyPlace place, int32_t keys) {
  if (keys == 0) return;
  const uint32_t id = uint32_t{place.db} << kDatabaseShift | place.slot;
  KeysInSlot& slot = slots_[id];
  listed_ -= slot.hashes.size();
  if (!change_list(slot, place.hash, keys)) slot.hashes.clear();
  listed_ += slot.hashes.size();
  slot.count += keys;
  keys_ += keys;
  assert(slot.hashes.empty() || std::ssize(slot.hashes) == slot.count);
  if (slot.count == 0) {
    slots_.erase(id);
  } else if (slot.hashes.size() < slot.hashes.capacity() / 4) {
    slot.hashes.shrink_to_fit();
  }
}

// False: the slot can have no list. `listed_` leaves this slot out.
bool KeySampler::change_list(KeysInSlot& slot, uint32_t hash, int32_t keys) {
  std::vector<uint32_t>& hashes = slot.hashes;
  if (std::ssize(hashes) != slot.count) return false;
  const auto at = std::ranges::lower_bound(hashes, hash);
  const bool has_room = hashes.size() < kMaxListedInSlot && listed_ + hashes.size() < kMaxListed;
  if (keys == 1 && has_room) {
    hashes.insert(at, hash);
    return true;
  }
  if (keys != -1 || at == hashes.end() || *at != hash) return false;
  hashes.erase(at);
  return true;
}

void KeySampler::remove_database(uint16_t db) {
  std::erase_if(slots_, [&](const auto& entry) {
    if (database_in(entry.first) != db) return false;
    keys_ -= entry.second.count;
    listed_ -= entry.second.hashes.size();
    return true;
  });
}

// Takes every n-th key, from a random one on.
std::vector<KeySampler::Draw> KeySampler::draw(size_t count, const Slots& slots,
                                               Random& random) const {
  assert(count != 0);
  const auto keys_in = [&slots](uint32_t id, const KeysInSlot& slot) {
    return slots[slot_in(id)] ? static_cast<uint64_t>(std::max<int64_t>(slot.count, 0)) : 0;
  };
  auto total = static_cast<uint64_t>(std::max<int64_t>(keys_, 0));
  if (!slots.all()) {
    total = 0;
    for (const auto& [id, slot] : slots_) total += keys_in(id, slot);
  }
  const uint64_t stride = std::max<uint64_t>(total / count, 1);
  uint64_t next = random.below(stride);
  std::vector<Draw> drawn;
  for (const auto& [id, slot] : slots_) {
    const uint64_t keys = keys_in(id, slot);
    for (; next < keys; next += stride) {
      const bool is_listed = !slot.hashes.empty();
      const uint32_t hash = is_listed ? slot.hashes[next] : static_cast<uint32_t>(random.next());
      drawn.push_back({{database_in(id), slot_in(id), hash}, keys, is_listed});
    }
    next -= keys;
  }
  return drawn;
}

}  // namespace syntropy
