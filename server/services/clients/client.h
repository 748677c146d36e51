// Client: what the server knows of one connection, apart from its socket.
//
// Thread safety: a client belongs to the I/O thread that serves it. Other threads may only read
// `shared` (atomics and strings under its mutex, for CLIENT LIST and INFO) and the counts of
// `transaction`, and call request_close.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "server/config/write_acks.h"
#include "server/services/clients/transaction.h"

namespace syntropy {

class ReplyWriter;
class User;
struct Waiter;

/// CLIENT TRACKING.
enum class TrackingMode : uint8_t { kOff, kAllReads, kOptIn, kOptOut, kBroadcast };

/// The part that other threads read.
struct ClientShared {
  std::atomic<uint32_t> db{0};
  std::atomic<int> protocol{2};
  std::atomic<uint64_t> last_active_ms{0};  // monotonic
  // What it makes the node hold, in bytes; all of it together is held_bytes().
  std::atomic<uint64_t> query_bytes{0};        // unparsed input
  std::atomic<uint64_t> output_bytes{0};       // replies not yet taken by the kernel
  std::atomic<uint64_t> transaction_bytes{0};  // what MULTI queues and WATCH watches
  std::atomic<uint64_t> listening_bytes{0};    // names of channels and patterns
  std::atomic<uint64_t> forwarded_bytes{0};    // requests at other nodes, and replies to them
  std::atomic<uint64_t> other_bytes{0};        // spare room in buffers, a worker's arguments
  std::atomic<uint64_t> total_in{0};           // bytes received so far
  std::atomic<uint64_t> total_out{0};
  std::atomic<const CommandSpec*> last_command{nullptr};
  /// To how many channels, patterns and shard channels it listens (pubsub.h's Listening).
  std::array<std::atomic<uint32_t>, 3> listening{};
  std::atomic<bool> monitor{false};
  std::atomic<bool> replica{false};  // it gets the stream of writes (replica_feed.h)
  std::atomic<bool> no_evict{false};
  std::atomic<bool> no_touch{false};
  std::atomic<bool> blocked{false};  // parked: waits for a fetch, a worker or the end of a pause
  std::atomic<bool> closing{false};
  std::atomic<bool> unix_socket{false};
  std::atomic<bool> takes_redirects{false};  // CLIENT CAPA redirect
  std::atomic<bool> readonly{false};  // READONLY: a replica answers its reads

  // Of a guest (server/dispatch/relay_message.h).
  std::atomic<bool> listens_at_member{false};
  std::atomic<bool> replica_at_member{false};
  std::atomic<bool> placeless{false};  // it has sent no request here, so maxclients doesn't count it

  std::atomic<TrackingMode> tracking{TrackingMode::kOff};
  std::atomic<int64_t> redirect{-1};  // as CLIENT GETREDIR tells it
  std::atomic<bool> redirect_broken{false};

  std::mutex mutex;  // guards the strings
  std::string name;
  std::string user = "default";
  std::string lib_name;
  std::string lib_version;
  std::string node;  // the bytes of its id, if it is a node that has logged in by the secret

  std::string copy_user() {
    std::lock_guard lock(mutex);
    return user;
  }
  std::string copy_name() {
    std::lock_guard lock(mutex);
    return name;
  }
};

class ReconcileConversation;
class ScriptAttempt;

struct Client {
  uint64_t id = 0;
  /// The id that clients see in a replica set. It is unique there, and stays over a failover. 0: they see `id`.
  uint64_t set_wide_id = 0;
  std::string address;        // ip:port or path:0, of the peer
  std::string local_address;  // of our side
  int fd = -1;                // for CLIENT LIST only
  uint64_t connected_ms = 0;  // monotonic
  /// Whom its wrong passwords count for: an IPv4 address, or the first half of an IPv6 address,
  /// for who has one of these has them all. 0: this machine's.
  uint64_t network = 0;
  std::optional<bool> uses_tls;  // unset: it has not come by TCP
  /// It has come by replica-set-port: all its requests run at the primary, which answers as a lone server.
  bool uses_set_port = false;

