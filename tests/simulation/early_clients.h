// EarlyClients: connections with write-acks 1. They write keys of their own, in slots that the other
// clients use too. Each key is set once, and some are then changed or deleted.
//
// At rest, a key is as its last answered write has left it, or as a later write has. If that write was
// not seen to commit, its row may be set aside instead.
//
// Thread safety: none.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "storage/base/random.h"
#include "tests/simulation/request_path.h"

namespace syntropy::testing {

class EarlyClients {
 public:
  /// `world` must outlive this.
  explicit EarlyClients(World& world) : world_(world), random_(world.options().seed + 2) {}

  /// Sends a request to a node that admits it, if there is one.
  void request();
  /// At rest.
  void check();

 private:
  struct Change {
    std::string value;  // empty: it deletes the key
    size_t node = 0;    // that executed it
    TimeMs at = 0;
    bool is_answered = false;
    bool is_committed = false;
  };
  /// The values of the rows that are set aside, by key. A tombstone has the empty one.
  using SetAsideValues = std::map<std::string, std::set<std::string>>;

  static std::string key_of(size_t number);
  void execute(const Admitted& request, size_t number);
  SetAsideValues read_set_aside() const;

  World& world_;
  SeededRandom random_;
  std::vector<std::vector<Change>> keys_;  // by number; the changes are in the order of execution
};

}  // namespace syntropy::testing
