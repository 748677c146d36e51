#include "storage/keyspace/size_ledger.h"

#include <algorithm>
#include <cassert>

namespace syntropy {
namespace {

// The bytes of so many parts of the average size.
int64_t share_of(const PartSizes& sizes, int64_t parts) {
  constexpr int64_t kUnknownPartBytes = 64;
  if (parts <= 0) return 0;
  if (sizes.parts <= 0 || sizes.bytes <= 0) return parts * kUnknownPartBytes;
  return static_cast<int64_t>(static_cast<double>(sizes.bytes) *
                              (static_cast<double>(parts) / static_cast<double>(sizes.parts)));
}

uint64_t not_negative(int64_t number) {
  return static_cast<uint64_t>(std::max<int64_t>(number, 0));
}

}  // namespace

void SizeLedger::set_wanted(bool wanted) {
  const std::lock_guard lock(mutex_);
  if (wanted != (state_ != State::kOff)) reset(wanted ? State::kCounting : State::kOff);
}

void SizeLedger::count_again() {
  const std::lock_guard lock(mutex_);
  if (state_ != State::kOff) reset(State::kCounting);
}

void SizeLedger::reset(State state) {
  state_ = state;
  databases_.clear();
  bytes_ = 0;
  keys_ = {};
  expiring_ = {};
  values_ = 0;
  step_ = {.id = step_.id + 1};
  waiting_ = {};
  publish();
}

void SizeLedger::publish() {
  total_bytes_ = not_negative(bytes_);
  total_keys_ = not_negative(keys_.keys());
  total_expiring_ = not_negative(expiring_.keys());
}

void SizeLedger::apply(const SizeChanges& changes) {
  if (changes.unknown) return count_again();
  const std::lock_guard lock(mutex_);
  for (const uint16_t db : changes.flushed) flush(db);
  const auto take = [this](const auto& from, auto& waiting) {
    for (const auto& change : from) {
      if (change.place.slot < step_.first_slot) {
        book(change);
      } else if (change.place.slot < step_.end_slot) {
        waiting.push_back(change);
      }
    }
  };
  take(changes.keys, waiting_.keys);
  take(changes.values, waiting_.values);
  publish();
}

void SizeLedger::flush(uint16_t db) {
  const auto is_flushed = [db](const auto& change) { return change.place.db == db; };
  std::erase_if(waiting_.keys, is_flushed);
  std::erase_if(waiting_.values, is_flushed);
  flushed_in_step_.insert(db);
  const auto gone = databases_.extract(db);
  if (gone.empty()) return;
  bytes_ -= gone.mapped().bytes;
  values_ -= gone.mapped().values.size();
  keys_.remove_database(db);
  expiring_.remove_database(db);
}

void SizeLedger::add_bytes(Database& database, int64_t bytes) {
  database.bytes += bytes;
  bytes_ += bytes;
}

void SizeLedger::book(const SizeChanges::Key& change) {
  add_bytes(databases_[change.place.db], change.bytes);
  keys_.add(change.place, change.keys);
  expiring_.add(change.place, change.expiring);
}

void SizeLedger::book(const SizeChanges::Value& change) {
  const PartSizes before = withdraw(change);
  const PartSizes unnamed{before.parts - change.removed.parts, before.bytes - change.removed.bytes};
  deposit(change, {change.parts,
                   share_of(unnamed, change.parts - change.added.parts) + change.added.bytes});
}

PartSizes SizeLedger::withdraw(const SizeChanges::Value& value) {
  Database& database = databases_[value.place.db];
  PartSizes sizes;
  if (const auto own = database.values.extract(value.id); !own.empty()) {
    --values_;
    sizes = own.mapped().sizes;
    if (own.mapped().counted) add_bytes(database, -sizes.bytes);
  }
  PartSizes& others = database.others;
  const int64_t parts = std::min(value.parts_before - sizes.parts, others.parts);
  if (parts <= 0 || !value.counted_before) return sizes;
  const int64_t bytes = share_of(others, parts);
  others = {others.parts - parts, others.bytes - bytes};
  add_bytes(database, -bytes);
  return {sizes.parts + parts, sizes.bytes + bytes};
}

void SizeLedger::deposit(const SizeChanges::Value& value, PartSizes sizes) {
  if (sizes.parts == 0) return;
  Database& database = databases_[value.place.db];
  PartSizes* sum = &database.others;
  if (values_ < most_values_ || database.values.contains(value.id)) {
    const auto [own, is_new] = database.values.try_emplace(value.id, ValueSize{{}, value.counted});
    values_ += is_new;
    sum = &own->second.sizes;
  } else if (!value.counted) {
    return;
  }
  *sum = {sum->parts + sizes.parts, sum->bytes + sizes.bytes};
  if (value.counted) add_bytes(database, sizes.bytes);
}

uint64_t SizeLedger::bytes_of_value(uint16_t db, uint64_t id, int64_t parts) const {
  const std::lock_guard lock(mutex_);
  const auto database = databases_.find(db);
  if (database == databases_.end()) return 0;
  const auto own = database->second.values.find(id);
  const bool has_own = own != database->second.values.end();
  return not_negative(share_of(has_own ? own->second.sizes : database->second.others, parts));
}

std::vector<KeySampler::Draw> SizeLedger::draw(size_t count, bool expiring, const Slots& slots,
                                               Random& random) const {
  const std::lock_guard lock(mutex_);
  return (expiring ? expiring_ : keys_).draw(count, slots, random);
}

std::optional<SizeLedger::Step> SizeLedger::begin_step() {
  constexpr uint16_t kSlotsPerStep = 64;
  static_assert(kSlotCount % kSlotsPerStep == 0);
  const std::lock_guard lock(mutex_);
  if (state_ != State::kCounting) return std::nullopt;
  assert(step_.first_slot == step_.end_slot);
  step_.end_slot += kSlotsPerStep;
  flushed_in_step_.clear();
  return step_;
}

bool SizeLedger::add_found(const Step& step, const SizeChanges& found, bool ends_step) {
  const std::lock_guard lock(mutex_);
  if (step.id != step_.id) return false;
  for (const SizeChanges::Key& key : found.keys) {
    if (!flushed_in_step_.contains(key.place.db)) book(key);
  }
  for (const SizeChanges::Value& value : found.values) {
    if (!flushed_in_step_.contains(value.place.db)) deposit(value, value.added);
  }
  if (ends_step) {
    for (const SizeChanges::Key& key : waiting_.keys) book(key);
    for (const SizeChanges::Value& value : waiting_.values) book(value);
    waiting_ = {};
    step_ = {step.id + 1, step.end_slot, step.end_slot};
  }
  publish();
  if (step_.first_slot == kSlotCount) state_ = State::kComplete;
  return true;
}

}  // namespace syntropy
