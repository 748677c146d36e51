#include "storage/keyspace/spool/spool_applier.h"

#include <algorithm>
#include <memory>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "storage/keyspace/checked_row.h"
#include "storage/keyspace/large/part_expiry.h"
#include "storage/keyspace/large/parts.h"

namespace syntropy {
namespace {

// The checked head of the spool's collection. Null: the key has something else by now.
RowRef head_of_spool(TickStore& store, const SpoolHeader& header, const PartOwner& owner) {
  if (!store.shared().databases.has_values(owner.db)) return {};
  if (header.version.stamp <= store.databases().flush_stamp(owner.db)) return {};
  const RowPlace head = store.rows().find(owner.db, header.head_key);
  if (!head.row || kind_of_parts(head.row->value()) != owner.kind) return {};
  const Status sound = check_payload(*head.row.get(), *decode_row(head.row->value()));
  if (sound.ok()) return head.row;
  store.rows().fail_at(owner.key, sound);
  return {};
}

// The merge keeps a chunk that is applied twice from undoing a later write.
void apply_with_history(TickStore& store, Parts& parts, RowPlace& at, ElementChange change,
                        Version version, const CollectionHead& head) {
  const EditTerms terms{.version = version,
                        .cleared = {},
                        .is_merged = true,
                        .settled = std::min(store.purge_floor(at), version.stamp - 1),
                        .is_linked = true,
                        .keeps_dead = true,
                        .has_histories = true};
  const std::optional<RowView> part = parts.row_at(at);
  std::optional<std::string_view> before;
  if (part && part->version > head.cleared) before = at.row->value();
  const RowKind kind = kind_of_owner(at.row_key);
  if (const auto after = edit_element(kind, before, &change, head, terms))
    parts.merge(at, change.name, *after);
}

void apply_spooled_change(TickStore& store, Parts& parts, const ElementChange& change,
                          Version version, const CollectionHead& head) {
  RowPlace at = parts.find(change.name);
  if (!at.known) return;  // the step will be made again, or fail
  const RowView row = spooled_row(change, version);
  if (row.kind == RowKind::kTombstone && !store.shared().site.is_linked()) {
    const std::optional<RowView> part = parts.row_at(at);
    if (part && part->version <= version) parts.remove(at, change.name, version.stamp);
    return;
  }
  if (const Status sound = check_row(*decode_row_key(at.row_key), row); !sound.ok())
    return store.rows().fail(sound);
  if (store.shared().site.is_linked() && !kind_entry(kind_of_owner(at.row_key)).merges_in_parts)
    return apply_with_history(store, parts, at, change, version, head);
  std::string encoded;
  encode_row(row, &encoded);
  parts.merge(at, change.name, encoded);
}

}  // namespace

void put_spool_record(TickStore& store, const SpoolKey& key, std::string_view value) {
  store.rows().set_record(encode_spool_key(key), value);
}

bool apply_spooled_changes(TickStore& store, const SpoolHeader& header,
                           std::span<const ElementChange> changes) {
  const PartOwner owner = header.owner();
  const RowRef first = head_of_spool(store, header, owner);
  if (!first) return false;
  const auto expires = [](const ElementChange& change) { return change.expires_at_ms != 0; };
  if (std::ranges::any_of(changes, expires)) rewind_part_expiry(store);
  Parts parts(store, owner);
  parts.follow_head();
  if (parts.summary().floor >= header.version) return false;
  parts.gather_changes(changes.size());
  const CollectionHead head = parse_collection(*decode_row(first->value()))->head;
  for (const ElementChange& change : changes)
    apply_spooled_change(store, parts, change, header.version, head);
  parts.save();
  return true;
}

SpoolApplier::SpoolApplier(Keyspace& keyspace) : keyspace_(keyspace), table_(keyspace.spools()) {}

bool SpoolApplier::may_write() const {
  return keyspace_.writer_role().check(kSpoolGeneration).ok();
}

// A new primary may write a moment before it claims its slots. A feed's entry needs the epoch of that claim.
bool SpoolApplier::awaits_claim() const {
  const FeedBoard& feeds = keyspace_.shared().feeds;
  return feeds.has_feeds() && feeds.table()->slots.empty();
}

bool SpoolApplier::has_work() const {
  return (table_.may_have_garbage() || (table_.pending_count() != 0 && !awaits_claim())) &&
         may_write();
}

bool SpoolApplier::is_ahead_of_replicas() const {
  const CommitLog* const member_log = keyspace_.shared().member_log.load();
  return member_log != nullptr && member_log->state().committed < table_.earlier_step();
}

void SpoolApplier::begin_tick(Tick& tick, ReadTier tier) const {
  tick.set_routing_generation(kSpoolGeneration);
  tick.begin_command(0, tier);  // what has expired is left to the drain
  tick.begin_background_write();
}

Result<bool> SpoolApplier::step() {
  const std::lock_guard lock(table_.step_mutex());
  if (!has_work()) return false;
  const bool removes = table_.may_have_garbage();
  const std::optional<SpoolTable::Pending> spool = removes ? std::nullopt : table_.next_pending();
  if (!removes && !spool) return false;
  const Status done = spool ? apply_next(*spool) : remove_some_garbage();
  if (!done.ok() && !may_write()) return false;
  table_.set_failure(done);
  if (!done.ok()) return done;
  if (const CommitLog* const member_log = keyspace_.shared().member_log.load())
    table_.note_step(member_log->state().end);
  return true;
}

Status SpoolApplier::finish() {
  while (table_.pending_count() != 0) {
    const Result<bool> more = step();
    if (!more.ok() || !*more) return more.status();
  }
  return {};
}

Status SpoolApplier::apply_next(const SpoolTable::Pending& spool) {
  std::string chunk;
  uint32_t number = spool.next_chunk;
  // A chunk is missing if it was applied before this node's start, or by its former primary.
  for (; number <= spool.header.chunks; ++number) {
    const std::string key = encode_spool_key({kSpoolPrefix, spool.id, number});
    const Status read = keyspace_.engine().get(key, ReadTier::kDisk, &chunk);
    if (read.ok()) break;
    if (!read.is(StatusCode::kNotFound)) return read;
    chunk.clear();
  }
  std::vector<ElementChange> changes;
  const Status decoded = decode_spool_chunk(chunk, &changes);
  return decoded.ok() ? apply(spool, number, changes) : decoded;
}

// What has to come from the disk is read without the lock, as long as that helps.
Status SpoolApplier::apply(const SpoolTable::Pending& spool, uint32_t number,
                           std::span<const ElementChange> changes) {
  constexpr int kMaxFetches = 3;
  std::vector<std::string> misses;
  for (int fetches = 0;; ++fetches) {
    if (const Status fetched = keyspace_.fetch(misses); !fetched.ok()) return fetched;
    Tick tick(keyspace_);
    begin_tick(tick, fetches < kMaxFetches ? ReadTier::kMemory : ReadTier::kDisk);
    TickStore& store = tick.store_to_write();
    tick.key_changes().were_announced = true;
    const bool is_current = apply_spooled_changes(store, spool.header, changes);
    misses = tick.misses();
    if (!misses.empty()) continue;
    if (!tick.error().ok()) return tick.error();
    if (number <= spool.header.chunks)
      put_spool_record(store, {kSpoolPrefix, spool.id, number}, {});
    if (!is_current || number >= spool.header.chunks) end_spool(store, spool);
    const Status committed = tick.commit();
    if (!committed.ok()) return committed;
    table_.note_applied(spool.id, number);
    if (!is_current) table_.set_may_have_garbage(true);
    return {};
  }
}

void SpoolApplier::end_spool(TickStore& store, const SpoolTable::Pending& spool) const {
  put_spool_record(store, {kSpoolPrefix, spool.id, 0}, {});
  store.note_filled(spool.header.owner().key);
}

Status SpoolApplier::remove_some_garbage() {
  constexpr size_t kRecordsPerStep = 256;
  table_.set_may_have_garbage(false);
  std::vector<SpoolKey> garbage;
  const std::unique_ptr<EngineIterator> at =
      keyspace_.engine().iterate(kSpoolRecordsBegin, kSpoolRecordsEnd, nullptr);
  for (at->seek(kSpoolRecordsBegin); at->valid() && garbage.size() < kRecordsPerStep;) {
    const std::optional<SpoolKey> key = decode_spool_key(at->key());
    if (key && table_.is_in_use(key->id)) {
      at->seek(encode_spool_key({key->prefix, key->id, UINT32_MAX}) + '\0');
      continue;
    }
    if (key) garbage.push_back(*key);
    at->next();
  }
  Status done = at->status();
  if (done.ok() && !garbage.empty()) {
    Tick tick(keyspace_);
    begin_tick(tick, ReadTier::kDisk);
    for (const SpoolKey& key : garbage) {
      if (!table_.is_in_use(key.id)) put_spool_record(tick.store_to_write(), key, {});
    }
    done = tick.commit();
  }
  if (!done.ok() || garbage.size() == kRecordsPerStep) table_.set_may_have_garbage(true);
  return done;
}

Status SpoolApplier::await(const std::function<bool()>& done) {
  constexpr std::chrono::milliseconds kLookInterval{20};
  constexpr int kMaxIdleLooks = 3000;
  const CommitLog* const log = keyspace_.shared().member_log.load();
  for (int idle_looks = 0; idle_looks < kMaxIdleLooks;) {
    const uint64_t releases = table_.releases();
    if (done()) return {};
    const Result<bool> stepped = step();
    if (!stepped.ok()) return stepped.status();
    const uint64_t offset = log != nullptr ? log->state().applied : 0;
    if (!*stepped) table_.await_release(releases, kLookInterval);
    const bool has_moved = *stepped || (log != nullptr && log->state().applied != offset);
    idle_looks = has_moved ? 0 : idle_looks + 1;
  }
  return Status::unavailable("a long write to a large value has not ended yet");
}

Result<FrozenRows> freeze_whole_values(Keyspace& keyspace, const std::function<void()>& frozen) {
  SpoolTable& table = keyspace.spools();
  const SpoolTable::Pause pause(table);
  FrozenRows rows;
  bool is_whole = false;
  const Status waited = SpoolApplier(keyspace).await([&] {
    if (table.pending_count() != 0) return false;
    rows = keyspace.freeze([&](uint64_t) {
      is_whole = table.pending_count() == 0;  // on a replica, the next one may have come
      if (is_whole) frozen();
    });
    return is_whole;
  });
  if (!waited.ok()) return waited;
  return rows;
}

}  // namespace syntropy
