// ReplayedSizes: what a commit that a follower replays changes of the sizes of keys (size_ledger.h). It measures the
// keys that the commit names, once before the commit and once after it. So it reads each of them twice, and a
// follower uses it only while its ledger is wanted.
//
// Thread safety: one thread, which holds the keyspace's lock exclusively. It reads the disk.
#pragma once

#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "storage/engine/commit_log.h"
#include "storage/keyspace/size_ledger.h"
#include "storage/keyspace/tick_store.h"

namespace syntropy {

class ReplayedSizes {
 public:
  /// Before readers see the commit. `shared` must outlive this.
  ReplayedSizes(SharedState& shared, std::span<const CommitChange> changes);

  /// Once readers see the commit, and the state of its records is loaded. The result is `unknown` if a row
  /// can't be read.
  SizeChanges finish();

 private:
  enum class Moment : uint8_t { kBefore, kAfter };
  struct Value {
    std::vector<std::string> parts;  // the row keys of those that the commit names
    SizeChanges::Value change;
    bool is_measured = false;
  };
  /// The row key of the head, and the kind of the parts.
  using ValueName = std::pair<std::string, RowKind>;

  void note_change(std::string_view key);
  void note_row(std::string_view row_key);
  Value& note_value(const PartOwner& owner);
  void measure(Moment moment);
  void measure_key(TickStore& store, const std::string& row_key, Moment moment,
                   SizeChanges::Key* change);
  static void measure_value(TickStore& store, const ValueName& name, Moment moment, Value* value);
  void forget_flushed(uint16_t db);
  bool has_survivors(uint16_t db) const;

  SharedState& shared_;
  std::vector<uint16_t> flushed_;                 // physical databases
  std::map<std::string, SizeChanges::Key> keys_;  // by the key of the first row
  std::map<ValueName, Value> values_;
  bool has_failed_ = false;
};

}  // namespace syntropy
