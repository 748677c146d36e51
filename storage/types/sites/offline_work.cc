#include "storage/types/sites/offline_work.h"

#include <algorithm>
#include <deque>
#include <map>
#include <optional>
#include <span>

#include "storage/keyspace/libraries.h"
#include "storage/merge/sites/edge_scope.h"
#include "storage/row/joinable.h"
#include "storage/row/library_row.h"
#include "storage/row/life.h"
#include "storage/row/sites/history_format.h"
#include "storage/types/collection_reader.h"
#include "storage/types/stored_value.h"
#include "storage/types/string_reader.h"

namespace syntropy {
namespace {

using namespace std::string_view_literals;

constexpr std::string_view kOfflineName = "\0offline/"sv;
constexpr size_t kOfflinePieceBytes = size_t{1} << 20;

// Shows the checked rows of those keys that are newer than `since`. A key's first row comes before its parts.
template <class Visit>
Status walk_changed_rows(Tick& tick, const KeyScope& scope, HlcStamp since, const Visit& visit) {
  const SlotRanges slots = scope.write_slots();
  bool goes_on = true;
  for (const SlotRange& range : slots.ranges()) {
    std::string begin;
    encode_row_position(range.first, 0, 0, &begin);
    const auto look = [&](std::string_view row_key, std::string_view value) {
      const Result<RowKeyView> key = decode_row_key(row_key);
      const Result<RowView> row = decode_row(value);
      if (!key.ok() || !row.ok() || key->db >= tick.store().shared().databases.count) return true;
      const Result<HlcStamp> newest = newest_stamp_of(*row);
      const bool is_flushed = row->version.stamp <= tick.store().databases().flush_stamp(key->db);
      if (newest.ok() && *newest > since && !is_flushed && scope.may_write(key->key) &&
          check_row(*key, *row).ok()) {
        goes_on = visit(*key, row_key, *row, value);
      }
      return goes_on;
    };
    if (goes_on) tick.store().rows().walk(begin, parts_end(range.last), look);
  }
  return tick.error();
}

// `row` is the key's first row.
OfflineKey split_first_row(Tick& tick, const RowKeyView& key, std::string_view row_key,
                           const RowView& row, HlcStamp since) {
  OfflineKey changed{{std::string(row_key), {}}};
  if (row.kind == RowKind::kLongString) {
    tick.next_in_command();
    StringReader string(tick, key.db, key.key);
    const Version version{*newest_stamp_of(row), row.version.writer};
    encode_row({RowKind::kString, version, row.expires_at_ms, string.all()}, &changed[0].second);
  } else if (is_collection(row.kind)) {
    const CollectionView view = *parse_collection(row);
    CollectionBuilder().finish(row.kind, row.version, view.head, &changed[0].second);
    ElementReader reader(view.elements);
    for (ElementView element; reader.next(&element);) {
      if (*newest_stamp_of(element.row()) > std::max(since, view.head.floor().stamp))
        changed.emplace_back(part_row_key(row_key, row.kind, element.name), element.value);
    }
  } else {
    encode_row(row, &changed[0].second);
  }
  return changed;
}

// Merges the keys of one piece.
class OfflineMerger {
 public:
  OfflineMerger(Tick& tick, HlcStamp since) : tick_(tick), since_(since) {}

  uint64_t unknown_counters() const { return unknown_counters_; }

  void merge(std::span<const EncodedRow> rows) {
    tick_.next_in_command();
    key_ = *decode_row_key(rows.front().first);
    const RowView saved = *decode_row(rows.front().second);
    const uint64_t expires_at_ms = key_expiry(saved);
    if (expires_at_ms != 0 && expires_at_ms <= tick_.now_ms()) return;
    std::optional<RowView> present = tick_.get(key_.db, key_.key);
    const bool is_one_type = !present || present->kind == saved.kind ||
                             (is_scalar(present->kind) && is_scalar(saved.kind));
    if (!is_one_type && !replaces(saved, *present)) return;
    if (!is_one_type) tick_.erase(key_.db, key_.key);
    if (!is_one_type) present.reset();
    if (is_collection(saved.kind)) return merge_elements(saved, present, rows.subspan(1));
    is_scalar(saved.kind) ? merge_string(saved, present) : merge_state(saved, present);
  }

