// MachineNode: what a node that a front has started does beside serving. A thread answers the front's
// requests (node_process.h), and has the cluster's loop run the NodeAgent. The node is killed with its front.
//
// Thread safety: open(), watch() and the destructor by the main thread.
#pragma once

#include <atomic>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <thread>

#include "server/cluster/machines/node_agent.h"
#include "server/config/config.h"
#include "server/execution/context.h"
#include "server/protocol/resp/reply_reader.h"

namespace syntropy {

class MachineNode {
 public:
  /// Before the process opens any file. Null: it is no node of a machine. kInvalidArgument: no front has
  /// started this process.
  static Result<std::unique_ptr<MachineNode>> open(const Config& config);
  MachineNode() : thread_([this] { run(); }) {}
  /// After the server has stopped, whose loop may still have a job of this.
  ~MachineNode();
  MachineNode(const MachineNode&) = delete;
  MachineNode& operator=(const MachineNode&) = delete;

  /// Once the server listens. kIoError: the node's id can't be written.
  Status watch(ServerContext& server);
  /// Before the server stops.
  void unwatch();

 private:
  void run();
  void tick();
  Result<std::string> answer(const std::vector<std::string>& request);

  std::atomic<bool> is_stopping_{false};
  std::atomic<bool> has_job_{false};  // on the cluster's loop
  std::mutex mutex_;  // guards server_, and is held while the thread uses the server
  ServerContext* server_ = nullptr;
  std::optional<NodeAgent> agent_;
  uint64_t measured_ms_ = 0;  // monotonic
  uint64_t store_bytes_ = 0;
  std::thread thread_;
};

}  // namespace syntropy
