// StreamClients: clients of the simulation that add entries, read them in groups, release, claim and
// acknowledge them, and delete those that all groups have acknowledged.
//
// At each request:
//   an entry is deleted as acknowledged only if each group of its stream has got it
//
// At rest, when each group has read all that it is offered:
//   always              every entry of a stream has reached every group
//   if nothing is lost  every entry that was not deleted is there, no acknowledged one is offered or
//                       pending, and each message of an idempotent producer is remembered
//
// Thread safety: none.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "storage/base/random.h"
#include "storage/types/streams/stream.h"
#include "tests/simulation/request_path.h"

namespace syntropy::testing {

class StreamClients {
 public:
  static constexpr const char* kKeys[] = {"{k1}stream", "{k2}stream", "{k3}stream"};

  explicit StreamClients(uint64_t seed) : random_(seed) {}

  /// A request about the key. True when it wrote something.
  bool request(const Admitted& admitted, const std::string& key);
  /// The same in a tick of a standalone store, which the caller makes durable.
  void request_standalone(Tick& tick, const std::string& key) {
    note_reply(key, execute(tick, key));
  }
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
    std::set<TaggedId> deleted;  // even if no client was told
    std::set<std::string> messages;
    std::map<std::string, Group> groups;
  };
  /// What a request's reply tells.
  struct Effects {
    std::string group;
    std::vector<TaggedId> added;
    std::vector<TaggedId> acknowledged;
    std::vector<std::string> messages;
  };

  Effects execute(Tick& tick, const std::string& key);
  void note_reply(const std::string& key, const Effects& effects);
  void add(Tick& tick, const std::string& key, Effects* effects);
  void consume(Stream& stream, const std::string& name, Known& known, Effects* effects);
  void delete_acknowledged(Stream& stream, Known& known);

  SeededRandom random_;
  std::map<std::string, Known> streams_;
  uint64_t messages_ = 0;
  std::string violation_;
};

}  // namespace syntropy::testing
