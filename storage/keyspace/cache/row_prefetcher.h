// RowPrefetcher: asks the processor for the memory that the next commands will read.
//
// A command follows a chain of addresses, and would wait for memory at each link. The prefetcher takes
// each step for all commands at once, so their waits overlap:
//
//   1. the row cache's set, from the key's hash
//   2. the beginning of the row's block, from the set
//   3. the element that the hint names, from the block's index. Of a large value: the sets of its
//      summary, its order index and the part
//   4. the blocks of those
//   5. the byte that the hint names, from its piece
//
// This is a fast path. It reads only the row cache, counts no hit or use, and holds no row after run().
// It keeps the row keys that it has made, so that a command needn't hash its key again.
//
// On a replica set, GET gains a quarter, and MGET doubles. Steps 3 to 5 gain HGET of a part a third,
// and GETBIT a fifth.
//
// Source: Chen, Ailamaki, Gibbons, Mowry: "Improving hash join performance through prefetching", 2004.
// Thread safety: one thread. It needs no lock of the keyspace.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "storage/keyspace/cache/element_hint.h"
#include "storage/keyspace/cache/key_uses.h"
#include "storage/keyspace/cache/row_cache.h"
#include "storage/row/row.h"

namespace syntropy {

class RowPrefetcher {
 public:
  /// The row keys and names of one run() take at most so many bytes. Further keys are left out.
  static constexpr size_t kMaxBytes = size_t{256} << 10;
  /// With fewer keys, run() ends after step 2: too few waits would overlap.
  static constexpr size_t kMinHintedKeys = 4;

  struct HashedKey {
    std::string_view row_key;  // of a first row; valid until the next add()
    uint64_t hash = 0;         // RowBlock::hash()
  };

  /// `cache` must outlive this.
  explicit RowPrefetcher(RowCache& cache) : cache_(cache) {}

  /// Notes a key for the next run(). It copies the key and the hint's name. It leaves out a key that asks
  /// for nothing more than the key before it.
  void add(uint16_t physical_db, std::string_view key, const ElementHint& hint);
  /// How many keys were noted since the last run().
  size_t size() const { return has_run_ ? 0 : targets_.size(); }
  /// Takes the steps for those keys, and asks for their places in `uses`. `may_have_parts`: of the store.
  void run(const KeyUses& uses, bool may_have_parts);

  /// For commands that come in the order of add(), and may pass over a few keys. nullopt: the key is
  /// not among the next ones.
  std::optional<HashedKey> take(uint16_t physical_db, std::string_view key);

 private:
  struct Target {
    uint64_t hash = 0;
    uint64_t offset = 0;  // of the hint
    // In bytes_.
    uint32_t row_key_at = 0;
    uint32_t row_key_bytes = 0;
    uint32_t name_at = 0;
    uint32_t name_bytes = 0;
    ElementHint::What what = ElementHint::What::kNone;
    bool is_repeated = false;  // the target before it has the same key
  };
  struct PieceByte {
    uint64_t hash = 0;  // of the piece's row key
    size_t offset = 0;  // in the piece
  };

  std::string_view row_key_of(const Target& target) const {
    return {bytes_.data() + target.row_key_at, target.row_key_bytes};
  }
  std::string_view name_of(const Target& target) const {
    return {bytes_.data() + target.name_at, target.name_bytes};
  }
  void follow_hint(const Target& target);
  void add_parts(const Target& target, RowKind kind);
  uint64_t add_record(std::string_view key);
  uint64_t add_part(const Target& target, RowKind kind, std::string_view name);

  RowCache& cache_;
  std::vector<Target> targets_;
  std::vector<char> bytes_;  // only the first used_bytes_ mean anything
  size_t used_bytes_ = 0;
  bool has_run_ = false;  // the next add() forgets the targets
  size_t taken_ = 0;      // take() has passed so many targets

  // Within run().
  std::vector<uint64_t> hashes_;  // of the rows and records for the next step
  std::vector<PieceByte> piece_bytes_;
  std::string record_key_;
};

}  // namespace syntropy
