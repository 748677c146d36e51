// syntropy/node.h: a Syntropy node inside your own program.
//
//   syntropy::Result<syntropy::Node> node = syntropy::Node::open({.dir = "/var/lib/app"});
//   if (!node.ok()) { ... node.status().message() says what is wrong and what can be done ... }
//   syntropy::Status put = node->put("user:1", "Ada");
//   auto name = node->get("user:1");        // Result<std::optional<std::string>>
//
// The node keeps its data in `dir`, which no other process may have open. It works on database 0,
// the one that Redis clients see first. With the option `port` it serves Redis clients as well.
//
// With the option `replica-set` or `cluster-enabled` it replicates and fails over like any other
// member (docs/embedding.md). By default, get, put and the like work only on the keys that this node
// serves. For others they fail with kUnavailable and the text that a Redis client would get, such as
// "MOVED 3999 10.0.0.2:7379"; see NodeOptions. In a cluster, all keys of a batch must share a slot.
// scan and count see only this node's keys. A write returns when `cluster-write-acks` is met.
//
// Durability follows the option `appendfsync` (`always` unless set): a write is on the disk when the
// call returns. With `everysec` it is there when flush() returns, or about a second later.
//
// A node belongs to the process that has opened it. In a child that was forked while a node was open,
// each call fails with kUnavailable, open() and close() too, and a destructor closes nothing. There
// exit() flushes the standard streams, and runs only the exit handlers and destructors of globals
// that were registered after the first open(). The child keeps none of the node's sockets and locks.
//
// Thread safety: all functions except the move and close() may be called from any number of
// threads; calls that write at the same time share one write to the disk. Calls block on the disk.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "syntropy/command.h"
#include "syntropy/status.h"

namespace syntropy {

struct NodeOptions {
  /// The data directory; created if missing. Required.
  std::string dir;
  /// Options of the configuration file by name, such as {"maxmemory", "1gb"} or
  /// {"block-cache-size", "64mb"}. Unless `port` or `unixsocket` is among them, nothing listens.
  std::vector<std::pair<std::string, std::string>> config;
  /// Whether get, put and the like go to the member that serves the key. execute() always does.
  bool forwards = false;
  /// Whether a replica reads its own copy, which may be behind. Sessions need READONLY for that.
  bool reads_own_copy = false;
};

/// The client port of a server.
struct ServerAddress {
  std::string host = "127.0.0.1";
  uint16_t port = 7379;
  std::string user = {};      // empty: the default user
  std::string password = {};  // empty: none is sent
  /// PEM files. Without `ca_cert`, there is no TLS. `cert` and `key` are this program's own.
  std::string ca_cert = {};
  std::string cert = {};
  std::string key = {};
};

/// What has changed since the last call of a Node::ChangeListener.
struct ChangedKeys {
  std::vector<std::string> keys;  // of all databases, sorted; each may have another value now
  /// Other keys may have changed too: after a flush, a swap or a copy of the primary's data, or if
  /// 16 MiB of keys were waiting.
  bool any = false;
};

/// The result of Node::compare().
struct KeyDifferences {
  uint64_t rows = 0;              // that differ; 0: the two stores are equal
  std::vector<std::string> keys;  // of those rows, of all databases, sorted; at most 10,000
};

/// How a node stands with one of the other sites of its group (docs/sites.md).
struct PeerSite {
  std::string name;
  /// "following", "comparing", "down", "paused", "clock", "refused", "invited", "retired" or "unshared".
  std::string state;
  std::chrono::milliseconds lag{0};  // for how long that site has lacked writes of this one
  uint64_t conflicts = 0;            // its writes that have lost here since the node was opened
  std::string error;                 // why the last link has ended or was refused; or empty
};

/// The result of Node::site_status().
struct SiteStatus {
  std::string name;         // empty: the node is no site
  bool is_loading = false;  // it has yet to copy its peer, and serves no keys
  bool is_retired = false;  // its peers refuse it for good; see Node::rejoin()
  std::vector<PeerSite> peers;
};

/// The result of Node::unsent().
struct UnsentChanges {
  uint64_t count = 0;             // of keys
  std::vector<std::string> keys;  // the first ones, of all databases; some may have been deleted
};

/// A write that has lost against one that another site made meanwhile.
struct Conflict {
  std::string site;     // the linked site; the other write was made there, or came through it
  bool is_own = false;  // whether the write that has lost was this node's
  std::string key;
  std::optional<std::string> element;  // the field or member, if the conflict is about one
  /// The string, field value or score that has lost. Unset: it was a deletion, or another kind of value.
  std::optional<std::string> value;
};

enum class LogSeverity : uint8_t { kInfo, kWarning, kError };

/// Changes that are applied atomically: either all of them survive a crash, or none.
class WriteBatch {
 public:
  /// If `ttl` is zero, the key never expires. The key and value are copied.
  void put(std::string_view key, std::string_view value, std::chrono::milliseconds ttl = {});
  void erase(std::string_view key);
  /// Sets or removes a field of a hash. A missing hash is created, and an empty one is deleted.
  void put_field(std::string_view key, std::string_view field, std::string_view value);
  void erase_field(std::string_view key, std::string_view field);
  /// The same for members of the set at the key.
  void add_member(std::string_view key, std::string_view member);
  void erase_member(std::string_view key, std::string_view member);
  /// The same for members of the sorted set at the key. A score that is NaN is refused.
  void put_score(std::string_view key, std::string_view member, double score);
  void erase_score(std::string_view key, std::string_view member);
  /// Adds to the list at the key. Clients that are blocked on it are served.
  void push_front(std::string_view key, std::string_view value);
  void push_back(std::string_view key, std::string_view value);
  void clear() { changes_.clear(); }
  size_t size() const { return changes_.size(); }

