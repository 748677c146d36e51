// Survey: asks the nodes how they are, and makes the JSON that the page shows.
//
// Nodes are asked only while a page is open. All pages share the answers. A node that doesn't answer is listed with an "error" and without figures.
//
// Thread safety: any thread. Calls block.
#pragma once

#include <mutex>
#include <nlohmann/json.hpp>

#include "server/admin/node_calls.h"

namespace syntropy {

class Survey {
 public:
  /// Both outlive this.
  Survey(ServerContext& server, const std::atomic<bool>& stopping)
      : server_(server), stopping_(stopping) {}

  /// Nodes, shards, problems, moves and events. Kept for 1 s.
  Result<nlohmann::json> cluster() { return cached(cluster_, 1000, &Survey::survey_cluster); }
  /// The kinds of all nodes' problems that need attention, a line each. Empty: the cluster is ok.
  std::string problem_kinds();
  /// Keys, bytes and traffic in parts of 128 slots. Kept for 30 s.
  Result<nlohmann::json> slots() { return cached(slots_, 30'000, &Survey::survey_slots); }
  /// The lists of a member that a user may see.
  struct Lists {
    bool slow_commands = false;
    bool set_aside = false;
  };
  /// INFO of one member, and those lists. kInvalidArgument: there is no such member.
  Result<nlohmann::json> node(const std::string& id, Lists lists);

 private:
  using Members = std::vector<ClusterMember>;
  struct Cache {
    NodeCalls calls;
    std::mutex mutex = {};
    nlohmann::json value = nullptr;
    uint64_t until_ms = 0;  // monotonic
  };

  Result<nlohmann::json> cached(Cache& cache, uint64_t keep_ms,
                                nlohmann::json (Survey::*make)(const Members&));
  nlohmann::json survey_cluster(const Members& members);
  nlohmann::json survey_slots(const Members& members);

  ServerContext& server_;
  const std::atomic<bool>& stopping_;
  Cache cluster_{{server_, stopping_}};
  Cache slots_{{server_, stopping_}};
};

}  // namespace syntropy
