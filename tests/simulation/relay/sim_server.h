// SimServer: the part of a simulated member of a replica set that serves clients. It is the server's own
// IoPool, with its dispatcher, commands, reply gates and relay. Only the threads are missing: virtual time
// runs their loops, their workers and their syncs.
//
// A client's connection is a pair of local sockets. The kernel passes bytes between those at once, so a
// seed still gives one run. No request may need a worker that waits, such as a long write or a script.
//
// Thread safety: none.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>

#include "server/network/relay_outcome.h"
#include "server/system/descriptor.h"
#include "storage/base/random.h"
#include "tests/simulation/sim_node.h"

namespace syntropy::testing {

class SimServer final : public SimNode::Frontend {
 public:
  struct Events {
    /// The server may have written to its sockets, or closed some.
    std::function<void()> served;
    /// A client has lost its primary, and that has become of it.
    std::function<void(RelayOutcome)> decided;
  };

  /// Becomes the frontend of the node, which must be down now and when this ends.
  /// `timeout_ms` is its cluster-write-acks-timeout.
  SimServer(SimNode& node, const SimSettings& settings, TimeMs timeout_ms, uint64_t seed,
            Events events);
  ~SimServer() override;

  SimNode& node() { return node_; }
  /// Whether the node is up. Its process may be stopped.
  bool listens() const { return life_ != nullptr; }
  /// While it listens(): the client's end of a new connection. The socket doesn't block.
  Descriptor connect();
  /// A client has written to its socket, or closed it.
  void wake();

  RelayLinks::Events relay_events() override;
  void begin_life() override;
  void begin_stop() override;
  void end_life() override;

 private:
  struct Life;

  void in(TimeMs delay_ms, std::function<void()> job);
  void follow_node();
  void wake(size_t thread);
  void step(size_t thread);
  void sync_every_second();
  void report_outcomes();

  SimNode& node_;
  const SimSettings& settings_;
  const TimeMs timeout_ms_;
  SeededRandom random_;
  const Events events_;
  std::unique_ptr<Life> life_;  // null while the node is down
};

}  // namespace syntropy::testing
