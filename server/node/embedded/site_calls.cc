#include "server/node/embedded/site_calls.h"

#include <algorithm>
#include <future>

namespace syntropy {

Status sync_site(const Sites& sites, std::chrono::milliseconds timeout) {
  const std::shared_ptr<SiteNode> node = sites.node();
  if (!node) {
    const std::string error = sites.report()->node_error;
    return Status::unavailable(error.empty() ? "this node is no site: call join_site() first"
                                             : error);
  }
  const auto synced = std::make_shared<std::promise<Status>>();
  node->sync(static_cast<uint64_t>(std::max<int64_t>(timeout.count(), 1)),
             [synced](const Status& status) { synced->set_value(status); });
  return synced->get_future().get();
}

SiteStatus status_of_site(const Sites& sites) {
  const std::shared_ptr<const SiteReport> report = sites.report();
  SiteStatus status{report->name, report->is_loading, report->is_retired, {}};
  for (const PeerReport& peer : report->peers) {
    status.peers.push_back({peer.name, std::string(condition_name(peer.condition)),
                            std::chrono::milliseconds(peer.lag_ms),
                            peer.merged.conflicts + peer.merged.refused, peer.error});
  }
  return status;
}

}  // namespace syntropy
