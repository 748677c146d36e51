// Stream: what the commands do that change a stream. stream.cc has the entries, stream_groups.cc the groups.
//
// The key holds a stream or nothing, and a group that is named exists. Reads see earlier changes.
//
// Thread safety: as the tick, which has begun to write.
// Source: Redis 7.0's documentation of streams.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "storage/types/streams/stream_reader.h"

namespace syntropy {

/// What becomes of an entry that is to be removed while a group has yet to read or acknowledge it.
enum class StreamReferences : uint8_t {
  kKeep,          // it goes, and stays pending
  kDelete,        // it goes, and is pending no more
  kAcknowledged,  // it stays
};

/// Which of the oldest entries go.
struct StreamTrim {
  uint64_t max_length = UINT64_MAX;
  EntryId min_id = {};
  bool is_approximate = false;  // with kKeep, only whole nodes go (stream_nodes.h)
  uint64_t limit = UINT64_MAX;  // no more are removed
  StreamReferences references = StreamReferences::kKeep;
  /// Finding the end of a node reads its entries. An approximate trim doesn't try that for fewer
  /// entries than this. 0: the oldest entry gives an estimate.
  uint64_t min_step = 0;
  /// An entry will be added behind all others. So the last node does not go, unless it is full.
  bool expects_entry = false;
};

/// Who reads or claims, and when.
struct StreamConsumer {
  std::string_view group;
  std::string_view name;
  uint64_t now_ms = 0;  // Unix time
};

/// The options of XNACK.
struct StreamRelease {
  enum class Mode : uint8_t {
    kSilent,  // the last delivery doesn't count
    kFail,
    kFatal,  // the count of deliveries becomes the greatest
  };
  Mode mode = Mode::kFail;
  std::optional<uint64_t> count = {};  // of deliveries, whatever the mode
  bool force = false;                  // even if it isn't pending
};

/// The options of XCLAIM.
struct StreamClaim {
  uint64_t min_idle_ms = 0;
  uint64_t time_ms = 0;                // of the new delivery
  std::optional<uint64_t> count = {};  // of deliveries; nullopt: one more, unless `just_id`
  bool force = false;                  // even if it isn't pending
  bool just_id = false;
};

class Stream final : public StreamReader {
 public:
  /// If the key names a feed, adding entries and set_counts() fail the tick.
  Stream(Tick& tick, uint16_t db, std::string_view key);

  struct NewEntry {
    EntryId id;
    std::span<const std::string_view> fields;  // names and values in turn, one pair at least
  };
  /// What XADD makes of `*` behind that last id, at that Unix time. nullopt: there is no id left.
  /// At a core site, its sequence is the site's number modulo kMaxCoreSites, so no other one gives it out.
  std::optional<EntryId> automatic_id(EntryId last_id, uint64_t now_ms) const;
  /// The ids ascend, and are above last_id(). Makes the stream if there is none.
  void add(std::span<const NewEntry> entries);
  void add(EntryId id, std::span<const std::string_view> fields) {
    const NewEntry entry{id, fields};
    add(std::span(&entry, 1));
  }
  // These three return how many entries were removed.
  /// add(), and then trim(). Most often that is one write, and no read behind it.
  uint64_t add_and_trim(std::span<const NewEntry> entries, const StreamTrim& trim);
  uint64_t trim(const StreamTrim& trim);
  uint64_t remove(std::span<const EntryId> ids);
  enum class Removal : uint8_t { kAbsent, kRemoved, kReferenced };
  Removal remove(EntryId id, StreamReferences references);
  /// XSETID. `last_id` isn't below top_id(), nor `added` below length().
  void set_counts(EntryId last_id, uint64_t added, EntryId max_deleted_id);

  /// Makes the group, and the stream, or sets the group to another place.
  void set_group(std::string_view name, EntryId last_id, int64_t entries_read);
  /// Moves it forward, if at all. `is_read`: `last_id` is the next entry, and counts as read.
  void advance_group(std::string_view name, EntryId last_id, bool is_read);
  void remove_group(std::string_view name);

  bool has_consumer(const StreamConsumer& consumer) const { return times(consumer).has_value(); }
  /// Makes it, or notes that it was seen. `is_active`: it has got an entry. True if it is new.
  bool touch_consumer(const StreamConsumer& consumer, bool is_active = false);
  /// Returns how many entries were pending at it; nullopt: there was no such consumer.
  std::optional<uint64_t> remove_consumer(const StreamConsumer& consumer);

