#include "server/cluster/duplicate_node_check.h"

#include <algorithm>

#include "server/system/logger.h"

namespace syntropy {
namespace {

constexpr TimeMs kFormerTimeoutMs = 1000;
constexpr TimeMs kElsewherePeriodMs = 1000;
// The peers of a node that has moved know best which of its new addresses they reach.
constexpr TimeMs kPeerNoticeWaitMs = 5000;
constexpr TimeMs kDuplicateLogPeriodMs = 60'000;
constexpr uint8_t kNoStream = 255;  // a purpose that no stream has

}  // namespace

void DuplicateNodeCheck::start(const NodeId& self, const AddressFact& former) {
  if (former.host.empty() || former.bus_port == 0) return;
  check_host_at_ = transport_.now() + kPeerNoticeWaitMs;
  former_ = {former.host, former.bus_port};
  former_until_ = transport_.now() + kFormerTimeoutMs;
  dial(self, {former.host, former.bus_port});
}

// A stream to this node's own id never opens. The transport reports who answered instead.
void DuplicateNodeCheck::dial(const NodeId& self, const PeerAddress& address) {
  (void)transport_.open_stream({self, address}, kNoStream);
}

void DuplicateNodeCheck::dial_next_own_host(const Membership& membership) {
  const std::string host = own_address_.question();
  if (!host.empty()) dial(membership.self(), {host, membership.address().bus_port});
}

// Connections leave from the machine's first address, also if the node is bound to another one. Peers that
// see it there have no reason for a notice, so the node itself must doubt a host that it isn't bound to.
void DuplicateNodeCheck::check_bound_host(const Membership& membership, TimeMs now) {
  const std::string& host = membership.address().host;
  if (host == checked_host_ || now < check_host_at_ || !configured_host_.empty()) return;
  if (!listening_.empty() && std::ranges::count(listening_, host) == 0) {
    if (!own_address_.doubt(host, {}, listening_, now)) return;
    dial_next_own_host(membership);
  }
  checked_host_ = host;
}

void DuplicateNodeCheck::on_ready(const Membership& membership, const MembershipReady& ready,
                                  TimeMs now) {
  if (!ready.seen_host.empty() && configured_host_.empty()) {
    own_address_.doubt(membership.address().host, ready.seen_host, listening_, now);
    dial_next_own_host(membership);
  }
  check_bound_host(membership, now);
  if (!ready.elsewhere.host.empty() && now >= dial_elsewhere_at_) {
    dial_elsewhere_at_ = now + kElsewherePeriodMs;
    dial(membership.self(), {ready.elsewhere.host, ready.elsewhere.bus_port});
  }
}

void DuplicateNodeCheck::on_answer(Membership& membership, const PeerAddress& address,
                                   bool itself) {
  const bool former = former_ == address;
  if (former) former_.reset();
  const bool asked = address.port == membership.address().bus_port;
  const std::string moved_to = asked ? own_address_.answered(address.host, itself) : std::string();
  if (!moved_to.empty()) {
    logger().warn("cluster: this node's address has changed from {} to {}",
                  membership.address().host, moved_to);
    membership.set_host(moved_to, transport_.now());
  }
  // Peers see every loopback address as 127.0.0.1, so they can't notice a move between two of them.
  if (former && !itself && OwnAddress::is_loopback(address.host) && configured_host_.empty()) {
    own_address_.doubt(membership.address().host, {}, listening_, transport_.now());
  }
  dial_next_own_host(membership);
}

bool DuplicateNodeCheck::on_duplicate(const Membership& membership, const PeerAddress& address,
                                      bool later) {
  if (!later) {
    if (transport_.now() < log_at_) return false;
    log_at_ = transport_.now() + kDuplicateLogPeriodMs;
    logger().error(
        "cluster: another process has the id of this node, {}, at {}: its folder is a copy. It was "
        "started later and does not serve; stop it",
        membership.self().hex(), address.host);
    return false;
  }
  if (membership.yields_to_twin()) return false;
  logger().error(
      "cluster: this process doesn't serve: another one has the id of this node, {}, at {}, and "
      "was started first. The folder is a copy. Stop this process, or stop the other one and "
      "restart this one",
      membership.self().hex(), address.host);
  return true;
}

}  // namespace syntropy
