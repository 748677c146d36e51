#include "merkle/reply_packing.h"

#include <lz4.h>

#include <algorithm>
#include <span>

#include "storage/base/coding.h"

namespace syntropy {
namespace {

constexpr uint8_t kPlainReply = 0;
constexpr uint8_t kLz4Reply = 2;
constexpr size_t kCompressedFrom = 512;                  // bytes of a reply
constexpr uint64_t kMostExpansion = 255;                 // of LZ4
constexpr uint64_t kMostReplyBytes = uint64_t{1} << 31;  // of a compressed one

// Both return how many bytes of `to` they have filled. 0: it is too short, or `from` is ill-formed.
size_t compress(std::string_view from, std::span<char> to) {
  if (from.size() > LZ4_MAX_INPUT_SIZE) return 0;
  return static_cast<size_t>(LZ4_compress_default(
      from.data(), to.data(), static_cast<int>(from.size()), static_cast<int>(to.size())));
}

size_t decompress(std::string_view from, std::span<char> to) {
  if (from.size() > LZ4_MAX_INPUT_SIZE || to.size() > LZ4_MAX_INPUT_SIZE) return 0;
  const int bytes = LZ4_decompress_safe(from.data(), to.data(), static_cast<int>(from.size()),
                                        static_cast<int>(to.size()));
  return static_cast<size_t>(std::max(bytes, 0));
}

}  // namespace

std::string pack_reply(const std::string& reply) {
  if (reply.size() >= kCompressedFrom && reply.size() <= kMostReplyBytes) {
    std::string packed(1, static_cast<char>(kLz4Reply));
    put_varint64(&packed, reply.size());
    const size_t head = packed.size();
    packed.resize(reply.size());
    packed.resize(head + compress(reply, std::span(packed).subspan(head)));
    if (packed.size() > head) return packed;
  }
  return static_cast<char>(kPlainReply) + reply;
}

Result<std::string> unpack_reply(std::string_view packed) {
  ByteReader in(packed);
  uint8_t number = 0;
  uint64_t bytes = 0;
  if (!in.read_u8(&number) || (number != kPlainReply && number != kLz4Reply))
    return Status::corruption("a reply has an unknown format");
  if (number == kPlainReply) return std::string(in.rest());
  if (!in.read_varint64(&bytes) || bytes == 0 || bytes > kMostReplyBytes ||
      bytes > kMostExpansion * in.rest().size()) {
    return Status::corruption("a compressed reply has an invalid size");
  }
  std::string reply(bytes, '\0');
  if (decompress(in.rest(), reply) != bytes)
    return Status::corruption("a compressed reply that can't be read");
  return reply;
}

}  // namespace syntropy
