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

#include "server/admin/node_caller.h"
#include "server/execution/context.h"
#include "server/services/clients/client.h"

namespace syntropy {

class NodeCalls final : public NodeCaller {
 public:
  struct Question {
    ClusterMember node;
    RespCommand words;
  };

  /// Both outlive this. Once `stopping` is set, calls fail soon.
  NodeCalls(ServerContext& server, const std::atomic<bool>& stopping)
      : server_(server), stopping_(stopping) {}
  ~NodeCalls() override { hang_up(); }
  NodeCalls(const NodeCalls&) = delete;
  NodeCalls& operator=(const NodeCalls&) = delete;

  /// Asks all at once.
  std::vector<Result<RespReply>> ask_all(const std::vector<Question>& questions,
                                         std::chrono::milliseconds timeout);
  /// Waits for up to 10 s.
  Result<RespReply> ask(const ClusterMember& node, const RespCommand& words) override;
  Result<RespReply> ask_self(const RespCommand& words);
  /// As this node sees them. A lone node is one member with the id "self".
  Result<std::vector<ClusterMember>> members();

 private:
  std::string run_here(const RespCommand& words);
  void hang_up();

  ServerContext& server_;
  const std::atomic<bool>& stopping_;
  std::shared_ptr<Client> owner_;  // of the connections; null while there are none
};

}  // namespace syntropy
