// ReshapingClients: clients of the simulation whose keys change their shape. A value grows until it
// is spread, is deleted or expires, and begins again, as the same type or as another one. So a node
// writes beside dead parts and over rows of other kinds.
//
// At each request that adds elements: their names read back, and a collection that it has begun has no
// others. The simulation checks that replicas have the same rows, and the base of every patch.
//
// Thread safety: none.
#pragma once

#include <cstdint>
#include <string>

#include "storage/base/random.h"
#include "tests/simulation/request_path.h"

namespace syntropy::testing {

class ReshapingClients {
 public:
  static constexpr const char* kKeys[] = {"{k1}shape", "{k2}shape"};

  /// `world` must outlive this.
  explicit ReshapingClients(World& world) : world_(world), random_(world.options().seed) {}

  /// Sends a request to a node that admits it, if there is one.
  void request();

 private:
  void change(Tick& tick, const std::string& key, uint64_t now_ms);
  void add_elements(Tick& tick, const std::string& key, RowKind kind, bool begins);

  World& world_;
  SeededRandom random_;
};

}  // namespace syntropy::testing
