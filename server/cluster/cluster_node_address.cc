// Where ClusterNode finds out at which address it is reached, and whether another process has its id.
#include <spdlog/spdlog.h>

#include "server/cluster/cluster_node.h"

namespace syntropy {
namespace {

// How long a node that starts waits for an answer from where it was before.
constexpr TimeMs kFormerPlaceMs = 1000;
constexpr TimeMs kElsewhereMs = 1000;
constexpr TimeMs kTwinLogMs = 60'000;
constexpr uint8_t kNoStream = 255;  // a purpose that no stream has

}  // namespace

void ClusterNode::look_where_it_was(const AddressFact& before) {
  if (before.host.empty() || before.bus_port == 0) return;
  former_place_ = {before.host, before.bus_port};
  former_until_ = now() + kFormerPlaceMs;
  look_for_itself(before.host, before.bus_port);
}

// A stream never opens where only this node is wanted: on_unreachable() says who answered, and
// on_twin() before it.
void ClusterNode::look_for_itself(const std::string& host, uint16_t port) {
  (void)transport_.open_stream({membership_->self(), {host, port}}, kNoStream);
}

void ClusterNode::found(const PeerAddress& address, bool itself) {
  const bool former = former_place_ == address;
  if (former) former_place_.reset();
  const bool asked = address.port == membership_->address().bus_port;
  const std::string moved_to = asked ? own_address_.answered(address.host, itself) : std::string();
  if (!moved_to.empty()) {
    spdlog::warn("cluster: this node's address has changed from {} to {}",
                 membership_->address().host, moved_to);
    membership_->set_host(moved_to, now());
  }
  // Whoever speaks from a loopback address is seen at 127.0.0.1, so nobody notices that it has moved.
  if (former && !itself && OwnAddress::is_loopback(address.host) && options_.address.host.empty()) {
    own_address_.doubt(membership_->address().host, {}, options_.listening, now());
  }
  const std::string next = own_address_.question();
  if (!next.empty()) look_for_itself(next, membership_->address().bus_port);
  obey_membership();
}

void ClusterNode::obey_addresses(const MembershipReady& ready, TimeMs at) {
  const AddressFact& told = membership_->address();
  if (!ready.seen_host.empty() && options_.address.host.empty()) {
    own_address_.doubt(told.host, ready.seen_host, options_.listening, at);
    const std::string host = own_address_.question();
    if (!host.empty()) look_for_itself(host, told.bus_port);
  }
  if (!ready.elsewhere.host.empty() && at >= elsewhere_next_at_) {
    elsewhere_next_at_ = at + kElsewhereMs;
    look_for_itself(ready.elsewhere.host, ready.elsewhere.bus_port);
  }
}

void ClusterNode::on_twin(const PeerAddress& address, bool later) {
  if (!later) {
    if (twin_logged_at_ && now() < *twin_logged_at_ + kTwinLogMs) return;
    twin_logged_at_ = now();
    return spdlog::error(
        "cluster: another process has the id of this node, {}, at {}: its folder is a copy. It was "
        "started later and does not serve; stop it",
        membership_->self().hex(), address.host);
  }
  if (membership_->yields_to_twin()) return;
  spdlog::error(
      "cluster: this process doesn't serve: another one has the id of this node, {}, at {}, and "
      "was started first. The folder is a copy. Stop this process, or stop the other one and "
      "restart this one",
      membership_->self().hex(), address.host);
  membership_->yield_to_twin();
  mover_.leave_role();
  replication_.stop();
  transport_.set_self(membership_->self());  // ends all connections
  obey_membership();
}

}  // namespace syntropy
