// KeyClients: they write and delete many keys all over the slots, and wait for a majority.
//
// In the end each key must be as its last acknowledged write has left it, or as a later write has.
//
// Thread safety: none.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "tests/simulation/world.h"

namespace syntropy::testing {

class KeyClients {
 public:
  explicit KeyClients(World& world) : world_(world) {}

  /// One write, at any node that admits it.
  void write();
  /// At rest.
  void check();

 private:
  struct Key {
    std::vector<std::string> values = {""};  // in the order of their execution; empty: it is absent
    size_t acknowledged = 0;                 // the index of the last one that was
  };

  static std::string name_of(size_t key) { return "key" + std::to_string(key); }

  World& world_;
  std::vector<Key> keys_;
};

}  // namespace syntropy::testing
