// DuplicateNodeCheck: finds out whether another process has this node's id, and whether this node
// is still reached at the address that it announces (own_address.h).
//
// A copied folder makes two processes with one id, and each would serve what the other lacks. So a
// node dials the address that it had before its start, and any address at which others hear of it.
// If another process with its id answers, the one that was started later yields: it neither serves
// nor speaks until it is started again or reset.
//
// Thread safety: on the cluster's loop.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "membership/membership.h"
#include "rpc/transport.h"
#include "server/cluster/own_address.h"

namespace syntropy {

class DuplicateNodeCheck {
 public:
  /// `configured_host`: cluster-announce-ip, or empty. `listening`: see OwnAddress::doubt(). All
  /// three outlive this, and their owner may change the last two.
  DuplicateNodeCheck(Transport& transport, const std::string& configured_host,
                     const std::vector<std::string>& listening)
      : transport_(transport), configured_host_(configured_host), listening_(listening) {}

  /// Dials the address that the node had before its start, if it had one.
  void start(const NodeId& self, const AddressFact& former);
  /// True until that address has answered or timed out. Meanwhile the node must not serve.
  bool pending() const { return former_.has_value(); }
  TimeMs next_deadline() const { return former_ ? former_until_ : Transport::kNoAlarm; }
  void tick(TimeMs now) {
    if (now >= former_until_) former_.reset();
  }

  /// Dials the addresses at which, by `ready`, other nodes see this one.
  void on_ready(const Membership& membership, const MembershipReady& ready, TimeMs now);
  /// A dial has ended. `itself`: this process answered. Tells `membership` if the node has moved.
  void on_answer(Membership& membership, const PeerAddress& address, bool itself);
  /// TransportHandler::on_twin(). Logs it. True if this process has to yield now.
  bool on_duplicate(const Membership& membership, const PeerAddress& address, bool later);

 private:
  void dial(const NodeId& self, const PeerAddress& address);
  void check_bound_host(const Membership& membership, TimeMs now);
  void dial_next_own_host(const Membership& membership);

  Transport& transport_;
  const std::string& configured_host_;
  const std::vector<std::string>& listening_;
  OwnAddress own_address_;
  std::optional<PeerAddress> former_;  // while pending()
  TimeMs former_until_ = 0;
  std::string checked_host_;      // the last one that check_bound_host() has dealt with
  TimeMs check_host_at_ = 0;      // check_bound_host() does nothing earlier
  TimeMs dial_elsewhere_at_ = 0;  // MembershipReady::elsewhere is not dialed earlier
  TimeMs log_at_ = 0;             // a duplicate that yields is not logged earlier
};

}  // namespace syntropy
