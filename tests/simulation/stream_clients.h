// StreamClients: clients of the simulation that add entries, read them in groups, release, claim and
// acknowledge them, and delete those that all groups have acknowledged.
//
// At each request:
//   an entry is deleted as acknowledged only if each group of its stream has got it
//
// At rest, when each group has read all that it is offered:
//   every entry of a stream has reached every group
//   every entry that was not deleted is there, and no acknowledged one is offered or pending
//   each message of an idempotent producer is remembered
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
  /// `world` must outlive this.
  explicit StreamClients(World& world) : world_(world), random_(world.options().seed) {}

  /// Sends a request about one of its own streams to a node that admits it, if there is one.
  void request();
  /// A request about the key. True when it wrote something.
  bool request(const Admitted& admitted, const std::string& key);
  /// The same in a tick of a standalone store, which the caller makes durable.
  void request_standalone(Tick& tick, const std::string& key) {
    note_reply(key, execute(tick, key));
  }
  /// At rest: all streams that have had a request. Commits nothing.
  void check();

 private:
  // Each time is that of the request's execution.
  struct Group {
    std::set<TaggedId> delivered;
    std::map<TaggedId, TimeMs> acknowledged;
  };
  struct Known {
    std::map<TaggedId, TimeMs> added;
    std::set<TaggedId> deleted;  // even if no client was told
    std::map<std::string, TimeMs> messages;
    std::map<std::string, Group> groups;
  };
  /// What a request's reply tells.
  struct Effects {
    TimeMs at = 0;
    std::string group;
    std::vector<TaggedId> added;
    std::vector<TaggedId> acknowledged;
    std::vector<std::string> messages;
  };

  Effects execute(Tick& tick, const std::string& key);
  void note_reply(const std::string& key, const Effects& effects);
  void add(Tick& tick, const std::string& key, Effects* effects);
  void consume(Stream& stream, const std::string& key, Effects* effects);
  void delete_acknowledged(Stream& stream, const std::string& key);
  void check(const std::string& key, Known& known);
  void report_undelivered(const std::string& key, const std::string& what);

  World& world_;
  SeededRandom random_;
  std::map<std::string, Known> streams_;
  uint64_t messages_ = 0;
};

}  // namespace syntropy::testing