 private:
  friend class Node;
  enum class Of { kKey, kField, kMember, kScore, kFront, kBack };
  struct Change {
    std::string key;
    std::optional<std::string> value;  // nullopt: erase
    std::chrono::milliseconds ttl;
    Of of = Of::kKey;
    std::string element = {};  // a field or member
  };
  std::vector<Change> changes_;
};

/// An entry of a stream.
struct StreamEntry {
  using Fields = std::vector<std::pair<std::string, std::string>>;

  std::string id;  // as in Redis: "1700000000000-0"
  Fields fields;
};

class Node {
 public:
  /// Opens the store and, after a crash, recovers it. Errors:
  ///   kInvalidArgument  an option is unknown or ill-formed; the message names it
  ///   kUnavailable      another process has the directory open, or this one is a forked child
  ///   kCorruption       a file is damaged; the message names it and says what can be done
  ///   kIoError, kNoSpace
  static Result<Node> open(const NodeOptions& options);

  Node(Node&&) noexcept;
  Node& operator=(Node&&) noexcept;
  /// Calls close() and ignores its error.
  ~Node();

  /// Returns the value, or nullopt if the key is absent or expired. kInvalidArgument: the key holds
  /// something other than a string.
  Result<std::optional<std::string>> get(std::string_view key);
  /// Sets the key, replacing any value. A zero `ttl` means no expiry; a negative one is refused.
  Status put(std::string_view key, std::string_view value, std::chrono::milliseconds ttl = {});
  /// Deletes the key. Returns true if it existed.
  Result<bool> erase(std::string_view key);
  /// Applies the changes in order, atomically. kInvalidArgument: a change to an element names a
  /// key of another type.
  Status write(const WriteBatch& batch);

  /// Returns a field's value, or nullopt if it is absent. kInvalidArgument: the key is not a hash.
  Result<std::optional<std::string>> get_field(std::string_view key, std::string_view field);
  /// Returns all fields and values, sorted by name; empty if the key is absent. Errors as above.
  Result<std::vector<std::pair<std::string, std::string>>> fields(std::string_view key);
  /// Returns whether the set has the member. kInvalidArgument: the key is not a set.
  Result<bool> has_member(std::string_view key, std::string_view member);
  /// Returns all members in order; empty if the key is absent. Errors as above.
  Result<std::vector<std::string>> members(std::string_view key);

