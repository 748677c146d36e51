// SiteClients: the clients of all sites. While they write, they check what the sites promise:
//
//   - a primary has all writes up to its stored `has`; if it writes the key, up to that of any site
//   - no write is made at or below a watermark, and no watermark is above the `has` of a site that writes
//     the key
//   - after SITE AWAIT and SITE WAIT, the other site has the write
//   - a transaction arrives whole
//   - a key whose every life has begun with an expiry has one
//
// Thread safety: none.
#pragma once

#include <functional>
#include <map>
#include <set>
#include <string>

#include "tests/sites/site_values.h"

namespace syntropy::testing {

struct SiteFigures {
  uint64_t writes = 0;
  uint64_t durable = 0;
  uint64_t checked = 0;  // reads during the trouble
  uint64_t awaited = 0;  // waits that have ended well
  uint64_t troubles = 0;
  uint64_t failovers = 0;
  uint64_t moves = 0;
  uint64_t joins = 0;  // during the trouble
  uint64_t retirements = 0;
  uint64_t old_copies = 0;
  uint64_t lost_disks = 0;
  uint64_t recoveries = 0;  // of shards, by the operator
  uint64_t rescopes = 0;
  uint64_t rotations = 0;
  uint64_t long_writes = 0;
  uint64_t spilled_bytes = 0;
  uint64_t early_writes = 0;  // of an edge, before its first link
  SiteExcuseCounts excuses = {};

  void add(const SiteFigures& other);
};

class SiteClients {
 public:
  /// Both outlive this.
  SiteClients(SiteWorld& world, SiteFigures& figures) : world_(world), figures_(figures) {}

  /// Before the node first starts. Its rows are those that only a standalone store makes: without
  /// tombstones or causal context, wide ones, and streams in one row.
  void write_standalone(LinkedNode& node);
  /// Writes at a site that is not linked yet.
  void fill(SimSite& founder);
  /// They go on while the world is troubled.
  void begin();
  /// Deletes some keys at the site, and nobody writes them again. So nothing hides it if they come back.
  void delete_for_good(const SimSite& site);
  /// The node's store has gone back to that moment: later writes of it may be lost.
  void forget_since(const LinkedNode& node, size_t write_number);
  /// The node's shard goes on from a log that ends at `kept`: the node's writes after that may be lost.
  void forget_after(const LinkedNode& node, const LogMark& kept);
  size_t write_count() { return ledger_.writes().size(); }
  bool has_all_expired() const {
    return SimClock::kWallStartMs + static_cast<uint64_t>(world_.skipped_ms()) + world_.now() >
           values_.last_expiry_ms();
  }
  /// At rest: each member has all durable writes.
  void check_all();

 private:
  using Command = std::function<std::optional<CellWrite>(Tick&)>;

  /// What a node had when it made a write.
  struct ViewBefore {
    bool is_linked = false;
    Cells cells = {};
    HlcStamp has = 0;
  };

  CellWrite* write(LinkedNode& node, const std::string& key);
  CellWrite* write(LinkedNode& node, const std::string& key, const Command& command);
  void write_long(LinkedNode& node, const std::string& key);
  ViewBefore view_before(LinkedNode& node, Tick& tick, const std::string& key);
  CellWrite& note(LinkedNode& node, CellWrite write, const ViewBefore& before);
  bool execute(LinkedNode& node, const std::string& key, const std::function<void(Tick&)>& command,
               std::function<void()> durable);
  LinkedNode* server_of(const SimSite& site, const std::string& key);
  void write_some();
  void write_pair();
  void write_forbidden(LinkedNode& node, const std::string& key);
  void await_elsewhere(const CellWrite& write);
  void wait_for_peer(const CellWrite& write);
  void look();
  void check_marks(const std::string& key);
  void check_pair(SimSite& site);
  /// What is wrong at that node; or nothing.
  std::string check(LinkedNode& node, const std::string& key, const SiteLedger::IsDue& is_due,
                    bool is_final = false);

  SiteWorld& world_;
  SiteFigures& figures_;
  SiteLedger ledger_;
  SiteValues values_{world_.random()};
  // The highest that a member has had, by slot.
  std::map<uint16_t, HlcStamp> watermarks_;
  std::map<uint16_t, HlcStamp> highest_has_;
  std::set<std::string> deleted_for_good_;
  uint64_t pairs_ = 0;
};

}  // namespace syntropy::testing
