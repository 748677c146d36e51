#include "storage/upkeep/eviction.h"

#include <xxhash.h>

#include <algorithm>
#include <string>
#include <unordered_set>
#include <vector>

#include "storage/keyspace/cache/key_uses.h"
#include "storage/keyspace/commit/size_changes.h"
#include "storage/keyspace/tick.h"
#include "storage/row/counter.h"
#include "storage/row/local_keys.h"

namespace syntropy {
namespace {

constexpr uint64_t kMostVictims = 512;  // the writers' lock is held that long
constexpr uint64_t kMostSamples = 64;
constexpr uint64_t kKeysPerRun = 16;  // a seek costs about as much as reading these
// A run ends after so many rows in sequence that are no new candidates...
constexpr uint64_t kMaxMisses = 4;
// ...or after so many in its own slot, if the place of the drawn key is not known.
constexpr uint64_t kMaxMissesInSearch = 1024;
constexpr uint64_t kFewestRuns = 4;

class VictimSearch {
 public:
  VictimSearch(Keyspace& keyspace, const EvictionTerms& terms, Random& random)
      : shared_(keyspace.shared()), terms_(terms), random_(random), tick_(keyspace) {
    tick_.begin_command(terms.now_ms, ReadTier::kDisk);
  }

  /// The row keys of up to `wanted` keys, the coldest first.
  Result<std::vector<std::string>> find(uint64_t wanted) {
    const bool is_random = terms_.order == EvictionOrder::kRandom;
    const uint64_t samples = is_random ? 1 : std::min<uint64_t>(terms_.samples, kMostSamples);
    collect(wanted * samples);
    if (found_.empty() && !tick_.error().ok()) return tick_.error();

    std::ranges::sort(found_, std::greater(), &Candidate::coldness);
    // If all candidates are known, their order is exact.
    const uint64_t found_per_victim = has_found_all() ? 1 : samples;
    const size_t count =
        std::min(wanted, (found_.size() + found_per_victim - 1) / found_per_victim);
    std::vector<std::string> victims(count);
    for (size_t i = 0; i < count; ++i) victims[i] = std::move(found_[i].row_key);
    return victims;
  }

 private:
  struct Candidate {
    uint64_t coldness;
    std::string row_key;
  };

  void seek(uint16_t slot, uint16_t db, uint32_t hash) {
    std::string position;
    encode_row_position(slot, db, hash, &position);
    rows_->seek(position);
  }

  bool has_found_all() const { return found_.size() >= shared_.sizes->keys(terms_.only_expiring); }

  // Where most rows are candidates, one draw in kKeysPerRun is enough. Each pass takes that share,
  // evenly from all draws.
  void collect(uint64_t wanted) {
    const std::vector<KeySampler::Draw> draws =
        shared_.sizes->draw(wanted + kFewestRuns, terms_.only_expiring, terms_.slots, random_);
    rows_ = shared_.engine.iterate({}, kRowKeysEnd, nullptr);
    const uint64_t first_pass = random_.below(kKeysPerRun);
    uint64_t runs = 0;
    for (uint64_t pass = first_pass; pass < first_pass + kKeysPerRun; ++pass) {
      for (size_t i = pass % kKeysPerRun; i < draws.size(); i += kKeysPerRun, ++runs) {
        KeyPlace from = draws[i].place;
        if (!draws[i].is_listed && draws[i].keys <= kKeysPerRun) from.hash = 0;
        read_run(from, draws[i].is_listed ? kMaxMisses : kMaxMissesInSearch);
      }
      if (has_found_all() || (found_.size() >= wanted && runs >= kFewestRuns)) return;
    }
    // The keys that may go are very rare among the rows of their slots.
    for (size_t i = 0; i < draws.size() && found_.empty() && tick_.error().ok(); ++i)
      read_run({draws[i].place.db, draws[i].place.slot, 0}, UINT64_MAX);
  }

  // `max_misses` holds for the rows of the database in the slot of `from`.
  void read_run(KeyPlace from, uint64_t max_misses) {
    const size_t enough = found_.size() + kKeysPerRun;
    seek(from.slot, from.db, from.hash);
    for (uint64_t misses = 0; found_.size() < enough && rows_->valid();) {
      const auto slot = load_be<uint16_t>(rows_->key().data());
      const auto area = load_be<uint16_t>(rows_->key().data() + sizeof(uint16_t));
      const size_t found_before = found_.size();
      const bool is_skipped = area == kPartsArea || !terms_.slots[slot];
      if (!is_skipped) consider(rows_->key(), rows_->value());
      misses = found_.size() == found_before ? misses + 1 : 0;
      if (misses >= (slot == from.slot && area == from.db ? max_misses : kMaxMisses)) break;
      if (is_skipped) {
        seek(slot + 1, 0, 0);
      } else {
        rows_->next();
      }
    }
    if (!rows_->status().ok()) tick_.store().rows().fail(rows_->status());
  }

