#include "membership/shard/shard_state.h"

#include "membership/base/facts.h"

namespace syntropy {
namespace {

constexpr uint8_t kShardStateFormat = 1;

}  // namespace

std::string encode(const ShardState& state) {
  std::string out(1, static_cast<char>(kShardStateFormat));
  out.append(state.shard.bytes());
  put_varint64(&out, state.promised);
  put_varint64(&out, state.epoch);
  out.push_back(state.recovering ? 1 : 0);
  encode(state.config, &out);
  return out;
}

Result<ShardState> decode_shard_state(std::string_view bytes) {
  ByteReader reader(bytes);
  ShardState state;
  uint8_t format = 0;
  uint8_t recovering = 0;
  std::string_view shard;
  const bool is_whole = reader.read_u8(&format) && format == kShardStateFormat &&
                        reader.read_bytes(NodeId::kBytes, &shard) &&
                        reader.read_varint64(&state.promised) &&
                        reader.read_varint64(&state.epoch) && reader.read_u8(&recovering) &&
                        decode_shard_config(&reader, &state.config) && reader.at_end();
  if (!is_whole || state.promised > kMaxTerm || state.epoch > kMaxEpoch || recovering > 1) {
    return Status::corruption("the stored members of the shard are ill-formed");
  }
  state.shard = *NodeId::from_bytes(shard);
  state.recovering = recovering != 0;
  return state;
}

}  // namespace syntropy
