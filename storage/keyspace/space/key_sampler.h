// KeySampler: where some keys of a store lie, so that random ones are found without a search.
//
// It counts the keys of each database in each slot. While it has room, it also *lists* their hashes. A
// draw then leads straight to a key, however many other rows or dead rows share its slot. A slot that
// finds no room gives up its list until it is empty again.
//
// Thread safety: one thread at a time.
#pragma once

#include <bitset>
#include <cstddef>
#include <cstdint>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "storage/base/random.h"
#include "storage/base/slot.h"

namespace syntropy {

/// The first eight bytes of a row key.
struct KeyPlace {
  uint16_t db = 0;  // physical
  uint16_t slot = 0;
  uint32_t hash = 0;
};

/// `row_key` is well-formed, and is not that of a part.
KeyPlace place_of_key(std::string_view row_key);

class KeySampler {
 public:
  using Slots = std::bitset<kSlotCount>;

  /// A hash takes 4 to 8 bytes, and a change of a list moves half of that list.
  static constexpr size_t kMaxListed = size_t{1} << 20;
  static constexpr size_t kMaxListedInSlot = size_t{1} << 14;

  /// `keys` have come to the place, or have left it if the number is negative.
  void add(KeyPlace place, int32_t keys);
  void remove_database(uint16_t db);
  int64_t keys() const { return keys_; }

  struct Draw {
    KeyPlace place;
    uint64_t keys = 0;       // that the database has in the slot
    bool is_listed = false;  // false: the hash is a random number, and not that of a key
  };
  /// About `count` keys of these slots, each as likely as any other. Empty: there is none. `count` is
  /// at least 1.
  std::vector<Draw> draw(size_t count, const Slots& slots, Random& random) const;

 private:
  struct KeysInSlot {
    int64_t count = 0;
    std::vector<uint32_t> hashes;  // ascending; of all these keys, or empty
  };

  bool change_list(KeysInSlot& slot, uint32_t hash, int32_t keys);

  std::unordered_map<uint32_t, KeysInSlot> slots_;  // by database << 16 | slot; none has no key
  int64_t keys_ = 0;
  size_t listed_ = 0;  // hashes in all lists
};

}  // namespace syntropy
