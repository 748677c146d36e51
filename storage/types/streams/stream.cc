#include "storage/types/streams/stream.h"

#include <algorithm>
#include <set>

#include "storage/keyspace/large/parts.h"
#include "storage/types/element_writer.h"
#include "storage/types/streams/stream_nodes.h"

namespace syntropy {
namespace {

// Whether a merge may have put the group ahead of the stream's ids. The group came from another node
// before the entries that it has read there. Or it has outlived a deletion, after which the ids begin
// anew. Otherwise a client has put it ahead, and it skips the entries between, as in Redis.
// `ids_since` is StreamMeta::base, and 0 for a stream without its meta element.
bool comes_from_elsewhere(const StreamGroup& group, HlcStamp ids_since, TickStore& store,
                          uint16_t db, std::string_view key) {
  if (group.reader != store.shared().versions.writer()) return true;
  // A site's deletion raises no floor. It removes the meta element, which a later XADD may have made anew.
  if (ids_since == 0 || ids_since > group.base) return true;
  const Parts parts(store, {store.locate(db, key).db, key, RowKind::kStream});
  return group.base <= parts.summary().floor.stamp;
}

void add_rank(uint64_t rank, std::vector<RankRange>* ranges) {
  if (ranges->empty() || ranges->back().to != rank) ranges->push_back({rank, rank});
  ++ranges->back().to;
}

}  // namespace

Stream::Stream(Tick& tick, uint16_t db, std::string_view key)
    : StreamReader(tick, db, key),
      tick_(tick),
      feed_(tick.feeds().named(db, key)),
      db_(feed_ != nullptr ? kLibraryDb : db),
      key_(feed_ != nullptr ? feed_->stream_key : key) {}

std::optional<EntryId> Stream::automatic_id(EntryId last_id, uint64_t now_ms) const {
  std::optional<EntryId> id = now_ms > last_id.ms ? EntryId{now_ms, 0} : last_id.next();
  const SiteState& site = tick_.store().shared().site;
  if (!site.is_linked() || site.is_edge()) return id;
  while (id && id->sequence % kMaxCoreSites != site.number() % kMaxCoreSites) id = id->next();
  return id;
}

const OrderedReader& Stream::elements() const {
  if (!elements_) elements_.emplace(tick_, db_, key_, RowKind::kStream);
  return *elements_;
}

Version Stream::now() const { return tick_.next_version(db_, key_); }

std::vector<ElementChange> Stream::staged_changes() const {
  std::vector<ElementChange> changes(staged_.size());
  for (size_t i = 0; i < changes.size(); ++i) {
    changes[i].name = staged_[i].name;
    changes[i].is_unique = staged_[i].is_unique;
    if (staged_[i].value) {
      changes[i].value = *staged_[i].value;
    } else {
      changes[i].what = ElementChange::What::kRemove;
    }
  }
  return changes;
}

void Stream::write() {
  if (staged_.empty()) return;
  std::vector<ElementChange> changes = staged_changes();
  if (!tick_.long_command().is_too_long())
    tick_.change_elements(db_, key_, RowKind::kStream, changes);
  note_written();
}

void Stream::note_written() {
  staged_.clear();
  elements_.reset();
  touched_.reset();
}

void Stream::spool_staged() {
  if (tick_.long_command().spool() == nullptr || tick_.long_command().fits_tick(staged_.size()))
    return;
  std::vector<ElementChange> changes = staged_changes();
  tick_.change_elements(db_, key_, RowKind::kStream, changes);
  staged_.clear();
}

void Stream::write_without(std::span<const RankRange> ranks) {
  remove_ranks(tick_, {db_, key_, RowKind::kStream}, elements(), ranks, staged_changes());
  note_written();
}

// The meta element keeps a stream alive that has no entries.
void Stream::stage_creation() {
  if (!exists())
    staged_.push_back({std::string(kStreamMetaName), encode_stream_meta({now().stamp, {}, 0, {}})});
}

void Stream::stage_removal(RankRange ranks) {
  for (std::string& name : elements().names(ranks)) staged_.push_back({std::move(name)});
}

void Stream::stage_removed_entries(uint64_t count, EntryId max_deleted_id) {
  if (count == 0) return;
  const StreamMeta old = meta();
  staged_.push_back(
      {std::string(kStreamMetaName),
       encode_stream_meta({old.base, std::max(old.last_id, top_id()), old.removed + count,
                           std::max(old.max_deleted_id, max_deleted_id)})});
}

void Stream::stage_entries(std::span<const NewEntry> entries) {
  if (feed_ != nullptr) tick_.fail(feed_is_protected());
  stage_creation();
  const Version version = now();
  const uint64_t tag = entry_tag(version);
  for (const auto& [id, fields] : entries)
    staged_.push_back({entry_name({id, tag}), encode_entry_fields(fields), /*is_unique=*/true});
  TickStore& store = tick_.store();
  if (store.shared().site.is_linked()) {
    for (const auto& [name, state] : groups()) {
      for (const NewEntry& entry : entries) {
        if (state.has_passed(entry.id) &&
            comes_from_elsewhere(state, meta().base, store, db_, key_))
          staged_.push_back({entry_name(StreamSection::kLate, name, {entry.id, tag}), ""});
      }
    }
  }
}

void Stream::add(std::span<const NewEntry> entries) {
  stage_entries(entries);
  write();
}

// It counts before it writes: a read of a long row behind a write copies it (storage/keyspace/overlay.h).
uint64_t Stream::add_and_trim(std::span<const NewEntry> entries, const StreamTrim& trim) {
  constexpr uint64_t kMaxRemovedAtOnce = 128;  // a longer trim may have a quicker way
  std::optional<uint64_t> count;
  if (trim.max_length >= entries.size() && trim.min_id <= entries.front().id) {
    StreamTrim of_old = trim;
    of_old.max_length -= entries.size();
    count = count_to_trim(of_old);
    // The new entries may lie in the last node.
    if (trim.is_approximate && count != 0U && count == length()) count.reset();
  }
  stage_entries(entries);
  const bool is_at_once =
      count && *count <= (trim.references == StreamReferences::kKeep ? kMaxRemovedAtOnce : 0);
  if (is_at_once && *count != 0) {
    stage_removal(entry_ranks().part(0, *count));
    stage_removed_entries(*count, {});
  }
  write();
  return is_at_once ? *count : this->trim(trim);
}

// The greatest number of the oldest entries, up to `count`, that fills whole nodes.
uint64_t Stream::whole_nodes(RankRange all, uint64_t count, uint64_t min_step) const {
  constexpr uint64_t kMaxRead = 100 * StreamNodes::kMaxEntries;
  if (min_step == 0 && count != 0) {
    elements().walk(all.part(0, 1), false, [&](std::string_view, std::string_view fields) {
      min_step = StreamNodes::entries_like(fields) / 2;
      return true;
    });
  }
  if (count == 0 || count < min_step) return 0;
  if (count > kMaxRead) return count - count % StreamNodes::kMaxEntries;
  StreamNodes nodes;
  uint64_t passed = 0;
  uint64_t whole = 0;
  elements().walk(all.part(0, count + 1), false,
                  [&](std::string_view name, std::string_view fields) {
                    if (nodes.add(StreamName(name).entry.id, fields)) whole = passed;
                    ++passed;
                    return true;
                  });
  return count == all.size() && nodes.is_full() ? count : whole;
}

// The first `count` entries at these ranks that no group needs.
std::vector<RankRange> Stream::unreferenced(RankRange ranks, uint64_t count) const {
  const std::map<std::string, StreamGroup> all_groups = groups();
  IdRange read;
  for (const auto& [name, group] : all_groups) read.last = std::min(read.last, group.last_id);
  ranks.to = std::min(ranks.to, entry_ranks(read).to);
  std::vector<RankRange> found;
  uint64_t rank = ranks.from;
  elements().walk_names(ranks, [&](std::string_view name, std::string_view) {
    const TaggedId entry = StreamName(name).entry;
    const bool is_needed = std::ranges::any_of(all_groups, [&](const auto& group) {
      return elements().find(entry_name(StreamSection::kPending, group.first, entry)) ||
             elements().find(entry_name(StreamSection::kLate, group.first, entry));
    });
    if (!is_needed) add_rank(rank, &found);
    ++rank;
    return is_needed || --count != 0;
  });
  return found;
}

// The ranks of the pending entries of all groups for the entries at these ranks, ascending.
std::vector<RankRange> Stream::references_to(RankRange ranks) const {
  const IdRange ids{id_at(ranks.from), id_at(ranks.to - 1)};
  std::vector<RankRange> found;
  for (const auto& [group, state] : groups()) {
    const RankRange pending = pending_ranks(group, ids);
    uint64_t rank = pending.from;
    elements().walk_names(pending, [&](std::string_view name, std::string_view) {
      const EntryId id = StreamName(name).entry.id;
      if (length({id, id}) != 0) add_rank(rank, &found);
      ++rank;
      return true;
    });
  }
  std::ranges::sort(found, {}, &RankRange::from);
  return found;
}

// The entries that the trim removes. Of those, kAcknowledged may find fewer.
uint64_t Stream::count_to_trim(const StreamTrim& trim) const {
  const bool by_nodes = trim.is_approximate && trim.references == StreamReferences::kKeep;
  // Most XADDs trim nothing. The number of all elements shows that without a look into the index.
  const uint64_t step = by_nodes && trim.max_length != 0 ? std::max<uint64_t>(trim.min_step, 1) : 1;
  const uint64_t excess = elements().size() - std::min(elements().size(), trim.max_length);
  if (trim.min_id == EntryId{} && excess < step) return 0;
  const RankRange all = entry_ranks();
  const uint64_t recent = trim.min_id == EntryId{} ? all.size() : length({trim.min_id});
  const uint64_t count =
      std::min(all.size() - std::min({all.size(), recent, trim.max_length}), trim.limit);
  const bool ends_at_node = by_nodes && (count < all.size() || trim.expects_entry);
  return ends_at_node ? whole_nodes(all, count, trim.min_step) : count;
}

uint64_t Stream::trim(const StreamTrim& trim) {
  uint64_t count = count_to_trim(trim);
  if (count == 0) return 0;
  const RankRange all = entry_ranks();
  std::vector<RankRange> removed;
  if (trim.references == StreamReferences::kAcknowledged) {
    const uint64_t recent = trim.min_id == EntryId{} ? 0 : length({trim.min_id});
    removed = unreferenced(all.part(0, all.size() - recent), count);
    count = 0;
    for (const RankRange ranks : removed) count += ranks.size();
    if (count == 0) return 0;
  } else {
    if (trim.references == StreamReferences::kDelete) removed = references_to(all.part(0, count));
    removed.push_back(all.part(0, count));
  }
  stage_removed_entries(count, {});
  write_without(removed);
  return count;
}

Stream::Removal Stream::remove(EntryId id, StreamReferences references) {
  if (references == StreamReferences::kAcknowledged && is_referenced(id))
    return Removal::kReferenced;
  if (references == StreamReferences::kDelete) {
    for (const auto& [name, group] : groups()) acknowledge(name, {&id, 1});
  }
  return remove(std::span(&id, 1)) != 0 ? Removal::kRemoved : Removal::kAbsent;
}

uint64_t Stream::remove(std::span<const EntryId> ids) {
  EntryId greatest;
  for (const EntryId id : std::set(ids.begin(), ids.end())) {
    const RankRange twins = entry_ranks({id, id});
    if (twins.size() != 0) greatest = id;
    stage_removal(twins);
  }
  const uint64_t count = staged_.size();
  stage_removed_entries(count, greatest);
  write();
  return count;
}

void Stream::set_counts(EntryId last_id, uint64_t added, EntryId max_deleted_id) {
  if (feed_ != nullptr) tick_.fail(feed_is_protected());
  staged_.push_back({std::string(kStreamMetaName),
                     encode_stream_meta({now().stamp, last_id, added - length(), max_deleted_id})});
  write();
}

}  // namespace syntropy
