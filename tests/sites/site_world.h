// SiteWorld: the sites of one simulation (site_simulation.h), their nodes, and the network between them.
// A node is a SimNode (tests/simulation/sim_node.h) that also runs the server's SiteNode.
//
// The order of the random draws decides what a seed does.
//
// Thread safety: none.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "server/sites/cluster_home.h"
#include "server/sites/site_node.h"
#include "tests/simulation/sim_node.h"
#include "tests/sites/site_excuses.h"

namespace syntropy::testing {

class LinkedNode;
class SiteWorld;

struct SimSite {
  enum class Part : uint8_t {
    kOutside,  // until the operator has it join
    kMember,
    kLeaving,  // the operator retires it
  };

  std::string name;
  SimSettings settings;
  size_t shards = 1;
  std::vector<LinkedNode*> nodes;
  SimSite* hub = nullptr;  // null: a core site
  KeyScope scope;          // of an edge, as its hub has it
  Part part = Part::kOutside;
  SiteId id = 0;
  bool is_old_copy = false;  // its store has gone back, so it lacks what its marks have promised
  HlcStamp lost_clock = 0;   // of an old copy: the last stamp of the store that it has replaced
  SlotStamps past_epochs;    // the highest with which a node had each slot when it ended

  bool is_member() const { return part == Part::kMember && (hub == nullptr || hub->is_member()); }
  /// Of an edge, as it has it while it is up and linked; else `scope`.
  KeyScope own_scope() const;
  bool reads(std::string_view key) const { return hub == nullptr || own_scope().may_read(key); }
  bool writes(std::string_view key) const { return hub == nullptr || own_scope().may_write(key); }
  /// A running node that leads the slot, as far as it knows. Null: there is none.
  LinkedNode* leader_of(uint16_t slot) const;
};

class LinkedNode final : private SimNode::Tenant {
 public:
  static constexpr uint16_t kSitePort = 27000;

  /// `world` and `site` outlive this.
  LinkedNode(SiteWorld& world, SimSite& site, size_t index);
  ~LinkedNode() override;

  SimNode& sim() { return sim_; }
  SimSite& site() const { return site_; }
  std::string name() const { return site_.name + "/" + std::to_string(sim_.index()); }
  std::string address() const { return sim_.host() + ":" + std::to_string(kSitePort); }
  /// Only while the node is up.
  SiteStore& store() { return *store_; }
  /// Null unless the node is up, and has found its store linked.
  SiteNode* links() { return links_.get(); }
  /// Of links(), which is not null.
  Transport& transport() { return *transport_; }
  bool leads(uint16_t slot) { return sim_.running() && home_->slots().led.contains(slot); }
  /// Whether clients would be served there, and the node is part of its site.
  bool serves(uint16_t slot);
  /// How far the log of this member of a shard has come. The empty mark for a standalone node.
  LogMark log_mark();
  /// Of its LogSpill. They outlast the process.
  MemorySegments& log_files() { return *log_files_; }
  /// Each link compares at most once more by the clock.
  void end_regular_comparisons();

 private:
  void begin_life() override;
  void end_life() override;
  Result<std::vector<std::string>> receive_sites(const NodeId& from,
                                                 std::string_view message) override;
  void tend();
  void start_links(const SiteList& list);

  SiteWorld& world_;
  SimSite& site_;
  SeededRandom random_;
  SimNode sim_;
  const std::shared_ptr<MemorySegments> log_files_ = std::make_shared<MemorySegments>();

  // One life.
  std::unique_ptr<SiteHome> home_;
  ClusterHome* cluster_home_ = nullptr;  // `home_`, unless the node is standalone
  std::unique_ptr<SiteStore> store_;
  std::unique_ptr<FaultyTransport> transport_;
  std::unique_ptr<VirtualWork> work_;
  std::unique_ptr<SiteNode> links_;
  SiteOptions link_options_;
};

struct SiteSimulationOptions {
  uint64_t seed = 1;
  TimeMs trouble_ms = 4000;
  /// The founder is one shard, with values from its time as a standalone store.
  bool was_standalone = false;
  /// If a site has shards of two with witnesses, one primary loses its disk while its replica is cut off.
  bool loses_only_copy = false;
  bool trace = false;          // prints what happens
  std::string trace_key = {};  // and each write of this key, and each change of its rows
};

class SiteWorld {
 public:
  /// Draws the sites. Their nodes are not started.
  explicit SiteWorld(const SiteSimulationOptions& options);
  ~SiteWorld();

  const SiteSimulationOptions& options() const { return options_; }
  const SiteOptions& link_options() const { return link_options_; }
  const SimNode::Watch& watch() const { return watch_; }
  SeededRandom& random() { return random_; }
  MemoryNetwork& network() { return network_; }
  /// Core sites come first, and the founder first of all.
  const std::vector<std::unique_ptr<SimSite>>& sites() const { return sites_; }
  const std::vector<std::unique_ptr<LinkedNode>>& nodes() const { return nodes_; }
  SimSite& any_site() { return *sites_[random_.below(sites_.size())]; }
  LinkedNode& any_node() { return *nodes_[random_.below(nodes_.size())]; }

  TimeMs now() const { return network_.now(); }
  /// How far the true date is ahead of the network's time.
  int64_t skipped_ms() const { return skipped_ms_; }
  /// That much time passes in which nothing happens. Clocks that were wrong are right afterwards.
  void skip(int64_t ms);
  void in(TimeMs ms, std::function<void()> job) { network_.at(now() + ms, std::move(job)); }
  /// Asks `done` every 100 ms. False after `max_ms`, or at a violation.
  bool run_until(const std::function<bool()>& done, TimeMs max_ms);

  /// True while clients write and things go wrong.
  bool is_troubled() const { return is_troubled_ && violation_.empty(); }
  void set_troubled(bool is_troubled) { is_troubled_ = is_troubled; }
  /// Whether links have so low a limit that a comparison takes several commits.
  bool has_large_comparisons() const { return has_large_comparisons_; }
  /// Notes that a check is waived.
  void excuse(SiteExcuse why) { excuses_[std::to_underlying(why)] = 1; }
  const SiteExcuseCounts& excuses() const { return excuses_; }

  /// The first violation ends the run.
  void fail(const std::string& what);
  const std::string& violation() const { return violation_; }
  void trace(const std::string& what) const;

 private:
  SimSite& add_site(const std::string& name, size_t shards, size_t copies);
  void draw_link_options();
  void set_distances();

  const SiteSimulationOptions options_;
  SeededRandom random_;
  MemoryNetwork network_;
  SiteOptions link_options_;
  SimNode::Watch watch_;
  std::vector<std::unique_ptr<SimSite>> sites_;
  std::vector<std::unique_ptr<LinkedNode>> nodes_;
  int64_t skipped_ms_ = 0;
  bool is_troubled_ = false;
  bool has_large_comparisons_ = false;
  SiteExcuseCounts excuses_ = {};
  std::string violation_;
};

}  // namespace syntropy::testing
