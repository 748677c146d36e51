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
// With the option `cluster-enabled` it is a node of a cluster, which replicates and fails over like
// any other (docs/cluster.md). get, put, erase and write then act on keys whose slot this node
// owns; for others, on a replica, and while the cluster is down they fail with kUnavailable and the
// text that a Redis client would get: "MOVED 3999 10.0.0.2:7379" says who has the key. All keys of
// a batch must have one slot. scan and count see what is on this node. A write returns when as many
// nodes hold it as `cluster-write-acks` says.
//
// Durability follows the option `appendfsync` (everysec unless set): with `always`, a write is on
// the disk when the call returns; otherwise when flush() returns, or about a second later.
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

#include "syntropy/status.h"

namespace syntropy {

struct NodeOptions {
  /// The data directory; made when missing. Required.
  std::string dir;
  /// Options of the configuration file by name, such as {"appendfsync", "always"} or
  /// {"block-cache-size", "64mb"}. Unless `port` or `unixsocket` is among them, nothing listens.
  std::vector<std::pair<std::string, std::string>> config;
};

/// Changes that happen together: after a crash all of them are there, or none.
class WriteBatch {
 public:
  /// `ttl` zero: never expires. The key and value are copied.
  void put(std::string_view key, std::string_view value, std::chrono::milliseconds ttl = {});
  void erase(std::string_view key);
  /// Fields of the hash at the key. It is made with the first one, and gone with the last.
  void put_field(std::string_view key, std::string_view field, std::string_view value);
  void erase_field(std::string_view key, std::string_view field);
  /// The same for members of the set at the key.
  void add_member(std::string_view key, std::string_view member);
  void erase_member(std::string_view key, std::string_view member);
  /// The same for members of the sorted set at the key. A score that is NaN is refused.
  void put_score(std::string_view key, std::string_view member, double score);
  void erase_score(std::string_view key, std::string_view member);
  /// Adds to the list at the key. Clients that wait for it are served.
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
  /// Opens the store and recovers it after a crash, however the last process ended. Errors:
  ///   kInvalidArgument  an option is unknown or ill-formed; the message names it
  ///   kUnavailable      another process has the directory open
  ///   kCorruption       a file is damaged; the message names it and says what can be done
  ///   kIoError, kNoSpace
  static Result<Node> open(const NodeOptions& options);

  Node(Node&&) noexcept;
  Node& operator=(Node&&) noexcept;
  /// As close(), with its error lost.
  ~Node();

  /// The value; nullopt when the key is absent or expired. kInvalidArgument when the key holds
  /// something other than a string.
  Result<std::optional<std::string>> get(std::string_view key);
  /// Sets the key, whatever it held. `ttl` zero: never expires; a negative one is refused.
  Status put(std::string_view key, std::string_view value, std::chrono::milliseconds ttl = {});
  /// True when the key was there.
  Result<bool> erase(std::string_view key);
  /// All changes of the batch in their order, atomically. kInvalidArgument when one is of an
  /// element and its key holds another type.
  Status write(const WriteBatch& batch);

  /// The value of a field; nullopt when there is none. kInvalidArgument: the key holds no hash.
  Result<std::optional<std::string>> get_field(std::string_view key, std::string_view field);
  /// All fields with their values, by name; none when the key is absent. Errors as above.
  Result<std::vector<std::pair<std::string, std::string>>> fields(std::string_view key);
  /// Whether a set has the member. kInvalidArgument: the key holds no set.
  Result<bool> has_member(std::string_view key, std::string_view member);
  /// All members, in order; none when the key is absent. Errors as above.
  Result<std::vector<std::string>> members(std::string_view key);

  /// nullopt: no such member. kInvalidArgument: the key holds no sorted set.
  Result<std::optional<double>> get_score(std::string_view key, std::string_view member);
  /// Members with their scores by rank: both ends are included, and -1 is the last. Errors as above.
  Result<std::vector<std::pair<std::string, double>>> scores(std::string_view key,
                                                             int64_t start = 0, int64_t stop = -1);
  /// The same of a list. kInvalidArgument: the key holds no list.
  Result<std::vector<std::string>> elements(std::string_view key, int64_t start = 0,
                                            int64_t stop = -1);
  /// Takes an element of a list; nullopt: there is none. Errors as above.
  Result<std::optional<std::string>> pop_front(std::string_view key) { return pop(key, false); }
  Result<std::optional<std::string>> pop_back(std::string_view key) { return pop(key, true); }

