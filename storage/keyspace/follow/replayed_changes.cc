#include "storage/keyspace/follow/replayed_changes.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "storage/base/last_stamp.h"
#include "storage/keyspace/checked_row.h"
#include "storage/keyspace/commit/commit_view.h"
#include "storage/keyspace/commit/derived_events.h"
#include "storage/keyspace/field_expiry.h"
#include "storage/keyspace/large/parts.h"
#include "storage/row/local_keys.h"

namespace syntropy {
namespace {

// The records of both expiry indexes have this form behind their first byte. nullopt: it is too short.
std::optional<ExpiryKeyView> due_row_of(std::string_view record_key) {
  ByteReader reader(record_key.substr(1));
  ExpiryKeyView record;
  if (!reader.read_fixed64_be(&record.expires_at_ms)) return std::nullopt;
  record.row_key = reader.rest();
  return record;
}

// nullopt: it is no row of a client's database.
std::optional<RowKeyView> client_row_of(const SharedState& shared, std::string_view key) {
  if (!is_row_key(key)) return std::nullopt;
  const Result<RowKeyView> at = decode_row_key(key);
  return at.ok() && at->db < shared.databases.count ? std::optional(*at) : std::nullopt;
}

// A tombstone if there is no row, or an ill-formed one.
RowView sound_row_of(const RowRef& block) {
  if (!block) return {};
  const Result<RowView> row = decode_row(block->value());
  return row.ok() && check_payload(*block.get(), *row).ok() ? *row : RowView{};
}

// The keys whose rows the changes write, or take out of an expiry index. Ascending, and each once.
std::vector<std::string> names_in(std::span<const CommitChange> changes) {
  std::vector<std::string> names;
  for (const CommitChange& change : changes) {
    std::string_view row_key = change.key;
    if (row_key.starts_with(kExpiryPrefix) || row_key.starts_with(kPartExpiryPrefix))
      row_key = due_row_of(row_key).value_or(ExpiryKeyView{}).row_key;
    if (!is_row_key(row_key)) continue;
    if (const Result<RowKeyView> at = decode_row_key(row_key); at.ok())
      names.emplace_back(at->db == kLibraryDb ? client_name_of(at->key) : at->key);
  }
  std::ranges::sort(names);
  names.erase(std::ranges::unique(names).begin(), names.end());
  return names;
}

void tell_listeners(TickStore& store) {
  if (store.changes().empty()) return;
  const CommitView view(nullptr, store);
  store.shared().listeners.for_each(
      [&](CommitListener& listener) { listener.committed(view, /*written=*/true); });
}

}  // namespace

ReplayedChanges::ReplayedChanges(SharedState& shared, const AppliedCommit& commit)
    : store_(shared),
      replaced_(commit.changes.size()),
      keys_drained_before_(shared.expiry.watermark) {
  store_.expiry().begin_command(commit.time_ms);
  store_.rows().begin_command(ReadTier::kDisk);
  if (shared.parts.any) fields_drained_before_ = part_watermark(store_.rows());
  for (size_t i = 0; i < commit.changes.size(); ++i) {
    const std::string_view key = commit.changes[i].key;
    if (const std::optional<RowKeyView> at = client_row_of(shared, key))
      replaced_[i] = store_.entry_over(store_.rows().find(at->db, std::string(key)));
  }
  has_failed_ = !store_.rows().ok();
}

void ReplayedChanges::publish(const AppliedCommit& commit, bool rearranges) {
  SharedState& shared = store_.shared();
  store_.rows().begin_command(ReadTier::kDisk);
  for (size_t i = 0; i < commit.changes.size(); ++i) {
    if (client_row_of(shared, commit.changes[i].key))
      add_row(std::move(replaced_[i]), commit.changes[i].key);
  }
  if (has_failed_ || !store_.rows().ok())
    return publish_changed_names(shared, commit.changes, rearranges);
  for (const CommitChange& change : commit.changes) {
    if (change.erases && change.key.starts_with(kExpiryPrefix)) add_drained_key(change.key);
  }
  if (shared.parts.any) add_expired_fields(commit.changes);
  derive_key_changes(store_, OldRows::kIntact);
  store_.changes().rearranged = rearranges;
  if (shared.interest.in_fills != 0) store_.changes().filled = names_in(commit.changes);
  tell_listeners(store_);
}

void ReplayedChanges::add_row(Overlay::Entry replaced, std::string_view row_key) {
  TickRows& rows = store_.rows();
  RowPlace at = rows.find(replaced.db, std::string(row_key));
  if (!at.known || at.written) return;
  if (!at.row) return rows.set(at, std::move(replaced), {}, kLastStamp);
  const Result<RowView> row = decode_row(at.row->value());
  const Status sound = row.ok() ? check_payload(*at.row.get(), *row) : row.status();
  if (!sound.ok()) return rows.fail(sound);
  RowRef current = at.row;
  rows.set_block(at, std::move(replaced), std::move(current));
}

RowRef ReplayedChanges::row_before(std::string_view row_key) {
  const RowPlace at = store_.rows().find(database_of_row(row_key), std::string(row_key));
  return at.written ? store_.rows().overlay().find(at.hash, row_key)->base : at.row;
}

// A record is also erased when its key is written. The entry of that row then says whether it had expired.
void ReplayedChanges::add_drained_key(std::string_view record_key) {
  const std::optional<ExpiryKeyView> due = due_row_of(record_key);
  const std::optional<RowKeyView> key =
      due ? client_row_of(store_.shared(), due->row_key) : std::nullopt;
  if (!key || keys_drained_before_.covers(due->expires_at_ms, due->row_key) ||
      !store_.expiry().watermark().covers(due->expires_at_ms, due->row_key)) {
    return;
  }
  const RowPlace at = store_.rows().find(key->db, std::string(due->row_key));
  if (at.written) return;
  const RowView row = sound_row_of(at.row);
  if (row.expires_at_ms != due->expires_at_ms ||
      row.version.stamp <= store_.databases().flush_stamp(key->db)) {
    return;
  }
  store_.expiry().drain(
      {due->expires_at_ms, row.version.stamp, key->db, at.hash, at.row_key, /*leaves_count=*/true});
}

// The record of a field goes with the field. Only a store that keeps dead rows drains a record and keeps it.
void ReplayedChanges::add_expired_fields(std::span<const CommitChange> changes) {
  for (const CommitChange& change : changes) {
    if (change.erases && change.key.starts_with(kPartExpiryPrefix)) add_expired_field(change.key);
  }
  const ExpiryWatermark& from = fields_drained_before_;
  const ExpiryWatermark to = part_watermark(store_.rows());
  if (from.covers(to.expires_at_ms, to.row_key)) return;
  store_.rows().walk(part_expiry_key(from.expires_at_ms, from.row_key),
                     part_expiry_key(to.expires_at_ms, to.row_key) + '\0',
                     [this](std::string_view record_key, std::string_view) {
                       add_expired_field(record_key);
                       return true;
                     });
}

void ReplayedChanges::add_expired_field(std::string_view record_key) {
  const uint64_t now_ms = store_.expiry().now_ms();
  const std::optional<ExpiryKeyView> due = due_row_of(record_key);
  const std::optional<RowKeyView> key =
      due ? client_row_of(store_.shared(), due->row_key) : std::nullopt;
  if (!key || due->expires_at_ms > now_ms ||
      fields_drained_before_.covers(due->expires_at_ms, due->row_key)) {
    return;
  }
  const bool is_part = !key->subkey.empty();
  const std::string head_key = is_part ? owner_of(*key).head_key() : std::string(due->row_key);
  const RowRef head_block = row_before(head_key);
  const RowView head = sound_row_of(head_block);
  // If the whole key has expired, its own drain causes the events.
  if (!is_there(head, store_.databases().flush_stamp(key->db)) || head.expired(now_ms)) return;
  if (!is_part) {
    if (std::ranges::binary_search(field_expiry_times(head), due->expires_at_ms))
      note_field_expired(store_, key->db, key->key, /*was_last=*/false);
    return;
  }
  const RowRef field_block = row_before(due->row_key);
  const RowView field = sound_row_of(field_block);
  const bool was_listed = head.kind == owner_of(*key).kind && is_spread(head) &&
                          field.expires_at_ms == due->expires_at_ms &&
                          field.version > floor_of(head);
  if (!was_listed) return;
  const bool was_last = store_.part_summary(head_key, head.kind).listed == 0;
  note_field_expired(store_, key->db, key->key, was_last);
}

void publish_changed_names(SharedState& shared, std::span<const CommitChange> changes,
                           bool rearranges) {
  TickStore store(shared);
  KeyChanges& told = store.changes();
  told.filled = names_in(changes);
  if (shared.interest.in_events != 0) {
    told.changed = told.filled;
    told.rearranged = rearranges;
  }
  tell_listeners(store);
}

}  // namespace syntropy
