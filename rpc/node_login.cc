#include "rpc/node_login.h"

#include <algorithm>
#include <cassert>

#include "storage/base/coding.h"

namespace syntropy {
namespace {

Result<NodeLogin::Step> step(Handshake& handshake, std::string_view frame) {
  FrameParser parser(kMaxHandshakePayload);
  const Result<std::optional<FrameView>> view = parser.next(&frame);
  if (!view.ok()) return view.status();
  if (!*view || !frame.empty()) return Status::corruption("not one frame of a handshake");
  const Status taken = handshake.step(**view);
  if (!taken.ok()) return taken;
  NodeLogin::Step next{handshake.take_output(), handshake.done()};
  if (!next.known) return next;
  const HandshakeResult result = handshake.take_result();
  if (result.purpose != NodeLogin::kPurpose)
    return Status::corruption("a handshake that was meant for the bus");
  next.peer = result.peer;
  return next;
}

}  // namespace

NodeLogin::NodeLogin(const ClusterKey& key, const ClusterKey& next_key)
    : key_(key), next_key_(next_key) {
  assert(key);
  secure_random(seed_.data(), seed_.size());
}

NodeLogin NodeLogin::with_keys(const ClusterKey& key, const ClusterKey& next_key) const {
  NodeLogin changed(key, next_key);
  changed.seed_ = seed_;
  return changed;
}

HandshakeConfig NodeLogin::config(const NodeId& self) const {
  HandshakeConfig config;
  config.self = self;
  config.key = key_;
  config.next_key = next_key_;
  return config;
}

Handshake NodeLogin::dial(const NodeId& self, const NodeId& peer) const {
  HandshakeNonce nonce;
  secure_random(nonce.data(), nonce.size());
  return Handshake::initiator(config(self), peer, kPurpose, nonce);
}

Result<NodeLogin::Step> NodeLogin::hear(Handshake& dialed, std::string_view frame) {
  return step(dialed, frame);
}

Result<NodeLogin::Step> NodeLogin::answer(const NodeId& self, uint64_t connection,
                                          std::string_view hello, std::string_view proof) const {
  // Any client may send this, so the hello is not hashed if it is too long to be one.
  if (hello.size() > kFrameHeaderBytes + kMaxHandshakePayload)
    return Status::corruption("not one frame of a handshake");
  std::string number;
  put_le<uint64_t>(&number, connection);
  const Sha256 digest = hmac_sha256(view(seed_), {number, hello});
  HandshakeNonce nonce;
  static_assert(sizeof(nonce) == sizeof(digest));
  std::copy(digest.begin(), digest.end(), nonce.begin());
  Handshake handshake = Handshake::responder(config(self), nonce);
  Result<Step> challenge = step(handshake, hello);
  return !challenge.ok() || proof.empty() ? challenge : step(handshake, proof);
}

}  // namespace syntropy
