#include "storage/merge/bundle.h"

#include <algorithm>
#include <numeric>
#include <unordered_map>
#include <utility>

#include "storage/keyspace/checked_row.h"
#include "storage/row/merge.h"

namespace syntropy {
namespace {

// Union-find over the numbers of the units.
class UnitGroups {
 public:
  explicit UnitGroups(size_t count) : parents_(count) {
    std::iota(parents_.begin(), parents_.end(), size_t{0});
  }
  size_t first_of(size_t unit) {
    while (parents_[unit] != unit) unit = parents_[unit] = parents_[parents_[unit]];
    return unit;
  }
  void join(size_t a, size_t b) {
    a = first_of(a);
    b = first_of(b);
    parents_[std::max(a, b)] = std::min(a, b);
  }

 private:
  std::vector<size_t> parents_;
};

bool read_bundle(ByteReader* reader, Bundle* bundle) {
  uint64_t count = 0;
  for (reader->read_varint64(&count); count != 0; --count) {
    Bundle::Member& member = bundle->units.emplace_back();
    if (!read_log_point(reader, &member.origin) || !decode_unit(reader, &member.unit)) return false;
  }
  return decode_rows(reader, &bundle->first_rows) && decode_rows(reader, &bundle->rows);
}

// Whether the checked row `a` holds anything that `b` lacks. Empty: there is no such row.
bool has_more(std::string_view a, std::string_view b) {
  if (a.empty() || b.empty()) return !a.empty();
  std::string merged;
  merge(*decode_row(a), *decode_row(b), &merged);
  return merged != b;
}

// A primary that was replaced without knowing it may write later than its successor. Its row then wins a
// merge, although it has never seen the row here. If `parted_at` is not known, any row may be such a one.
bool is_overwritten_unseen(std::string_view own, std::string_view theirs, HlcStamp parted_at) {
  if (own == theirs) return false;
  const RowView row = *decode_row(own);
  const HlcStamp newest = *newest_stamp_of(row);
  const bool is_of_sender =
      newest == row.version.stamp && row.version.writer == decode_row(theirs)->version.writer;
  return newest > parted_at && !is_of_sender;
}

// One bundle at the primary.
class BundleMerge {
 public:
  BundleMerge(Tick& tick, const Bundle& bundle) : tick_(tick), bundle_(bundle) {}

  /// Finds out which units are new here. False: all are in this node's log.
  Result<bool> sort_units(const LogPosition& own) {
    bool is_beyond_log = false;
    for (const auto& [origin, unit] : bundle_.units) {
      if (own.contains({origin.lineage, origin.offset + 1})) continue;
      is_beyond_log = true;
      Result<bool> is_known = knows(own, origin);
      if (is_known.ok() && !*is_known && unit.first_origin)
        is_known = knows(own, *unit.first_origin);
      if (!is_known.ok()) return is_known;
      if (*is_known) continue;
      entry_.units.push_back(unit);
      entry_.origins.push_back(origin);
    }
    return is_beyond_log;
  }

  bool are_all_units_new() const { return entry_.units.size() == bundle_.units.size(); }

  Result<bool> has_changed_key(const std::vector<HlcStamp>& flushed, HlcStamp purged,
                               HlcStamp parted_at) {
    const std::map<std::string_view, std::string_view> theirs(bundle_.first_rows.begin(),
                                                              bundle_.first_rows.end());
    for (const auto& [key, is_written] : bundle_.keys()) {
      const HlcStamp their_flush = key.db < flushed.size() ? flushed[key.db] : 0;
      if (tick_.store().databases().flush_stamp(key.db) > their_flush) return true;
      const std::string row_key = key.row_key();
      const Result<std::string> own = stored(row_key);
      if (!own.ok()) return own.status();
      if (own->empty() || *newest_stamp_of(*decode_row(*own)) <= purged) continue;
      const auto their = theirs.find(row_key);
      if (has_more(*own, their == theirs.end() ? "" : their->second)) return true;
      if (is_overwritten_unseen(*own, their->second, parted_at)) return true;
    }
    return false;
  }

