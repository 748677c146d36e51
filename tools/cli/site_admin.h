// SiteAdmin: what `syntropy site` does, with the SITE command at the primaries of one site (docs/sites.md).
//
// Each action prints its result, and returns false if that is bad news. Errors name the node.
//
// Thread safety: one thread.
#pragma once

#include <string>
#include <vector>

#include "server/services/health/site_view.h"
#include "storage/row/sites/site_list.h"
#include "tools/cli/topology.h"

namespace syntropy {

class SiteAdmin {
 public:
  /// Finds the primaries by way of any node of the site.
  static Result<SiteAdmin> open(const NodeAddress& entry);

  Result<bool> create(const std::string& name);
  Result<bool> invite(const std::string& name, bool is_edge, const KeyScope& scope);
  Result<bool> set_prefixes(const std::string& name, const KeyScope& scope);
  Result<bool> begin_rotation(const std::string& secret);
  Result<bool> finish_rotation();
  /// `waits`: until the site serves its keys.
  Result<bool> join(const std::string& invitation, bool waits);
  /// With `brings_work`, the unsent writes are merged afterwards.
  Result<bool> rejoin(const std::string& invitation, bool waits, bool brings_work);
  /// Lists the keys whose changes no other site has confirmed. False: there are some.
  Result<bool> unsent();
  Result<bool> leave(bool is_forced);
  Result<bool> use_tls();
  /// False: a core site or the hub doesn't follow.
  Result<bool> status();
  /// An empty name stands for all sites.
  Result<bool> pause(const std::string& name, bool is_paused);
  Result<bool> retire(const std::string& name, bool is_forced);
  /// An empty name stands for all core sites, and all edges that are linked now. False: rows differed.
  Result<bool> compare(const std::string& name);
  /// Deletes all keys of all databases, one by one.
  Result<bool> flush();

 private:
  explicit SiteAdmin(std::vector<NodeAddress> primaries) : primaries_(std::move(primaries)) {}
  /// Sends it to the primary of slot 0.
  Result<std::string> change(const RespCommand& command);
  Result<SiteView> view();
  Result<SiteView> linked_view();
  Result<bool> compare_with(const std::string& name);
  Result<bool> await_site(bool until_loaded);

  std::vector<NodeAddress> primaries_;  // that of slot 0 comes first
};

}  // namespace syntropy
