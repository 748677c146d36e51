#include "server/network/posted_push.h"

#include <atomic>
#include <utility>

#include "server/execution/execution.h"

namespace syntropy {
namespace {

std::atomic<uint64_t> all_posted_bytes{0};

}  // namespace

PostedPush::PostedPush(ConnectionPtr connection, std::string bytes)
    : connection_(std::move(connection)), bytes_(std::move(bytes)) {
  connection_->posted_bytes.fetch_add(bytes_.size(), std::memory_order_relaxed);
  all_posted_bytes.fetch_add(bytes_.size(), std::memory_order_relaxed);
}

PostedPush::~PostedPush() {
  connection_->posted_bytes.fetch_sub(bytes_.size(), std::memory_order_relaxed);
  all_posted_bytes.fetch_sub(bytes_.size(), std::memory_order_relaxed);
}

bool PostedPush::exceeds_limits(const ConfigStore& config) const {
  constexpr uint64_t kSmallBytes = uint64_t{64} << 10;  // a client with so few is not to blame
  const uint64_t own_bytes = connection_->posted_bytes.load(std::memory_order_relaxed);
  const Client& client = connection_->session.client();
  // The feed of a replica limits its own bytes.
  if (own_bytes <= kSmallBytes || client.shared.replica) return false;
  const ConfigStore::Snapshot now = config.current();
  const ClientClass kind = is_listening(client) ? ClientClass::kPubSub : ClientClass::kNormal;
  const uint64_t hard_bytes = now->clients.output_limit(kind).hard_bytes;
  return (hard_bytes != 0 && own_bytes > hard_bytes) ||
         all_posted_bytes.load(std::memory_order_relaxed) > budget_limits(*now).max_bytes;
}

}  // namespace syntropy
