// SizeLedger: how many bytes the keys of a store take, and where the keys are. A key takes the
// key and the value of its first row and of each listed part, before compression. Dead rows take none.
//
// The ledger is in memory, and is kept only while somebody wants it. A census (size_census.h) fills it,
// some slots at a time, and commits tell it their changes (size_changes.h):
//
//   slots that were counted     changes are applied
//   slots of the open step      changes wait for its end
//   slots still to come         changes are dropped; the census will see them
//
// Deleting a value doesn't visit its parts, so the ledger has the size of each value in parts. Parts
// that die unnamed while others stay count as of the value's average size. Values beyond `most_values`
// share one average.
//
// Thread safety: any thread.
#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <mutex>
#include <optional>
#include <set>
#include <unordered_map>
#include <vector>

#include "storage/base/random.h"
#include "storage/base/slot.h"
#include "storage/keyspace/space/key_sampler.h"

namespace syntropy {

struct PartSizes {
  int64_t parts = 0;
  int64_t bytes = 0;
};

struct SizeChanges {
  /// Differences, of a first row.
  struct Key {
    KeyPlace place;
    int32_t keys = 0;
    int32_t expiring = 0;
    int64_t bytes = 0;
  };
  /// Of the listed parts of one value. They count while their head does.
  struct Value {
    KeyPlace place;
    uint64_t id = 0;  // id_of_value()
    bool counted_before = false;
    bool counted = false;
    int64_t parts_before = 0;
    int64_t parts = 0;
    PartSizes removed = {};  // those that the commit names
    PartSizes added = {};
  };

  std::vector<uint16_t> flushed;  // physical databases that were emptied before all else
  std::vector<Key> keys;
  std::vector<Value> values;
  bool unknown = false;  // more has changed: the census starts again
};

class SizeLedger {
 public:
  enum class State : uint8_t { kOff, kCounting, kComplete };
  using Slots = KeySampler::Slots;

  /// A value takes about 60 bytes of memory.
  explicit SizeLedger(size_t most_values = 1'000'000) : most_values_(most_values) {}

  State state() const { return state_; }
  void set_wanted(bool wanted);
  /// Rows have changed outside a commit. Forgets all, unless it is off.
  void count_again();
  /// Under the keyspace's lock, once the commit is visible.
  void apply(const SizeChanges& changes);

  // Of what has been counted so far.
  uint64_t bytes() const { return total_bytes_; }
  uint64_t keys(bool expiring) const { return expiring ? total_expiring_ : total_keys_; }
  /// Of the parts of a value that has `parts` of them.
  uint64_t bytes_of_value(uint16_t db, uint64_t id, int64_t parts) const;

  /// KeySampler::draw(), of all keys or of those that have an expiry.
  std::vector<KeySampler::Draw> draw(size_t count, bool expiring, const Slots& slots,
                                     Random& random) const;

  // --- for the census --------------------------------------------------------------------------------

  struct Step {
    uint64_t id = 0;
    uint16_t first_slot = 0;
    uint16_t end_slot = 0;  // behind the last
  };
  /// While nothing is committed, and no step is open. Nullopt unless the state is kCounting.
  std::optional<Step> begin_step();
  /// Adds `keys`, and `added` of `values`, as of the step's beginning. False: the step is void.
  bool add_found(const Step& step, const SizeChanges& found, bool ends_step);

 private:
  struct ValueSize {
    PartSizes sizes;
    bool counted = false;
  };
  struct Database {
    int64_t bytes = 0;
    std::unordered_map<uint64_t, ValueSize> values;
    PartSizes others;  // of the counted values that had no room in `values`
  };

  void reset(State state);
  void flush(uint16_t db);
  void book(const SizeChanges::Key& change);
  void book(const SizeChanges::Value& change);
  PartSizes withdraw(const SizeChanges::Value& value);
  void deposit(const SizeChanges::Value& value, PartSizes sizes);
  void add_bytes(Database& database, int64_t bytes);
  void publish();

  const size_t most_values_;
  std::atomic<State> state_{State::kOff};
  std::atomic<uint64_t> total_bytes_{0};
  std::atomic<uint64_t> total_keys_{0};
  std::atomic<uint64_t> total_expiring_{0};

  mutable std::mutex mutex_;  // guards what follows
  std::map<uint16_t, Database> databases_;
  int64_t bytes_ = 0;
  KeySampler keys_;
  KeySampler expiring_;
  size_t values_ = 0;
  Step step_;  // open unless it has no slots; those before it were counted
  SizeChanges waiting_;
  std::set<uint16_t> flushed_in_step_;
};

}  // namespace syntropy
