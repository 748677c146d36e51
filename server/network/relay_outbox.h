// RelayOutbox: what one I/O thread has for the links of a replica set. The messages of a tick leave in
// batches, so a node makes no system call for a single client.
//
// Thread safety: on that thread.
#pragma once

#include <cstdint>
#include <iterator>
#include <map>
#include <string>
#include <utility>

#include "server/cluster/cluster.h"
#include "server/cluster/sets/relay_links.h"
#include "server/dispatch/relay_message.h"

namespace syntropy {

class RelayOutbox {
 public:
  /// `server` outlives this.
  explicit RelayOutbox(const ServerContext& server) : server_(server) {}

  void add(uint64_t link, uint16_t lane, const RelayMessage& message) {
    append_message(lane, message, &batches_[{link, lane}]);
  }
  /// The mark follows all that the link has here. Only send() or another link's mark may come next.
  void add_mark(uint64_t link, const LeaderMark& mark) {
    const auto end = batches_.lower_bound({link + 1, 0});
    const bool has_batch = end != batches_.lower_bound({link, 0});
    (has_batch ? std::prev(end)->second : batches_[{link, 0}]).insert(0, encode_mark(mark));
  }
  /// Hands the batches to the links.
  void send() {
    for (auto& [to, batch] : batches_)
      server_.cluster->relay_links()->send(to.first, std::move(batch));
    batches_.clear();
  }

 private:
  const ServerContext& server_;
  std::map<std::pair<uint64_t, uint16_t>, std::string> batches_;  // by link and lane
};

}  // namespace syntropy
