// Sites: what commands and the embedded API ask about the sites of a node (docs/sites.md).
//
// Thread safety: any thread. All but the const functions wait for the disk.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "server/sites/site_node.h"
#include "storage/types/sites/offline_work.h"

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

  /// A client of this site has published that. SiteNode::publish() says where it goes.
  virtual void publish(std::string_view channel, std::string_view message, bool to_shard) const = 0;
  /// Whether offline work may have yet to be merged.
  virtual bool has_offline_work() const = 0;

  /// Of a standalone site: the keys that have changed here since another site last confirmed all writes.
  /// It reads all keys that the site may write.
  virtual Result<UnsentKeys> unsent(size_t max_keys) = 0;
  /// Merges the offline work, unless that must wait for the store to load.
  virtual Status merge_offline_work() = 0;

  // These five must run on a worker. In a cluster, only the owner of slot 0 takes them. After
  // kInvalidArgument and kAlreadyExists no data has changed. After kUnavailable, trying again may help.

  /// Makes this store the founder of a new group.
  virtual Status create(std::string_view name) = 0;
  /// Makes this store the site that the invitation names. Only a standalone edge may hold keys.
  virtual Status join(std::string_view invitation) = 0;
  /// Saves this standalone store, empties it, and joins. Returns the folder of the saved store.
  /// With `brings_work`, what unsent() lists is merged once the store has loaded.
  virtual Result<std::string> rejoin(std::string_view invitation, bool brings_work) = 0;
  /// Delivers all writes, has the peers retire this site, and makes the store an ordinary one with the same
  /// keys. `is_forced`: also if no peer answers.
  virtual Status leave(bool is_forced) = 0;
  /// From now on, the links of this site use TLS.
  virtual Status use_tls() = 0;

  /// SiteStore::change_list(), with random numbers.
  virtual Status change_list(const std::function<Status(SiteList*, Random&)>& change) = 0;
};

}  // namespace syntropy
