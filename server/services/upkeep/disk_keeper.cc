#include "server/services/upkeep/disk_keeper.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <utility>

#include "server/services/health/info_fields.h"
#include "server/system/descriptor.h"
#include "server/system/logger.h"
#include "storage/keyspace/keyspace.h"

namespace syntropy {
namespace {

std::string ballast_path(const std::string& dir) { return dir + "/ballast"; }

// Nullopt: the file system doesn't say how large it is.
std::optional<DiskUse> use_of_volume(const std::string& dir) {
  struct statvfs volume {};
  if (::statvfs(dir.c_str(), &volume) != 0 || volume.f_blocks == 0) return std::nullopt;
  DiskUse use{.volume_bytes = uint64_t{volume.f_blocks} * volume.f_frsize,
              .free_bytes = uint64_t{volume.f_bavail} * volume.f_frsize};
  struct stat ballast {};
  if (::stat(ballast_path(dir).c_str(), &ballast) == 0)
    use.ballast_bytes = static_cast<uint64_t>(ballast.st_size);
  return use;
}

bool set_ballast(const std::string& path, off_t bytes) {
  if (bytes == 0) return ::unlink(path.c_str()) == 0;
  const Descriptor file(::open(path.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0600));
  struct stat before {};
  if (file.get() < 0 || ::fstat(file.get(), &before) != 0) return false;
  if (bytes <= before.st_size) return ::ftruncate(file.get(), bytes) == 0;
  return ::fallocate(file.get(), 0, 0, bytes) == 0;
}

// Of the table files that have another name, as in a snapshot.
uint64_t shared_table_bytes(const std::string& dir) {
  uint64_t bytes = 0;
  std::error_code error;
  for (std::filesystem::directory_iterator entry(dir, error), end; !error && entry != end;
       entry.increment(error)) {
    struct stat file {};
    if (entry->path().extension() != ".sst" || ::stat(entry->path().c_str(), &file) != 0) continue;
    if (file.st_nlink > 1) bytes += static_cast<uint64_t>(file.st_size);
  }
  return bytes;
}

}  // namespace

uint64_t DiskKeeper::prepare_start(const StorageConfig& config) {
  const uint64_t buffer_bytes = config.memory().write_buffer;
  const std::optional<DiskUse> use = use_of_volume(config.dir);
  if (!use) return buffer_bytes;
  if (use->free_bytes < use->ballast_bytes) (void)set_ballast(ballast_path(config.dir), 0);
  if (config.write_buffer_size || config.disk_reserve == 0U) return buffer_bytes;
  return std::min(buffer_bytes, DiskReserve::max_write_buffer_bytes(use->volume_bytes));
}

DiskKeeper::DiskKeeper(Keyspace& keyspace, DiskReserve& reserve, std::string dir,
                       uint64_t write_buffer_bytes)
    : keyspace_(keyspace),
      reserve_(reserve),
      dir_(std::move(dir)),
      write_buffer_bytes_(write_buffer_bytes) {}

uint64_t DiskKeeper::now_ms() const { return keyspace_.clock().monotonic_us() / 1000; }

bool DiskKeeper::measure(const StorageConfig& config) {
  constexpr uint64_t kRoomyIntervalMs = 1000;  // the engine's figures cost a walk over its files
  std::optional<DiskUse> use = use_of_volume(dir_);
  if (!use) return false;
  const bool was_rewriting = is_rewriting_;
  if (reserve_.is_near() || !store_read_ms_ || now_ms() - *store_read_ms_ >= kRoomyIntervalMs) {
    store_read_ms_ = now_ms();
    const EngineStats stats = keyspace_.engine().stats();
    const InfoFields more(stats.more.begin(), stats.more.end());
    const auto figure = [&](const char* name) {
      return static_cast<uint64_t>(field_number(more, name));
    };
    stored_bytes_ = stats.disk_bytes + stats.memtable_bytes + figure("dirty_chained_bytes");
    is_rewriting_ = figure("write_back_in_progress") + figure("rocksdb_running_compactions") != 0;
    logged_bytes_ = figure("log_written_bytes");
  }
  use->stored_bytes = stored_bytes_;
  // The files that a rewrite has replaced are freed a moment after its end.
  use->is_rewriting = is_rewriting_ || was_rewriting;
  const DiskReserve::Options options{config.disk_reserve,
                                     std::max(config.target_file_size, write_buffer_bytes_)};
  reserve_.measure(*use, options);
  if (const bool is_full = reserve_.is_full(); std::exchange(was_full_, is_full) != is_full) {
    logger().warn(
        "the disk of {} {}: {} MiB are free, and the reserve is {} MiB", dir_,
        is_full ? "is nearly full, so writes that add data are refused" : "has room again",
        (use->free_bytes + use->ballast_bytes) >> 20, reserve_.reserve_bytes() >> 20);
  }
  const std::lock_guard lock(mutex_);
  last_ = {*use, options};
  const uint64_t wanted = wanted_ballast_bytes();
  return wanted < use->ballast_bytes ||
         (wanted > use->ballast_bytes && now_ms() >= ballast_retry_at_ms_);
}

DiskKeeper::Measured DiskKeeper::last_measured() {
  const std::lock_guard lock(mutex_);
  return last_;
}

uint64_t DiskKeeper::wanted_ballast_bytes() const {
  return std::min(reserve_.ballast_bytes(), lends_ballast_ ? reserve_.start_bytes() : UINT64_MAX);
}

void DiskKeeper::resize_ballast() {
  constexpr uint64_t kRetryMs = 10'000;
  if (!set_ballast(ballast_path(dir_), static_cast<off_t>(wanted_ballast_bytes())))
    ballast_retry_at_ms_ = now_ms() + kRetryMs;
}

DiskKeeper::Progress DiskKeeper::progress() const {
  Progress progress{.logged_bytes = logged_bytes_};
  for (uint32_t db = 0; db < keyspace_.databases(); ++db)
    progress.keys += keyspace_.key_count(static_cast<uint16_t>(db));
  return progress;
}

bool DiskKeeper::wants_compaction(const Progress& progress) {
  constexpr uint64_t kManyLoggedBytes = uint64_t{64} << 10;
  constexpr uint64_t kMaxPauseMs = 10'000;
  constexpr uint64_t kMinIdlePauseMs = 3000;
  constexpr uint64_t kIdlePauseShare = 20;
  max_keys_ = std::max(max_keys_, progress.keys);
  if (std::exchange(last_keys_, progress.keys) != progress.keys) keys_changed_ms_ = now_ms();
  if (!reserve_.is_low()) return false;
  const Measured last = last_measured();

  // A compaction that runs out of space fails the writes beside it. Keys count as equally large.
  const double live_share =
      static_cast<double>(progress.keys) / static_cast<double>(std::max<uint64_t>(max_keys_, 1));
  const auto live_bytes =
      static_cast<uint64_t>(live_share * static_cast<double>(last.use.stored_bytes));
  const bool fits = DiskReserve::compaction_bytes(live_bytes, last.options) <= last.use.free_bytes;
  const bool has_lost_keys = progress.keys < max_keys_;
  const uint64_t logged_bytes = progress.logged_bytes - compacted_.logged_bytes;
  if (logged_bytes != 0) idle_compactions_ = 0;

  // Without a clear sign, a trimmed value or a closed snapshot may still have left dead rows.
  const bool has_fewer_keys = has_failed_ ? progress.keys < compacted_.keys : has_lost_keys;
  const bool is_promising = fits && (has_fewer_keys || logged_bytes >= kManyLoggedBytes);
  const uint64_t idle_pause_ms = std::max(kMinIdlePauseMs, kIdlePauseShare * compaction_ms_)
                                 << std::min(idle_compactions_, 10U);
  const uint64_t pause_ms = is_promising ? std::min(compaction_ms_, kMaxPauseMs) : idle_pause_ms;
  // The keys that are gone may have been the large ones. That is tried once deleting has paused.
  const bool may_fit = fits || (has_lost_keys && now_ms() - keys_changed_ms_ >= kMinIdlePauseMs);
  return may_fit && now_ms() - compacted_ms_ >= pause_ms && !is_held_by_snapshots();
}

// A compaction copies the rows of such files, and frees none of them.
bool DiskKeeper::is_held_by_snapshots() {
  const auto shared_bytes = static_cast<int64_t>(shared_table_bytes(dir_));
  const bool is_held = shared_bytes > std::max<int64_t>(reserve_.room_bytes(), 0);
  if (is_held && !has_named_snapshots_) {
    logger().warn(
        "snapshots share {} MiB of table files with the store, so deleted keys keep their "
        "space: move or remove the folders in {}/snapshots",
        shared_bytes >> 20, dir_);
  }
  has_named_snapshots_ = is_held;
  return is_held;
}

Status DiskKeeper::compact(const Progress& progress, std::atomic<bool>* cancelled) {
  const uint64_t began_ms = now_ms();
  const Measured last = last_measured();
  lends_ballast_ =
      DiskReserve::compaction_bytes(last.use.stored_bytes, last.options) > last.use.free_bytes;
  if (lends_ballast_ && last.use.ballast_bytes != 0) resize_ballast();
  Status compacted = keyspace_.engine().compact({}, {}, cancelled);
  lends_ballast_ = false;
  has_failed_ = !compacted.ok();
  compacted_ = progress;
  // After a failure the dead rows are still there.
  if (compacted.ok()) max_keys_ = progress.keys;
  compacted_ms_ = now_ms();
  compaction_ms_ = compacted_ms_ - began_ms;
  ++idle_compactions_;
  return compacted;
}

}  // namespace syntropy