  /// Returns a member's score, or nullopt if it is absent. kInvalidArgument: not a sorted set.
  Result<std::optional<double>> get_score(std::string_view key, std::string_view member);
  /// Returns members and scores by rank, both ends included; -1 is the last. Errors as above.
  Result<std::vector<std::pair<std::string, double>>> scores(std::string_view key,
                                                             int64_t start = 0, int64_t stop = -1);
  /// Returns list elements by index, like scores(). kInvalidArgument: the key is not a list.
  Result<std::vector<std::string>> elements(std::string_view key, int64_t start = 0,
                                            int64_t stop = -1);
  /// Removes and returns a list element, or nullopt if there is none. Errors as above.
  Result<std::optional<std::string>> pop_front(std::string_view key) { return pop(key, false); }
  Result<std::optional<std::string>> pop_back(std::string_view key) { return pop(key, true); }

  /// Adds an element to the HyperLogLog at the key. Returns true if the HyperLogLog changed.
  /// kInvalidArgument: the key holds another type.
  Result<bool> observe(std::string_view key, std::string_view element);
  /// Estimates the number of distinct elements; the standard error is 0.81%. Errors as above.
  Result<uint64_t> count_observed(std::string_view key);

  // Streams. kInvalidArgument: the key is not a stream, or an id is malformed.
  // kNotFound: the group does not exist.

  /// Appends an entry, which needs at least one field, and returns its id. If the stream is longer
  /// than `max_length`, the oldest entries are removed.
  Result<std::string> add_entry(std::string_view key, const StreamEntry::Fields& fields,
                                uint64_t max_length = UINT64_MAX);
  /// Deletes the entry. Returns true if it existed.
  Result<bool> erase_entry(std::string_view key, std::string_view id);
  /// Returns the first `count` entries after the id; empty if the key is absent.
  Result<std::vector<StreamEntry>> entries(std::string_view key, std::string_view after = "0",
                                           uint64_t count = UINT64_MAX);
  /// Creates a group that reads after the id; "$" is the last id. Creates the stream if needed.
  /// Returns false if the group already exists.
  Result<bool> create_group(std::string_view key, std::string_view group,
                            std::string_view after = "0");
  /// Returns up to `count` entries not yet delivered to the group, without waiting. They stay
  /// pending for the consumer until they are acknowledged.
  Result<std::vector<StreamEntry>> read_group(std::string_view key, std::string_view group,
                                              std::string_view consumer, uint64_t count);
  /// Takes over up to `count` entries that have been pending for at least `idle`.
  Result<std::vector<StreamEntry>> claim(std::string_view key, std::string_view group,
                                         std::string_view consumer, std::chrono::milliseconds idle,
                                         uint64_t count);
  /// Returns true if the entry was pending.
  Result<bool> acknowledge(std::string_view key, std::string_view group, std::string_view id);

  /// Runs any command, also a script, as NodeSession::execute() does. kInvalidArgument: the command
  /// needs a session(), as SELECT and WATCH do.
  Result<CommandReply> execute(const CommandWords& command);
  /// Runs the commands atomically, as NodeSession::transact() does.
  Result<CommandReply> transact(const std::vector<CommandWords>& commands);
  /// It may outlive the node, and then fails with kUnavailable.
  Result<NodeSession> session();
  /// Returns a blocking socket on which the node speaks the Redis protocol, with all rights. It is for a
  /// Redis client library, and the caller closes it.
  Result<int> connect();

  // These run as commands, and have the errors of execute().

  /// Adds to the integer at the key, or in a field of a hash, and returns the sum. Absent means 0.
  Result<int64_t> increment(std::string_view key, int64_t delta = 1);
  Result<int64_t> increment_field(std::string_view key, std::string_view field, int64_t delta = 1);
  /// As put(), but only if the key holds `expected`; nullopt: if it is absent. False: it doesn't.
  Result<bool> put_if(std::string_view key, std::optional<std::string_view> expected,
                      std::string_view value, std::chrono::milliseconds ttl = {});
  /// Deletes the key if it holds `expected`. False: it doesn't.
  Result<bool> erase_if(std::string_view key, std::string_view expected);

