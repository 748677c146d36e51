// MoveEnd: the source or the target of `syntropy follow`: its nodes, and the connections to its primaries.
//
// Errors: kUnavailable if trying again may help, after reset(). kInvalidArgument if it won't.
//
// Thread safety: one thread.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "storage/base/clock.h"
#include "tools/cli/compare/resp_key_server.h"
#include "tools/cli/topology.h"

namespace syntropy {

class MoveEnd {
 public:
  /// `name` is for messages: "source".
  MoveEnd(std::string name, const NodeAddress& address, TopologyOptions options)
      : name_(std::move(name)),
        address_(address),
        finder_(impatient(address), std::move(options)) {}

  /// Asks for the nodes. Returns whether other primaries serve the slots than before; then the
  /// connections are closed.
  Result<bool> refresh();
  /// After a refresh() that was ok.
  const Topology& topology() const { return *topology_; }
  void reset() { databases_.clear(); }

  /// Valid until reset().
  Result<RespKeyServer*> database(uint32_t db);
  /// With connections of its own.
  Result<std::unique_ptr<RespKeyServer>> open_database(uint32_t db) const;
  /// A database that has been opened since the last reset() has its connections here.
  const std::map<uint32_t, std::unique_ptr<RespKeyServer>>& open_databases() const {
    return databases_;
  }
  /// Commands whose second word is their key. Only an error reply about the key itself is
  /// returned as a reply.
  Result<std::vector<RespReply>> ask(uint32_t db, const std::vector<RespCommand>& commands);
  /// The reply of each primary. Every error reply is an error.
  Result<std::vector<RespReply>> ask_primaries(const RespCommand& command);
  /// The databases that hold keys.
  Result<std::set<uint32_t>> used_databases();

 private:
  Status refusal(const RespCommand& command, const RespReply& reply) const;

  const std::string name_;
  const NodeAddress address_;
  const SystemClock clock_{};
  TopologyFinder finder_;
  std::optional<Topology> topology_;
  std::map<uint32_t, std::unique_ptr<RespKeyServer>> databases_;
};

}  // namespace syntropy
