// RelayClients: applications that connect to any member of a simulated replica set, and speak the Redis
// protocol with it (sim_server.h). They send single requests, pipelines, transactions and blocking pops.
//
// relay_history.h says what is checked at the end. All the time, this is checked too:
//   1. Each reply fits its command, and no error reveals that the member isn't the primary. A transaction
//      runs only if the key that it has watched is unchanged, and gets nil only after a WATCH.
//   2. While its member runs, a client that waits gets a reply or loses its connection in bounded time.
//   3. While a majority is sound and connected (excuses.h), one of its members that isn't the primary
//      passes on a write that is acknowledged, within five node timeouts.
//
// A trace with the key "relay" shows each command and each reply. Outside of a replica set, nothing happens.
//
// Thread safety: none.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "storage/base/random.h"
#include "tests/simulation/relay/relay_history.h"
#include "tests/simulation/world.h"

namespace syntropy::testing {

class SimConnection;
class SimServer;

class RelayClients {
 public:
  /// Before any node starts. The world outlives this.
  explicit RelayClients(World& world);
  /// Kills the members.
  ~RelayClients();

  /// The clients send requests while the world is troubled.
  void begin();
  /// Why the clients aren't at rest. Empty: no request is open.
  std::string unrest() const;
  /// When the set is at rest.
  void check();

 private:
  using ConnectionPtr = std::shared_ptr<SimConnection>;

  ConnectionPtr connect(SimServer& server);
  void act(ConnectionPtr connection, TimeMs max_pause_ms);
  void deliberate(ConnectionPtr connection);
  void send_requests(SimConnection& connection);
  uint64_t new_round();
  uint64_t next_round();
  void receive(const SimServer& server);
  void check_waits();
  void probe_members();
  void check_liveness();

  World& world_;
  SeededRandom random_;                              // so that the clients move no other draw
  const TimeMs timeout_ms_;                          // cluster-write-acks-timeout of the members
  std::vector<std::unique_ptr<SimServer>> servers_;  // by node
  RelayHistory history_;
  std::vector<ConnectionPtr> connections_;  // all that are open, and some that have just closed
  uint64_t next_connection_ = 1;
  uint64_t requests_ = 0;
  uint64_t shared_round_ = 0;     // that next_round() has given last
  std::vector<TimeMs> began_at_;  // by round
  std::vector<TimeMs>
      relayed_at_;  // by node: when a probe that it has passed on was last acknowledged
};

}  // namespace syntropy::testing
