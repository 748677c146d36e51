// MajorityClients: they ask for `majority`, and check what an application relies on then.
//
// Each write adds a key of its own to one of a few slots, and notes which of the earlier keys it has
// seen there. A read only notes that. A key is *shown* once a reply has acknowledged its write or has
// seen it.
//
//   1. A write that is acknowledged has seen every key that was shown before it ran. So no lock is
//      given twice, and no read shows what a failover takes back.
//   2. Of two acknowledged writes to a slot, one has seen the other.
//
// The checks end when something happens that docs/internals/consistency.md excludes (Past::breaks_majority).
//
// Thread safety: none.
#pragma once

#include <array>
#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "tests/simulation/request_path.h"
#include "tests/simulation/world.h"

namespace syntropy::testing {

class MajorityClients {
 public:
  explicit MajorityClients(World& world) : world_(world) {}

  static void add_slots(std::set<uint16_t>* slots);
  /// One read or write, at any node that admits it.
  void request();

 private:
  static constexpr size_t kSlots = 4;

  struct Added {
    std::vector<bool> seen;  // by the number of each earlier key
    bool is_shown = false;
    bool is_acknowledged = false;
  };

  static std::string key_of(size_t slot, size_t number);
  void execute(const Admitted& request, size_t slot, bool writes);
  void check_write(size_t slot, size_t number, const std::vector<size_t>& unseen);

  World& world_;
  std::array<std::vector<Added>, kSlots> added_;
};

}  // namespace syntropy::testing
