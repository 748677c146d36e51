// Sites: what commands and the embedded API ask about the sites of a node (docs/sites.md).
//
// Thread safety: any thread. All but the const functions wait for the disk.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "server/sites/site_node.h"

namespace syntropy {

class Sites {
 public:
  virtual ~Sites() = default;

  /// Null while the store isn't linked, or the links can't start.
  virtual std::shared_ptr<SiteNode> node() const = 0;
  /// Never null. Without node() it has the site's name and the reason, if the store is linked.
  virtual std::shared_ptr<const SiteReport> report() const = 0;
  /// SiteStore::is_site_loading().
  virtual bool is_site_loading() const = 0;

  // These three must run on a worker. In a cluster, only the owner of slot 0 takes them. After
  // kInvalidArgument and kAlreadyExists no data has changed. After kUnavailable, trying again may help.

  /// Makes this store the founder of a new group.
  virtual Status create(std::string_view name) = 0;
  /// Makes this empty store the site that the invitation names.
  virtual Status join(std::string_view invitation) = 0;
  /// Saves this standalone store, empties it, and joins. Returns the folder of the saved store.
  virtual Result<std::string> rejoin(std::string_view invitation) = 0;

  /// SiteStore::change_list(), with random numbers.
  virtual Status change_list(const std::function<Status(SiteList*, Random&)>& change) = 0;
};

}  // namespace syntropy
