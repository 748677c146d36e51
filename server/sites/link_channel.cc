#include "server/sites/link_channel.h"

#include <zstd.h>

#include <algorithm>
#include <array>
#include <cassert>
#include <utility>

namespace syntropy {
namespace {

constexpr uint8_t kPartFrame = 64;
constexpr uint8_t kLastFrame = 65;
constexpr int kCoreWindowBits = 20;
constexpr int kEdgeWindowBits = 16;
constexpr uint64_t kBurstUs = 100'000;

}  // namespace

void LinkChannel::Free::operator()(ZSTD_CCtx_s* context) const { ZSTD_freeCCtx(context); }
void LinkChannel::Free::operator()(ZSTD_DCtx_s* context) const { ZSTD_freeDCtx(context); }

LinkChannel::LinkChannel(bool is_of_edge)
    : compressor_(ZSTD_createCCtx()), decompressor_(ZSTD_createDCtx()) {
  assert(compressor_ && decompressor_);
  ZSTD_CCtx_setParameter(compressor_.get(), ZSTD_c_compressionLevel, 1);
  ZSTD_CCtx_setParameter(compressor_.get(), ZSTD_c_windowLog,
                         is_of_edge ? kEdgeWindowBits : kCoreWindowBits);
  ZSTD_DCtx_setParameter(decompressor_.get(), ZSTD_d_windowLogMax, kCoreWindowBits);
}

void LinkChannel::push(const LinkMessage& message) {
  const std::string bytes = encode_link_message(message);
  traffic_.sent_bytes += bytes.size();
  ZSTD_inBuffer in{bytes.data(), bytes.size(), 0};
  std::array<char, kMaxFrameBytes> room;  // NOLINT(cppcoreguidelines-pro-type-member-init)
  for (size_t left = 1; left != 0;) {
    ZSTD_outBuffer out{room.data(), room.size(), 0};
    left = ZSTD_compressStream2(compressor_.get(), &out, &in, ZSTD_e_flush);
    assert(ZSTD_isError(left) == 0);
    queue_.push_back({std::string(room.data(), out.pos), left == 0});
    queued_bytes_ += out.pos;
  }
}

void LinkChannel::flush(const Writer& write, uint64_t rate, TimeMs now) {
  resume_at_ = UINT64_MAX;
  const uint64_t now_us = now * 1000;
  for (; !queue_.empty(); queue_.pop_front()) {
    if (rate != 0 && paid_until_us_ > now_us + kBurstUs) {
      resume_at_ = (paid_until_us_ - kBurstUs) / 1000 + 1;
      return;
    }
    const Frame& frame = queue_.front();
    if (!write(frame.is_last ? kLastFrame : kPartFrame, frame.payload)) return;
    const size_t bytes = frame.payload.size();
    if (rate != 0) paid_until_us_ = std::max(paid_until_us_, now_us) + bytes * 1'000'000 / rate;
    queued_bytes_ -= bytes;
    traffic_.sent_wire_bytes += bytes;
  }
}

Result<std::optional<LinkMessage>> LinkChannel::receive(uint8_t type, std::string_view payload) {
  if ((type != kPartFrame && type != kLastFrame) || payload.size() > kMaxFrameBytes)
    return Status::corruption("a frame of another site has an unknown type, or is too large");
  traffic_.received_wire_bytes += payload.size();
  ZSTD_inBuffer in{payload.data(), payload.size(), 0};
  std::array<char, 2 * kMaxFrameBytes> room;  // NOLINT(cppcoreguidelines-pro-type-member-init)
  for (bool is_full = true; is_full || in.pos < in.size;) {
    ZSTD_outBuffer out{room.data(), room.size(), 0};
    const size_t result = ZSTD_decompressStream(decompressor_.get(), &out, &in);
    if (ZSTD_isError(result) != 0) {
      return Status::corruption(std::string("a frame of another site can't be decompressed: ") +
                                ZSTD_getErrorName(result));
    }
    if (message_.size() + out.pos > max_message_bytes_) {
      return Status::corruption("a message of another site has more than " +
                                std::to_string(max_message_bytes_) + " bytes");
    }
    message_.append(room.data(), out.pos);
    is_full = out.pos == out.size;
  }
  if (type == kPartFrame) return std::optional<LinkMessage>();
  traffic_.received_bytes += message_.size();
  Result<LinkMessage> message = decode_link_message(std::exchange(message_, {}));
  if (!message.ok()) return message.status();
  return std::optional(std::move(*message));
}

}  // namespace syntropy
