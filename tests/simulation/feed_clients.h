// FeedClients: two feeds of all keys, and clients whose writes can be counted in them.
//
// One feed keeps all entries. The other keeps few and has a consumer group, so its rows come and go.
//
// At rest, if nothing is lost:
//   - A copy that is built from the first feed equals the store. Left out are the keys that a primary with
//     a wrong clock may have called expired.
//   - If the shards were always linearizable, each increment of a counter is in the feed once, and no other
//     is. So is the expiry of each lease, unless slots have moved or a clock was wrong.
//
// Thread safety: none.
#pragma once

#include <cstdint>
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
  /// Sends a request to a node that admits it, if there is one.
  void request();
  /// Empty if the primary's feeds have nothing left to list or to report.
  static std::string unrest(SimNode& primary);
  /// At rest. Returns what is wrong, or nothing.
  std::string check() const;

 private:
  void read_with_group();
  std::string check_counter(const std::vector<FeedItem>& entries) const;
  std::string check_leases(const std::vector<FeedItem>& entries) const;

  World& world_;
  SeededRandom random_;
  int64_t acknowledged_count_ = 0;
  uint64_t leases_ = 0;
  std::set<std::string> acknowledged_leases_;
};

}  // namespace syntropy::testing
