#include "storage/engine/wal/segment_check.h"

#include <xxhash.h>

#include <algorithm>
#include <utility>

#include "storage/base/prefetch.h"
#include "storage/base/random.h"
#include "storage/engine/commit_log.h"
#include "storage/engine/wal/patch_chain.h"

namespace syntropy {
namespace {

// Clients choose the keys. With a known seed they could write two that have one hash, and every follower
// would refuse the commit.
uint64_t hash_of_name(std::string_view key) {
  static const uint64_t kSeed = system_seed();
  return XXH3_64bits_withSeed(key.data(), key.size(), kSeed) | uint64_t{1} << 63;
}

bool insert_name(std::span<uint64_t> slots, uint64_t hash) {
  for (size_t slot = hash;; ++slot) {
    uint64_t& taken = slots[slot & (slots.size() - 1)];
    if (taken == 0 || taken == hash) return std::exchange(taken, hash) == 0;
  }
}

}  // namespace

std::string_view describe(ChangeRefusal refusal) {
  switch (refusal) {
    case ChangeRefusal::kNone:
      break;
    case ChangeRefusal::kKeyNamedTwice:
      return "names a key that its segment has named before";
    case ChangeRefusal::kEngineRecord:
      return "changes a record that belongs to one store";
    case ChangeRefusal::kUnknownNumber:
      return "changes a key that its segment has not named";
    case ChangeRefusal::kPatchOfErasedKey:
      return "patches a key that is erased";
    case ChangeRefusal::kPatchBeyondValue:
      return "has a patch that doesn't fit its value";
    case ChangeRefusal::kIllFormedChain:
      return "has an ill-formed patch chain";
  }
  return "fits its segment";
}

ChangeRefusal SegmentCheck::add(std::span<const LoggedChange> changes) {
  // Each change goes to a random place of a table that is larger than the processor's caches.
  constexpr size_t kAhead = 8;
  const auto prefetch = [this](const LoggedChange& change) {
    if (!change.is_first()) {
      if (change.number < keys_.size()) prefetch_line(&keys_[change.number]);
    } else if (!names_.empty()) {
      prefetch_line(&names_[hash_of_name(change.key) & (names_.size() - 1)]);
    }
  };
  for (size_t i = 0; i < changes.size(); ++i) {
    if (i + kAhead < changes.size()) prefetch(changes[i + kAhead]);
    if (const ChangeRefusal refusal = add(changes[i]); refusal != ChangeRefusal::kNone)
      return refusal;
  }
  return ChangeRefusal::kNone;
}

ChangeRefusal SegmentCheck::add(const LoggedChange& change) {
  uint32_t number = change.number;
  if (change.is_first()) {
    if (is_engine_record(change.key)) return ChangeRefusal::kEngineRecord;
    if (!add_name(hash_of_name(change.key))) return ChangeRefusal::kKeyNamedTwice;
    number = static_cast<uint32_t>(keys_.size());
    keys_.emplace_back();
  }
  if (number >= keys_.size()) return ChangeRefusal::kUnknownNumber;
  if (change.kind == ChangeKind::kPatch) return patch(number, change.splices);
  Key& key = keys_[number];
  if (key.form == Form::kChain) chains_.erase(number);
  key = {static_cast<uint32_t>(change.value.size()),
         change.erases() ? Form::kErased : Form::kValue};
  if (change.kind != ChangeKind::kChainNew) return ChangeRefusal::kNone;
  key.form = Form::kChain;
  chains_[number] = change.value;
  return is_well_formed_chain(change.value) ? ChangeRefusal::kNone : ChangeRefusal::kIllFormedChain;
}

ChangeRefusal SegmentCheck::patch(uint32_t number, Splices splices) {
  Key& key = keys_[number];
  if (key.form == Form::kErased) return ChangeRefusal::kPatchOfErasedKey;
  if (!fits_value(splices, key.value_bytes)) return ChangeRefusal::kPatchBeyondValue;
  const size_t bytes = spliced_bytes(key.value_bytes, splices);
  if (bytes > UINT32_MAX) return ChangeRefusal::kPatchBeyondValue;
  key.value_bytes = static_cast<uint32_t>(bytes);
  if (key.form == Form::kValue) return ChangeRefusal::kNone;
  std::string& chain = chains_[number];
  splice_string(splices, &chain);
  return is_well_formed_chain(chain) ? ChangeRefusal::kNone : ChangeRefusal::kIllFormedChain;
}

// False: the segment has the name already.
bool SegmentCheck::add_name(uint64_t hash) {
  constexpr size_t kMinSlots = 64;
  if (3 * keys_.size() >= 2 * names_.size()) {
    const std::vector<uint64_t> old =
        std::exchange(names_, std::vector<uint64_t>(std::max(kMinSlots, 2 * names_.size())));
    for (const uint64_t name : old) {
      if (name != 0) insert_name(names_, name);
    }
  }
  return insert_name(names_, hash);
}

}  // namespace syntropy
