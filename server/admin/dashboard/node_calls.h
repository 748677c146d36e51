// NodeCalls: commands for this node and for others, with all rights. The caller has checked its user.
//
// Commands for this node run on the calling thread. Others go through the ProxyPool on connections of their own, so that no client's request waits behind them.
//
// Errors: kUnavailable with the node's address and its error reply, or because it didn't answer in time.
//
// Thread safety: one thread at a time. Calls block.
#pragma once

#include <atomic>
#include <chrono>
#include <memory>
#include <string>
#include <vector>

#include "server/cluster/cluster_plan.h"
#include "server/execution/context.h"
#include "server/services/clients/client.h"
#include "server/services/health/info_fields.h"

namespace syntropy {

using CommandWords = std::vector<std::string>;

/// All texts and numbers of a RESP2 reply, in order.
std::vector<std::string> flatten_reply(std::string_view reply);
/// The text of a bulk reply; empty for anything else and for an error.
std::string_view reply_text(const Result<std::string>& reply);
/// The maps in an array of maps; none for an error.
std::vector<InfoFields> reply_maps(const Result<std::string>& reply);

class NodeCalls {
 public:
  struct Question {
    ClusterMember node;
    CommandWords words;
  };

  /// Both outlive this. Once `stopping` is set, calls fail soon.
  NodeCalls(ServerContext& server, const std::atomic<bool>& stopping)
      : server_(server), stopping_(stopping) {}
  ~NodeCalls() { hang_up(); }
  NodeCalls(const NodeCalls&) = delete;
  NodeCalls& operator=(const NodeCalls&) = delete;

  /// Asks all at once. Returns the replies in RESP2.
  std::vector<Result<std::string>> ask_all(const std::vector<Question>& questions,
                                           std::chrono::milliseconds timeout);
  /// Waits for up to 10 s.
  Result<std::string> ask(const ClusterMember& node, const CommandWords& words);
  Result<std::string> ask_self(const CommandWords& words);
  /// As this node sees them. A lone node is one member with the id "self".
  Result<std::vector<ClusterMember>> members();
  /// As that node sees them.
  Result<std::vector<ClusterMember>> members_at(const ClusterMember& node);

  bool stopping() const { return stopping_; }

 private:
  std::string run_here(const CommandWords& words);
  void hang_up();

  ServerContext& server_;
  const std::atomic<bool>& stopping_;
  std::shared_ptr<Client> owner_;  // of the connections; null while there are none
};

}  // namespace syntropy