  Result<BundleOutcome> merge(const std::function<Status(const EncodedRow&)>& merge_row) {
    for (const EncodedRow& row : bundle_.rows) {
      if (Status merged = merge_row(row); !merged.ok()) return merged;
    }
    // This node may be replaced too, and hand them over in its turn.
    for (size_t i = 0; i < entry_.units.size(); ++i) {
      Unit& unit = entry_.units[i];
      if (!unit.first_origin) unit.first_origin = entry_.origins[i];
      tick_.add_unit(unit);
    }
    return BundleOutcome::kMerged;
  }

  // A row also holds plain writes, so it is kept even if it would have lost.
  Result<BundleOutcome> set_aside(HlcStamp parted_at) {
    for (const EncodedRow& row : bundle_.rows) {
      const Result<std::string> own = stored(row.first);
      if (!own.ok()) return own.status();
      const bool is_new =
          !entry_.units.empty() && *newest_stamp_of(*decode_row(row.second)) > parted_at;
      if (is_new || has_more(row.second, *own)) entry_.rows.push_back(row);
    }
    if (entry_.units.empty() && entry_.rows.empty()) return BundleOutcome::kMerged;
    if (Status written = write_set_aside(tick_, entry_); !written.ok()) return written;
    return BundleOutcome::kSetAside;
  }

 private:
  // Whether the unit that was logged there is in this node's log, or was merged or set aside here.
  Result<bool> knows(const LogPosition& own, const LogPoint& origin) {
    if (own.contains({origin.lineage, origin.offset + 1})) return true;
    const Result<uint64_t> resolved = read_resolved_offset(tick_, origin.lineage);
    if (!resolved.ok()) return resolved.status();
    return origin.offset < *resolved;
  }

  // Checked. Empty: there is none, or a flush has killed it.
  Result<std::string> stored(std::string_view row_key) {
    TickStore& store = tick_.store_to_write();
    const Result<RowPlace*> at = store.locate_given(row_key);
    if (!at.ok()) return at.status();
    if (!(*at)->row) return std::string();
    const Result<RowView> row = decode_row((*at)->row->value());
    const Status sound = row.ok() ? check_row(*decode_row_key(row_key), *row) : row.status();
    if (!sound.ok()) return sound;
    if (row->version.stamp <= store.databases().flush_stamp(decode_row_key(row_key)->db))
      return std::string();
    return std::string((*at)->row->value());
  }

