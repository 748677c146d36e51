#include "server/services/replica_feed.h"

#include <algorithm>
#include <utility>

#include "server/config/config_store.h"
#include "server/services/follower.h"
#include "server/system/logger.h"
#include "storage/base/clock.h"
#include "storage/base/lineage_id.h"
#include "storage/engine/commit_log.h"
#include "storage/keyspace/commit/commit_view.h"
#include "storage/keyspace/keyspace.h"

namespace syntropy {
namespace {

constexpr uint64_t kBacklogLifeMs = 300'000;
constexpr uint64_t kFailureLifeMs = 3'600'000;  // above the longest pause
constexpr std::string_view kPingRequest = "*1\r\n$4\r\nPING\r\n";
constexpr std::string_view kAckRequest = "*3\r\n$8\r\nREPLCONF\r\n$6\r\nGETACK\r\n$1\r\n*\r\n";

// Each term of a leader has another one. None: the store follows.
LineageId lineage_written_by(Keyspace& keyspace) {
  if (keyspace.is_follower()) return {};
  const History history = keyspace.engine().log()->position().history;
  return history.empty() ? LineageId() : history.back().id;
}

}  // namespace

ReplicaFeed::~ReplicaFeed() { set_listening(false); }

uint64_t ReplicaFeed::now_ms() const { return clock_.monotonic_us() / 1000; }

uint64_t ReplicaFeed::most_unsent_bytes() const {
  const uint64_t limit = config_.current()->clients.output_limit(ClientClass::kReplica).hard_bytes;
  return limit == 0 ? UINT64_MAX : limit;
}

ReplicaFeed::Address ReplicaFeed::address_of(const Client& client) {
  const Client::DumpOptions& told = client.dump_options;
  const std::string peer = client.address.substr(0, client.address.rfind(':'));
  return {told.host.empty() ? peer : told.host, told.port};
}

uint64_t ReplicaFeed::pause_left_ms(const UnacknowledgedDumps& dumps) const {
  const uint64_t until_ms = dumps.seen_ms + copy_pause_ms(dumps.count);
  return until_ms - std::min(until_ms, now_ms());
}

uint64_t ReplicaFeed::pause_before_dump_ms(const Client& client) {
  const std::lock_guard lock(mutex_);
  const auto found = unacknowledged_.find(address_of(client));
  if (found == unacknowledged_.end()) return 0;
  const uint64_t left_ms = pause_left_ms(found->second);
  if (left_ms != 0 && !std::exchange(found->second.is_logged, true)) {
    logger().error(
        "the replica {}:{} has failed to load {} dumps in a row, and its log says why; it gets the "
        "next one in {} s",
        found->first.first, found->first.second, found->second.count, (left_ms + 999) / 1000);
  }
  return left_ms;
}

void ReplicaFeed::set_dialect(const std::shared_ptr<Client>& client, RdbDialect dialect) {
  const std::lock_guard lock(mutex_);
  announced_[client->id] = {client, dialect};
}

std::optional<RdbDialect> ReplicaFeed::dialect_of(uint64_t client) const {
  const std::lock_guard lock(mutex_);
  const auto found = announced_.find(client);
  return found == announced_.end() ? std::nullopt : std::optional(found->second.dialect);
}

void ReplicaFeed::send_between_commits(std::string_view commands) {
  const std::lock_guard lock(mutex_);
  selected_.reset();
  append(commands);
}

ReplicaFeed::Replica& ReplicaFeed::add(const std::shared_ptr<Client>& client) {
  const Address address = address_of(*client);
  client->shared.replica = true;
  client->reply_mode = Client::ReplyMode::kOff;  // a reply would be taken for part of the stream
  followed_ms_ = now_ms();
  return replicas_[client->id] = {client, {address.first, address.second}};
}

ReplicaFeed::Position ReplicaFeed::attach(const std::shared_ptr<Client>& client,
                                          bool acknowledges) {
  const std::lock_guard lock(mutex_);
  end_stream_of_former_lineage();
  if (position_.id.empty()) {
    lineage_ = lineage_written_by(keyspace_);
    SeededRandom random(system_seed());
    position_.id = LineageId::random(random).hex().replace(0, kIdPrefix.size(), kIdPrefix);
    pinged_ms_ = now_ms();
    update_interest();
  }
  selected_.reset();
  add(client).acknowledges = acknowledges;
  // Tools have no port, and nothing tells one from the next.
  if (acknowledges && client->dump_options.port != 0 && !client->dump_options.dump_only) {
    UnacknowledgedDumps& dumps = unacknowledged_[address_of(*client)];
    dumps = {dumps.count + 1, now_ms(), false};
  }
  ++full_syncs_;
  return position_;
}

void ReplicaFeed::go_online(Replica& replica) {
  replica.view.is_online = true;
  if (!replica.held.empty()) replica.client->push(std::exchange(replica.held, {}));
}

void ReplicaFeed::dump_sent(const Client& client) {
  const std::lock_guard lock(mutex_);
  const auto found = replicas_.find(client.id);
  if (found == replicas_.end()) return;
  found->second.heard_ms = now_ms();
  if (!client.dump_options.marked) go_online(found->second);
}

bool ReplicaFeed::resume(const std::shared_ptr<Client>& client, const Position& from) {
  const std::lock_guard lock(mutex_);
  end_stream_of_former_lineage();
  if (from.id.empty() || from.id != position_.id || from.offset > position_.offset) return false;
  const uint64_t missed = position_.offset - from.offset;
  if (missed > std::min<uint64_t>(backlog_.size(), most_unsent_bytes())) return false;
  Replica& replica = add(client);
  replica.heard_ms = now_ms();
  replica.held = "+CONTINUE\r\n";
  replica.held.append(backlog_.end() - static_cast<ptrdiff_t>(missed), backlog_.end());
  go_online(replica);
  ++partial_syncs_;
  return true;
}

void ReplicaFeed::acknowledge(uint64_t client, uint64_t offset) {
  const std::lock_guard lock(mutex_);
  const auto found = replicas_.find(client);
  if (found == replicas_.end()) return;
  Replica& replica = found->second;
  unacknowledged_.erase({replica.view.host, replica.view.port});
  replica.view.offset = std::max(replica.view.offset, offset);
  replica.heard_ms = now_ms();
  go_online(replica);
}

uint64_t ReplicaFeed::request_acknowledgements() {
  const std::lock_guard lock(mutex_);
  const uint64_t wanted = position_.offset;
  if (!replicas_.empty()) append(kAckRequest);
  return wanted;
}

// Offsets go on from one stream to the next, whose dumps have all that went before.
uint64_t ReplicaFeed::replicas_at(uint64_t offset) const {
  return static_cast<uint64_t>(std::ranges::count_if(
      view().replicas,
      [&](const ReplicaView& replica) { return replica.is_online && replica.offset >= offset; }));
}

void ReplicaFeed::append(std::string_view bytes) {
  if (position_.id.empty() || bytes.empty()) return;
  position_.offset += bytes.size();
  backlog_.insert(backlog_.end(), bytes.begin(), bytes.end());
  const uint64_t kept = std::min<uint64_t>(backlog_.size(), config_.current()->backlog_bytes());
  backlog_.erase(backlog_.begin(), backlog_.end() - static_cast<ptrdiff_t>(kept));
  for (auto at = replicas_.begin(); at != replicas_.end();) {
    Replica& replica = (at++)->second;
    if (replica.view.is_online) {
      replica.client->push(std::string(bytes));
    } else if (replica.held.append(bytes).size() > most_unsent_bytes()) {
      logger().warn(
          "closing replica {}: the writes during its dump exceed client-output-buffer-limit",
          replica.client->address);
      replica.client->request_close();
      replicas_.erase(std::prev(at));
    }
  }
}

void ReplicaFeed::end_stream() {
  for (const auto& [id, replica] : std::exchange(replicas_, {})) replica.client->request_close();
  position_.id.clear();
  backlog_ = std::deque<char>();
  update_interest();
}

void ReplicaFeed::break_stream() {
  if (position_.id.empty()) return;
  logger().warn(
      "a change is too large for client-output-buffer-limit, or can't be expressed as commands; "
      "Redis replicas get a new dump");
  end_stream();
}

// The node may have followed and led again since the last call.
void ReplicaFeed::end_stream_of_former_lineage() {
  if (position_.id.empty()) return;
  if (!keyspace_.is_follower() && lineage_written_by(keyspace_) == lineage_) return;
  logger().info("this node's role has changed, so its stream for Redis replicas ends");
  end_stream();
}

void ReplicaFeed::update_interest() {
  const bool streams = !position_.id.empty();
  if (std::exchange(is_streaming_, streams) != streams) {
    std::atomic<uint32_t>& interest = keyspace_.interest().in_whole_commands;
    streams ? ++interest : --interest;
  }
  set_listening(streams);
}

void ReplicaFeed::set_listening(bool listens) {
  if (std::exchange(is_listening_, listens) == listens) return;
  keyspace_.interest().in_transient_keys = listens;
  if (listens) return keyspace_.listeners().add(this);
  keyspace_.listeners().remove(this);
}

void ReplicaFeed::set_tap(const std::shared_ptr<Client>& client, std::shared_ptr<Tap> tap) {
  OwnedTap replaced;  // it ends after the mutex is released
  const std::lock_guard lock(mutex_);
  replaced = std::exchange(taps_[client->id], {client, std::move(tap)});
}

// A tap is tended and destroyed without the mutex, for which commits wait.
void ReplicaFeed::tend_taps() {
  std::vector<std::shared_ptr<Tap>> taps;
  {
    const std::lock_guard lock(mutex_);
    for (const auto& [id, owned] : taps_) taps.push_back(owned.tap);
    std::erase_if(taps_, [](const auto& tap) { return tap.second.client->shared.closing.load(); });
  }
  for (const std::shared_ptr<Tap>& tap : taps) tap->tend();
}

std::shared_ptr<ReplicaFeed::Tap> ReplicaFeed::tap_of(uint64_t client) const {
  const std::lock_guard lock(mutex_);
  const auto found = taps_.find(client);
  return found == taps_.end() ? nullptr : found->second.tap;
}

void ReplicaFeed::committing(const CommitView& commit) {
  {
    const std::lock_guard lock(mutex_);
    end_stream_of_former_lineage();
    if (position_.id.empty()) return;
  }
  staged_ = translate_(commit, &selected_, most_unsent_bytes());
}

void ReplicaFeed::committed(const CommitView& commit, bool written) {
  if (!commit.has_writes()) return;
  const std::optional<std::string> commands = std::exchange(staged_, std::nullopt);
  const std::lock_guard lock(mutex_);
  if (!written) return selected_.reset();
  if (!commands) return break_stream();
  append(*commands);
}

void ReplicaFeed::rows_reset(KilledRows killed) {
  const std::lock_guard lock(mutex_);
  if (killed == KilledRows::kAll) break_stream();
}

void ReplicaFeed::tend() {
  tend_taps();
  const std::lock_guard lock(mutex_);
  end_stream_of_former_lineage();
  const auto config = config_.current();
  const uint64_t now = now_ms();
  std::erase_if(announced_,
                [](const auto& one) { return one.second.client->shared.closing.load(); });
  for (const auto& [id, replica] : replicas_) {
    const auto dumps = unacknowledged_.find({replica.view.host, replica.view.port});
    if (dumps != unacknowledged_.end()) dumps->second.seen_ms = now;
  }
  std::erase_if(unacknowledged_,
                [&](const auto& dumps) { return now - dumps.second.seen_ms > kFailureLifeMs; });
  std::erase_if(replicas_, [&](const auto& entry) {
    const Replica& replica = entry.second;
    if (replica.client->shared.closing) return true;
    // While it loads its dump, it sends empty lines.
    const uint64_t heard_ms =
        std::max(replica.heard_ms.value_or(now), replica.client->shared.last_active_ms.load());
    if (!replica.acknowledges ||
        now <= heard_ms + static_cast<uint64_t>(config->replication.timeout_s) * 1000)
      return false;
    logger().warn("closing replica {}: it has been silent for repl-timeout",
                  replica.client->address);
    replica.client->request_close();
    return true;
  });
  if (replicas_.empty()) {
    if (!position_.id.empty() && now - followed_ms_ > kBacklogLifeMs) end_stream();
    return;
  }
  followed_ms_ = now;
  if (now - pinged_ms_ < static_cast<uint64_t>(config->replication.ping_replica_period_s) * 1000)
    return;
  pinged_ms_ = now;
  append(kPingRequest);
}

ReplicaFeed::View ReplicaFeed::view() const {
  const std::lock_guard lock(mutex_);
  View view{position_, backlog_.size(), full_syncs_, partial_syncs_};
  const uint64_t now = now_ms();
  for (const auto& [id, replica] : replicas_) {
    if (!replica.client->shared.closing)
      view.replicas.emplace_back(replica.view).lag_ms = now - replica.heard_ms.value_or(now);
  }
  for (const auto& [address, dumps] : unacknowledged_) {
    if (dumps.is_logged)
      view.failing.push_back({address.first, address.second, dumps.count, pause_left_ms(dumps)});
  }
  return view;
}

}  // namespace syntropy
