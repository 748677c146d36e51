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
/// At rest, unless a disk or a member was lost, each set is one whole edition: all its members, or
/// all even ones. No spool is pending.
class LongWriteClients {
 public:
  static constexpr const char* kKeys[] = {"{k1}long", "{k2}long", "{k3}long"};

  explicit LongWriteClients(uint64_t seed) : random_(seed) {}

  /// A request about the key. True when it wrote something.
  bool request(const Admitted& admitted, const std::string& key);
  /// The first violation in words.
  static std::string check(SimNode& owner, const std::string& key);

 private:
  SeededRandom random_;
  uint64_t editions_ = 0;
};

}  // namespace syntropy::testing
