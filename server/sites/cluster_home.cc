#include "server/sites/cluster_home.h"

#include <xxhash.h>

#include <algorithm>

#include "storage/base/text_coding.h"
#include "storage/engine/commit_log.h"

namespace syntropy {
namespace {

constexpr TimeMs kAnnounceMs = 1000;
constexpr uint64_t kShardTimeoutMs = 5000;

}  // namespace

const std::map<NodeId, SlotRanges>& ClusterHome::slots_by_node(
    const std::shared_ptr<const Routing>& routing) const {
  if (std::exchange(routing_, routing) == routing) return slots_;
  slots_.clear();
  for (uint32_t first = 0, end = 1; first < kSlotCount; first = end++) {
    while (end < kSlotCount && routing->owner[end] == routing->owner[first]) ++end;
    const SlotRange range{static_cast<uint16_t>(first), static_cast<uint16_t>(end - 1)};
    if (const Routing::Node* const owner = routing->owner_of(range.first))
      slots_[owner->id].add(range);
  }
  return slots_;
}

LedSlots ClusterHome::slots() const {
  const std::shared_ptr<const Routing> routing = cluster_.gate().routing();
  const Clock& clock = keyspace_.clock();
  if (routing->primary || !cluster_.gate().may_serve(clock.lease_ms(), clock.wall_ms())) return {};
  const std::lock_guard lock(mutex_);
  const auto own = slots_by_node(routing).find(routing->self);
  const SlotRanges owned = own != slots_.end() ? own->second : SlotRanges();
  return {owned.difference(routing->given).difference(routing->held), owned, routing->generation,
          routing->config_epoch};
}

std::vector<SlotAddress> ClusterHome::owners() const {
  const std::shared_ptr<const Routing> routing = cluster_.gate().routing();
  std::vector<SlotAddress> owners;
  const std::lock_guard lock(mutex_);
  for (const auto& [node, slots] : slots_by_node(routing)) {
    const auto address = addresses_.find(node);
    if (address != addresses_.end()) owners.push_back({slots, address->second});
  }
  return owners;
}

std::vector<std::string> ClusterHome::addresses() const {
  const std::shared_ptr<const Routing> routing = cluster_.gate().routing();
  std::vector<std::string> found;
  const std::lock_guard lock(mutex_);
  for (const Routing::Node& node : routing->nodes) {
    const auto address = addresses_.find(node.id);
    if (address != addresses_.end() && !address->second.empty()) found.push_back(address->second);
  }
  std::ranges::sort(found);
  found.resize(std::min(found.size(), kMaxSiteAddresses));
  return found;
}

SlotRanges ClusterHome::loaded_elsewhere() const {
  const std::shared_ptr<const Routing> routing = cluster_.gate().routing();
  SlotRanges loaded;
  const std::lock_guard lock(mutex_);
  for (const auto& [node, slots] : slots_by_node(routing)) {
    const auto unloaded = unloaded_.find(node);
    if (unloaded != unloaded_.end()) loaded.add(slots.difference(unloaded->second));
  }
  return loaded;
}

// False: the store isn't linked.
bool ClusterHome::refresh_list() {
  const std::shared_ptr<const SiteList> list = keyspace_.site().list();
  if (std::exchange(list_, list) != list) {
    encoded_list_ = list ? encode_site_list(*list) : std::string();
    hash_ = list ? XXH3_64bits(encoded_list_.data(), encoded_list_.size()) : 0;
  }
  return list != nullptr;
}

std::string ClusterHome::message(bool has_list, bool wants_answer) const {
  std::string bytes(1, wants_answer ? '\1' : '\0');
  put_text(&bytes, address_);
  put_fixed64_le(&bytes, hash_);
  put_text(&bytes, has_list ? encoded_list_ : std::string_view());
  keyspace_.site().marks()->unloaded().encode(&bytes);
  return bytes;
}

void ClusterHome::announce(const std::string& address, TimeMs now) {
  const std::shared_ptr<const Routing> routing = cluster_.gate().routing();
  const std::lock_guard lock(mutex_);
  addresses_[routing->self] = address_ = address;
  if (!refresh_list()) return;
  const bool is_news = std::exchange(announced_hash_, hash_) != hash_;
  if (!is_news && now < announce_at_) return;
  announce_at_ = now + kAnnounceMs;
  cluster_.tell_sites(message(/*has_list=*/false, /*wants_answer=*/true),
                      is_news ? std::nullopt : std::optional(++turn_));
}

Result<std::vector<std::string>> ClusterHome::receive(const NodeId& from, std::string_view bytes) {
  ByteReader reader(bytes);
  uint8_t wants_answer = 0;
  std::string address;
  uint64_t hash = 0;
  std::string list;
  if (!reader.read_u8(&wants_answer) || !read_text(&reader, &address) ||
      !reader.read_fixed64_le(&hash) || !read_text(&reader, &list) ||
      address.size() > kMaxSiteTextBytes) {
    return Status::corruption("a message about sites is ill-formed");
  }
  Result<SlotRanges> unloaded = SlotRanges::decode(&reader);
  if (!unloaded.ok()) return unloaded.status();
  const bool is_primary = !cluster_.gate().routing()->primary;
  if (is_primary && !list.empty()) {
    Result<SiteList> theirs = decode_site_list(list);
    if (!theirs.ok()) return theirs.status();
    listener_(std::move(*theirs));
  }
  std::vector<std::string> answers;
  const std::lock_guard lock(mutex_);
  if (!address.empty()) addresses_[from] = address;
  unloaded_[from] = std::move(*unloaded);
  refresh_list();
  if (wants_answer == 0) return answers;
  // The first answer asks for the other's list. The answer to one with a list asks for nothing.
  const bool differs = hash != hash_;
  const bool is_answer = !list.empty() || hash == 0;
  answers.push_back(message(differs, differs && is_primary && !is_answer));
  return answers;
}

bool ClusterHome::may_discard(uint64_t offset) const {
  const Term term = cluster_.gate().routing()->quorum.term;
  return !cluster_.gate().has_committed(WriteAcks::kMajority, term, offset);
}

void ClusterHome::await_commit(uint64_t offset, const Done& done) {
  if (!may_discard(offset)) return done(Status());
  const Term term = cluster_.gate().routing()->quorum.term;
  cluster_.await({WriteAcks::kMajority, term, offset}, kShardTimeoutMs, done);
}

void ClusterHome::await_copies(const Done& done) {
  // Early replies are for clients. A change of the group, or a peer's row, must outlast a failover.
  const WriteAcks wanted = write_acks_;
  const WriteAcks acks = wanted == WriteAcks::kOne ? WriteAcks::kMajority : wanted;
  const Term term = cluster_.gate().routing()->quorum.term;
  cluster_.await({acks, term, keyspace_.engine().log()->state().end}, kShardTimeoutMs, done);
}

void ClusterHome::await_shard_synced(const Done& done) {
  cluster_.await_shard_synced(kShardTimeoutMs, done);
}

}  // namespace syntropy