  Tick& tick_;
  const Bundle& bundle_;
  SetAsideEntry entry_;
};

bool is_of_entry(const Bundle& bundle) {
  const std::map<UnitKey, bool> keys = bundle.keys();
  return keys.size() == 1 && is_set_aside_key(keys.begin()->first);
}

// Step 5. True: this node has some of the entry's units, and has set the others aside itself.
Result<bool> decline_entry(Tick& tick, const Bundle& bundle, const LogPosition& own) {
  if (bundle.rows.empty()) return false;
  const RowView row = *decode_row(bundle.rows.front().second);
  if (row.kind != RowKind::kString) return false;
  Result<SetAsideEntry> entry = decode_set_aside(row.payload);
  if (!entry.ok()) return entry.status();
  Bundle listed{.rows = std::move(entry->rows)};
  for (size_t i = 0; i < entry->origins.size(); ++i) {
    listed.units.push_back({entry->origins[i], std::move(entry->units[i])});
  }
  BundleMerge rest(tick, listed);
  if (Result<bool> sorted = rest.sort_units(own); !sorted.ok()) return sorted;
  if (rest.are_all_units_new()) return false;
  const Result<BundleOutcome> kept = rest.set_aside(/*parted_at=*/0);
  if (!kept.ok()) return kept.status();
  return true;
}

Result<BundleOutcome> merge_bundle(Tick& tick, const BundleBatch& batch, const Bundle& bundle,
                                   const LogPosition& own, HlcStamp parted_at,
                                   const std::function<Status(const EncodedRow&)>& merge_row) {
  BundleMerge merging(tick, bundle);
  const Result<bool> is_beyond_log = merging.sort_units(own);
  if (!is_beyond_log.ok()) return is_beyond_log.status();
  if (!*is_beyond_log) return merging.merge(merge_row);
  const bool is_entry = is_of_entry(bundle);
  const Result<bool> conflicts =
      is_entry ? decline_entry(tick, bundle, own)
               : merging.has_changed_key(batch.flushed, batch.purged, parted_at);
  if (!conflicts.ok()) return conflicts.status();
  if (!*conflicts) return merging.merge(merge_row);
  return is_entry ? BundleOutcome::kSetAside : merging.set_aside(parted_at);
}

}  // namespace

std::map<UnitKey, bool> Bundle::keys() const {
  Unit all;
  for (const Member& member : units) {
    for (const auto& [key, is_written] : member.unit.keys) all.note_key(key, is_written);
  }
  return std::move(all.keys);
}

std::vector<Bundle> make_bundles(std::vector<UnitTable::LoggedUnit> units, const History& history) {
  std::map<UnitKey, size_t> writers;  // the first one of each key
  for (size_t i = 0; i < units.size(); ++i) {
    for (const auto& [key, is_written] : units[i].unit.keys) {
      if (is_written) writers.emplace(key, i);
    }
  }
  UnitGroups groups(units.size());
  for (size_t i = 0; i < units.size(); ++i) {
    for (const auto& [key, is_written] : units[i].unit.keys) {
      if (const auto writer = writers.find(key); writer != writers.end()) {
        groups.join(i, writer->second);
      }
    }
  }
  std::vector<Bundle> bundles;
  std::unordered_map<size_t, size_t> bundle_of;
  for (size_t i = 0; i < units.size(); ++i) {
    const auto [entry, is_new] = bundle_of.emplace(groups.first_of(i), bundles.size());
    if (is_new) bundles.emplace_back();
    const LogPoint origin{lineage_at(history, units[i].offset), units[i].offset};
    bundles[entry->second].units.push_back({origin, std::move(units[i].unit)});
  }
  return bundles;
}

std::string encode_bundles(const BundleBatch& batch) {
  std::string out;
  put_varint64(&out, batch.flushed.size());
  for (const HlcStamp stamp : batch.flushed) put_fixed64_le(&out, stamp);
  put_fixed64_le(&out, batch.purged);
  put_varint64(&out, batch.ends.size());
  for (const LogPoint& end : batch.ends) put_log_point(end, &out);
  put_varint64(&out, batch.bundles.size());
  for (const Bundle& bundle : batch.bundles) {
    put_varint64(&out, bundle.units.size());
    for (const auto& [origin, unit] : bundle.units) {
      put_log_point(origin, &out);
      encode_unit(unit, &out);
    }
    encode_rows(bundle.first_rows, &out);
    encode_rows(bundle.rows, &out);
  }
  return out;
}

Result<BundleBatch> decode_bundles(std::string_view bytes) {
  ByteReader reader(bytes);
  BundleBatch batch;
  uint64_t count = 0;
  bool is_sound = reader.read_varint64(&count);
  for (; is_sound && count != 0; --count) {
    is_sound = reader.read_fixed64_le(&batch.flushed.emplace_back());
  }
  is_sound = is_sound && reader.read_fixed64_le(&batch.purged) && reader.read_varint64(&count);
  for (; is_sound && count != 0; --count) {
    is_sound = read_log_point(&reader, &batch.ends.emplace_back());
  }
  is_sound = is_sound && reader.read_varint64(&count);
  for (; is_sound && count != 0; --count) {
    is_sound = read_bundle(&reader, &batch.bundles.emplace_back());
  }
  if (is_sound && reader.at_end()) return batch;
  return Status::corruption("transactions that were handed over are ill-formed");
}

Result<std::vector<BundleOutcome>> merge_bundles(
    Tick& tick, const BundleBatch& batch, const LogPosition& own, HlcStamp parted_at,
    const std::function<Status(const EncodedRow&)>& merge_row) {
  std::vector<BundleOutcome> outcomes;
  for (const Bundle& bundle : batch.bundles) {
    const Result<BundleOutcome> outcome =
        merge_bundle(tick, batch, bundle, own, parted_at, merge_row);
    if (!outcome.ok()) return outcome.status();
    outcomes.push_back(*outcome);
  }
  for (const LogPoint& end : batch.ends) {
    if (own.contains(end)) continue;
    const Status raised = raise_resolved_offset(tick, end.lineage, end.offset);
    if (!raised.ok()) return raised;
  }
  return outcomes;
}

}  // namespace syntropy
