#include "storage/types/algebra/name_table.h"

#include <xxhash.h>

#include <algorithm>
#include <bit>
#include <cassert>

#include "storage/base/random.h"

namespace syntropy {
namespace {

size_t slots_for(uint64_t names) { return std::bit_ceil(std::max<uint64_t>(2 * names, 16)); }

uint32_t hash_of_name(std::string_view name) {
  static const uint64_t kSeed = system_seed();  // random, so that nobody can crowd a slot
  return static_cast<uint32_t>(XXH3_64bits_withSeed(name.data(), name.size(), kSeed));
}

}  // namespace

uint64_t NameTable::bytes_for(uint64_t names, uint64_t name_bytes) {
  return name_bytes + names * sizeof(size_t) + slots_for(names) * sizeof(Slot);
}

void NameTable::reserve(size_t names, size_t name_bytes) {
  assert(size() == 0);
  names_.reserve(name_bytes);
  ends_.reserve(names);
  rehash(slots_for(names));
}

std::pair<size_t, bool> NameTable::add(std::string_view name) {
  if (slots_.size() < 2 * (size() + 1)) rehash(slots_for(size() + 1));
  const uint32_t hash = hash_of_name(name);
  Slot& slot = slots_[slot_of(hash, name)];
  if (slot.number != 0) return {slot.number - 1, false};
  assert(size() < UINT32_MAX);
  ends_.push_back(names_.append(name).size());
  slot = {hash, static_cast<uint32_t>(size())};
  return {size() - 1, true};
}

std::optional<size_t> NameTable::find(std::string_view name) const {
  if (slots_.empty()) return std::nullopt;
  const Slot& slot = slots_[slot_of(hash_of_name(name), name)];
  return slot.number == 0 ? std::nullopt : std::optional<size_t>(slot.number - 1);
}

std::string_view NameTable::name(size_t number) const {
  const size_t begin = number == 0 ? 0 : ends_[number - 1];
  return std::string_view(names_).substr(begin, ends_[number] - begin);
}

// The slot that has the name, or the free one where it belongs.
size_t NameTable::slot_of(uint32_t hash, std::string_view wanted) const {
  const size_t mask = slots_.size() - 1;
  size_t at = hash & mask;
  while (slots_[at].number != 0 &&
         (slots_[at].hash != hash || name(slots_[at].number - 1) != wanted)) {
    at = (at + 1) & mask;
  }
  return at;
}

void NameTable::rehash(size_t slots) {
  const std::vector<Slot> old = std::exchange(slots_, std::vector<Slot>(slots));
  for (const Slot& taken : old) {
    if (taken.number == 0) continue;
    size_t at = taken.hash & (slots - 1);
    while (slots_[at].number != 0) at = (at + 1) & (slots - 1);
    slots_[at] = taken;
  }
}

}  // namespace syntropy
