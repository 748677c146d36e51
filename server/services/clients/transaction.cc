#include "server/services/clients/transaction.h"

#include <cassert>
#include <utility>

namespace syntropy {

void Transaction::begin() {
  assert(!is_queueing());
  contents_.state = State::kOpen;
  publish_counts();
}

void Transaction::add(const CommandSpec* spec, uint32_t flags,
                      std::span<const std::string_view> args) {
  assert(is_queueing());
  contents_.flags |= flags;
  contents_.bytes += sizeof(QueuedCommand);
  for (const std::string_view arg : args) contents_.bytes += sizeof(std::string) + arg.size();
  contents_.queue.push_back({spec, {args.begin(), args.end()}});
  publish_counts();
}

void Transaction::abort() {
  if (is_queueing()) contents_.state = State::kAborted;
}

void Transaction::watch(WatchedKey key) {
  contents_.bytes += 2 * (sizeof(WatchedKey) + key.key.size());  // with its entry
  contents_.watched.push_back(std::move(key));
  publish_counts();
}

Transaction::Contents Transaction::take() {
  Contents taken = std::exchange(contents_, {});
  publish_counts();
  return taken;
}

void Transaction::restore(Contents contents) {
  contents_ = std::move(contents);
  publish_counts();
}

void Transaction::publish_counts() {
  queued_count_.store(is_queueing() ? static_cast<int>(contents_.queue.size()) : -1,
                      std::memory_order_relaxed);
  watched_count_.store(contents_.watched.size(), std::memory_order_relaxed);
}

}  // namespace syntropy