 private:
  // Of two types the later one stays. A deletion with a history has not seen the collection.
  static bool replaces(const RowView& saved, const RowView& present) {
    const Version version = is_collection(present.kind) ? floor_under(saved) : saved.version;
    return *newest_stamp_of(present) <
           std::max(version.stamp, saved.history.empty() ? *newest_stamp_of(saved) : 0);
  }

  // The group's side counts as having seen exactly what this site had delivered.
  ValueHistory join_with(const RowView& saved_row, ValueHistory present) {
    ValueHistory saved = history_of(saved_row, present.use);
    saved.settled = std::min(saved.settled, since_);
    present.settled = since_;
    present.version = std::max(present.version, {since_ + 1, 0});
    for (WriterHistory& writes : saved.writers) {
      const Increments& own = writes.increments;
      const WriterHistory* const known = present.find(writes.writer);
      const bool is_known = known != nullptr && known->increments.since == own.since;
      if (is_known || own.since == 0 || own.since > since_) continue;
      unknown_counters_ += own.all.stamp > std::max(since_, own.taken.stamp) ? 1 : 0;
      writes.increments = {};
    }
    return join(saved, present);
  }

  static ValueHistory history_or_none(const std::optional<RowView>& row, HistoryUse use) {
    return row ? history_of(*row, use) : ValueHistory{use};
  }

  // Whether only increments make `after` of `before`. As a new write, these add up with later ones.
  static bool only_adds(const ValueHistory& before, const ValueHistory& after) {
    return before.base().version == after.base().version && after.number();
  }

  void merge_string(const RowView& saved, const std::optional<RowView>& present) {
    const ValueHistory before = history_or_none(present, HistoryUse::kKey);
    const ValueHistory after = join_with(saved, before);
    if (!after.has_value()) {
      if (present) tick_.erase(key_.db, key_.key);
      return;
    }
    std::string buffer;
    const std::string value(after.value(&buffer));
    const uint64_t expires_at_ms = after.expiry.at_ms;
    if (!only_adds(before, after))
      return tick_.put(key_.db, key_.key, RowKind::kString, value, expires_at_ms);
    if (!present || before.value(&buffer) != value) tick_.put_sum(key_.db, key_.key, value);
    if (expires_at_ms != before.expiry.at_ms) tick_.set_expiry(key_.db, key_.key, expires_at_ms);
  }

  void merge_state(const RowView& saved, const std::optional<RowView>& present) {
    std::string state(parse_joinable(saved)->state);
    if (present) state = kind_entry(saved.kind).join->join(state, parse_joinable(*present)->state);
    write_state(tick_, key_.db, key_.key, saved.kind, state);
    if (!present && saved.expires_at_ms != 0)
      tick_.set_expiry(key_.db, key_.key, saved.expires_at_ms);
  }

  void merge_elements(const RowView& saved, const std::optional<RowView>& present,
                      std::span<const EncodedRow> parts) {
    const ExpiryState own = parse_collection(saved)->head.expiry();
    const bool sets_expiry =
        present ? own.version > parse_collection(*present)->head.expiry().version &&
                      own.version.stamp > since_
                : own.at_ms != 0;
    std::vector<ElementChange> changes;
    std::deque<std::string> values;
    const CollectionReader elements(tick_, key_.db, key_.key, saved.kind);
    for (const auto& [part_key, row] : parts) {
      const std::string_view name = name_of(*decode_row_key(part_key));
      const ValueHistory before = history_or_none(elements.find(name), history_use_in(saved.kind));
      const ValueHistory after = join_with(*decode_row(row), before);
      if (!after.has_value()) {
        if (before.has_value()) changes.push_back({name, ElementChange::What::kRemove, {}});
        continue;
      }
      std::string buffer;
      const std::string& value = values.emplace_back(after.value(&buffer));
      const bool adds = only_adds(before, after);
      const bool is_same = before.has_value() && before.value(&buffer) == value;
      const uint64_t at_ms = after.expiry.at_ms;
      if (!is_same)
        changes.push_back(
            {name, adds ? ElementChange::What::kSum : ElementChange::What::kPut, value, at_ms});
      if (at_ms != before.expiry.at_ms)
        changes.push_back({name, ElementChange::What::kExpire, {}, at_ms});
    }
    if (!changes.empty()) tick_.change_elements(key_.db, key_.key, saved.kind, changes);
    if (sets_expiry) tick_.set_expiry(key_.db, key_.key, own.at_ms);
  }

