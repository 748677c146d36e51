// StreamReader: the stream at a key (storage/row/stream_elements.h): its entries, groups and counts.
//
// Reads that fail are handled as in CollectionReader. Finding an id or a name takes O(log n).
//
// Thread safety: as the tick.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "storage/row/stream_elements.h"
#include "storage/types/ordered_reader.h"

namespace syntropy {

/// Both ends are included.
struct IdRange {
  EntryId first;
  EntryId last = EntryId::max();

  static IdRange after(EntryId id) { return id.next() ? IdRange{*id.next()} : IdRange{id, {}}; }
};

/// What XINFO STREAM tells.
struct StreamCounts {
  uint64_t length = 0;
  uint64_t added = 0;
  EntryId first_id;  // 0-0 without entries
  EntryId last_id;   // that was ever added
  EntryId max_deleted_id;

  /// How many entries the group has read once it has got the next one, `id`; or kUnknownReads.
  int64_t reads_after(const StreamGroup& group, EntryId id) const;
  /// How many entries lie ahead of the group. nullopt: deletions make that unknown.
  std::optional<int64_t> lag(const StreamGroup& group) const;

 private:
  bool has_gaps_from(EntryId id) const;
  int64_t added_up_to(EntryId id) const;
};

class StreamReader {
 public:
  /// `fields` is for for_each_entry_field(), and valid during the call. Empty: the entry was deleted.
  using EntryVisitor = std::function<void(TaggedId entry, std::string_view fields)>;
  /// False stops the walk.
  using PendingVisitor = std::function<bool(TaggedId entry, const StreamDelivery& delivery)>;
  struct Consumer {
    ConsumerTimes times;
    uint64_t pending = 0;
  };

  /// Reads the key, which must outlive this. Valid until another object writes the key, or the command ends.
  StreamReader(Tick& tick, uint16_t db, std::string_view key)
      : elements_(std::in_place, tick, db, key, RowKind::kStream) {}
  /// The same, of a checked first row that the caller has read.
  StreamReader(Tick& tick, const StoredValue& value) : elements_(std::in_place, tick, value) {}
  virtual ~StreamReader() = default;

  /// The key holds something else. Then, and if it is absent, the stream is empty.
  bool is_other_type() const { return elements().is_other_type(); }
  bool exists() const { return elements().size() != 0; }

  /// How many entries have such ids.
  uint64_t length(IdRange ids = {}) const { return entry_ranks(ids).size(); }
  /// Of the last entry; 0-0 if there is none.
  EntryId top_id() const;
  /// The greatest that was ever added.
  EntryId last_id() const { return std::max(meta().last_id, top_id()); }
  StreamCounts counts() const;
  StreamMeta meta() const {
    return decode_stream_meta(elements().find(kStreamMetaName).value_or(""));
  }

  /// Visits `count` entries at most, and returns how many. Twins of the last one come on top of that,
  /// because a reader that goes on behind its id would miss them.
  uint64_t walk(IdRange ids, uint64_t count, bool backwards, const EntryVisitor& visit) const;
  std::vector<TaggedId> entries(IdRange ids) const { return entries_at(entry_ranks(ids)); }
  /// Valid until the command ends. Empty: there is no such entry.
  std::string_view fields(TaggedId entry) const {
    return elements().find(entry_name(entry)).value_or("");
  }

  std::optional<StreamGroup> group(std::string_view name) const;
  std::map<std::string, StreamGroup> groups() const;
  /// Whether the group, which exists, has entries yet to get.
  bool has_unread(std::string_view name, const StreamGroup& group) const;
  uint64_t late_count(std::string_view group) const {
    return ranks(StreamSection::kLate, group).size();
  }
  uint64_t consumer_count(std::string_view group) const {
    return ranks(StreamSection::kConsumer, group).size();
  }
  uint64_t pending_count(std::string_view group) const {
    return ranks(StreamSection::kPending, group).size();
  }
  /// Walks all pending entries of the group.
  std::map<std::string, Consumer> consumers(std::string_view group) const;
  void walk_pending(std::string_view group, IdRange ids, const PendingVisitor& visit) const;

  /// Whether XREADGROUP with CLAIM would find an entry: one that was released, or delivered no later
  /// than at that Unix time. Walks the pending entries of the group.
  bool has_idle(std::string_view group, uint64_t delivered_by_ms) const;
  /// Whether a group has yet to read or to acknowledge an entry with that id.
  bool is_referenced(EntryId id) const;

  /// nullopt: the stream has never had an idempotent producer, nor settings for one.
  std::optional<Deduplication> deduplication() const;
  /// What it has stored of such producers, by producer. Some may be too old to count.
  std::vector<StreamContent::Message> messages() const;

  StreamContent content() const;
  /// The same without the entries.
  StreamContent counts_and_groups() const;

 protected:
  virtual const OrderedReader& elements() const { return *elements_; }

  RankRange entry_ranks(IdRange ids = {}) const;
  RankRange ranks(StreamSection section, std::string_view group) const;
  RankRange ranks(StreamSection section) const {
    return prefix_ranks({static_cast<char>(section)});
  }
  /// Of late or pending entries.
  RankRange ranks(StreamSection section, std::string_view group, IdRange ids) const;
  RankRange pending_ranks(std::string_view group, IdRange ids) const {
    return ranks(StreamSection::kPending, group, ids);
  }
  std::vector<TaggedId> entries_at(RankRange ranks) const;
  EntryId id_at(uint64_t rank) const;

  mutable std::optional<OrderedReader> elements_;

 private:
  RankRange prefix_ranks(std::string prefix) const;
};

}  // namespace syntropy
