// MembershipReady: what a Membership (membership.h) wants its owner to do, in the order of the fields.
//
// Thread safety: values.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "membership/base/facts.h"
#include "membership/message.h"
#include "membership/slots/slot_map.h"

namespace syntropy {

struct MembershipSend {
  NodeId to;
  Message message;
};

/// To an address whose node isn't known yet.
struct MeetSend {
  std::string host;
  uint16_t bus_port = 0;
  Meet message;
};

struct MembershipReady {
  /// First: the owner stores state() durably before anything below happens. If it
  /// can't, the sends are dropped (every message may be lost).
  bool store = false;
  std::vector<MembershipSend> sends;
  std::vector<MeetSend> meets;
  /// This node is a replica of it from now on; no node inside: it became a primary. Unset: no
  /// change.
  std::optional<NodeId> follow;
  /// Became a primary by winning the slots of this one: begin a new lineage.
  NodeId promoted_over;
  /// With `promoted_over`: the members of the shard have elected it, without the primaries.
  bool elected_by_shard = false;
  bool shard_changed = false;  // promise(), leadership() or the shard's witness
  bool members_reset = false;  // ShardReady::reset
  /// Claimed its own slots anew under this epoch (nothing else changes): others had voted to replace
  /// it, and never heard how that ended. 0: no.
  uint64_t kept_epoch = 0;
  /// Slots that changed hands in this view, in the order in which they did.
  std::vector<SlotMove> moves;
  std::vector<NodeId> failed;   // newly FAIL
  std::vector<NodeId> refuted;  // no longer FAIL
  std::vector<NodeId> removed;  // forgotten
  /// Something that clients are told (slots, addresses, roles, liveness, health) changed.
  bool routing_changed = false;
  TimeMs pause_writes_until = 0;  // Election: manual failover, this node being the primary
  bool resume_writes = false;
  bool manual_failed = false;  // the manual failover that this node had begun came to nothing
  /// Others were told to forget this node.
  bool forgotten = false;
  /// A member sees this node come from this host, and was told another one. Empty: none.
  std::string seen_host;
  /// Others have heard that this node is there, and not from this process: one that has ended, or a
  /// copy that runs. An empty host: no such news.
  AddressFact elsewhere;

  bool empty() const;
  /// Keeps the capacity.
  void clear();
};

}  // namespace syntropy