  /// Hands out entries that the group hasn't got, late ones first, and returns how many. `count`, not 0, as in walk().
  /// If there are any, a consumer that exists counts as seen, unless the tick spools.
  /// touch_consumer() then need not read that consumer again.
  uint64_t deliver(const StreamConsumer& consumer, uint64_t count, bool needs_ack,
                   const EntryVisitor& visit);
  /// The same with those that are pending at the consumer.
  uint64_t deliver_again(const StreamConsumer& consumer, IdRange ids, uint64_t count,
                         const EntryVisitor& visit);
  /// Gets an entry, and its delivery before this one.
  using ReclaimVisitor =
      std::function<void(TaggedId entry, std::string_view fields, const StreamDelivery& last)>;
  /// Gives the consumer at most `count` entries that has_idle() would find, and returns how many.
  /// Released ones come first, and then those that have waited longest.
  uint64_t reclaim(const StreamConsumer& consumer, uint64_t delivered_by_ms, uint64_t count,
                   const ReclaimVisitor& visit);
  /// Takes pending entries with that id from their consumer. False: there is none.
  bool release(std::string_view group, EntryId id, const StreamRelease& release);
  /// Returns how many entries were pending.
  uint64_t acknowledge(std::string_view group, std::span<const EntryId> ids);
  /// Visits the entry if the consumer has it now, or if it was deleted and is pending no more.
  void claim(const StreamConsumer& consumer, EntryId id, const StreamClaim& claim,
             const EntryVisitor& visit);
  /// XAUTOCLAIM: the same from `from` on, until `count` were visited or ten times as many were looked
  /// at. Returns where to go on; 0-0 at the end.
  EntryId claim_some(const StreamConsumer& consumer, EntryId from, uint64_t count,
                     const StreamClaim& claim, const EntryVisitor& visit);

 private:
  struct Staged {
    std::string name;
    std::optional<std::string> value = {};  // nullopt: it is removed
    bool is_unique = false;                 // as in ElementChange
  };

  // A consumer that deliver() has noted as seen.
  struct Touched {
    std::string_view group;
    std::string_view name;
    bool is_active = false;
  };

  const OrderedReader& elements() const override;
  /// Newer than all that is in the stream.
  Version now() const;
  std::optional<ConsumerTimes> times(const StreamConsumer& consumer) const;
  uint64_t count_to_trim(const StreamTrim& trim) const;
  uint64_t whole_nodes(RankRange all, uint64_t count, uint64_t min_step) const;
  std::vector<RankRange> unreferenced(RankRange ranks, uint64_t count) const;
  std::vector<RankRange> references_to(RankRange ranks) const;

  void stage_creation();
  void stage_entries(std::span<const NewEntry> entries);
  void stage_seen(const StreamConsumer& consumer, std::optional<ConsumerTimes> last,
                  bool is_active);
  void stage_removal(RankRange ranks);
  void stage_removed_entries(uint64_t count, EntryId max_deleted_id);
  void stage_group(std::string_view name, StreamGroup group);
  bool stage_claim(const StreamConsumer& consumer, TaggedId entry,
                   const std::optional<StreamDelivery>& last, const StreamClaim& claim,
                   const EntryVisitor& visit);
  std::vector<ElementChange> staged_changes() const;
  /// Writes what is staged.
  void write();
  /// After every write: nothing is staged, and what was read is outdated.
  void note_written();
  /// In a tick that spools, hands what is staged to the spool if that is much. Readers stay valid.
  void spool_staged();
  /// As write(), and removes the elements at these ranks, which ascend.
  void write_without(std::span<const RankRange> ranks);

  Tick& tick_;
  const FeedTable::Entry* const feed_;  // that the client has named; null: none
  const uint16_t db_;
  const std::string_view key_;
  std::vector<Staged> staged_;
  std::optional<Touched> touched_;  // until the next write
};

/// The tag of the entries that are added at that version. No writer uses one twice with the same id, and
/// writers are random numbers. There is room above it for twins.
constexpr uint64_t entry_tag(Version now) { return (now.stamp + now.writer) % (uint64_t{1} << 63); }

/// 0 if `since_ms` lies ahead.
constexpr uint64_t idle_ms(uint64_t since_ms, uint64_t now_ms) {
  return now_ms > since_ms ? now_ms - since_ms : 0;
}

}  // namespace syntropy
