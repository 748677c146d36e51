#include "storage/engine/rocks/rocks_open.h"

#include <sys/resource.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "storage/base/coding.h"
#include "storage/base/random.h"
#include "storage/base/shell_quote.h"
#include "storage/engine/logged/logged_engine.h"
#include "storage/engine/rocks/deferred_deletion.h"
#include "storage/engine/rocks/migrate/old_format.h"
#include "storage/engine/rocks/page_cache_reads.h"
#include "storage/engine/rocks/private_file_system.h"
#include "storage/engine/rocks/rocks_engine.h"
#include "storage/engine/rocks/rocks_engine_impl.h"
#include "storage/engine/rocks/rocks_file_system.h"
#include "storage/engine/rocks/rocks_names.h"
#include "storage/engine/rocks/rocks_segment_files.h"
#include "storage/engine/rocks/rocks_setup.h"
#include "storage/engine/rocks/rocks_versions.h"
#include "storage/engine/rocks/salvage_mark.h"
#include "storage/engine/rocks/migrate/wal_audit.h"
#include "storage/row/local_keys.h"

namespace syntropy {
namespace {

std::string advice(const std::string& dir) {
  return "Restore the directory from a snapshot, or keep what is left; a node that has replicas "
         "recovers the lost data from them. To keep what is left, run: syntropy salvage " +
         shell_quote_path(dir);
}

// As explain_open(), with what can be done.
Status refuse_open(const rocksdb::Status& status, const std::string& dir) {
  const Status why = explain_open(status, dir);
  if (!why.is(StatusCode::kCorruption)) return why;
  return Status::corruption(std::string(why.message()) + ". " + advice(dir));
}

}  // namespace

Status explain_open(const rocksdb::Status& status, const std::string& dir) {
  const std::string text = status.ToString();
  const bool damage = status.IsCorruption() || status.IsPathNotFound() || status.IsNotFound();
  if (!damage) return {from_rocks(status).code(), "cannot open " + dir + ": " + text};
  const std::string name = find_store_file(text);
  const std::string file = name.empty() ? "a file of " + dir : dir + "/" + name;
  if (!name.empty() && !store_disk().FileExists(file).ok()) {
    return Status::corruption(file + " is missing");
  }
  return Status::corruption(file + " is damaged or missing (" + text + ")");
}

Status judge_format(rocksdb::DB& db, const std::string& dir) {
  std::string value;
  const rocksdb::Status status = db.Get(rocksdb::ReadOptions(), meta_key("format"), &value);
  if (status.ok()) {
    ByteReader reader(value);
    uint32_t format = 0;
    if (!reader.read_fixed32_le(&format) || !reader.at_end()) {
      return Status::corruption("the format number of the store in " + dir + " is ill-formed");
    }
    if (format > kStoreFormat) {
      return Status::invalid_argument("the store in " + dir + " has format " +
                                      std::to_string(format) + ", and this version reads up to " +
                                      std::to_string(kStoreFormat) +
                                      ": it was written by a newer version; start that one");
    }
    return {};
  }
  if (!status.IsNotFound()) return from_rocks(status);

  const std::unique_ptr<rocksdb::Iterator> any(db.NewIterator(iteration_options()));
  any->SeekToFirst();
  if (any->Valid()) {
    return Status::invalid_argument(dir + " holds a RocksDB database that is not Syntropy's");
  }
  if (!any->status().ok()) return from_rocks(any->status());
  return Status::not_found("the store is empty");
}

Status explain_lock(const rocksdb::Status& status, const std::string& dir) {
  const std::string text = status.ToString();
  // There are no descriptors left, or the file may not be written to.
  if (text.find("open a file for lock") != std::string::npos) {
    return {from_rocks(status).code(), "cannot lock the data directory " + dir + ": " + text};
  }
  return Status::unavailable("the data directory " + dir + " is in use by another process (" +
                             text + ")");
}

namespace {

// Opens RocksDB, after judging what an older version has left in its log.
class Opening {
 public:
  Opening(const RocksOptions& options, rocksdb::Options rocks)
      : ours_(options), rocks_(std::move(rocks)) {}

  Result<std::unique_ptr<rocksdb::DB>> open() {
    const bool exists = rocks_.env->FileExists(ours_.dir + "/CURRENT").ok();
    if (exists && ours_.wal_recovery == WalRecovery::kStrict && has_logged_bytes()) {
      const Status judged = judge_log();
      if (!judged.ok()) return judged;
    }
    rocks_.wal_recovery_mode = rocksdb::WALRecoveryMode::kPointInTimeRecovery;
    std::unique_ptr<rocksdb::DB> db;
    const rocksdb::Status status = open_database(rocks_, ours_.dir, &db);
    if (!status.ok()) return refuse_open(status, ours_.dir);
    return db;
  }

  bool dropped_tail() const { return survey_.damaged; }

