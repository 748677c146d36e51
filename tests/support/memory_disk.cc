#include "tests/support/memory_disk.h"

#include <xxhash.h>

#include <algorithm>
#include <cassert>
#include <utility>
#include <vector>

#include "storage/engine/wal/patch_chain.h"

namespace syntropy::testing {

MemoryDisk::MemoryDisk(uint64_t seed, const PurgeFilter* purge)
    : random_(seed),
      purge_(purge),
      guard_(purge != nullptr ? std::make_shared<PurgeGuard>(*purge) : nullptr),
      options_{
          .buffer_bytes = uint64_t{4096} << random_.below(4), .background = false, .purge = guard_},
      tables_(std::make_shared<MemoryEngine>(guard_.get())) {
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
  engine_ = *LoggedEngine::open_read_only(tables_, log_);
}

void MemoryDisk::kill() {
  if (!is_running_) return;
  engine_.reset();
  tables_->mend();
  // RocksDB flushes a full memtable by itself, also in the middle of a write-back.
  if (random_.one_in(2)) (void)tables_->sync();
  tables_->lose_unsynced();
  open_read_only();
}

void MemoryDisk::lose_power() {
  kill();
  engine_.reset();
  log_->lose_unsynced(random_);
  open_read_only();
}

bool MemoryDisk::damage_log(LogDamage damage) {
  constexpr size_t kLastBytes = 150;  // about one commit
  assert(!is_running_);
  std::vector<uint64_t> segments = *log_->list();
  std::erase_if(segments, [this](uint64_t segment) { return log_->bytes(segment).empty(); });
  if (segments.empty()) return false;
  const bool is_anywhere = damage == LogDamage::kFlippedBit;
  const uint64_t segment = is_anywhere ? segments[random_.below(segments.size())] : segments.back();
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

void MemoryDisk::maybe_fail_tables(const Status& error) {
  const uint64_t draw = random_.below(6);
  if (draw == 0) tables_->fail_next_write(error);
  if (draw == 1) tables_->fail_next_store(error);
  if (draw == 2) tables_->fail_next_sync(error);
}

Status MemoryDisk::get_durable(std::string_view key, std::string* value) {
  const uint64_t syncs = log_->syncs() + tables_->syncs();
  if (durable_ == nullptr || durable_syncs_ != syncs) {
    std::string checkpoint;
    if (Status read = tables_->get_durable(checkpoint_record_key(), &checkpoint); !read.ok()) {
      return read;
    }
    const Result<ReplayedLog> replayed =
        replay_log(*log_->synced_copy(), *decode_checkpoint(checkpoint), ReplayScope::kPrefix);
    if (!replayed.ok()) return replayed.status();
    if (!replayed->survey.damage.ok()) return replayed->survey.damage;
    durable_ = replayed->table;
    durable_syncs_ = syncs;
  }
  const DirtyEntry* const entry = durable_->find(XXH3_64bits(key.data(), key.size()), key);
  if (entry == nullptr) return tables_->get_durable(key, value);
  if (entry->newest.is_chain != 0) {
    Status read = tables_->get_durable(key, value);
    if (read.ok()) apply_chain(entry->newest.row->value(), value);
    return read;
  }
  if (!entry->newest.row) return Status::not_found("no such key");
  value->assign(entry->newest.row->value());
  return {};
}

std::unique_ptr<MemoryDisk> MemoryDisk::copy() {
  auto copy = std::make_unique<MemoryDisk>(random_.next(), purge_);
  const std::unique_ptr<EngineBatch> batch = copy->tables().new_batch();
  const std::unique_ptr<EngineIterator> at = engine_->iterate({}, {}, nullptr);
  for (at->seek({}); at->valid(); at->next()) {
    if (at->key() != checkpoint_record_key()) batch->put(at->key(), at->value());
  }
  (void)copy->tables().write(*batch);
  (void)copy->tables().sync();
  return copy;
}

}  // namespace syntropy::testing
