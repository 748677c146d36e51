// SiteDialer: whom a primary dials for those of its slots that have no link with one peer.
//
// Any node of the peer tells which node leads which slots. So the dialer asks the owners that it has
// heard of, and for all other slots one of the peer's listed addresses after the other.
//
// Thread safety: one thread. No I/O, no clock.
#pragma once

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "membership/base/entry.h"
#include "server/sites/link_message.h"

namespace syntropy {

class SiteDialer {
 public:
  /// No dial is due before that time.
  void wait_until(TimeMs at) { dial_at_ = at; }
  TimeMs waits_until() const { return dial_at_; }
  bool has_waited() const { return dial_at_ != 0; }

  void note_owners(std::vector<SlotAddress> owners) {
    if (!owners.empty()) owners_ = std::move(owners);
  }
  /// That node can't be reached, or doesn't lead the slots that it was asked for.
  void note_failure(const std::string& address) {
    std::erase_if(owners_, [&](const SlotAddress& owner) { return owner.address == address; });
  }

  /// The dials that are due, each with the slots to ask for. `addresses` are the peer's listed ones.
  std::vector<SlotAddress> take_dials(SlotRanges missing, const std::vector<std::string>& addresses,
                                      TimeMs now) {
    std::vector<SlotAddress> dials;
    if (now < dial_at_) return dials;
    for (const SlotAddress& owner : owners_) {
      const SlotRanges slots = missing.intersection(owner.slots);
      if (!slots.empty()) dials.push_back({slots, owner.address});
      missing.remove(slots);
    }
    if (!missing.empty() && !addresses.empty())
      dials.push_back({missing, addresses[turn_++ % addresses.size()]});
    return dials;
  }

 private:
  std::vector<SlotAddress> owners_;
  size_t turn_ = 0;
  TimeMs dial_at_ = 0;
};

}  // namespace syntropy
