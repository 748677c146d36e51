// ChangeTracker: what the target of `syntropy follow` still needs, as the source's commands show it.
//
// The idea:
//   1. A command in the source's replication stream only says which keys have changed. They are *stale*.
//   2. A stale key is read from the source and written to the target whole. That can be repeated, and
//      in any order. So it doesn't matter how the slots are divided, or when the target expires a key.
//   3. A large value is not read again for each change. Its copy has a *basis*: the offset of the stream
//      at which it was read. The commands behind that offset are replayed on the target, each once.
//   4. After any failure, all keys that were written since the last confirmation are stale again, and no
//      copy has a basis. So no command is ever sent twice.
//
// Invariant: if nothing is stale and no replay waits, each key that was written has the source's value as
// of the last noted command, or a later one.
//
// Thread safety: none. No I/O; `now_ms` is Unix time.
#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "server/protocol/resp/request_writer.h"

namespace syntropy {

struct DatabaseKey {
  uint32_t db = 0;
  std::string key;

  auto operator<=>(const DatabaseKey&) const = default;
};

/// A place in one of the source's streams. A stream gets a new number whenever the keys may have changed
/// in a way that it didn't show.
struct StreamPoint {
  uint64_t stream = 0;
  uint64_t offset = 0;
};

class ChangeTracker {
 public:
  /// A dump of this size is large.
  static constexpr uint64_t kLargeBytes = 16 << 10;
  /// A large key without a basis is read no more often than this rate allows.
  static constexpr uint64_t kRereadBytesPerMs = 4 << 10;
  /// A key that expires so soon may be gone at the target before a command arrives there.
  static constexpr uint64_t kExpiryMarginMs = 120'000;

  /// What a command changes beside the keys that it names.
  enum class Reach : uint8_t { kNothing, kKeys, kLibraries, kAnyKey };
  struct Replay {
    DatabaseKey key;
    RespCommand command;
  };
  /// What was written for a key.
  struct Copy {
    uint64_t bytes = 0;  // of its dump; 0: it is absent
    std::optional<StreamPoint> basis = {};
    uint64_t expires_at_ms = 0;  // 0: never
  };

  /// `end`: behind the command.
  Reach note_command(uint32_t db, std::span<const std::string_view> args, StreamPoint end,
                     uint64_t now_ms);
  void mark_stale(const DatabaseKey& key);
  /// Call it before the value is sent.
  void note_copy(const DatabaseKey& key, const Copy& copy, uint64_t now_ms);

  /// In their order. Send them before the values of stale keys.
  std::vector<Replay> take_replays();
  /// At most `count` stale keys of one database, or one large key. Large keys that were read a moment
  /// ago wait, unless `is_urgent`.
  std::vector<DatabaseKey> take_stale(size_t count, uint64_t now_ms, bool is_urgent);
  bool is_large(const DatabaseKey& key) const { return large_.contains(key); }

  /// All that was taken or noted as copied is durable at the target.
  void confirm();
  /// It may not be, or a stream has broken.
  void doubt();

  /// The keys that wait to be read.
  std::vector<DatabaseKey> stale_keys() const;
  bool has_stale() const { return !stale_.empty() || !stale_large_.empty(); }
  /// About the memory of the stale and the unconfirmed keys, and of the replays.
  size_t bytes() const { return stale_bytes_ + unconfirmed_bytes_ + replay_bytes_; }

  /// From now on, the keys that change are collected for take_touched().
  void collect_touched() { touched_.emplace(); }
  /// Since the last call. Nothing: they were too many.
  std::optional<std::set<DatabaseKey>> take_touched();

 private:
  struct Large {
    Copy copy;
    uint64_t next_read_ms = 0;
  };

  void change(DatabaseKey key, const RespCommand& replay, StreamPoint end, uint64_t now_ms);
  void note_unconfirmed(const DatabaseKey& key);
  void note_touched(const DatabaseKey& key);

  std::set<DatabaseKey> stale_;
  std::set<DatabaseKey> stale_large_;
  std::map<DatabaseKey, Large> large_;
  std::vector<Replay> replays_;
  std::vector<DatabaseKey> unconfirmed_;
  std::optional<std::set<DatabaseKey>> touched_;
  size_t stale_bytes_ = 0;
  size_t unconfirmed_bytes_ = 0;
  size_t replay_bytes_ = 0;
};

}  // namespace syntropy