  /// Sets the one listener for changes of this node's copy, whoever has made them; empty: none. It is
  /// called on a thread of its own, maybe before the change is durable. It may use the node, but must
  /// not throw or close it. A call that is under way goes on; close() waits for that.
  using ChangeListener = std::function<void(const ChangedKeys& changed)>;
  Status on_change(ChangeListener listener);
  /// Sets the one listener for conflicts with other sites; empty: none. It is called as on_change()'s is.
  /// Each conflict is told at most once: none after a crash, and none while 16 MiB of them wait.
  using ConflictListener = std::function<void(const Conflict& conflict)>;
  Status on_conflict(ConflictListener listener);
  /// Sets the one listener for the log of all nodes of this process. It is called on their threads, one call
  /// at a time, and must not use a node. Without one, warnings go to the standard error stream, unless the
  /// program has replaced spdlog's default logger.
  using LogListener = std::function<void(LogSeverity severity, std::string_view line)>;
  static void on_log(LogListener listener);

  /// Calls `visit` for the string keys that begin with `prefix`, in no particular order, until it
  /// returns false. A key that exists throughout the scan is visited once. A key that is added or
  /// removed meanwhile may be missed. Reads the whole store with bounded memory. `visit` may use
  /// the node.
  using Visitor = std::function<bool(std::string_view key, std::string_view value)>;
  Status scan(std::string_view prefix, const Visitor& visit);
  /// The exact number of keys of any type.
  Result<uint64_t> count();

  /// Returns when everything written so far is on the disk, regardless of `appendfsync`.
  Status flush();
  /// Makes a snapshot as SAVE does, and returns its directory. A copy of that opens as a node.
  /// kUnavailable: another snapshot is being made.
  Result<std::string> snapshot();
  /// Compares this node's rows and their versions with another node's, and changes nothing. The cost
  /// follows the differences. kUnavailable: no answer, or writes have kept it from finding them all.
  Result<KeyDifferences> compare(Node& other);
  Result<KeyDifferences> compare(const ServerAddress& other);
  /// The port that Redis clients can connect to; 0: none.
  uint16_t port() const;

  /// Joins the cluster of `member`, and takes over the secret that `syntropy cluster create` has
  /// generated. Returns when the nodes know each other. Then assign slots or a primary with CLUSTER
  /// commands or `redis-cli --cluster`. A node that has joined once rejoins when it is opened. Errors:
  ///   kInvalidArgument  the member refuses the login, or is no cluster node
  ///   kUnavailable      this node is not in cluster mode, or there is no answer within `timeout`
  Status join(const ServerAddress& member,
              std::chrono::milliseconds timeout = std::chrono::seconds(5));
  /// This node's bus port, or 0 outside cluster mode. If neither `port` nor `cluster-port` is set,
  /// a free port is chosen.
  uint16_t bus_port() const;

  /// Makes this node the site that the invitation names: the text that `syntropy site invite` prints.
  /// It links in the background, also after each later open(). A second call with that text does nothing.
  /// An edge needs no port, may hold keys, and serves the keys that it may write at once. Other keys are
  /// served once the node has copied its peer, so call sync() next. kInvalidArgument: the text is no
  /// invitation, or a core site holds keys, or the node is another site already.
  Status join_site(std::string_view invitation);
  /// Returns when the peers hold all that was written here before the call, and this node holds all that
  /// they had then. kUnavailable, with the reason: that is not so within `timeout`, or the node is no site.
  Status sync(std::chrono::milliseconds timeout);
  Result<SiteStatus> site_status();
  /// The keys whose changes no other site has confirmed. It reads all keys that the node may write.
  /// kInvalidArgument: the node is no site, or is a member of a replica set or cluster.
  Result<UnsentChanges> unsent(size_t max_keys = 100);
  /// For a site that is retired, or was opened from an old copy. Saves the store in a directory, which it
  /// returns. Then it joins with a new invitation, copies its peer, and merges what unsent() has listed.
  /// sync() waits for all that. Errors as join_site().
  Result<std::string> rejoin(std::string_view invitation);

  /// Makes everything durable, disconnects clients and releases the directory. Later calls of any
  /// function fail with kUnavailable. No other call may be running.
  Status close();

 private:
  struct State;
  explicit Node(std::unique_ptr<State> state);
  /// False after close() or a move, and in a forked child.
  bool is_open() const;
  Result<std::optional<std::string>> pop(std::string_view key, bool from_end);
  template <class T, class Change>
  Result<T> change_stream(std::string_view key, const Change& change, uint64_t added_bytes = 0);
  template <class Read>
  Status read_elements(std::string_view key, bool of_hash, const Read& read);

  std::unique_ptr<State> state_;
};

}  // namespace syntropy
