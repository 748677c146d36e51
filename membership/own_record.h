// OwnRecord: the entries that this node publishes, and the state that exists only to be published.
//
// While the node listens after its start (joining.h), it publishes nothing. Its record is then what the
// others remember of it.
//
// Invariant: an entry's version is stored as reserved before the entry leaves, so a restart never uses a
// version again.
//
// Thread safety: belongs to the thread of its Gossip.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>
#include <utility>

#include "membership/base/machine_fact.h"
#include "membership/gossip/gossip.h"
#include "membership/joining.h"

namespace syntropy {

class OwnRecord {
 public:
  /// The references outlive this. `machine` is unset if the node is on no machine.
  OwnRecord(Gossip& gossip, const Joining& joining, EntryVersion version_bound,
            std::optional<MachineFact> machine)
      : gossip_(gossip),
        joining_(joining),
        machine_(std::move(machine)),
        version_bound_(version_bound) {}

  /// Takes up what the record says of the node's former life.
  void recall();
  /// Once, at the start: a front takes up what it had stored.
  void recall_machine();
  /// The node has stopped listening. It tells a new incarnation, and all else that is kept here.
  void introduce(TimeMs now);
  /// Has no effect while the node listens.
  void tell(EntryKey key, std::string_view value, TimeMs now);
  /// Returns whether version_bound() has risen, and must be stored.
  bool reserve_versions();

  // Each of these tells its entry. The owner stores the state before the entry leaves.
  void set_incarnation(uint64_t incarnation, TimeMs now);
  void set_joined(uint64_t joined_ms, TimeMs now);
  /// Returns whether something has changed that a restart must remember.
  bool set_machine(const MachineFact& fact, TimeMs now);

  uint64_t incarnation() const { return incarnation_; }
  /// Unix ms of the last introduction.
  uint64_t joined_ms() const { return joined_ms_; }
  const std::optional<MachineFact>& machine() const { return machine_; }
  /// MembershipState::version_bound.
  EntryVersion version_bound() const { return version_bound_; }

 private:
  Gossip& gossip_;
  const Joining& joining_;
  std::optional<MachineFact> machine_;
  EntryVersion version_bound_;
  uint64_t incarnation_ = 0;
  uint64_t joined_ms_ = 0;
};

}  // namespace syntropy
