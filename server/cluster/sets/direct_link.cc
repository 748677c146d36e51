#include "server/cluster/sets/direct_link.h"

#include <sys/socket.h>

#include <cerrno>

#include "server/cluster/sets/batch_frames.h"
#include "server/system/logger.h"

namespace syntropy {

void DirectLink::send(std::string_view batch) {
  const std::lock_guard lock(mutex_);
  const bool is_stalled = !unsent_.empty();
  do {
    const FrameView frame = next_batch_frame(batch);
    append_frame(frame.type, frame.payload, &check_, &unsent_.emplace_back());
    batch.remove_prefix(frame.payload.size());
  } while (!batch.empty());
  if (!is_stalled) write_unsent();
}

void DirectLink::flush() {
  const std::lock_guard lock(mutex_);
  write_unsent();
}

void DirectLink::write_unsent() {
  while (!unsent_.empty()) {
    const std::string_view rest = std::string_view(unsent_.front()).substr(sent_bytes_);
    const ssize_t sent = ::send(socket(), rest.data(), rest.size(), MSG_NOSIGNAL);
    if (sent < 0) {
      if (errno != EAGAIN) shut_down();
      return;
    }
    sent_bytes_ += static_cast<size_t>(sent);
    if (sent_bytes_ != unsent_.front().size()) continue;
    unsent_.pop_front();
    sent_bytes_ = 0;
  }
}

void DirectLink::receive(std::span<char> buffer, bool has_ended) {
  while (!is_over_) {
    const ssize_t got = ::recv(socket(), buffer.data(), buffer.size(), 0);
    if (got < 0 && errno == EAGAIN) return;
    const size_t bytes = got > 0 ? static_cast<size_t>(got) : 0;
    const Status taken = take({buffer.data(), bytes});
    if (!taken.ok()) logger().warn("a link of the replica set is broken: {}", taken.message());
    is_over_ = bytes == 0 || !taken.ok();
    if (is_over_) {
      shut_down();
      events_.ended();
    }
    if (bytes < buffer.size() && !has_ended) return;
  }
}

Status DirectLink::take(std::string_view bytes) {
  while (true) {
    const Result<std::optional<FrameView>> next = parser_.next(&bytes);
    if (!next.ok()) return next.status();
    const std::optional<FrameView>& frame = *next;
    if (!frame) return {};
    const Result<bool> is_whole = add_batch_frame(*frame, &arriving_);
    if (!is_whole.ok()) return is_whole.status();
    if (*is_whole) events_.received(std::exchange(arriving_, {}));
  }
}

void DirectLink::shut_down() { (void)::shutdown(socket_.get(), SHUT_RDWR); }

}  // namespace syntropy