  /// Adds an element to the HyperLogLog at the key. True if that has changed. kInvalidArgument: the key holds something else.
  Result<bool> observe(std::string_view key, std::string_view element);
  /// About how many different elements it has seen; the standard error is 0.81%. Errors as above.
  Result<uint64_t> count_observed(std::string_view key);

  // Streams. kInvalidArgument: the key holds no stream, or an id is ill-formed. kNotFound: there is no such group.

  /// Appends an entry of at least one field, and returns its id. The oldest ones beyond `max_length` go.
  Result<std::string> add_entry(std::string_view key, const StreamEntry::Fields& fields,
                                uint64_t max_length = UINT64_MAX);
  /// True when the entry was there.
  Result<bool> erase_entry(std::string_view key, std::string_view id);
  /// The first `count` entries behind that id; none when the key is absent.
  Result<std::vector<StreamEntry>> entries(std::string_view key, std::string_view after = "0",
                                           uint64_t count = UINT64_MAX);
  /// Makes a group that reads behind that id, "$" being the last one; and the stream, if need be. False when the group was there.
  Result<bool> create_group(std::string_view key, std::string_view group,
                            std::string_view after = "0");
  /// Up to `count` entries that the group hasn't got. They are pending at the consumer until they are acknowledged. Doesn't wait.
  Result<std::vector<StreamEntry>> read_group(std::string_view key, std::string_view group,
                                              std::string_view consumer, uint64_t count);
  /// Takes over up to `count` entries that have been pending for at least `idle`.
  Result<std::vector<StreamEntry>> claim(std::string_view key, std::string_view group,
                                         std::string_view consumer, std::chrono::milliseconds idle,
                                         uint64_t count);
  /// True when the entry was pending.
  Result<bool> acknowledge(std::string_view key, std::string_view group, std::string_view id);

  /// Calls `visit` for the string keys that begin with `prefix`, in no particular order, until it
  /// returns false. Keys that are there throughout are visited once; of those that come and go
  /// meanwhile nothing is promised. Walks over the whole store; memory stays bounded. `visit` may
  /// use the node.
  using Visitor = std::function<bool(std::string_view key, std::string_view value)>;
  Status scan(std::string_view prefix, const Visitor& visit);
  /// The exact number of keys of any type.
  Result<uint64_t> count();

  /// Returns when everything written so far is on the disk, whatever `appendfsync` says.
  Status flush();
  /// The port that Redis clients can connect to; 0: none.
  uint16_t port() const;

  /// Joins the cluster of which the node at `host` (an IP address) is a member; `bus_port` is its
  /// port on the cluster's bus, 10000 above that for clients unless it is told otherwise. Returns
  /// when they know each other; slots, or a primary to replicate, are given by CLUSTER commands or
  /// by `redis-cli --cluster`. kInvalidArgument: not an address; kUnavailable: not in cluster mode,
  /// or nobody answered within `patience`. A node that has joined once rejoins when it is opened.
  Status join(std::string_view host, uint16_t bus_port,
              std::chrono::milliseconds patience = std::chrono::seconds(5));
  /// Where the other nodes of a cluster reach this one; 0: not in cluster mode. Any free port
  /// unless `port` or `cluster-port` is set.
  uint16_t bus_port() const;

  /// Makes everything durable, disconnects clients and releases the directory. Later calls of any
  /// function fail with kUnavailable. No other call may be running.
  Status close();

 private:
  struct State;
  explicit Node(std::unique_ptr<State> state);
  Result<std::optional<std::string>> pop(std::string_view key, bool from_end);
  template <class T, class Change>
  Result<T> change_stream(std::string_view key, const Change& change);
  template <class Read>
  Status read_elements(std::string_view key, bool of_hash, const Read& read);

  std::unique_ptr<State> state_;
};

}  // namespace syntropy
