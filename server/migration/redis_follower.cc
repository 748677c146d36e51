#include "server/migration/redis_follower.h"

#include <fmt/format.h>
#include <sys/stat.h>

#include <algorithm>
#include <filesystem>
#include <utility>

#include "server/config/config_store.h"
#include "server/migration/redis_files.h"
#include "server/migration/upstream_store.h"
#include "server/protocol/client/client_socket.h"
#include "server/system/logger.h"
#include "storage/base/text.h"
#include "storage/keyspace/keyspace.h"

namespace syntropy {
namespace {

constexpr int kPollMs = 100;  // how soon a stop is noticed
constexpr uint64_t kAckIntervalMs = 1000;
constexpr uint64_t kProvenAfterMs = 5000;  // a link that lasts so long behind its copy
constexpr uint64_t kCauseCheckMs = 1000;   // a multiple of kPollMs
constexpr size_t kReadBytes = size_t{1} << 18;

constexpr std::string_view kUpstreamRecord = "redis/upstream";

Status broken(const std::string& what) { return Status::io_error(what); }
Status broken(const Status& why) { return broken(std::string(why.message())); }

Result<ClientSocket> connect_upstream(const std::string& host, uint16_t port, const TlsContext& tls,
                                      const ClientSocket::WaitLimit& limit) {
  Result<ClientSocket> socket =
      ClientSocket::connect(host, port, ClientSocket::Family::kAny, limit);
  const std::string why(socket.status().message());
  if (socket.status().is(StatusCode::kNotFound))
    return broken("the host '" + host + "' isn't known: " + why);
  if (socket.status().is(StatusCode::kIncomplete))
    return broken("it can't be reached: it doesn't answer");
  if (!socket.ok()) return broken("it can't be reached: " + why);
  socket->use_tls(tls);
  const Status secured = socket->handshake(limit);
  if (secured.is(StatusCode::kIncomplete)) return broken("the TLS handshake timed out");
  if (!secured.ok()) return broken(secured);
  return socket;
}

Status send_upstream(SocketStream& stream, std::string_view bytes) {
  while (!bytes.empty()) {
    const Result<size_t> sent = stream.write_some(bytes);
    if (!sent.ok()) return broken(sent.status());
    if (*sent == 0 && !stream.wait(kPollMs)) return broken("it does not read requests");
    bytes.remove_prefix(*sent);
  }
  return Status();
}

/// Empty: nothing came within kPollMs.
Result<std::string_view> receive_upstream(SocketStream& stream, std::string* buffer) {
  Result<size_t> got = stream.read_some(*buffer);
  if (got.ok() && *got == 0 && stream.wait(kPollMs)) got = stream.read_some(*buffer);
  if (!got.ok()) return broken(got.status());
  return std::string_view(*buffer).substr(0, *got);
}

/// The bytes that the files in `dir` take, and those that are free on its volume.
uint64_t room_of_store(const std::string& dir) {
  constexpr uint64_t kStatBlockBytes = 512;
  std::error_code error;
  const std::filesystem::space_info space = std::filesystem::space(dir, error);
  uint64_t bytes = error ? 0 : space.available;
  for (std::filesystem::directory_iterator at(dir, error), end; !error && at != end;
       at.increment(error)) {
    struct stat file {};
    if (::stat(at->path().c_str(), &file) == 0)
      bytes += static_cast<uint64_t>(file.st_blocks) * kStatBlockBytes;
  }
  return bytes;
}

uint64_t monotonic_ms(const ServerContext& server) { return server.clock.monotonic_us() / 1000; }

}  // namespace

RedisFollower::RedisFollower(ServerContext& server) : server_(server) {}

RedisFollower::~RedisFollower() { end_thread(); }

Status RedisFollower::resume() {
  const Result<std::optional<std::string>> stored = server_.engine.get_own(kUpstreamRecord);
  if (!stored.ok()) return stored.status();
  if (!*stored) {
    suggest_import(server_);
    return Status();
  }
  const std::string& record = **stored;
  if (server_.forwards_requests) {
    // Another member may have taken writes since, which a new copy would replace.
    logger().warn("this member no longer follows the redis-server at {}", record);
    return forget();
  }
  const size_t blank = std::min(record.rfind(' '), record.size());
  uint16_t port = 0;
  if (!parse_number(record.substr(std::min(blank + 1, record.size())), &port)) {
    return Status::corruption("the record redis/upstream is ill-formed");
  }
  const std::lock_guard lock(control_);
  logger().warn("this node resumes following the redis-server at {}; REPLICAOF NO ONE stops that",
                record);
  start(record.substr(0, blank), port);
  return Status();
}

Status RedisFollower::follow(const std::string& host, uint16_t port) {
  const std::lock_guard lock(control_);
  if (mode() == Mode::kNone) {
    set_mode(Mode::kCopying);  // before the count: what a client writes behind it would be lost
    uint64_t keys = 0;
    for (uint32_t db = 0; db < server_.keyspace.databases(); ++db) {
      keys += server_.keyspace.key_count(static_cast<uint16_t>(db));
    }
    if (keys != 0) {
      set_mode(Mode::kNone);
      return Status::invalid_argument(
          fmt::format("this node holds {} keys of its own, which the copy would replace: if you "
                      "don't need them, send FLUSHALL first",
                      keys));
    }
  }
  const View now = view();
  const bool followed = thread_.joinable();
  if (followed && now.host == host && now.port == port && now.link != Link::kFailed &&
      now.retry_in_ms == 0) {
    return Status::already_exists("Already connected to specified master");
  }
  end_thread();
  const Status stored = remember(host, port);
  if (!stored.ok()) {
    if (!followed) set_mode(Mode::kNone);
    return stored;
  }
  start(host, port);
  return Status();
}

Result<bool> RedisFollower::stop() {
  const std::lock_guard lock(control_);
  if (mode() == Mode::kNone) return true;
  end_thread();
  const bool whole = mode() == Mode::kFollowing && view().link != Link::kFailed;
  const Status forgotten = forget();
  if (!forgotten.ok()) return forgotten;
  set_mode(Mode::kNone);
  logger().warn("this node no longer follows a redis-server: clients may write{}",
                whole ? "" : ". The copy wasn't complete: keys or changes are missing");
  const std::lock_guard view_lock(view_mutex_);
  view_ = {};
  return whole;
}

void RedisFollower::end_thread() {
  stopping_ = true;
  if (thread_.joinable()) thread_.join();
  stopping_ = false;
}

void RedisFollower::start(std::string host, uint16_t port) {
  {
    const std::lock_guard lock(view_mutex_);
    view_ = {};
    view_.host = std::move(host);
    view_.port = port;
    heard_ms_ = up_ms_ = monotonic_ms(server_);
    retry_at_ms_ = 0;
  }
  place_ = {};
  const bool leave_out = server_.config.current()->replication.leave_out;
  failed_copies_ = {};
  store_ = std::make_unique<UpstreamStore>(server_, leave_out, [this] { return stopping_.load(); });
  set_mode(Mode::kCopying);
  thread_ = std::thread([this] { run(); });
}

// Synced: after a restart this node must not take its keys for its own.
Status RedisFollower::remember(const std::string& host, uint16_t port) {
  const Status healthy = server_.engine.health();
  if (!healthy.ok()) return healthy;
  return server_.engine.put_own(kUpstreamRecord, fmt::format("{} {}", host, port));
}

// The keys that it has copied are synced first, because no restart copies them again.
Status RedisFollower::forget() {
  const Status synced = server_.engine.sync();
  return synced.ok() ? server_.engine.put_own(kUpstreamRecord, std::nullopt) : synced;
}

void RedisFollower::run() {
  RetryPause pause;
  while (!stopping_) {
    set_link(Link::kConnecting, view().error);
    const RedisUpstream::Place begun = place_;
    const auto config = server_.config.current();
    copy_ = Copy::kNone;
    const Status ended = serve();
    store_->abandon();
    if (stopping_) return;
    const bool is_disk_fault = ended.is(StatusCode::kNoSpace) || !server_.engine.health().ok();
    if (is_disk_fault) failed_copies_.note_room(room_of_store(config->storage.dir));
    const bool useless = ended.is(StatusCode::kInvalidArgument);
    logger().error("following {}:{}{}: {}", view().host, view().port,
                   useless ? " has ended" : " is interrupted", ended.message());
    set_link(useless ? Link::kFailed : Link::kConnecting, std::string(ended.message()));
    if (useless) return;
    // A full disk is one reason, though its message names whichever file met the end.
    const std::string_view reason = is_disk_fault ? "the disk" : ended.message();
    wait(std::max(count_failed_copy(reason), pause.after(place_ != begun)), [&] {
      if (is_disk_fault) return failed_copies_.is_more_room(room_of_store(config->storage.dir));
      return server_.config.current()->clients.proto_max_bulk_len >
             config->clients.proto_max_bulk_len;
    });
    const std::lock_guard lock(view_mutex_);
    retry_at_ms_ = 0;
  }
}

uint64_t RedisFollower::count_failed_copy(std::string_view reason) {
  uint64_t pause_ms = 0;
  switch (copy_) {
    case Copy::kNone:
      break;
    case Copy::kUnfinished:
      pause_ms = failed_copies_.after(reason);
      break;
    case Copy::kUnproven:
      pause_ms = failed_copies_.after_unproven();
      break;
  }
  if (pause_ms != 0) {
    logger().error(
        "the copy has failed {} times for this reason; the next try is in {} s, or at the next "
        "REPLICAOF",
        failed_copies_.count(), pause_ms / 1000);
  }
  const std::lock_guard lock(view_mutex_);
  view_.failed_copies = failed_copies_.count();
  retry_at_ms_ = monotonic_ms(server_) + pause_ms;
  return pause_ms;
}

// What the disk doesn't take now would only be sent again and again.
void RedisFollower::wait(uint64_t pause_ms, const std::function<bool()>& ends_early) const {
  for (uint64_t waited = 0; !stopping_ && (waited < pause_ms || !server_.engine.health().ok());
       waited += kPollMs) {
    if (waited != 0 && waited % kCauseCheckMs == 0 && waited < pause_ms && ends_early()) {
      logger().warn("the pause ends early, because the cause of the failure may be gone");
      pause_ms = 0;
    }
    std::this_thread::sleep_for(std::chrono::milliseconds(kPollMs));
  }
}

Status RedisFollower::serve() {
  const View target = view();
  const auto config = server_.config.current();
  const uint64_t timeout_ms = static_cast<uint64_t>(config->replication.timeout_s) * 1000;
  const uint64_t begun_ms = monotonic_ms(server_);
  Result<ClientSocket> socket =
      connect_upstream(target.host, target.port, server_.tls->current().upstream, [&] {
        return stopping_ || monotonic_ms(server_) - begun_ms >= timeout_ms ? 0 : kPollMs;
      });
  if (!socket.ok()) return socket.status();
  set_link(Link::kHandshake);
  RedisUpstream::Options options;
  options.user = config->replication.master_user;
  options.password = config->replication.master_auth;
  options.port = server_.port;
  options.most_bytes = config->clients.proto_max_bulk_len;
  RedisUpstream upstream(options, place_);
  std::string buffer(kReadBytes, '\0');
  uint64_t heard_ms = monotonic_ms(server_);
  uint64_t acknowledged_ms = 0;
  while (!stopping_) {
    const Status sent = send_upstream(socket->stream(), upstream.take_output());
    if (!sent.ok()) return sent;
    const Result<std::string_view> got = receive_upstream(socket->stream(), &buffer);
    if (!got.ok()) return got.status();
    const uint64_t now_ms = monotonic_ms(server_);
    if (!got->empty()) {
      heard_ms = now_ms;
      upstream.feed(*got);
      const Status taken = take(upstream);
      if (taken.is(StatusCode::kInvalidArgument)) show();  // what it has ended with
      if (!taken.ok()) return taken;
      if (upstream.awaits_dump()) set_link(Link::kWaiting);
      show();
    } else if (now_ms - heard_ms > timeout_ms) {
      return broken("it was silent for " + std::to_string(timeout_ms / 1000) + " s");
    }
    if (copy_ == Copy::kUnproven && now_ms >= copied_ms_ + kProvenAfterMs) {
      copy_ = Copy::kNone;
      failed_copies_ = {};
    }
    if (mode() == Mode::kFollowing && now_ms - acknowledged_ms >= kAckIntervalMs) {
      acknowledged_ms = now_ms;
      upstream.acknowledge(place_.offset);
    }
  }
  return Status();
}

Status RedisFollower::take(RedisUpstream& upstream) {
  while (!stopping_) {
    const Result<RedisUpstream::Event> event = upstream.next();
    if (upstream.is_copying()) copy_ = Copy::kUnfinished;
    if (!event.ok()) return event.status();
    if (*event == RedisUpstream::Event::kMore) break;
    const Status taken = on_event(upstream, *event);
    if (!taken.ok()) return taken;
  }
  return commit();
}

// What is committed is never asked for again, and what isn't always is: the two go together.
Status RedisFollower::commit() {
  const Status committed = store_->commit();
  place_.offset = store_->offset();
  return committed;
}

Status RedisFollower::on_event(RedisUpstream& upstream, RedisUpstream::Event event) {
  switch (event) {
    case RedisUpstream::Event::kCopyBegins: {
      set_mode(Mode::kCopying);
      place_ = {};
      set_link(Link::kCopying);
      logger().warn(
          "copying all keys of {}:{}, which then counts this node as a replica, also for WAIT and "
          "min-replicas-to-write",
          view().host, view().port);
      return store_->begin_copy();
    }
    case RedisUpstream::Event::kKey:
      return store_->take(RdbReader::Event::kValue, upstream.entry());
    case RedisUpstream::Event::kOther:
      return store_->take(RdbReader::Event::kOther, upstream.entry());
    case RedisUpstream::Event::kScript:
      return store_->take(RdbReader::Event::kScript, upstream.entry());
    case RedisUpstream::Event::kCopyEnds: {
      const Status ended = store_->end_copy(upstream.stream_database());
      if (!ended.ok()) return ended;
      copied_ms_ = monotonic_ms(server_);
      copy_ = Copy::kUnproven;
      failed_copies_.forget_unfinished();
      logger().warn(
          "all keys are copied, {}; writes follow{}", store_->counts().keys,
          store_->counts().left_out.empty() ? "" : "; left out: " + store_->left_out_text());
      break;
    }
    case RedisUpstream::Event::kContinues:
      failed_copies_ = {};
      logger().warn("resumed following {}:{}", view().host, view().port);
      break;
    case RedisUpstream::Event::kCommand: {
      const Status applied = store_->apply(upstream.command());
      if (!applied.ok()) return applied;
      if (store_->at_rest()) store_->reached(upstream.place().offset);
      const bool asked = upstream.awaits_acknowledgement();
      const Status committed = asked || store_->is_large() ? commit() : Status();
      if (asked && committed.ok()) upstream.acknowledge(place_.offset);
      return committed;
    }
    case RedisUpstream::Event::kMore:
      return Status();
  }
  place_ = upstream.place();
  store_->reached(place_.offset);
  set_mode(Mode::kFollowing);
  set_link(Link::kFollowing);
  return commit();
}

Follower::View RedisFollower::view() const {
  const std::lock_guard lock(view_mutex_);
  View view = view_;
  const uint64_t now_ms = monotonic_ms(server_);
  view.retry_in_ms = retry_at_ms_ - std::min(retry_at_ms_, now_ms);
  view.idle_ms = now_ms - heard_ms_;
  view.down_ms = view.link == Link::kFollowing ? 0 : now_ms - up_ms_;
  return view;
}

void RedisFollower::show() {
  const UpstreamStore::Counts& counts = store_->counts();
  const std::lock_guard lock(view_mutex_);
  heard_ms_ = monotonic_ms(server_);
  if (view_.link == Link::kFollowing) up_ms_ = heard_ms_;
  view_.offset = place_.offset;
  view_.history_id = place_.id;
  view_.failed_copies = failed_copies_.count();
  view_.copied_keys = counts.keys;
  view_.failed_commands = counts.failed;
  view_.left_out = counts.left_out;
}

void RedisFollower::set_link(Link link, std::string error) {
  const std::lock_guard lock(view_mutex_);
  view_.link = link;
  view_.error = std::move(error);
}

}  // namespace syntropy