 private:
  bool has_logged_bytes() const {
    const Result<std::vector<std::string>> logs = list_logs(*rocks_.env, ours_.dir, 0);
    return !logs.ok() || std::any_of(logs->begin(), logs->end(), [&](const std::string& log) {
      uint64_t bytes = 0;
      return !rocks_.env->GetFileSize(log, &bytes).ok() || bytes != 0;
    });
  }

  // Refuses a log that has lost what was durable.
  Status judge_log() {
    LogNumberFilter numbers;
    rocksdb::Options reading = rocks_;
    reading.wal_filter = &numbers;
    reading.listeners.clear();
    reading.max_open_files = 64;  // it doesn't read tables, so it needn't open them all
    std::unique_ptr<rocksdb::DB> db;
    const rocksdb::Status status = open_database_read_only(reading, ours_.dir, &db);
    db.reset();
    if (!status.ok()) return refuse_open(status, ours_.dir);
    Result<std::vector<std::string>> logs = list_logs(*rocks_.env, ours_.dir, numbers.first_log());
    if (!logs.ok()) return logs.status();
    Result<WalSurvey> survey = survey_wal(*rocks_.env, *logs);
    if (!survey.ok()) return survey.status();
    survey_ = *std::move(survey);
    if (!survey_.lost_durable) return {};
    return Status::corruption(
        "the write-ahead log " + survey_.damaged_file +
        " is damaged: writes that had been synced cannot be read. Restore the directory from a "
        "snapshot, or start with --wal-recovery salvage to keep what was written before the damage "
        "and drop all that came after it");
  }