  int protocol = 2;
  uint16_t db = 0;
  uint16_t queued_db = 0;    // `db` after the commands that MULTI has queued, if there are any
  bool is_extra = false;     // let in although there were 'maxclients', to administer the node
  bool is_upstream = false;  // it stands for the redis-server that this node follows
  bool is_program = false;   // it is a program that embeds this node or another member
  bool authenticated = false;
  /// Null: it is this node or another one, and may do everything (server/execution/access_checks.h).
  mutable std::shared_ptr<const User> user;
  mutable uint64_t user_generation = 0;  // when `user` was looked up
  /// Further limits its scripts, when a node forwards those for a client. Mostly null.
  std::shared_ptr<const User> script_user;
  uint64_t stranger_since_ms = 0;  // monotonic; while it isn't authenticated
  uint64_t login_ticket = 0;       // not 0: its password is yet to be looked at (login_throttle.h)
  bool login_failed = false;       // its last password was wrong
  bool is_guest = false;           // another member has passed it on, and hashes its passwords
  /// The last ones that this member has passed on. After a failover, those requests may run here.
  std::vector<std::string> hashed_passwords;
  std::optional<WriteAcks> write_acks;  // unset: as cluster-write-acks says

  Transaction transaction;
  bool in_transaction = false;  // EXEC or a script is executing commands
  /// Not null while a script runs, or a transaction that has one.
  ScriptAttempt* attempt = nullptr;
  /// Not null while EXEC runs: each sends one of its messages, unless the transaction is rolled back.
  std::vector<std::function<void()>>* publications = nullptr;

  // Cluster mode.
  bool proxied = false;  // it knows no cluster: what isn't for this node is forwarded
  /// Set by WAIT and WAITAOF, outside of transactions: the connection waits, and the count is its reply.
  struct ReplicaWait {
    uint64_t replicas = 0;
    uint64_t timeout_ms = 0;  // 0: never
    bool for_syncs = false;   // WAITAOF
    bool for_own_sync = false;
    /// Set by SITE WAIT and SITE AWAIT: begins the wait, whose end gives the count on any thread.
    std::function<void(std::function<void(uint64_t)>)> for_sites = {};
    /// Set on a worker by CLUSTER commands that wait for slots: begins the wait, whose end gives the
    /// writer of the reply on any thread.
    std::function<void(std::function<void(std::function<void(ReplyWriter&)>)>)> for_slots = {};
  };
  std::optional<ReplicaWait> replica_wait;

  /// Set by a blocking command that has found nothing, until the wait ends (waiters.h).
  std::shared_ptr<Waiter> waiter;
  /// A request that waits, for elements or for replicas, is counted and logged when its wait ends.
  struct WaitingCall {
    std::vector<std::string> args;  // empty: no request waits
    uint64_t elapsed_ns = 0;        // for which it ran before the wait
  };
  WaitingCall waiting_call;
  bool has_waited = false;  // it stands in for a client whose wait for elements is over
  uint8_t caching = 0;  // CLIENT CACHING goes for the next command: 2 while it runs, 1 for that one

  enum class ReplyMode : uint8_t { kOn, kOff, kSkipNext, kSkipThis };
  ReplyMode reply_mode = ReplyMode::kOn;
  /// While replies are off: of the command at hand, what is sent all the same, as it was written.
  std::string pushes;

  /// What REPLCONF said before SYNC.
  struct DumpOptions {
    bool follows = false;       // it is a server that would follow this one
    bool dump_only = false;     // no commands are wanted behind the dump
    bool marked = false;        // its end is told by a mark, else its length is told first
    bool without_keys = false;  // only functions are wanted
    bool without_functions = false;
    std::string host;  // where it says that it listens
    uint16_t port = 0;
  };
  DumpOptions dump_options;

  /// What RECONCILE has begun on this connection.
  std::shared_ptr<ReconcileConversation> reconcile;
  bool has_opened_backup = false;  // by BACKUP OPEN

  bool close_after_reply = false;
  bool close_unanswered = false;  // with close_after_reply: what was answered isn't sent either

  ClientShared shared;

