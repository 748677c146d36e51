// SegmentCheck: whether the next commit of a segment can be replayed. A follower asks before it stores a
// commit, because a stored commit that cannot be replayed would stop every later start.
//
// It follows the size of each key's value, and keeps no value but the patch chains: about 24 bytes a key.
//
// Thread safety: one thread at a time.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "storage/engine/wal/logged_changes.h"

namespace syntropy {

/// Why a change doesn't fit its segment.
enum class ChangeRefusal : uint8_t {
  kNone,
  kKeyNamedTwice,
  kEngineRecord,  // is_engine_record()
  kUnknownNumber,
  kPatchOfErasedKey,
  kPatchBeyondValue,
  kIllFormedChain,
};

/// A part of a sentence, for an error.
std::string_view describe(ChangeRefusal refusal);

class SegmentCheck {
 public:
  /// Takes in the changes of the next commit. After a refusal the object is of no more use.
  ChangeRefusal add(std::span<const LoggedChange> changes);

 private:
  enum class Form : uint8_t { kValue, kChain, kErased };
  struct Key {
    uint32_t value_bytes = 0;
    Form form = Form::kValue;
  };

  ChangeRefusal add(const LoggedChange& change);
  ChangeRefusal patch(uint32_t number, Splices splices);
  bool add_name(uint64_t hash);

  std::vector<Key> keys_;                             // by their numbers
  std::unordered_map<uint32_t, std::string> chains_;  // by the numbers of their keys
  std::vector<uint64_t> names_;  // the hashes of the keys, by open addressing; 0: the slot is free
};

}  // namespace syntropy
