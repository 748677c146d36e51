// SiteSimulation: a group of sites in virtual time, with the server's code for storage, clusters and links.
//
//   1. Two to four core sites form, as single nodes or as clusters of up to three shards. Up to two
//      edges belong to them. Some sites join only during step 2.
//   2. Clients write all types at all sites (site_clients.h), while things go wrong (site_troubles.h).
//   3. All is mended, and the operator recovers a shard that has lost its only current disk. The sites must
//      come to rest:
//        - all links follow, and send no more rows
//        - all nodes hold the same rows within their prefixes, and none outside them
//        - no tombstone is left
//   4. Each site must have all durable writes, and nothing that one of them has deleted (site_ledger.h).
//
// site_excuses.h lists the cases in which the manual promises less.
//
// Thread safety: none.
#pragma once

#include <map>
#include <string>

#include "tests/sites/site_troubles.h"

namespace syntropy::testing {

class SiteSimulation {
 public:
  explicit SiteSimulation(const SiteSimulationOptions& options) : world_(options) {}

  /// Once. Returns the first violation, or nothing.
  std::string run();
  const SiteFigures& figures() const { return figures_; }

 private:
  using Rows = std::map<std::string, std::string>;

  void set_up();
  void create_feeds();
  void rest();
  size_t count_shards_due_feeds(const SimSite& site);
  void check_feeds();
  void trace_rows();
  // Each says what is not at rest; or nothing.
  std::string unrest();
  std::string link_unrest(LinkedNode& node, uint64_t* sent_rows);
  std::string row_unrest();

  SiteFigures figures_;
  SiteWorld world_;
  SiteOperator operator_{world_};
  SiteClients clients_{world_, figures_};
  SiteTroubles troubles_{world_, operator_, clients_, figures_};
  const bool has_feeds_ = world_.options().seed % 4 == 3;
  // The primaries whose shards have committed the creation of feeds, with the end of that write in the log.
  std::map<const LinkedNode*, LogMark> feed_creations_;
  uint64_t sent_rows_ = 0;
  TimeMs sent_at_ = 0;                    // when that has last changed
  std::map<size_t, std::string> traced_;  // by node
};

}  // namespace syntropy::testing
