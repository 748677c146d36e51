// LinkChannel: the messages of a link as frames of the bus. Each direction is one Zstandard stream, which
// is flushed after each message. A message takes one or more frames.
//
//   frame type 64: more of this message follows        65: its last frame
//
// Limits: a frame has kMaxFrameBytes, a window 1 MiB, and a message what set_max_message_bytes() says.
//
// Thread safety: one thread. No I/O, no clock.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "membership/base/entry.h"
#include "server/sites/link_message.h"

struct ZSTD_CCtx_s;
struct ZSTD_DCtx_s;

namespace syntropy {

struct LinkTraffic {
  uint64_t sent_bytes = 0;  // before compression
  uint64_t sent_wire_bytes = 0;
  uint64_t received_bytes = 0;
  uint64_t received_wire_bytes = 0;

  void add(const LinkTraffic& other) {
    sent_bytes += other.sent_bytes;
    sent_wire_bytes += other.sent_wire_bytes;
    received_bytes += other.received_bytes;
    received_wire_bytes += other.received_wire_bytes;
  }
};

class LinkChannel {
 public:
  static constexpr size_t kMaxFrameBytes = size_t{16} << 10;
  /// Of a message, until both sides have said hello.
  static constexpr size_t kMaxHelloBytes = size_t{2} << 20;

  /// With `is_of_edge`, the window has 64 KiB, because a hub has many such links.
  explicit LinkChannel(bool is_of_edge);

  void set_max_message_bytes(size_t bytes) { max_message_bytes_ = bytes; }

  void push(const LinkMessage& message);
  /// Whether so little is waiting that more rows may be pushed.
  bool has_room() const { return queued_bytes_ < 16 * kMaxFrameBytes; }
  /// Whether a message that may be dropped still fits. A slow link drops them, and grows no further.
  bool takes_optional() const { return queued_bytes_ < size_t{8} << 20; }
  bool is_flushed() const { return queue_.empty(); }

  /// Returns false if it has not taken the frame.
  using Writer = std::function<bool(uint8_t type, std::string_view payload)>;
  /// Gives waiting frames to `write`, at most `rate` bytes a second; 0: any number.
  void flush(const Writer& write, uint64_t rate, TimeMs now);
  /// When the rate lets the next frame go. UINT64_MAX: no frame waits for that.
  TimeMs next_deadline() const { return resume_at_; }

  /// Takes a frame. Unset: its message is not complete. kCorruption: it is ill-formed or too large.
  Result<std::optional<LinkMessage>> receive(uint8_t type, std::string_view payload);

  /// Since the last call.
  LinkTraffic take_traffic() { return std::exchange(traffic_, {}); }

 private:
  struct Free {
    void operator()(ZSTD_CCtx_s* context) const;
    void operator()(ZSTD_DCtx_s* context) const;
  };
  struct Frame {
    std::string payload;
    bool is_last = false;
  };

  std::unique_ptr<ZSTD_CCtx_s, Free> compressor_;
  std::unique_ptr<ZSTD_DCtx_s, Free> decompressor_;
  std::deque<Frame> queue_;
  size_t queued_bytes_ = 0;
  uint64_t paid_until_us_ = 0;  // the rate allows what was sent at this time
  TimeMs resume_at_ = UINT64_MAX;
  std::string message_;  // as far as it has come
  size_t max_message_bytes_ = kMaxHelloBytes;
  LinkTraffic traffic_;
};

}  // namespace syntropy
