// ExpiringKeys: clients of the simulation whose keys have a time to live, and what they know of them.
//
//   at once     a key that was just written is there, with the expiry that it was given
//   meanwhile   a key is there until the clock of the node that is asked shows its expiry, or a primary has
//               committed something at that date since the key was written. The clock of a replica counts for
//               nothing
//   drained     a key that a primary has taken out of its counts doesn't come back there, when its
//               clock is set back
//   at rest     a replica and its primary agree on which keys are there
//
// A row is known by its version: a row that has taken its place is another one.
//
// Thread safety: none.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>

#include "storage/base/random.h"
#include "storage/engine/lineage.h"
#include "storage/row/version.h"
#include "tests/simulation/request_path.h"

namespace syntropy::testing {

class ExpiringKeys {
 public:
  using Violation = std::function<void(std::string)>;

  /// `world` outlives this.
  ExpiringKeys(World& world, Violation violation)
      : world_(world), random_(world.random()), violation_(std::move(violation)) {}

  std::string choose_key() const;
  /// A client's request about `key`. True when it wrote something.
  bool request(const Admitted& admitted, const std::string& key);
  /// When all is quiet, and the clocks are right.
  void compare(SimNode& replica, SimNode& primary);

 private:
  struct Row {
    std::string key;
    uint64_t expires_at_ms = 0;
    TimeMs written_at = 0;
    std::map<size_t, LineageId> drained;  // by node: as primary of that lineage
  };

  bool set(const Admitted& admitted, const std::string& key);
  void look(SimNode& node, const std::string& key);
  bool has_come_due(SimNode& node, const Row& row) const;
  void count(const Admitted& admitted);
  Row* known_row(SimNode& node, const std::string& key);

  World& world_;
  Random& random_;
  const Violation violation_;
  std::map<Version, Row> rows_;
};

}  // namespace syntropy::testing
