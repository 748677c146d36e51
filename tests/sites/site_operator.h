// SiteOperator: what an operator does in the simulation, with the functions behind the SITE command.
// Each step is tried until it has succeeded.
//
// Thread safety: none.
#pragma once

#include <functional>
#include <string>

#include "tests/sites/site_world.h"

namespace syntropy::testing {

class SiteOperator {
 public:
  explicit SiteOperator(SiteWorld& world) : world_(world) {}

  /// Starts the nodes, and makes a cluster of each site that has several.
  void start_sites();
  void found(SimSite& site);
  /// Invites the site at its hub or at any core site, and joins.
  void link(SimSite& site);
  /// Its edges leave with it.
  void retire(SimSite& site);
  void pause_for(SimSite& site, TimeMs ms);
  /// At its hub.
  void rescope(SimSite& edge, const KeyScope& scope);
  /// Begins at all core sites, and then finishes at each.
  void rotate_secret();
  /// `syntropy cluster recover`, which has chosen `heir`. All members answer, so none is forgotten.
  /// Tries once, and returns whether the node has accepted.
  bool recover(LinkedNode& heir);
  /// Only while is_idle().
  void retire_unused_invitations();
  /// Only while is_idle(). A primary may have lost its disk, and with it the end of a pause.
  void resume_links();
  /// Whether no step is under way.
  bool is_idle() const { return steps_ == 0; }

 private:
  using Change = std::function<Status(LinkedNode&)>;

  void form_cluster(SimSite& site);
  void await_listed(const SimSite& site, const std::shared_ptr<SiteList>& given,
                    const std::function<void()>& next);
  void rotate_at(size_t step);
  SimSite& any_core_member(const SimSite& but);
  bool may_be_known(const SimSite& site) const;
  /// Runs `change` at the primary of slot 0 of the site that `where` returns, until a majority has it.
  void change(const std::function<SimSite&()>& where, const Change& change,
              const std::function<void()>& next);

  SiteWorld& world_;
  size_t steps_ = 0;
  uint64_t invitations_ = 0;
};

}  // namespace syntropy::testing
