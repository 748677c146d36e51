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
  /// The same for a command, of which a tick may have many: looks only at what has changed since the
  /// last call, unless the tick has flushed, drained or rolled back meanwhile. One KeyCounts of a tick
  /// may call it, and no other may measure() before the commit.
  void update();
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

  // What the counts depend on, besides the rows and the summaries.
  struct Terms {
    std::vector<HlcStamp> flush_stamps;
    uint64_t drained_to_ms = 0;
    size_t drained = 0;
    size_t recounted = 0;

    bool operator==(const Terms&) const = default;
  };

  void add(Overlay::Entry& entry);
  void add_again(Overlay::Entry& entry);
  bool base_survives(const Overlay::Entry& entry) const;
  CountDelta& delta_of(uint16_t physical_db);

  TickStore& store_;
  SharedState& shared_ = store_.shared();
  TickRows& rows_ = store_.rows();
  TickDatabases& databases_ = store_.databases();
  TickExpiry& expiry_ = store_.expiry();
  std::vector<CountDelta> count_delta_;  // by physical number
  std::vector<uint16_t> counted_;        // physical numbers whose delta was measured
  Terms terms_;                          // of the last update()
};

}  // namespace syntropy
