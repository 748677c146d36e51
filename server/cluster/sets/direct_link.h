// DirectLink: the fast path for a link of a replica set (relay_links.h). The I/O threads use its socket
// themselves, which spares each request four changes of thread. The bytes are the same as on the bus, so
// each end decides alone. A link with TLS stays on the bus.
//
// Thread safety: receive() on one thread; the rest from any.
#pragma once

#include <deque>
#include <functional>
#include <mutex>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "rpc/transport.h"
#include "server/system/descriptor.h"

namespace syntropy {

class DirectLink {
 public:
  /// Both are called in receive().
  struct Events {
    std::function<void(std::string batch)> received;
    std::function<void()> ended;  // once, after the last batch
  };

  /// `arriving` has the first frames of a batch.
  DirectLink(ReleasedStream stream, std::string arriving, Events events)
      : socket_(stream.socket),
        events_(std::move(events)),
        parser_(std::move(stream.parser)),
        arriving_(std::move(arriving)),
        check_(std::move(stream.check)) {}

  int socket() const { return socket_.get(); }
  /// What the socket doesn't take waits for flush().
  void send(std::string_view batch);
  void flush();
  /// Reads all that has come, by way of `buffer`. `has_ended`: the end of the stream may be among it.
  void receive(std::span<char> buffer, bool has_ended);
  /// Ends the link. The socket becomes readable, and receive() reports the end.
  void shut_down();

 private:
  void write_unsent();
  Status take(std::string_view bytes);

  const Descriptor socket_;
  const Events events_;
  FrameParser parser_;
  std::string arriving_;
  bool is_over_ = false;

  std::mutex mutex_;  // guards all below
  FrameCheck check_;
  std::deque<std::string> unsent_;  // frames
  size_t sent_bytes_ = 0;           // of the first of those
};

}  // namespace syntropy