  void consider(std::string_view row_key, std::string_view value) {
    const uint16_t db = database_of_row(row_key);
    const Result<RowView> row = decode_row(value);
    if (!row.ok() || db >= shared_.databases.count) return;
    if (terms_.only_expiring && key_expiry(*row) == 0) return;
    if (!tick_.store().live(*row, db, row_key)) return;
    const uint64_t hash = XXH3_64bits(row_key.data(), row_key.size());
    const Result<HlcStamp> written = newest_stamp_of(*row);
    if (written.ok() && seen_.insert(hash).second)
      found_.push_back({coldness(hash, *row, hlc_ms(*written)), std::string(row_key)});
  }

  uint64_t coldness(uint64_t hash, const RowView& row, uint64_t written_ms) {
    if (terms_.order == EvictionOrder::kRandom) return random_.next();
    if (terms_.order == EvictionOrder::kSoonestExpiry) return UINT64_MAX - key_expiry(row);
    const KeyUses::Use use = shared_.uses->of(hash, written_ms, terms_.now_ms);
    // The times of reads are coarse, and must not lose against those of writes.
    const uint64_t idle_ms = use.idle_ms + (use.is_recorded ? 0 : KeyUses::kTimeStepMs);
    if (terms_.order == EvictionOrder::kLeastRecent) return idle_ms;
    return (uint64_t{UINT8_MAX} - use.frequency) << 56 | idle_ms;
  }

  SharedState& shared_;
  const EvictionTerms& terms_;
  Random& random_;
  Tick tick_;
  std::unique_ptr<EngineIterator> rows_;  // made after the draw, so that it has the drawn keys
  std::vector<Candidate> found_;
  std::unordered_set<uint64_t> seen_;
};

uint16_t logical_database(const Keyspace& keyspace, uint16_t physical) {
  uint16_t db = physical;
  while (keyspace.physical_database(db) != physical) db = keyspace.physical_database(db);
  return db;
}

// The bytes that it frees; 0: the key may no longer go.
uint64_t evict_key(Tick& tick, uint16_t db, const RowKeyView& key, bool only_expiring) {
  tick.next_in_command();
  if (tick.feeds().named(db, key.key) != nullptr) return 0;  // the feed's stream hides this key
  const std::optional<RowView> row = tick.get(db, key.key);
  if (!row || (only_expiring && key_expiry(*row) == 0)) return 0;
  TickStore& store = tick.store();
  const RowPlace& at = store.locate(db, key.key);
  auto bytes = static_cast<uint64_t>(size_of_row(at.row_key, at.row->value()));
  if (has_parts(*row)) {
    const auto parts = static_cast<int64_t>(store.part_summary(at.row_key, row->kind).listed);
    const uint64_t id = id_of_value({key.db, key.key, row->kind});
    bytes += store.shared().sizes->bytes_of_value(key.db, id, parts);
  }
  store.shared().uses->forget(at.hash);
  tick.erase(db, key.key);
  if (tick.wants_events())
    tick.key_changes().events.push_back({kEvictedEvent, "evicted", db, std::string(key.key)});
  return bytes;
}

}  // namespace

Result<uint64_t> evict_some(Keyspace& keyspace, const EvictionTerms& terms, Random& random) {
  const SizeLedger& sizes = *keyspace.shared().sizes;
  const uint64_t bytes = sizes.bytes();
  if (bytes <= terms.target_bytes) return uint64_t{0};
  const uint64_t average = bytes / std::max<uint64_t>(sizes.keys(false), 1) + 1;
  const uint64_t wanted = std::min((bytes - terms.target_bytes) / average + 1, kMostVictims);
  const Result<std::vector<std::string>> victims =
      VictimSearch(keyspace, terms, random).find(wanted);
  if (!victims.ok()) return victims.status();
  if (victims->empty()) return Status(StatusCode::kNotFound, "no key may be evicted");
  if (const Status fetched = keyspace.fetch(*victims); !fetched.ok()) return fetched;

  Tick tick(keyspace);
  tick.set_routing_generation(terms.routing_generation);
  tick.begin_command(terms.now_ms, ReadTier::kDisk);
  tick.begin_write();
  tick.feeds().set_removals(TickFeeds::Removals::kEvicted);
  uint64_t evicted = 0;
  uint64_t freed = 0;
  for (const std::string& row_key : *victims) {
    if (sizes.bytes() <= terms.target_bytes + freed) break;
    const Result<RowKeyView> key = decode_row_key(row_key);
    if (!key.ok()) return key.status();
    const uint64_t more =
        evict_key(tick, logical_database(keyspace, key->db), *key, terms.only_expiring);
    freed += more;
    evicted += more != 0;
  }
  const Status done = tick.error().ok() ? tick.commit() : tick.error();
  return done.ok() ? Result<uint64_t>(evicted) : done;
}

}  // namespace syntropy
