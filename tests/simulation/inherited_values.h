// InheritedValues: values that the first node of a replica set wrote while it was standalone. They are
// streams in one row and hashes in wide rows, which no member of a set makes. Clients begin to change
// them one after another, so a first change, which spreads the value, meets every kind of trouble.
//
// At rest, StreamClients' promises hold for the streams. A hash has each field that
// no client has asked to remove, and each acknowledged change.
//
// Thread safety: none.
#pragma once

#include <map>
#include <string>

#include "storage/base/random.h"
#include "tests/simulation/request_path.h"
#include "tests/simulation/stream_clients.h"

namespace syntropy::testing {

class InheritedValues {
 public:
  /// Both must outlive this.
  InheritedValues(World& world, StreamClients& streams)
      : world_(world), streams_(streams), random_(world.options().seed + 1) {}

  /// Before the first node starts.
  void write_standalone();
  /// Sends a request to a node that admits it, if there is one.
  void request();
  /// At rest: the hashes. StreamClients::check() has the streams.
  void check();

 private:
  /// By name: when the acknowledged change was executed.
  struct Fields {
    std::map<std::string, TimeMs> present;
    std::map<std::string, TimeMs> removed;
  };

  void write_values(Tick& tick, uint64_t number);
  bool change_hash(const Admitted& admitted, const std::string& key);

  World& world_;
  StreamClients& streams_;
  SeededRandom random_;
  TimeMs began_ = 0;  // of the first request
  uint64_t added_ = 0;
  std::map<std::string, Fields> hashes_;
};

}  // namespace syntropy::testing
