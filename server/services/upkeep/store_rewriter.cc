#include "server/services/upkeep/store_rewriter.h"

#include "server/system/logger.h"

namespace syntropy {

StoreRewriter::~StoreRewriter() {
  cancelled_ = true;
  if (thread_.joinable()) thread_.join();
}

bool StoreRewriter::start() {
  const std::lock_guard lock(mutex_);
  if (info_.in_progress) return false;
  if (thread_.joinable()) thread_.join();
  info_.in_progress = true;
  ++info_.rewrites;
  began_us_ = clock_.monotonic_us();
  thread_ = std::thread([this] { rewrite(); });
  return true;
}

void StoreRewriter::rewrite() {
  Status done = engine_.flush();
  if (done.ok()) done = engine_.compact({}, {}, &cancelled_);
  if (!done.ok() && !cancelled_) logger().warn("BGREWRITEAOF: {}", done.message());
  const std::lock_guard lock(mutex_);
  info_.in_progress = false;
  info_.last_ok = done.ok();
  info_.last_duration_s = elapsed_s();
}

int64_t StoreRewriter::elapsed_s() const {
  return static_cast<int64_t>((clock_.monotonic_us() - began_us_) / 1'000'000);
}

StoreRewriter::Info StoreRewriter::info() const {
  const std::lock_guard lock(mutex_);
  Info info = info_;
  if (info.in_progress) info.current_duration_s = elapsed_s();
  return info;
}

}  // namespace syntropy