  Tick& tick_;
  const HlcStamp since_;
  RowKeyView key_;
  uint64_t unknown_counters_ = 0;
};

bool needs_copy(const EncodedRow& piece) {
  return piece.second.size() < sizeof(HlcStamp) || load_le<HlcStamp>(piece.second.data()) != 0;
}

// The name and the bytes of a stored piece; if possible, of one that needs no copy of the group's keys.
// Unset: there is none.
std::optional<EncodedRow> any_piece(Tick& tick, bool has_copy) {
  const std::string prefix = std::string(kLibraryPrefix).append(kOfflineName);
  std::optional<EncodedRow> piece;
  walk_library_rows(tick.store().rows(), [&](std::string_view row_key, std::string_view value) {
    const Result<RowKeyView> key = decode_row_key(row_key);
    const Result<RowView> row = decode_row(value);
    if (key.ok() && row.ok() && row->kind == RowKind::kString && key->key.starts_with(prefix))
      piece.emplace(key->key.substr(kLibraryPrefix.size()), row->payload);
    return !piece || (!has_copy && needs_copy(*piece));
  });
  return piece;
}

}  // namespace

KeyScope write_scope_of(const Site& site) {
  return site.is_edge() ? site.scope : KeyScope{{}, {""}};
}

Result<UnsentKeys> list_unsent_keys(Tick& tick, const KeyScope& scope, HlcStamp since,
                                    size_t max_keys) {
  UnsentKeys unsent;
  const auto note = [&](const RowKeyView& key, std::string_view row_key, const RowView& row,
                        std::string_view) {
    if (!key.subkey.empty() || unsent.count++ >= max_keys) return true;
    unsent.first.push_back(
        {key.db, std::string(key.key), !tick.store().live(row, key.db, row_key)});
    return true;
  };
  const Status walked = walk_changed_rows(tick, scope, since, note);
  return walked.ok() ? Result<UnsentKeys>(std::move(unsent)) : walked;
}

Result<OfflineWork> find_offline_work(Tick& tick, const KeyScope& scope, HlcStamp since) {
  OfflineWork work{since, {}};
  std::map<std::string, size_t> heads;  // of spread collections: the place in `work`
  uint64_t bytes = 0;
  const auto take = [&](const RowKeyView& key, std::string_view row_key, const RowView& row,
                        std::string_view value) {
    if (key.subkey.empty()) {
      // A deletion that the group never had a value for says nothing.
      if (since == 0 && !tick.store().live(row, key.db, row_key)) return true;
      if (is_spread(row)) heads.emplace(row_key, work.keys.size());
      work.keys.push_back(split_first_row(tick, key, row_key, row, since));
      bytes += row_key.size() + std::max(value.size(), work.keys.back()[0].second.size());
    } else if (const auto head = heads.find(owner_of(key).head_key()); head != heads.end()) {
      OfflineKey& changed = work.keys[head->second];
      const RowView first = *decode_row(changed[0].second);
      if (first.kind != owner_of(key).kind || row.version <= floor_of(first)) return true;
      changed.emplace_back(row_key, value);
      bytes += row_key.size() + value.size();
    }
    return bytes <= kMaxOfflineBytes;
  };
  if (Status walked = walk_changed_rows(tick, scope, since, take); !walked.ok()) return walked;
  if (bytes <= kMaxOfflineBytes) return work;
  return Status::invalid_argument(
      "this node has more than 1 GiB of writes that the group lacks: bring them in with 'syntropy "
      "import'");
}

Status store_offline_work(Tick& tick, const OfflineWork& work) {
  Status written;
  std::vector<EncodedRow> rows;
  size_t bytes = 0;
  const auto write_piece = [&] {
    std::string name(kOfflineName);
    put_fixed64_be(&name, tick.store_to_write().stamp_above(0));
    std::string piece;
    put_fixed64_le(&piece, work.since);
    encode_rows(std::exchange(rows, {}), &piece);
    bytes = 0;
    if (written.ok()) written = write_library(tick, name, piece);
  };
  for (const OfflineKey& changed : work.keys) {
    for (const EncodedRow& row : changed) {
      if (bytes >= kOfflinePieceBytes) write_piece();
      if (rows.empty() && &row != changed.data()) rows.push_back(changed.front());
      rows.push_back(row);
      bytes += row.first.size() + row.second.size();
    }
  }
  if (!rows.empty()) write_piece();
  return written;
}

Result<std::optional<std::string>> make_keys_offline_work(Tick& tick, const Site& own) {
  tick.store().take_foreign_rows();  // an earlier invitation may have had other prefixes
  for (uint32_t db = 0; db < own.databases; ++db) {
    if (tick.store().databases().flush_stamp(static_cast<uint16_t>(db)) != 0)
      return Status::unavailable("this node was flushed meanwhile");
  }
  Result<OfflineWork> work = find_offline_work(tick, own.scope, /*since=*/0);
  if (!work.ok()) return work.status();
  OfflineWork at_once;
  OfflineWork after_copy{/*since=*/1, {}};  // as write_state() demands
  for (OfflineKey& changed : work->keys) {
    const RowKeyView key = *decode_row_key(changed.front().first);
    tick.erase(key.db, key.key);
    const bool is_state = kind_entry(decode_row(changed.front().second)->kind).join != nullptr;
    (is_state ? after_copy : at_once).keys.push_back(std::move(changed));
  }
  Status done = store_offline_work(tick, at_once);
  if (done.ok()) done = store_offline_work(tick, after_copy);
  if (!done.ok()) return done;
  return change_edge_scope(tick, {}, own.scope, own.databases);
}

Result<OfflineMerge> merge_offline_work(Tick& tick) {
  const SiteState& site = tick.store().shared().site;
  const std::optional<EncodedRow> piece = any_piece(tick, !site.is_loading());
  if (!piece) return tick.error().ok() ? Result<OfflineMerge>(OfflineMerge()) : tick.error();
  ByteReader reader(piece->second);
  HlcStamp since = 0;
  std::vector<EncodedRow> rows;
  if (!reader.read_fixed64_le(&since) || !decode_rows(&reader, &rows) || rows.empty() ||
      has_subkey(rows.front().first)) {
    return Status::corruption("a piece of the offline work is ill-formed");
  }
  if (site.is_loading() && (needs_copy(*piece) || !site.writes_before_loading()))
    return OfflineMerge{OfflineMerge::Outcome::kWaits};
  OfflineMerge merged{OfflineMerge::Outcome::kMerged};
  OfflineMerger merger(tick, since);
  for (auto first = rows.begin(); first != rows.end(); ++merged.keys) {
    const auto end = std::find_if(first + 1, rows.end(),
                                  [](const EncodedRow& row) { return !has_subkey(row.first); });
    // The new invitation may have fewer prefixes.
    if (!site.only_reads(first->first)) merger.merge({first, end});
    first = end;
  }
  merged.unknown_counters = merger.unknown_counters();
  const Status dropped =
      tick.error().ok() ? write_library(tick, piece->first, std::nullopt) : tick.error();
  return dropped.ok() ? Result<OfflineMerge>(merged) : dropped;
}

}  // namespace syntropy
