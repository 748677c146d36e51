// KeyCounts: by how much a tick changes the number of keys of each database. It is measured from the
// tick's rows when somebody asks, so a command that is rolled back leaves nothing here.
//
// Thread safety: one thread.
#pragma once

#include <cstdint>
#include <vector>

#include "storage/keyspace/tick_store.h"
#include "storage/row/local_records.h"

namespace syntropy {

class KeyCounts {
 public:
  /// `store` must outlive this.
  explicit KeyCounts(TickStore& store) : store_(store) {}

  /// Looks at all that the tick has written and drained. Also sets Overlay::Entry::keys_delta and
  /// DueKey::leaves_count. What follows is as of this call.
  void measure();
  DatabaseCounts of(uint16_t physical_db);

  // The commit: the counts, and the flush stamps that they go by.
  void save(EngineBatch& batch);
  void publish();

 private:
  struct CountDelta {
    int64_t keys = 0;
    int64_t expiring = 0;
    bool measured = false;
  };

  bool base_survives(const Overlay::Entry& entry) const;
  CountDelta& delta_of(uint16_t physical_db);

  TickStore& store_;
  SharedState& shared_ = store_.shared();
  TickRows& rows_ = store_.rows();
  TickDatabases& databases_ = store_.databases();
  TickExpiry& expiry_ = store_.expiry();
  std::vector<CountDelta> count_delta_;  // by physical number
  std::vector<uint16_t> counted_;        // physical numbers whose delta was measured
};

}  // namespace syntropy
