// FeedClients: two feeds of all keys, their readers, and clients whose writes can be counted in them.
//
// One feed keeps all entries. Its reader keeps its place in a consumer group, so it gets the whole stream
// even of a shard that ends. The other feed keeps few entries and has a group too, so its rows come and go.
//
// At rest, also after flushes, moves and the end of a shard:
//   - A shard's stream still has all that the reader has got from it.
//   - A copy that is built from the first feed equals the store.
//   - Each increment of a counter is in the feed once, and no other is. So is the expiry of each lease.
//
// Thread safety: none.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "storage/base/random.h"
#include "tests/simulation/request_path.h"
#include "tests/support/feed_copy.h"

namespace syntropy::testing {

/// Makes the two feeds in the tick's store.
void create_simulated_feeds(Tick& tick);
inline constexpr const char* kWholeFeed = "changes";

class FeedClients {
 public:
  /// `world` must outlive this.
  explicit FeedClients(World& world) : world_(world), random_(world.options().seed) {}

  /// At rest: makes the feeds at each primary.
  void create();
  /// The reader of the first feed runs from now on, also after the trouble.
  void begin_reading();
  /// Sends a request to a node that admits it, if there is one.
  void request();
  /// Empty if the primary's feeds have nothing left to list or to report.
  static std::string unrest(SimNode& primary);
  /// At rest.
  void check();

 private:
  /// After a rollback (excuses.h), the clients take a new one, so the check goes on.
  struct Counter {
    std::string key;
    TimeMs began = 0;
    std::multiset<std::string> acknowledged = {};  // the sums in the replies
  };
  struct Lease {
    TimeMs written_at = 0;
    TimeMs due_at = 0;
    bool is_acknowledged = false;
  };

  void increment();
  void take_lease();
  void read_short_feed();
  void read_whole_feed(SimNode& node);
  bool complete_streams();
  void check_copy(const std::vector<FeedItem>& entries);
  void check_counter(const std::vector<FeedItem>& entries, Counter counter);
  void check_leases(const std::vector<FeedItem>& entries);

  World& world_;
  SeededRandom random_;
  std::map<NodeId, std::vector<FeedItem>> streams_;  // by shard: what the reader has got
  std::vector<Counter> counters_;
  std::map<std::string, Lease> leases_;
};

}  // namespace syntropy::testing
