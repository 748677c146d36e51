// KeyServer: one side of a comparison: what is asked of a server's keys, and done to them. The
// comparison and the repair know servers by this alone; tests bring servers in memory.
//
// Thread safety: a server belongs to one thread at a time.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "server/protocol/resp/reply_reader.h"
#include "server/protocol/resp/request_writer.h"
#include "storage/base/status.h"

namespace syntropy {

/// What can be told of a key without moving its value.
struct KeyOutline {
  enum class Form : uint8_t { kAbsent, kString, kOther };

  Form form = Form::kAbsent;
  uint64_t length = 0;         // kString: bytes of the value
  int64_t expires_at_ms = -1;  // Unix time; -1: never
  std::string type = {};       // kOther: "hash"
  uint64_t elements = 0;       // kOther; 0: none, or not known
  uint64_t memory_bytes = 0;   // kOther: the server's estimate; 0: not known

  bool operator==(const KeyOutline&) const = default;
};

/// Of a key that is no string.
struct KeyContents {
  std::string type;     // "hash"; "none": the key is gone
  std::string payload;  // DUMP without its version and checksum; empty: the server cannot tell
};

/// What equal collections have in common, whatever their server and encoding.
struct CollectionFacts {
  uint64_t elements = 0;  // a hash of all of them
  /// The hash of each field that expires, and when, in Unix milliseconds. Sorted.
  std::vector<std::pair<uint64_t, int64_t>> field_expiries = {};
  uint64_t groups = 0;  // a hash of a stream's groups, consumers and pending entries
  /// Of a stream: its last id and the like, by name. Older servers lack some.
  std::map<std::string, std::string> counters = {};
};

using FactsOfEach = std::vector<Result<CollectionFacts>>;

/// What differs between two collections: "value", "expiry of fields"; empty: nothing. Expiries may be
/// `tolerance_ms` apart; without it, they aren't compared.
std::string what_differs(const CollectionFacts& a, const CollectionFacts& b,
                         std::optional<uint64_t> tolerance_ms);

/// Of a collection, for people.
struct ListedElement {
  std::string
      identity;  // equal on all servers for the same element, and in the order of the elements
  std::string name;
  std::string value;
  uint64_t expires_at_ms = 0;  // Unix time; 0: never
};
/// False ends the listing.
using ElementSink = std::function<bool(ListedElement element)>;

/// kIfSupported: the commands set what older servers don't have, so their errors don't count.
enum class Need : uint8_t { kRequired, kIfSupported };
/// Runs commands on one key, in their order.
using CommandSink = std::function<Status(std::vector<RespCommand> commands, Need need)>;

/// All that is needed to write a key elsewhere.
struct KeyCopy {
  std::string key;
  KeyOutline state;
  std::string value;  // kString: the value; kOther: what DUMP answered, empty if it didn't serve
};

/// Some of the keys of a walk.
struct KeyPage {
  std::vector<std::string> keys;
  std::string next;  // where the walk goes on; empty: it is over
};

struct WireTraffic {
  uint64_t bytes = 0;  // in both directions
  uint64_t round_trips = 0;

  void add(const WireTraffic& more) {
    bytes += more.bytes;
    round_trips += more.round_trips;
  }
};

using Keys = std::span<const std::string>;

/// How much is fetched at once. Bounds what a pipeline takes of memory, here and at the server.
inline constexpr uint64_t kFetchBytes = uint64_t{16} << 20;

/// What the value of a key counts as in a fetch. A server estimates a collection's size from a few
/// elements, or not at all, so a collection counts as at least 1 KiB for each element, up to 1 MiB.
inline uint64_t assumed_bytes(const KeyOutline& state) {
  constexpr uint64_t kElementBytes = 1024;
  constexpr uint64_t kMaxElements = 1024;
  if (state.form != KeyOutline::Form::kOther) return state.length;
  const uint64_t elements =
      state.memory_bytes == 0 ? kMaxElements : std::min(state.elements, kMaxElements);
  return std::max(elements * kElementBytes, state.memory_bytes);
}

/// The end of the keys from `begin` on whose values are fetched at once: at least one, then up to
/// kFetchBytes.
inline size_t fetch_end(std::span<const KeyOutline> states, size_t begin) {
  uint64_t bytes = 0;
  size_t end = begin;
  while (end < states.size()) {
    bytes += assumed_bytes(states[end]);
    if (end > begin && bytes > kFetchBytes) break;
    ++end;
  }
  return end;
}

class KeyServer {
 public:
  virtual ~KeyServer() = default;

  /// Whether it has keys of that type.
  virtual bool has_type(const std::string& type) const = 0;
  /// Whether expires_at_ms is what the server has stored; else it is reckoned from what is left of
  /// a key's life, and up to seconds off.
  virtual bool has_exact_expiry() const = 0;

  /// The next page of a walk over all keys, in any order. A key that is there from the beginning to
  /// the end comes at least once; some come more often. `from`: empty to begin, else a page's
  /// `next`.
  virtual Result<KeyPage> scan(const std::string& from) = 0;

  // Of each key, in order.
  virtual Result<std::vector<bool>> exist(Keys keys) = 0;
  virtual Result<std::vector<KeyOutline>> look(Keys keys) = 0;
  /// Values of strings; null: the key is gone, or no string.
  virtual Result<std::vector<std::optional<std::string>>> values(Keys keys) = 0;
  /// `states`: what look() told of them.
  virtual Result<std::vector<KeyContents>> contents(Keys keys,
                                                    std::span<const KeyOutline> states) = 0;
  /// Reads the elements of collections that fit into one fetch (fetch_end()). The error of a single
  /// collection is kInvalidArgument, and says why it can't be read that way.
  virtual Result<FactsOfEach> facts(Keys keys, std::span<const KeyOutline> states) = 0;
  /// Lists a collection in pages. kInvalidArgument says why it can't be read that way.
  virtual Status elements(const std::string& /*key*/, const KeyOutline& state, const ElementSink&) {
    return Status::invalid_argument("a " + state.type + " can't be listed");
  }

  /// The keys to be written elsewhere, in one go; `states`: what look() told of them. Null: gone,
  /// or changed since.
  virtual Result<std::vector<std::optional<KeyCopy>>> copies(
      Keys keys, std::span<const KeyOutline> states) = 0;
  /// Writes keys; per key empty, or why not. `only_absent`: leaves those that are there, which is
  /// no failure.
  virtual Result<std::vector<std::string>> write(std::span<const KeyCopy> keys,
                                                 bool only_absent) = 0;
  /// Gives `sink` the commands that build the value at the key `name`, a few at a time. Errors as
  /// elements(), and the sink's.
  virtual Status spell(const KeyCopy& copy, const std::string& name, const CommandSink& sink) = 0;
  /// Writes a key of `from` by ordinary commands, whole or not at all. Empty, or why not.
  virtual Result<std::string> rebuild(const KeyCopy& copy, KeyServer& from, bool only_absent) = 0;
  /// Deletes keys; per key empty, or why not.
  virtual Result<std::vector<std::string>> erase(Keys keys) = 0;

  /// Since it was opened.
  virtual WireTraffic traffic() const = 0;
};

}  // namespace syntropy
