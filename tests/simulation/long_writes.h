// Long writes in the simulation: the server's own SpoolWriter, on a SimNode.
//
// Thread safety: none.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>

#include "tests/simulation/request_path.h"

namespace syntropy::testing {

/// Runs `command` through a spool as a worker does, and commits it. Its key must not be locked.
Status write_through_spool(SimNode& node, uint64_t generation, const std::string& key,
                           const std::function<void(Tick&)>& command);

/// The members of the set at the key, as far as the node has them.
std::set<std::string> members_at(SimNode& node, const std::string& key);

/// Clients that replace a set by one of a new *edition*, or remove the odd members of its edition.
///
/// A set is *whole* if it is one edition: all its members, or all even ones. A primary shows only
/// whole sets.
class LongWriteClients {
 public:
  explicit LongWriteClients(World& world) : world_(world), random_(world.options().seed) {}

  /// Sends a request to a node that admits it, if there is one.
  void request();
  /// At rest.
  void check();

 private:
  std::set<std::string> edition(const std::string& name, size_t step) const;
  void expect_whole(SimNode& node, const std::string& key, const std::set<std::string>& members);

  World& world_;
  SeededRandom random_;
  std::map<std::string, TimeMs> written_at_;  // by edition
};

}  // namespace syntropy::testing
