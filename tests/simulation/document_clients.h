// DocumentClients: clients of the simulation that write JSON documents.
//
// One document takes any change, and each must do what it does to a plain tree. The other is an order book. A
// request appends a number to it and counts that, so no acknowledged number may be missing or come twice.
//
// Thread safety: none.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "storage/base/random.h"
#include "tests/simulation/request_path.h"

namespace syntropy::testing {

class DocumentClients {
 public:
  static constexpr const char* kChangedKey = "{k1}document";
  static constexpr const char* kBookKey = "{k2}book";

  /// `world` must outlive this.
  explicit DocumentClients(World& world) : world_(world), random_(world.options().seed) {}

  /// Sends a request to a node that admits it, if there is one.
  void request();
  /// At rest.
  void check();

 private:
  World& world_;
  SeededRandom random_;
  int64_t orders_ = 0;
  std::map<int64_t, TimeMs> acknowledged_;  // when each was executed
};

}  // namespace syntropy::testing