  /// Closes the connection from any thread, soon. Set once before the client is registered.
  std::function<void()> request_close;
  /// Sends bytes outside of a reply (MONITOR lines, pushes), from any thread, soon.
  std::function<void(std::string)> push;
  /// Answers the request that waits, from any thread, soon. For whoever has got it from Waiters::take().
  std::function<void(std::string reply)> end_wait;
};

/// What CLIENT ID tells. Any thread.
inline uint64_t public_id(const Client& client) {
  return client.set_wide_id != 0 ? client.set_wide_id : client.id;
}

/// Whether it is to hear when what the command at hand reads changes.
inline bool tracks_reads(const Client& client) {
  const TrackingMode mode = client.shared.tracking;
  return mode == TrackingMode::kAllReads ||
         mode == (client.caching != 0 ? TrackingMode::kOptIn : TrackingMode::kOptOut);
}

/// Memory that the client makes the node hold, beyond what each connection takes: what
/// maxmemory-clients bounds. In bytes. Any thread.
uint64_t held_bytes(Client& client);

/// Whether it listens to anything (Pub/Sub). Any thread.
inline bool is_listening(const Client& client) {
  for (const std::atomic<uint32_t>& count : client.shared.listening) {
    if (count.load(std::memory_order_relaxed) != 0) return true;
  }
  return false;
}

/// Whether administrators see it as a subscriber. Any thread.
inline bool shows_as_subscriber(const Client& client) {
  return is_listening(client) || client.shared.listens_at_member;
}

/// Whether administrators see it as a replica. Any thread.
inline bool shows_as_replica(const Client& client) {
  return client.shared.replica || client.shared.replica_at_member;
}

/// In RESP2, what comes next may be a message. So such a client may ask nothing whose reply would
/// be mistaken for one.
inline bool only_listens(const Client& client) {
  return client.protocol == 2 && is_listening(client);
}

/// Whether the command at hand gets no reply (CLIENT REPLY).
inline bool is_silent(const Client& client) {
  return client.reply_mode == Client::ReplyMode::kOff ||
         client.reply_mode == Client::ReplyMode::kSkipThis;
}

/// All clients of the server.
/// Thread safety: any thread.
class ClientRegistry {
 public:
  /// Gives the client its id (growing, never reused) and lists it.
  void add(const std::shared_ptr<Client>& client);
  void remove(uint64_t id);
  std::shared_ptr<Client> find(uint64_t id) const;
  /// In the order of ids.
  std::vector<std::shared_ptr<Client>> all() const;
  /// How many count against maxclients: all but the placeless guests.
  size_t size() const;
  size_t blocked() const;

  /// Null if no client has that public_id().
  std::shared_ptr<Client> find_public(uint64_t id) const;
  /// A Client::set_wide_id. They grow with the date. `rank` is this node's place among the members,
  /// which keeps apart the ids that these give at one moment.
  uint64_t next_set_wide_id(uint64_t wall_us, size_t rank);
  /// A listed client stops being placeless.
  void give_place(Client& client);

  /// CLIENT KILL can't find a client that is between two primaries. So the last kills are kept, and asked
  /// when it arrives. Times are monotonic. `matches` must not call the registry.
  void remember_kill(uint64_t now_ms, std::function<bool(Client&)> matches);
  /// Whether a kill after `since_ms` matches the client.
  bool was_killed(Client& client, uint64_t since_ms) const;

  /// Those that asked for MONITOR. The count is cheap enough to be asked before every command.
  bool has_monitors() const { return monitors_.load(std::memory_order_relaxed) != 0; }
  void set_monitor(Client& client, bool on);
  std::vector<std::shared_ptr<Client>> monitors() const;

 private:
  struct Kill {
    uint64_t at_ms = 0;
    std::function<bool(Client&)> matches;
  };

  mutable std::mutex mutex_;
  uint64_t next_id_ = 1;
  uint64_t last_id_step_ = 0;  // of next_set_wide_id()
  size_t placeless_ = 0;       // of clients_
  std::vector<Kill> kills_;    // the oldest first
  std::vector<std::shared_ptr<Client>> clients_;     // by id
  std::vector<std::shared_ptr<Client>> monitoring_;  // those with shared.monitor set
  std::atomic<size_t> monitors_{0};  // monitoring_.size(), readable without the mutex
};

}  // namespace syntropy
