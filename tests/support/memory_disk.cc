#include "tests/support/memory_disk.h"

#include <algorithm>
#include <cassert>
#include <utility>
#include <vector>

#include "storage/engine/wal/log_format.h"

namespace syntropy::testing {
namespace {

constexpr uint64_t kLineageSalt = 0x6c696e65616765;

// Answers get() with what the tables would have after the loss of power.
class DurableTables final : public MemoryEngine {
 public:
  explicit DurableTables(const MemoryEngine& tables) : tables_(tables) {}

  Status get(std::string_view key, ReadTier /*tier*/, std::string* value) override {
    return tables_.get_durable(key, value);
  }

 private:
  const MemoryEngine& tables_;
};

// 0: the tables hold no part of a write-back.
uint64_t segment_in_write_back(MemoryEngine& tables) {
  std::string record;
  (void)tables.get(checkpoint_record_key(), ReadTier::kDisk, &record);
  const LogCheckpoint checkpoint = decode_checkpoint(record).value_or(LogCheckpoint());
  return checkpoint.begun_offset > checkpoint.offset ? checkpoint.first_file : 0;
}

}  // namespace

MemoryDisk::MemoryDisk(uint64_t seed, const PurgeFilter* purge)
    : MemoryDisk(seed, purge, {.buffer_bytes = uint64_t{4096} << SeededRandom(seed).below(4)}) {}

MemoryDisk::MemoryDisk(uint64_t seed, const PurgeFilter* purge, LoggedEngineOptions options)
    : random_(seed),
      lineages_(seed ^ kLineageSalt),
      guard_(purge != nullptr ? std::make_shared<PurgeGuard>(*purge) : nullptr),
      options_(std::move(options)),
      tables_(std::make_shared<MemoryEngine>(guard_.get())) {
  random_.next();  // the other constructor has used the first number
  options_.background = false;
  options_.purge = guard_;
  const Status opened = open();
  assert(opened.ok());
}

uint64_t MemoryDisk::figure(std::string_view wanted) const {
  for (const auto& [name, value] : engine_->stats().more) {
    if (name == wanted) return std::stoull(value);
  }
  return 0;
}

Status MemoryDisk::open() {
  if (is_running_) return {};
  log_->mend();
  tables_->mend();
  engine_.reset();
  options_.lineage = LineageId::random(lineages_);
  Result<std::unique_ptr<LoggedEngine>> opened = LoggedEngine::open(tables_, log_, options_);
  if (!opened.ok()) {
    open_read_only();
    return opened.status();
  }
  engine_ = *std::move(opened);
  is_running_ = true;
  return {};
}

void MemoryDisk::open_read_only() {
  is_running_ = false;
  Result<std::unique_ptr<LoggedEngine>> opened = LoggedEngine::open_read_only(tables_, log_);
  if (opened.ok()) engine_ = *std::move(opened);
}

void MemoryDisk::plan_end_after(std::optional<uint64_t> changes) {
  std::function<void()> counter;
  if (changes) counter = [this] { count_change(); };
  log_->before_each_change(counter);
  // Syncs that lie need the tables' hook for themselves.
  assert(!changes || !syncs_lie_);
  if (!syncs_lie_) tables_->before_each_change(counter);
  changes_left_ = changes.value_or(0);
  image_.reset();
}

void MemoryDisk::count_change() {
  if (image_ != nullptr || changes_left_-- != 0) return;
  image_ = std::make_unique<Image>();
  image_->log.assign(*log_);
  image_->tables = random_.one_in(2) ? tables_->records() : tables_->durable_records();
}

void MemoryDisk::kill() {
  if (!is_running_ && image_ == nullptr) return;
  engine_.reset();
  tables_->mend();
  if (image_ != nullptr) {
    log_->assign(image_->log);
    tables_->assign(std::move(image_->tables));
  }
  plan_end_after(std::nullopt);
  // RocksDB flushes a full memtable by itself, also in the middle of a write-back.
  if (random_.one_in(2)) (void)tables_->sync();
  tables_->lose_unsynced();
  open_read_only();
}

void MemoryDisk::lose_power() {
  // A part of a commit that survived would say how far the log was synced.
  if (syncs_lie_) return lose_all_unsynced();
  kill();
  engine_.reset();
  log_->lose_unsynced(random_);
  open_read_only();
}

void MemoryDisk::lose_all_unsynced() {
  engine_.reset();
  tables_->mend();
  tables_->lose_unsynced();
  log_->lose_all_unsynced();
  open_read_only();
}

bool MemoryDisk::damage_log(LogDamage damage) {
  constexpr size_t kLastBytes = 150;  // about one commit
  assert(!is_running_);
  std::vector<uint64_t> segments = *log_->list();
  std::erase_if(segments, [this](uint64_t segment) { return log_->bytes(segment).empty(); });
  if (segments.empty()) return false;
  const bool is_anywhere = damage == LogDamage::kFlippedBit;
  uint64_t segment = is_anywhere ? segments[random_.below(segments.size())] : segments.back();
  // The segment of an unfinished write-back is the worst place for damage, and only one among many.
  const uint64_t worst = segment_in_write_back(*tables_);
  if (damage != LogDamage::kCut && std::ranges::contains(segments, worst) && !random_.one_in(4))
    segment = worst;
  std::string& bytes = log_->bytes(segment);
  const bool is_far = is_anywhere || (damage == LogDamage::kCut && random_.one_in(2));
  const size_t at =
      bytes.size() - 1 - random_.below(is_far ? bytes.size() : std::min(bytes.size(), kLastBytes));
  engine_.reset();
  if (damage == LogDamage::kCut) {
    log_->cut(segment, at);
  } else {
    bytes[at] = static_cast<char>(bytes[at] ^ 1 << random_.below(8));
  }
  durable_.reset();
  open_read_only();
  return true;
}

void MemoryDisk::mend() {
  log_->mend();
  tables_->mend();
  (void)engine_->recover();
}

void MemoryDisk::let_syncs_lie() {
  syncs_lie_ = true;
  log_->let_syncs_lie();
  tables_->before_each_change([this] { log_->sync_all(); });
}

void MemoryDisk::maybe_fail_tables(const Status& error) {
  const uint64_t draw = random_.below(6);
  if (draw == 0) tables_->fail_next_write(error);
  if (draw == 1) tables_->fail_next_store(error);
  if (draw == 2) tables_->fail_next_sync(error);
}

Status MemoryDisk::replay_synced_log() {
  const uint64_t syncs = log_->syncs() + tables_->syncs();
  if (durable_ != nullptr && durable_syncs_ == syncs) return {};
  Result<std::unique_ptr<LoggedEngine>> replayed =
      LoggedEngine::open_read_only(std::make_shared<DurableTables>(*tables_), log_->synced_copy());
  if (!replayed.ok()) return replayed.status();
  if (!(*replayed)->survey().damage.ok()) return (*replayed)->survey().damage;
  durable_ = *std::move(replayed);
  durable_syncs_ = syncs;
  return {};
}

Status MemoryDisk::get_durable(std::string_view key, std::string* value) {
  const Status replayed = replay_synced_log();
  return replayed.ok() ? durable_->get(key, ReadTier::kDisk, value) : replayed;
}

Result<LogPosition> MemoryDisk::durable_position() {
  if (Status replayed = replay_synced_log(); !replayed.ok()) return replayed;
  return durable_->log()->position();
}

std::unique_ptr<MemoryDisk> MemoryDisk::copy(const PurgeFilter* purge) {
  auto copy = std::make_unique<MemoryDisk>(random_.next(), purge, options_);
  copy->engine_.reset();
  copy->tables_->assign(tables_->records());
  copy->log_->assign(*log_);
  copy->log_->sync_all();
  MemoryOwnFile::Content& own = copy->log_->own_file().content();
  own.synced = own.bytes ? own.bytes->size() : 0;
  copy->open_read_only();
  return copy;
}

}  // namespace syntropy::testing
