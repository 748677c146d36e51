// ReplicaFeed: Redis' replication stream, for a redis-server or a tool that follows this node (PSYNC).
//
// Each commit becomes commands, which are sent to all replicas and kept in a backlog. The stream has an
// id and offsets of its own. It begins with the first replica, and ends some minutes after the last one
// has left. Without it, commits cost nothing more.
//
// The feed also owns the *taps* of backups, which read the write-ahead log. A tap lives as long as its client.
//
// Invariants
//   1. A replica gets every byte from its offset on, or is disconnected.
//   2. If a change can't be told, the stream ends. All replicas then come back for a dump. So it ends when this
//      node stops leading its shard, because a follower's writes pass no tick.
//   3. A replica that has acknowledged neither of its last two dumps waits for the next one.
//
// Thread safety: any thread.
// Source: Redis' documentation of replication.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "server/protocol/rdb/rdb_value.h"
#include "server/services/clients/client.h"
#include "storage/base/lineage_id.h"
#include "storage/keyspace/commit/commit_listener.h"

namespace syntropy {

class Clock;
class ConfigStore;
class Keyspace;

class ReplicaFeed final : public CommitListener {
 public:
  /// Begins the id of each stream, so that a node which follows knows that this is no redis-server.
  static constexpr std::string_view kIdPrefix = "53796e74";

  /// The commands for a commit that is about to be written; nullopt: there can be none, or not within
  /// `most_bytes`. `selected` is the database that the stream has selected, if that is known.
  using Translator = std::function<std::optional<std::string>(
      const CommitView& commit, std::optional<uint16_t>* selected, uint64_t most_bytes)>;

  class Tap {
   public:
    virtual ~Tap() = default;
    /// Called about once a second, from any thread. It must not wait for the disk.
    virtual void tend() = 0;
  };

  struct Position {
    std::string id;       // 40 hex digits; empty: there is no stream
    uint64_t offset = 0;  // bytes so far
  };
  struct ReplicaView {
    std::string host;
    uint16_t port = 0;
    bool is_online = false;  // it has its dump
    uint64_t offset = 0;     // acknowledged
    uint64_t lag_ms = 0;     // since then
  };
  /// A replica that asks for dump after dump, and acknowledges none.
  struct FailingReplica {
    std::string host;
    uint16_t port = 0;
    uint64_t dumps = 0;
    uint64_t retry_in_ms = 0;
  };
  struct View {
    Position position;
    uint64_t backlog_bytes = 0;
    uint64_t full_syncs = 0;
    uint64_t partial_syncs = 0;
    std::vector<ReplicaView> replicas = {};
    std::vector<FailingReplica> failing = {};
  };

  /// All must outlive this. No tick may run while it is destroyed.
  ReplicaFeed(Keyspace& keyspace, ConfigStore& config, Clock& clock, Translator translate)
      : keyspace_(keyspace), config_(config), clock_(clock), translate_(std::move(translate)) {}
  ~ReplicaFeed() override;

  /// Called under the keyspace's lock, at the moment of the client's dump. What follows is held back.
  /// `acknowledges`: it says REPLCONF ACK every second, and is dropped after repl-timeout if it doesn't.
  Position attach(const std::shared_ptr<Client>& client, bool acknowledges);
  /// If the dump ended with a mark, the stream starts with the first acknowledgement. Otherwise now.
  void dump_sent(const Client& client);
  /// Sends +CONTINUE and all behind `from`. False: the backlog doesn't have that.
  bool resume(const std::shared_ptr<Client>& client, const Position& from);
  void acknowledge(uint64_t client, uint64_t offset);

  /// How long the client has yet to wait for a dump (invariant 3).
  uint64_t pause_before_dump_ms(const Client& client);
  /// Adds commands that repeat no commit. Called under the keyspace's lock.
  void send_between_commits(std::string_view commands);
  /// What may be held back for a replica: its hard `client-output-buffer-limit`.
  uint64_t most_unsent_bytes() const;

  /// The format of dumps that the client has said that it reads, until it is gone.
  void set_dialect(const std::shared_ptr<Client>& client, RdbDialect dialect);
  /// nullopt: it hasn't said.
  std::optional<RdbDialect> dialect_of(uint64_t client) const;

  /// For WAIT: asks the replicas where they are, and returns the offset that they must reach.
  uint64_t request_acknowledgements();
  uint64_t replicas_at(uint64_t offset) const;

  /// Keeps and tends `tap` until the client is gone or sets another one.
  void set_tap(const std::shared_ptr<Client>& client, std::shared_ptr<Tap> tap);
  /// Null if the client has none.
  std::shared_ptr<Tap> tap_of(uint64_t client) const;

  /// Pings, and drops who has gone. Call it about once a second.
  void tend();
  View view() const;

  void committing(const CommitView& commit) override;
  void committed(const CommitView& commit, bool written) override;
  void rows_reset(KilledRows killed) override;

 private:
  struct Replica {
    std::shared_ptr<Client> client;
    ReplicaView view;
    bool acknowledges = true;
    std::optional<uint64_t> heard_ms = {};  // monotonic; nullopt: its dump is being sent
    std::string held = {};                  // until it is online
  };

  struct OwnedTap {
    std::shared_ptr<Client> client;
    std::shared_ptr<Tap> tap;
  };

  struct Announced {
    std::shared_ptr<Client> client;
    RdbDialect dialect = RdbDialect::kRedis70;
  };

  struct UnacknowledgedDumps {
    uint64_t count = 0;
    uint64_t seen_ms = 0;  // monotonic: when the replica was last connected for one
    bool is_logged = false;
  };
  using Address = std::pair<std::string, uint16_t>;  // at which a replica listens

  static Address address_of(const Client& client);
  uint64_t now_ms() const;
  void tend_taps();
  uint64_t pause_left_ms(const UnacknowledgedDumps& dumps) const;
  // With the mutex held.
  Replica& add(const std::shared_ptr<Client>& client);
  static void go_online(Replica& replica);
  void append(std::string_view bytes);
  void end_stream();
  void break_stream();
  void end_stream_of_former_lineage();
  void update_interest();
  void set_listening(bool listens);

  Keyspace& keyspace_;
  ConfigStore& config_;
  Clock& clock_;
  const Translator translate_;

  // Under the keyspace's lock.
  std::optional<uint16_t> selected_;
  std::optional<std::string> staged_;

  mutable std::mutex mutex_;  // guards all below
  bool is_listening_ = false;
  bool is_streaming_ = false;  // counted in KeyInterest::in_whole_commands
  Position position_;
  LineageId lineage_;  // of the write-ahead log, when the stream began
  std::deque<char> backlog_;
  std::map<uint64_t, Replica> replicas_;     // by client
  std::map<uint64_t, OwnedTap> taps_;        // the same
  std::map<uint64_t, Announced> announced_;  // the same
  std::map<Address, UnacknowledgedDumps> unacknowledged_;
  uint64_t pinged_ms_ = 0;    // monotonic
  uint64_t followed_ms_ = 0;  // the same: when there last was a replica
  uint64_t full_syncs_ = 0;
  uint64_t partial_syncs_ = 0;
};

}  // namespace syntropy
