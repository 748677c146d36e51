#include "membership/shard/shard_message.h"

#include <initializer_list>
#include <string>

namespace syntropy {
namespace {

size_t shard_message_size(const ShardConfig& config, std::initializer_list<uint64_t> numbers) {
  std::string bytes;
  encode(config, &bytes);
  size_t size = 2 + NodeId::kBytes + 1 + varint_size(bytes.size()) + bytes.size();
  for (const uint64_t number : numbers) size += number == 0 ? 0 : 1 + varint_size(number);
  return size;
}

}  // namespace

size_t wire_size(const ShardCall& message) {
  return shard_message_size(message.config,
                            {message.term, message.epoch, message.caught_up ? 1U : 0U, message.beat,
                             message.yields ? 1U : 0U, message.log.term, message.log.offset,
                             message.log.is_whole ? 1U : 0U, message.to_witness ? 1U : 0U});
}

size_t wire_size(const ShardAnswer& message) {
  return shard_message_size(
      message.config, {message.promised, message.epoch, message.recovering ? 1U : 0U, message.beat,
                       message.from_witness ? 1U : 0U, message.log.term, message.log.offset,
                       message.log.is_whole ? 1U : 0U});
}

size_t wire_size(const ShardMessage& message) {
  return std::visit([](const auto& known) { return wire_size(known); }, message);
}

}  // namespace syntropy
