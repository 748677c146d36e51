// NodeProcess: one node as a child of its front. It runs the front's own program, gets its options on
// standard input, and has a socket to the front as the descriptor kFrontDescriptor.
//
// On that socket the front asks in RESP, and the node answers with a text, an error, or nil while it starts or stops:
//
//   OPTIONS name value ...      as CONFIG SET
//   READY                       empty if /readyz would say ok, or else the kinds of its problems
//   METRICS                     the text of /metrics
//
// Thread safety: ask() from any thread; the rest by the thread that has called start(). The node is killed
// when that thread ends.
#pragma once

#include <sys/types.h>

#include <memory>
#include <mutex>
#include <optional>
#include <string>

#include "server/config/config.h"
#include "server/protocol/client/node_connection.h"

namespace syntropy {

inline constexpr int kFrontDescriptor = 3;

class NodeProcess {
 public:
  struct End {
    int code = 0;    // if it has exited
    int signal = 0;  // that has ended it; 0: none

    /// Completes "the node has ended".
    std::string text() const;
  };

  /// kIoError has the system's reason.
  static Result<std::shared_ptr<NodeProcess>> start(const Config& config);
  NodeProcess(pid_t pid, NodeConnection link) : pid_(pid), link_(std::move(link)) {}

  pid_t pid() const { return pid_; }
  /// Only until reap() has given the end.
  void signal(int number) const;
  /// Unset: it still runs. It doesn't wait.
  std::optional<End> reap() const;
  /// Waits for up to two seconds. kUnavailable: the node has not answered; kInvalidArgument has its error.
  Result<std::string> ask(const RespCommand& request);

 private:
  const pid_t pid_;
  std::mutex mutex_;  // guards the following
  NodeConnection link_;
  bool owes_answer_ = false;  // to a request that the front has given up
};

}  // namespace syntropy
