#include "membership/shard/shard_config.h"

#include <algorithm>
#include <cassert>
#include <iterator>

namespace syntropy {
namespace {

constexpr uint8_t kConfigFormat = 2;
// A shard of 1.x stored this while it changed from merging writes or to it.
constexpr uint8_t kSwitchingConfigFormat = 1;

size_t count_in(const std::vector<NodeId>& nodes, const ShardConfig::NodeTest& test) {
  return static_cast<size_t>(std::ranges::count_if(nodes, std::cref(test)));
}

void encode_members(const std::vector<NodeId>& nodes, std::string* out) {
  assert(nodes.size() <= kMaxShardMembers && std::ranges::is_sorted(nodes));
  put_varint64(out, nodes.size());
  for (const NodeId& node : nodes) out->append(node.bytes());
}

bool decode_members(ByteReader* reader, std::vector<NodeId>* nodes) {
  uint64_t count = 0;
  if (!reader->read_varint64(&count) || count > kMaxShardMembers) return false;
  nodes->clear();
  for (NodeId last; nodes->size() < count; last = nodes->back()) {
    std::string_view bytes;
    if (!reader->read_bytes(NodeId::kBytes, &bytes)) return false;
    nodes->push_back(*NodeId::from_bytes(bytes));
    if (nodes->back() <= last) return false;
  }
  return true;
}

bool decode_lease_and_slots(ByteReader* reader, ShardConfig* config) {
  return reader->read_varint64(&config->lease_ms) && config->lease_ms != 0 &&
         config->lease_ms <= kMaxLeaseMs && decode_shard_slots(reader, &config->slots) &&
         reader->at_end();
}

}  // namespace

Term next_term(Term highest, const NodeId& node) {
  assert(round_of(highest) < UINT32_MAX);
  return (round_of(highest) + 1) << 32 | node.prefix() >> 32;
}

std::vector<NodeId> ShardConfig::nodes() const {
  std::vector<NodeId> both;
  std::ranges::set_union(members, former, std::back_inserter(both));
  return both;
}

bool ShardConfig::contains(const NodeId& node) const {
  return std::ranges::binary_search(members, node) || std::ranges::binary_search(former, node);
}

bool ShardConfig::has_majority(const NodeTest& test) const {
  const auto holds = [&](const auto& set) { return 2 * count_in(set, test) > set.size(); };
  return holds(members) && (former.empty() || holds(former));
}

bool ShardConfig::has_half(const NodeTest& test, const NodeId& self) const {
  const auto holds = [&](const auto& set) {
    const bool breaks_tie = std::ranges::binary_search(set, self) && test(self);
    return 2 * count_in(set, test) + (breaks_tie ? 1 : 0) > set.size();
  };
  return holds(members) && (former.empty() || holds(former));
}

bool ShardConfig::has_all(const NodeTest& test) const {
  return !empty() && count_in(members, test) == members.size() &&
         count_in(former, test) == former.size();
}

uint64_t ShardConfig::majority_value(const std::function<uint64_t(const NodeId&)>& value_of) const {
  std::vector<uint64_t> values;
  const auto of_set = [&](const std::vector<NodeId>& set) {
    values.clear();
    for (const NodeId& node : set) values.push_back(value_of(node));
    std::ranges::sort(values, std::greater<>());
    return values[set.size() / 2];
  };
  if (empty()) return 0;
  const uint64_t value = of_set(members);
  return former.empty() ? value : std::min(value, of_set(former));
}

void encode(const ShardConfig& config, std::string* out) {
  put_varint64(out, config.stamp.term);
  put_varint64(out, config.stamp.version);
  encode_members(config.members, out);
  encode_members(config.former, out);
  if (config.empty()) return;
  out->push_back(static_cast<char>(kConfigFormat));
  put_varint64(out, config.lease_ms);
  encode(config.slots, out);
}

bool decode_shard_config(ByteReader* reader, ShardConfig* config) {
  if (!reader->read_varint64(&config->stamp.term) || config->stamp.term > kMaxTerm ||
      !reader->read_varint64(&config->stamp.version) || !decode_members(reader, &config->members) ||
      !decode_members(reader, &config->former)) {
    return false;
  }
  if (config->empty()) return reader->at_end() && *config == ShardConfig();
  if (config->stamp.term == 0) return false;
  uint8_t format = 0;  // a shard that merged wrote nothing behind its members
  if (!reader->at_end()) {
    const bool is_known =
        reader->read_u8(&format) && (format == kConfigFormat || format == kSwitchingConfigFormat);
    if (!is_known || !decode_lease_and_slots(reader, config)) return false;
  }
  if (format != kConfigFormat) *config = {};
  return true;
}

}  // namespace syntropy
