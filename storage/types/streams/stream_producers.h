// StreamProducers: what a stream remembers of idempotent producers, so that a message which is sent
// again is added once (XADD with IDMP).
//
// A message is remembered until its entry's id is older than the duration, or until its producer has
// sent too many newer ones. Deleting the entry doesn't end that. Each new message removes a few old
// ones of any producer, so producers that have gone leave nothing behind for long.
//
// The key holds a stream. No other object writes it meanwhile.
//
// Thread safety: as the tick, which has begun to write.
// Source: Redis 8.8's documentation of XADD and XCFGSET.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "storage/types/streams/stream_reader.h"

namespace syntropy {

/// Whether a message with that entry is too old to count at that Unix time.
constexpr bool is_forgotten(EntryId id, const Deduplication& settings, uint64_t now_ms) {
  return id.ms < now_ms && now_ms - id.ms >= 1000 * settings.duration_s;
}

class StreamProducers final : private StreamReader {
 public:
  /// `defaults` hold unless the stream has settings. `key` must outlive this.
  StreamProducers(Tick& tick, uint16_t db, std::string_view key, const Deduplication& defaults)
      : StreamReader(tick, db, key),
        tick_(tick),
        db_(db),
        key_(key),
        settings_(deduplication().value_or(defaults)) {}

  const Deduplication& settings() const { return settings_; }
  /// The entry of the message; nullopt: it isn't remembered.
  std::optional<EntryId> find(std::string_view producer, std::string_view name) const;

  // Each of these is the last call on this object.
  void count_duplicate();
  /// `name` is not empty.
  void remember(std::string_view producer, std::string_view name, EntryId id);
  /// If that changes anything, all messages are forgotten.
  void configure(uint64_t duration_s, uint64_t max_messages);

 private:
  void stage_forgetting(RankRange produced, bool only_if_old);
  void write();

  Tick& tick_;
  const uint16_t db_;
  const std::string_view key_;
  Deduplication settings_;
  std::map<std::string, std::optional<std::string>> staged_;  // nullopt: it is removed
};

}  // namespace syntropy
