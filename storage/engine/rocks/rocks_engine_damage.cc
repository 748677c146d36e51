// RocksEngine and files that cannot be read in places: see storage/engine/rocks/rocks_damage.h.
//
// A compaction that fails is begun again by RocksDB a second later, writes what it got to before,
// and fails again. So compactions pause, longer each time; and writes aren't held up meanwhile by
// the files that pile up.
#include <algorithm>
#include <climits>
#include <memory>
#include <string>

#include "storage/engine/rocks/rocks_engine_impl.h"
#include "storage/engine/rocks/rocks_names.h"
#include "storage/engine/rocks/rocks_setup.h"
#include "storage/engine/rocks/rocks_versions.h"
#include "storage/row/local_keys.h"

namespace syntropy {
namespace {

constexpr uint64_t kFirstPauseMs = 10'000;
constexpr uint64_t kLongestPauseMs = 3'600'000;

}  // namespace

void RocksWatch::OnTableFileDeleted(const rocksdb::TableFileDeletionInfo& file) {
  if (file.status.ok()) damage_->forget(table_number_of_path(file.file_path));
}

// By an iterator: RocksDB 7.8 looks up the key in the hash index of a block, even of one without
// entries, which has none. What it reads must not get into the block cache, where others would find
// it.
Status RocksEngine::get_around_damage(std::string_view key, std::string* value) {
  const std::string end = std::string(key) + '\0';
  const rocksdb::Slice upper(end);
  rocksdb::ReadOptions options = iteration_options();
  options.fill_cache = false;
  options.iterate_upper_bound = &upper;
  const std::unique_ptr<rocksdb::Iterator> at(db_->NewIterator(options));
  at->Seek(key);
  if (at->Valid()) {
    value->assign(at->value().data(), at->value().size());
    return {};
  }
  const rocksdb::Status status = at->status();
  if (status.IsCorruption()) parts_.damage->note(status.ToString());
  return from_rocks(status.ok() ? rocksdb::Status::NotFound() : status);
}

std::vector<DamagedFile> RocksEngine::damaged_files() const {
  if (!parts_.damage->any()) return {};
  std::vector<rocksdb::LiveFileMetaData> live;
  db_->GetLiveFilesMetaData(&live);
  std::vector<DamagedFile> found;
  for (const DamagedBlocks::File& damaged : parts_.damage->files()) {
    const auto file = std::find_if(live.begin(), live.end(), [&](const auto& one) {
      return table_number_of_path(one.name) == damaged.number;
    });
    if (file == live.end()) {
      parts_.damage->forget(damaged.number);
      continue;
    }
    found.push_back({db_->GetName() + file->name, damaged.error, file->smallestkey,
                     file->largestkey, damaged.blocks.size()});
  }
  return found;
}

Status RocksEngine::replace_damaged(const DamagedFile& file, std::atomic<bool>* cancelled) {
  Status written = sync();
  if (!written.ok()) return written;
  if (!parts_.damage->let_go(table_number_of_path(file.path), file.places)) {
    return Status::unavailable("more of " + file.path + " is damaged than was known");
  }
  written = compact(file.first_key, file.last_key, cancelled);
  if (!written.ok()) return written;
  for (const DamagedFile& left : damaged_files()) {
    if (left.path == file.path) return Status::unavailable(file.path + " is still in use");
  }
  const std::lock_guard lock(tend_mutex_);
  replaced_paths_.push_back(file.path);
  return {};
}

// If a read of one row is the last to use a file, RocksDB leaves the file until its next flush or
// compaction. On a quiet node that may be never.
void RocksEngine::delete_replaced_files() {
  std::erase_if(replaced_paths_,
                [&](const std::string& path) { return !db_->GetEnv()->FileExists(path).ok(); });
  if (replaced_paths_.empty() || degraded()) return;
  delete_obsolete_files(*db_).PermitUncheckedError();  // it is tried again
}

void RocksEngine::tend(uint64_t now_ms) {
  const std::lock_guard lock(tend_mutex_);
  wake_checkpoint(now_ms);
  delete_replaced_files();
  parts_.block_cache->tables()->tend();
  const uint64_t failed = parts_.watch->damaged_compactions();
  if (failed != damaged_compactions_) {
    damaged_compactions_ = failed;
    pause_ms_ = std::clamp(2 * pause_ms_, kFirstPauseMs, kLongestPauseMs);
    next_compaction_ms_ = now_ms + pause_ms_;
    set_compaction(Compaction::kPaused);
  } else if (compaction_ == Compaction::kPaused &&
             (now_ms >= next_compaction_ms_ || !parts_.damage->any())) {
    set_compaction(Compaction::kCatchesUp);
  } else if (compaction_ == Compaction::kCatchesUp && !parts_.damage->any()) {
    const uint64_t files = files_at_level(0);
    if (files > static_cast<uint64_t>(usual_.level0_file_num_compaction_trigger)) return;
    set_compaction(Compaction::kUsual);
    pause_ms_ = 0;
  }
}

// RocksDB 7.8 can forget to wake a checkpoint that waits until no file is being deleted. The end of
// a flush wakes it, and there is one if something was written.
void RocksEngine::wake_checkpoint(uint64_t now_ms) {
  constexpr uint64_t kPatienceMs = 10'000;
  if (checkpoints_.load() == 0 || degraded()) {
    checkpoint_woken_ms_ = 0;
  } else if (checkpoint_woken_ms_ == 0) {
    checkpoint_woken_ms_ = now_ms;
  } else if (now_ms - checkpoint_woken_ms_ >= kPatienceMs) {
    checkpoint_woken_ms_ = now_ms;
    const std::string key = meta_key("format");
    std::string same;
    rocksdb::FlushOptions later;
    later.wait = false;
    later.allow_write_stall = true;
    rocksdb::Status woken = db_->Get(read_options_, key, &same);
    if (woken.ok()) woken = db_->Put(write_options_, key, same);
    if (woken.ok()) woken = db_->Flush(later);
    woken.PermitUncheckedError();  // it is tried again
  }
}

void RocksEngine::set_compaction(Compaction compaction) {
  const bool holds_up = compaction == Compaction::kUsual;
  const auto files = [&](int trigger) { return std::to_string(holds_up ? trigger : INT_MAX); };
  const auto bytes = [&](uint64_t limit) { return std::to_string(holds_up ? limit : 0); };
  const rocksdb::Status set = db_->SetOptions({
      {"disable_auto_compactions", compaction == Compaction::kPaused ? "true" : "false"},
      {"level0_slowdown_writes_trigger", files(usual_.level0_slowdown_writes_trigger)},
      {"level0_stop_writes_trigger", files(usual_.level0_stop_writes_trigger)},
      {"soft_pending_compaction_bytes_limit", bytes(usual_.soft_pending_compaction_bytes_limit)},
      {"hard_pending_compaction_bytes_limit", bytes(usual_.hard_pending_compaction_bytes_limit)},
  });
  if (set.ok()) compaction_ = compaction;
}

}  // namespace syntropy
