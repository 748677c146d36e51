// Front: the process that the user starts with `machine yes`, beside its Server. One thread has the cluster's
// loop run the FrontAgent, and does what that says: it starts nodes, starts them again if they end, passes
// changed options on, and retires their folders.
//
// Invariant: a folder that is not retired has at most one process.
//
// Thread safety: by the main thread. The MachineBoard asks the nodes from any thread.
#pragma once

#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include "server/admin/node_calls.h"
#include "server/cluster/machines/front_agent.h"
#include "server/machine/node_config.h"
#include "server/machine/node_folders.h"
#include "server/machine/node_process.h"
#include "server/services/health/machine_board.h"

namespace syntropy {

class Front {
 public:
  /// Starts the nodes. `server` listens, and outlives stop().
  Front(ServerContext& server, NodeFolders folders);
  ~Front() { (void)stop(); }
  Front(const Front&) = delete;
  Front& operator=(const Front&) = delete;

  /// Has the nodes hand over and end, while the server still forwards clients. It waits for them. The
  /// error: a node has not ended cleanly, or another process is this machine.
  Status stop();

 private:
  struct Child {
    std::shared_ptr<NodeProcess> process;  // null: it doesn't run
    NodeId id;                             // no node: it has yet to write it
    Config config;                         // that it has
    ConfigStore::Snapshot source;          // the front's options, when they were last passed on
    FrontIdentity front;                   // likewise
    uint64_t started_ms = 0;               // monotonic
    unsigned failures = 0;                 // starts in a row that have not lasted
  };

  void run();
  TimeMs tick();
  FrontAgent::Local local();
  void tend(unsigned number, Child* child);
  void start(unsigned number, Child* child);
  void pass_options_on(unsigned number, Child* child);
  void retire(unsigned number);
  void copy_functions(const ClusterMember& from, const ClusterMember& to);
  void stop_nodes();
  std::optional<unsigned> free_number() const;
  void report(const Status& status);
  void set_process(Child* child, std::shared_ptr<NodeProcess> process);
  std::vector<MachineBoard::Answer> ask_nodes(const std::string& request);
  uint64_t now_ms() const;

  ServerContext& server_;
  const uint64_t started_ms_;  // Unix time
  // Of the thread.
  NodeFolders folders_;
  FrontAgent agent_;
  FrontIdentity identity_;
  std::string last_error_;  // that was logged
  Status ended_;
  std::atomic<bool> is_stopping_{false};
  NodeCalls calls_{server_, is_stopping_};

  std::mutex mutex_;  // guards changes of the keys of children_, and of Child::process
  std::condition_variable wake_;
  std::map<unsigned, Child> children_;  // by number; one for each folder
  std::thread thread_;
};

}  // namespace syntropy
