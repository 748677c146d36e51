// StreamClients: clients of the simulation that add entries, read them in groups, and acknowledge them.
//
// At rest, when each group has read all that it is offered:
//   always              every entry of a stream has reached every group
//   if nothing is lost  every entry is there, and no acknowledged one is offered or pending
//
// Thread safety: none.
#pragma once

#include <map>
#include <set>
#include <string>

#include "storage/base/random.h"
#include "storage/types/stream.h"
#include "tests/simulation/request_path.h"

namespace syntropy::testing {

class StreamClients {
 public:
  static constexpr const char* kKeys[] = {"{k1}stream", "{k2}stream", "{k3}stream"};

  explicit StreamClients(uint64_t seed) : random_(seed) {}

  /// A request about the key. True when it wrote something.
  bool request(const Admitted& admitted, const std::string& key);
  /// The first violation in words. Commits nothing.
  std::string check(SimNode& owner, const std::string& key, bool may_have_lost);

 private:
  struct Group {
    int creations = 0;
    std::set<TaggedId> delivered;
    std::set<TaggedId> acknowledged;
  };
  struct Known {
    std::set<TaggedId> added;
    std::map<std::string, Group> groups;
  };

  SeededRandom random_;
  std::map<std::string, Known> streams_;
};

}  // namespace syntropy::testing