  const RocksOptions& ours_;
  rocksdb::Options rocks_;
  WalSurvey survey_;
};

// A running process keeps the lock, and its LOG must not be moved away under it.
Status check_lock(rocksdb::Env& env, const std::string& dir) {
  rocksdb::FileLock* lock = nullptr;
  const rocksdb::Status status = env.LockFile(dir + "/LOCK", &lock);
  return status.ok() ? from_rocks(env.UnlockFile(lock)) : explain_lock(status, dir);
}

// RocksDB takes a directory without CURRENT for a new one, and clears it of what it doesn't know.
Status check_current(rocksdb::Env& env, const std::string& dir) {
  if (env.FileExists(dir + "/CURRENT").ok()) return {};
  std::vector<std::string> names;
  const rocksdb::Status status = env.GetChildren(dir, &names);
  if (!status.ok()) return from_rocks(status);
  const std::string trace = find_trace_of_store(names);
  if (trace.empty()) return {};
  return Status::corruption(dir + "/CURRENT is missing, and " + trace +
                            " says that there was a store. " + advice(dir));
}

// The mark of a salvage.
enum class Mark { kRefused, kTaken };

// Makes the directory, checks what can be checked before RocksDB sees it, and opens its LOG.
Result<std::shared_ptr<rocksdb::Logger>> prepare_directory(const rocksdb::Options& rocks,
                                                           const std::string& dir, Mark mark) {
  const rocksdb::Status made = rocks.env->CreateDirIfMissing(dir);
  if (!made.ok()) {
    const Status ours = from_rocks(made);
    return Status(ours.code(), "cannot create the data directory " + dir + ": " + made.ToString());
  }
  Status status = check_lock(*rocks.env, dir);
  if (status.ok() && mark == Mark::kRefused) status = check_salvage_mark(*rocks.env, dir);
  if (status.ok()) status = check_current(*rocks.env, dir);
  if (!status.ok()) return status;
  std::shared_ptr<rocksdb::Logger> log;
  const rocksdb::Status logging = rocksdb::CreateLoggerFromOptions(dir, rocks, &log);
  if (!logging.ok()) {
    return Status(from_rocks(logging).code(),
                  "cannot write " + dir + "/LOG: " + logging.ToString());
  }
  return log;
}

// For DescriptorPool: 0 where the process may have many times as many as the store has tables, so
// that it needs no bound for as long as it runs.
size_t most_descriptors(const RocksOptions& options) {
  constexpr uint64_t kManyTimes = 8;
  constexpr uint64_t kManyTables = 4096;
  constexpr uint64_t kLeast = 64;
  if (options.max_open_files >= 0) return static_cast<size_t>(options.max_open_files);
  rlimit limit{};
  if (::getrlimit(RLIMIT_NOFILE, &limit) != 0) return 0;
  const uint64_t half = limit.rlim_cur / 2;
  const bool ample = half >= kManyTimes * count_table_files(options.dir) + kManyTables;
  return ample ? 0 : std::max(kLeast, half);
}

// The layers that the tables and the log share.
std::shared_ptr<rocksdb::FileSystem> store_layers(
    const RocksOptions& options, const std::shared_ptr<rocksdb::FileSystem>& file_system) {
  const size_t descriptors = most_descriptors(options);
  const size_t deleted_files = descriptors == 0 ? 64 : 4;
  std::shared_ptr<rocksdb::FileSystem> disk =
      std::make_shared<PageCacheReads>(file_system, descriptors);
  // The paths of another file system need not be those of this machine.
  if (file_system == rocksdb::FileSystem::Default())
    disk = std::make_shared<PrivateFileSystem>(disk);
  return std::make_shared<DeferredDeletion>(disk, deleted_files);
}

LogDamagePolicy damage_policy(const RocksOptions& options, Mark mark) {
  if (mark == Mark::kTaken) return LogDamagePolicy::kKeepAll;
  return options.wal_recovery == WalRecovery::kSalvage ? LogDamagePolicy::kKeepPrefix
                                                       : LogDamagePolicy::kRefuse;
}

Result<std::unique_ptr<Engine>> open_on(const RocksOptions& options, const PurgeFilter* purge,
                                        const std::shared_ptr<rocksdb::FileSystem>& file_system,
                                        Mark mark) {
  Status status = validate(options);
  if (!status.ok()) return status;
  RocksEngine::Parts parts;
  parts.block_cache = std::make_unique<RocksBlockCache>(options.block_cache_bytes);
  Result<rocksdb::Options> rocks = rocks_setup(options, parts.block_cache->cache());
  if (!rocks.ok()) return rocks.status();

  const std::shared_ptr<rocksdb::FileSystem> disk = store_layers(options, file_system);
  parts.files = std::make_shared<RecoverableFileSystem>(
      std::make_shared<ReadsAroundDamage>(
          std::make_shared<StoreFiles>(parts.block_cache->tables()->watch(disk)), parts.damage),
      options.dir);
  parts.env = rocksdb::NewCompositeEnv(parts.files);
  rocks->env = parts.env.get();
  Result<std::shared_ptr<rocksdb::Logger>> file = prepare_directory(*rocks, options.dir, mark);
  if (!file.ok()) return file.status();
  rocks->info_log = *std::move(file);
  parts.watch = std::make_shared<RocksWatch>(parts.damage);
  rocks->listeners = {parts.block_cache->tables(), parts.watch};
  rocks->wal_filter = parts.log_filter.get();
  const auto guard = purge != nullptr ? std::make_shared<PurgeGuard>(*purge) : nullptr;
  if (guard != nullptr) {
    parts.purge = std::make_unique<PurgeAdapter>(guard);
    rocks->compaction_filter = parts.purge.get();
  }

  // On a disk that is nearly full, a compaction would take the room that the replayed log needs.
  rocks->disable_auto_compactions = true;
  Opening opening(options, std::move(*rocks));
  Result<std::unique_ptr<rocksdb::DB>> db = opening.open();
  if (!db.ok()) return db.status();
  parts.dropped_tail = opening.dropped_tail();
  status = judge_format(**db, options.dir);
  if (!status.ok() && !status.is(StatusCode::kNotFound)) return status;
  auto tables = std::make_shared<RocksEngine>(std::move(parts), *std::move(db));
  status = raise_format(*tables);
  if (!status.ok()) return status;
  SeededRandom random(system_seed());
  Result<std::unique_ptr<LoggedEngine>> engine =
      LoggedEngine::open(tables, segment_files_in(options.dir, disk),
                         {.buffer_bytes = options.write_buffer_bytes,
                          .compresses = options.compression != "none",
                          .on_damage = damage_policy(options, mark),
                          .purge = guard,
                          .compaction_backlog = [tables] { return tables->compaction_backlog(); },
                          .is_member = options.is_member,
                          .lineage = LineageId::random(random),
                          .backlog_bytes = options.backlog_bytes,
                          .awaits_listener = options.awaits_listener});
  if (!engine.ok()) return engine.status();
  tables->begin_compactions();
  return std::unique_ptr<Engine>(*std::move(engine));
}

}  // namespace

Result<std::unique_ptr<Engine>> open_rocks_engine_on(
    const RocksOptions& options, const PurgeFilter* purge,
    std::shared_ptr<rocksdb::FileSystem> file_system) {
  return open_on(options, purge, file_system, Mark::kRefused);
}

Result<std::unique_ptr<Engine>> open_marked_rocks_engine(const RocksOptions& options) {
  return open_on(options, nullptr, rocksdb::FileSystem::Default(), Mark::kTaken);
}

uint64_t count_table_files(const std::string& dir) {
  std::vector<std::string> names;
  if (!store_disk().GetChildren(dir, &names).ok()) return 0;
  return static_cast<uint64_t>(std::count_if(
      names.begin(), names.end(), [](const auto& name) { return table_file_number(name) != 0; }));
}

Result<std::unique_ptr<Engine>> open_rocks_engine(const RocksOptions& options,
                                                  const PurgeFilter* purge) {
  return open_rocks_engine_on(options, purge, rocksdb::FileSystem::Default());
}

}  // namespace syntropy
