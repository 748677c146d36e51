#include "storage/upkeep/size_census.h"

#include <map>
#include <optional>
#include <string>
#include <utility>

#include "storage/keyspace/commit/size_changes.h"
#include "storage/keyspace/keyspace.h"
#include "storage/keyspace/large/parts.h"

namespace syntropy {

class SizeCensus::OpenStep {
 public:
  OpenStep(SharedState& shared, const SizeLedger::Step& step, FrozenRows frozen)
      : step_(step), frozen_(std::move(frozen)), store_(shared) {
    std::string begin;
    encode_row_position(step.first_slot, 0, 0, &begin);
    rows_ = shared.engine.iterate(begin, parts_end(step.end_slot - 1), frozen_.snapshot.get());
    rows_->seek(begin);
    store_.rows().read_from(frozen_.snapshot.get());
  }

  /// True: the step is still open.
  Result<bool> advance(uint64_t rows) {
    SizeChanges found;
    for (; rows != 0 && rows_->valid(); --rows, rows_->next()) look_at_row(&found);
    owners_.clear();
    if (!rows_->status().ok()) return rows_->status();
    if (!store_.rows().ok()) return store_.rows().outcome();
    return store_.shared().sizes->add_found(step_, found, !rows_->valid()) && rows_->valid();
  }

 private:
  struct Owner {
    std::string key;
    std::unique_ptr<Parts> parts;
    size_t index = 0;  // in SizeChanges::values
  };

  bool counts(const RowView& row, uint16_t db, std::string_view row_key) const {
    return is_there(row, frozen_.coverage.flush_stamp(db)) && frozen_.coverage.counts(row, row_key);
  }

  void look_at_row(SizeChanges* found) {
    const Result<RowKeyView> key = decode_row_key(rows_->key());
    const Result<RowView> row = decode_row(rows_->value());
    if (!key.ok() || !row.ok() || key->db >= store_.shared().databases.count) return;
    if (row->version.stamp <= frozen_.coverage.flush_stamp(key->db)) return;
    const int64_t bytes = size_of_row(rows_->key(), rows_->value());
    if (!key->subkey.empty()) {
      const Owner& owner = find_owner(*key, found);
      if (owner.parts->life(*row, rows_->key()) != Life::kCounted) return;
      PartSizes& sum = found->values[owner.index].added;
      sum = {sum.parts + 1, sum.bytes + bytes};
    } else if (counts(*row, key->db, rows_->key())) {
      found->keys.push_back({place_of_key(rows_->key()), 1, key_expiry(*row) != 0, bytes});
    }
  }

  const Owner& find_owner(const RowKeyView& part, SizeChanges* found) {
    PartOwner of = owner_of(part);
    const uint64_t id = id_of_value(of);
    Owner& owner = owners_[{of.db, id}];
    if (owner.parts) return owner;
    of.key = owner.key = of.key;
    owner.parts = std::make_unique<Parts>(store_, of);
    owner.index = found->values.size();
    const RowPlace head = store_.rows().find(of.db, of.head_key());
    const bool counted = head.row && kind_of_parts(head.row->value()) == of.kind &&
                         counts(*decode_row(head.row->value()), of.db, head.row_key);
    found->values.push_back({.place = {of.db, part.slot}, .id = id, .counted = counted});
    return owner;
  }

  const SizeLedger::Step step_;
  const FrozenRows frozen_;
  TickStore store_;
  std::unique_ptr<EngineIterator> rows_;
  std::map<std::pair<uint16_t, uint64_t>, Owner> owners_;  // that this advance() has met
};

SizeCensus::SizeCensus(Keyspace& keyspace) : keyspace_(keyspace) {}

SizeCensus::~SizeCensus() = default;

Result<bool> SizeCensus::advance(uint64_t rows) {
  SizeLedger& ledger = *keyspace_.shared().sizes;
  // The count begins again when a follower has all records of its snapshot.
  if (keyspace_.shared().records != RecordsState::kLoaded) {
    open_.reset();
    return false;
  }
  if (!open_) {
    if (ledger.state() != SizeLedger::State::kCounting) return false;
    std::optional<SizeLedger::Step> step;
    FrozenRows frozen = keyspace_.freeze([&](uint64_t) { step = ledger.begin_step(); });
    if (!step) return false;
    open_ = std::make_unique<OpenStep>(keyspace_.shared(), *step, std::move(frozen));
  }
  const Result<bool> stays_open = open_->advance(rows);
  if (!stays_open.ok() || !*stays_open) open_.reset();
  if (stays_open.ok()) return true;
  ledger.count_again();
  return stays_open;
}

}  // namespace syntropy
