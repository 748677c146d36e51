// A store whose files were damaged on disk: what must still open does, what must not names the
// file.
#include <fcntl.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <rocksdb/db.h>
#include <sys/wait.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <map>
#include <set>

#include "storage/base/coding.h"
#include "storage/engine/commit_log.h"
#include "storage/engine/rocks/rocks_engine.h"
#include "storage/engine/rocks/rocks_inspection.h"
#include "storage/engine/rocks/rocks_salvage.h"
#include "storage/engine/rocks/rocks_versions.h"
#include "storage/row/local_keys.h"
#include "tests/support/engine_helpers.h"
#include "tests/support/temp_dir.h"

namespace syntropy {
namespace {

namespace fs = std::filesystem;
using ::testing::AllOf;
using testing::get;
using ::testing::HasSubstr;
using testing::Pairs;
using testing::put;
using testing::scan;

using Opened = Result<std::unique_ptr<Engine>>;

class RocksDamage : public ::testing::Test {
 protected:
  Opened open(const std::string& dir, WalRecovery recovery = WalRecovery::kStrict) {
    RocksOptions options;
    options.dir = dir;
    options.wal_recovery = recovery;
    return open_rocks_engine(options, nullptr);
  }

  std::string refusal(const std::string& dir, WalRecovery recovery = WalRecovery::kStrict) {
    const Opened opened = open(dir, recovery);
    if (opened.ok()) return "it was opened";
    EXPECT_TRUE(opened.status().is(StatusCode::kCorruption)) << opened.status().message();
    return std::string(opened.status().message());
  }

  // Rows k0, k1, ... k<n-1>, each in a batch of its own that is synced if it is below `synced`.
  std::string make_store(int n, int synced) {
    const std::string dir = dir_ / ("store" + std::to_string(stores_++));
    Opened opened = open(dir);
    EXPECT_TRUE(opened.ok()) << opened.status().message();
    Engine& engine = **opened;
    std::vector<uint64_t> offsets;
    for (int i = 0; i < n; ++i) {
      EXPECT_TRUE(put(engine, "k" + std::to_string(i), value_of(i)).ok());
      offsets.push_back(engine.log()->state().end);
      EXPECT_TRUE(i >= synced || engine.sync().ok());
    }
    opened->reset();  // an open file has preallocated zeros behind its last record
    for (const uint64_t offset : offsets)
      ends_.push_back(fs::file_size(newest(dir, ".log")) - (offsets.back() - offset));
    return dir;
  }

  static std::string value_of(int i) { return "value" + std::to_string(i) + std::string(50, 'v'); }

  // How many of k0, k1, ... there are; fails the test if they aren't the first ones.
  static int prefix(Engine& engine) {
    int n = 0;
    while (get(engine, "k" + std::to_string(n)) == value_of(n)) ++n;
    EXPECT_EQ(scan(engine, "k", "l").size(), static_cast<size_t>(n));
    return n;
  }

  static std::string newest(const std::string& dir, const std::string& part) {
    std::string found;
    for (const auto& entry : fs::directory_iterator(dir)) {
      const std::string name = entry.path().filename();
      if (name.find(part) != std::string::npos && entry.path().string() > found) {
        found = entry.path();
      }
    }
    return found;
  }

  std::string copy_of(const std::string& dir) {
    const std::string copy = dir_ / ("copy" + std::to_string(stores_++));
    fs::copy(dir, copy, fs::copy_options::recursive);
    return copy;
  }

  static void flip(const std::string& path, uint64_t at) {
    std::fstream file(path, std::ios::in | std::ios::out | std::ios::binary);
    file.seekg(static_cast<std::streamoff>(at));
    const char byte = static_cast<char>(file.get() ^ 0x55);
    file.seekp(static_cast<std::streamoff>(at));
    file.put(byte);
  }

  static void zero(const std::string& path, uint64_t from, uint64_t to) {
    std::fstream file(path, std::ios::in | std::ios::out | std::ios::binary);
    file.seekp(static_cast<std::streamoff>(from));
    for (uint64_t at = from; at < to; ++at) file.put('\0');
  }

  // Whether the log has nothing but zeros there anyway.
  static bool intact(const std::string& dir, uint64_t from, uint64_t to) {
    std::ifstream file(newest(dir, ".log"), std::ios::binary);
    const std::string bytes{std::istreambuf_iterator<char>(file), {}};
    return from >= to || bytes.substr(from, to - from) == std::string(to - from, '\0');
  }

  testing::TempDir dir_;
  int stores_ = 0;
  std::vector<uint64_t> ends_;  // sizes of the log after each record
};

TEST_F(RocksDamage, UndamagedStoreOpensWhole) {
  const std::string dir = make_store(20, 20);
  for (int i = 0; i < 3; ++i) {
    const Opened opened = open(dir);
    ASSERT_TRUE(opened.ok()) << opened.status().message();
    EXPECT_EQ(prefix(**opened), 20);
  }
}

TEST_F(RocksDamage, EveryTornTailOpens) {
  const std::string dir = make_store(6, 4);
  for (uint64_t size = ends_[3]; size <= ends_[5]; ++size) {
    const std::string copy = copy_of(dir);
    fs::resize_file(newest(copy, ".log"), size);
    const Opened opened = open(copy);
    ASSERT_TRUE(opened.ok()) << "cut at " << size << ": " << opened.status().message();
    const int whole = size < ends_[4] ? 4 : size < ends_[5] ? 5 : 6;
    EXPECT_EQ(prefix(**opened), whole) << "cut at " << size;
    fs::remove_all(copy);
  }
}

TEST_F(RocksDamage, TailOfZerosOpens) {
  const std::string dir = make_store(6, 4);
  for (uint64_t from = ends_[3]; from < ends_[5]; from += 3) {
    const std::string copy = copy_of(dir);
    zero(newest(copy, ".log"), from, ends_[5] + 4096);
    const Opened opened = open(copy);
    ASSERT_TRUE(opened.ok()) << "zeros from " << from << ": " << opened.status().message();
    // Records end in zeros of their own.
    const int whole = intact(dir, from, ends_[5]) ? 6 : intact(dir, from, ends_[4]) ? 5 : 4;
    EXPECT_EQ(prefix(**opened), whole) << "zeros from " << from;
    fs::remove_all(copy);
  }
}

// The kernel wrote the pages of the unsynced tail out of order: not damage, but what lies behind
// the hole is not a prefix any more.
TEST_F(RocksDamage, HoleInTheUnsyncedTailDropsWhatIsBehindIt) {
  const std::string dir = make_store(20, 10);
  for (int lost = 10; lost < 20; ++lost) {
    const std::string copy = copy_of(dir);
    const auto i = static_cast<size_t>(lost);
    zero(newest(copy, ".log"), ends_[i - 1], ends_[i]);
    const Opened opened = open(copy);
    ASSERT_TRUE(opened.ok()) << "lost " << lost << ": " << opened.status().message();
    EXPECT_EQ(prefix(**opened), lost);
    // Zeros in the place of the last record look like preallocated ones.
    EXPECT_EQ((*opened)->stats().dropped_tail, lost != 19);
    ASSERT_TRUE(put(**opened, "k" + std::to_string(lost), value_of(lost)).ok());
  }
}

TEST_F(RocksDamage, StoreThatDroppedATailOpensWholeAfterwards) {
  const std::string dir = make_store(20, 10);
  zero(newest(dir, ".log"), ends_[14], ends_[15]);
  {
    const Opened opened = open(dir);
    ASSERT_TRUE(opened.ok()) << opened.status().message();
    for (int i = 15; i < 30; ++i) {
      ASSERT_TRUE(put(**opened, "k" + std::to_string(i), value_of(i)).ok());
      ASSERT_TRUE((*opened)->sync().ok());
    }
  }
  const Opened opened = open(dir);
  ASSERT_TRUE(opened.ok()) << opened.status().message();
  EXPECT_EQ(prefix(**opened), 30);
}

TEST_F(RocksDamage, DamageToSyncedRecordsStopsTheStartAndNamesTheLog) {
  const std::string dir = make_store(20, 20);
  // The last record of all has no later one that claims it.
  for (size_t record = 0; record < 18; ++record) {
    for (const uint64_t at : {ends_[record] - 60, ends_[record] - 1}) {
      const std::string copy = copy_of(dir);
      const std::string log = newest(copy, ".log");
      flip(log, at);
      EXPECT_THAT(refusal(copy), AllOf(HasSubstr(log), HasSubstr("salvage")))
          << "record " << record;
      fs::remove_all(copy);
    }
  }
}

TEST_F(RocksDamage, RefusedStoreIsUntouchedAndSalvageKeepsWhatPrecedesTheDamage) {
  const std::string dir = make_store(20, 20);
  flip(newest(dir, ".log"), ends_[11] - 10);
  EXPECT_THAT(refusal(dir), HasSubstr("damaged"));
  EXPECT_THAT(refusal(dir), HasSubstr("damaged"));
  {
    const Opened salvaged = open(dir, WalRecovery::kSalvage);
    ASSERT_TRUE(salvaged.ok()) << salvaged.status().message();
    EXPECT_EQ(prefix(**salvaged), 11);
  }
  const Opened opened = open(dir);
  ASSERT_TRUE(opened.ok()) << opened.status().message();
  EXPECT_EQ(prefix(**opened), 11);
}

TEST_F(RocksDamage, DamagedManifestStopsTheStartAndIsNamed) {
  const std::string dir = make_store(3, 3);
  const std::string manifest = newest(dir, "MANIFEST-");
  flip(manifest, 20);
  EXPECT_THAT(refusal(dir), HasSubstr(manifest));
  EXPECT_THAT(refusal(dir, WalRecovery::kSalvage), HasSubstr(manifest));
}

TEST_F(RocksDamage, MissingManifestStopsTheStartAndIsNamed) {
  const std::string dir = make_store(3, 3);
  const std::string manifest = newest(dir, "MANIFEST-");
  fs::remove(manifest);
  EXPECT_THAT(refusal(dir), HasSubstr(manifest));
}

TEST_F(RocksDamage, DamagedOrMissingCurrentStopsTheStartAndIsNamed) {
  const std::string dir = make_store(3, 3);
  const std::string current = dir + "/CURRENT";
  std::ofstream(current) << "nonsense\n";
  EXPECT_THAT(refusal(dir), HasSubstr("CURRENT"));
  std::ofstream(current) << "";
  EXPECT_THAT(refusal(dir), HasSubstr("CURRENT"));
  fs::remove(current);
  EXPECT_THAT(refusal(dir), HasSubstr(current));
  EXPECT_FALSE(newest(dir, ".log").empty());  // nothing was cleared away
}

class RocksTableDamage : public RocksDamage {
 protected:
  void SetUp() override {
    store_ = make_store(200, 200);
    {
      const Opened opened = open(store_);
      ASSERT_TRUE(opened.ok() && (*opened)->flush().ok() && (*opened)->compact("", "").ok());
    }
    table_ = newest(store_, ".sst");
    ASSERT_FALSE(table_.empty());
  }

  std::string store_;
  std::string table_;
};

TEST_F(RocksTableDamage, MissingTableStopsTheStartAndIsNamed) {
  fs::remove(table_);
  EXPECT_THAT(refusal(store_), HasSubstr(fs::path(table_).filename().string()));
}

TEST_F(RocksTableDamage, TruncatedTableStopsTheStartAndIsNamed) {
  fs::resize_file(table_, fs::file_size(table_) - 100);
  EXPECT_THAT(refusal(store_), HasSubstr(fs::path(table_).filename().string()));
}

TEST_F(RocksTableDamage, DamagedFooterStopsTheStartAndIsNamed) {
  flip(table_, fs::file_size(table_) - 3);
  EXPECT_THAT(refusal(store_), HasSubstr(fs::path(table_).filename().string()));
}

TEST_F(RocksTableDamage, DamagedDataFailsTheReadAndIsNamed) {
  flip(table_, 100);
  const Opened opened = open(store_);
  ASSERT_TRUE(opened.ok()) << opened.status().message();
  std::string value;
  const Status status = (*opened)->get("k0", ReadTier::kDisk, &value);
  EXPECT_TRUE(status.is(StatusCode::kCorruption)) << status.message();
  EXPECT_THAT(std::string(status.message()), HasSubstr(fs::path(table_).filename().string()));
}

// Many small tables, of which one has lost its first block: what is read last of the table before
// it is the border at which RocksDB 7.8 forgets errors.
class RocksBorderDamage : public RocksDamage {
 protected:
  static constexpr int kRows = 3000;

  static RocksOptions small_tables(const std::string& dir) {
    RocksOptions options;
    options.dir = dir;
    options.write_buffer_bytes = 64 << 10;
    options.target_file_bytes = 64 << 10;
    options.compression = "none";
    return options;
  }

  static std::string row(int i) { return "row" + std::to_string(100000 + i); }

  void SetUp() override {
    dir_of_store_ = dir_ / "tables";
    const Opened opened = open_rocks_engine(small_tables(dir_of_store_), nullptr);
    ASSERT_TRUE(opened.ok()) << opened.status().message();
    for (int i = 0; i < kRows; ++i) ASSERT_TRUE(put(**opened, row(i), std::string(300, 'v')).ok());
    ASSERT_TRUE((*opened)->flush().ok());
    ASSERT_TRUE((*opened)->compact("", "").ok());
  }

  // A table other than that of the first row, which stands there whole. Their numbers needn't follow the
  // rows.
  std::string middle_table() {
    std::vector<std::string> tables;
    for (const auto& entry : fs::directory_iterator(dir_of_store_)) {
      if (entry.path().extension() != ".sst") continue;
      std::ifstream file(entry.path(), std::ios::binary);
      const std::string bytes{std::istreambuf_iterator<char>(file), {}};
      if (bytes.find(row(0)) == std::string::npos) tables.push_back(entry.path());
    }
    std::sort(tables.begin(), tables.end());
    EXPECT_GT(tables.size(), 5u);
    return tables[tables.size() / 2];
  }

  /// Of those whose names begin so and end in a number.
  static std::string newest_file(const std::string& dir, const std::string& prefix) {
    std::string newest;
    for (const auto& entry : fs::directory_iterator(dir)) {
      const std::string name = entry.path().filename();
      if (name.rfind(prefix, 0) == 0) newest = std::max(newest, entry.path().string());
    }
    return newest;
  }

  std::string dir_of_store_;
};

TEST_F(RocksBorderDamage, ScanFailsAndNamesTheTable) {
  const std::string table = middle_table();
  zero(table, 0, 64);
  const Opened opened = open_rocks_engine(small_tables(dir_of_store_), nullptr);
  ASSERT_TRUE(opened.ok()) << opened.status().message();
  for (const bool frozen : {false, true}) {
    const std::unique_ptr<EngineSnapshot> snapshot = frozen ? (*opened)->snapshot() : nullptr;
    const auto at = (*opened)->iterate("", "", snapshot.get());
    int rows = 0;
    for (at->seek(""); at->valid(); at->next()) ++rows;
    EXPECT_LT(rows, kRows);
    EXPECT_TRUE(at->status().is(StatusCode::kCorruption)) << at->status().message();
    EXPECT_THAT(std::string(at->status().message()), HasSubstr(fs::path(table).filename()));
  }
}

TEST_F(RocksBorderDamage, CompactionKeepsWhatItCannotRead) {
  const std::string table = middle_table();
  std::ifstream file(table, std::ios::binary);
  const std::string whole{std::istreambuf_iterator<char>(file), {}};
  zero(table, 0, 64);
  {
    const Opened opened = open_rocks_engine(small_tables(dir_of_store_), nullptr);
    ASSERT_TRUE(opened.ok()) << opened.status().message();
    EXPECT_FALSE((*opened)->compact("", "").ok());
  }
  ASSERT_TRUE(fs::exists(table));
  std::ofstream(table, std::ios::binary) << whole;
  const Opened opened = open_rocks_engine(small_tables(dir_of_store_), nullptr);
  ASSERT_TRUE(opened.ok()) << opened.status().message();
  EXPECT_EQ(scan(**opened, "row", "rox").size(), static_cast<size_t>(kRows));
}

// Nothing is lost for good, and nothing else is held up.
TEST_F(RocksBorderDamage, CompactionThatMeetsItStopsNoWrites) {
  const std::string table = middle_table();
  zero(table, 100, 164);
  const Opened opened = open_rocks_engine(small_tables(dir_of_store_), nullptr);
  ASSERT_TRUE(opened.ok()) << opened.status().message();
  Engine& engine = **opened;
  EXPECT_TRUE(engine.damaged_files().empty());
  EXPECT_FALSE(engine.compact("", "").ok());
  engine.tend(0);
  ASSERT_TRUE(engine.health().ok()) << engine.health().message();
  // More files than RocksDB lets pile up.
  for (int i = 0; i < 60; ++i) {
    ASSERT_TRUE(put(engine, "new" + std::to_string(i), "1").ok());
    ASSERT_TRUE(engine.flush().ok());
  }
  const std::vector<DamagedFile> damaged = engine.damaged_files();
  ASSERT_EQ(damaged.size(), 1u);
  EXPECT_EQ(damaged[0].path, table);
  EXPECT_EQ(damaged[0].places, 1u);
  EXPECT_THAT(engine.stats().more,
              ::testing::Contains(std::pair<std::string, std::string>("damaged_files", table)));
  EXPECT_EQ(get(engine, row(0)), std::string(300, 'v'));
}

// With files waiting that are too few for a compaction, too.
TEST_F(RocksBorderDamage, LimitsOfWaitingFilesComeBackWithoutIt) {
  const auto limits = [&] {
    std::set<std::string> found;
    std::ifstream options(newest_file(dir_of_store_, "OPTIONS-"));
    for (std::string line; std::getline(options, line);) {
      const bool is_limit = line.find("level0_") != std::string::npos ||
                            line.find("_compaction_bytes_limit") != std::string::npos;
      if (is_limit) found.insert(line);
    }
    return found;
  };
  const std::string table = middle_table();
  zero(table, 100, 164);
  const Opened opened = open_rocks_engine(small_tables(dir_of_store_), nullptr);
  ASSERT_TRUE(opened.ok()) << opened.status().message();
  Engine& engine = **opened;
  const std::set<std::string> usual = limits();
  ASSERT_GE(usual.size(), 5u);
  EXPECT_FALSE(engine.compact("", "").ok());
  engine.tend(0);
  EXPECT_NE(limits(), usual);
  for (int i = 0; i < 6; ++i) {
    ASSERT_TRUE(put(engine, "new" + std::to_string(i), "1").ok());
    ASSERT_TRUE(engine.flush().ok());
  }
  const Status replaced = engine.replace_damaged(engine.damaged_files()[0]);
  ASSERT_TRUE(replaced.ok()) << replaced.message();
  engine.tend(0);  // catches up
  engine.tend(0);
  EXPECT_EQ(limits(), usual);
}

// Who knows what was in the damaged block writes it anew; then the file goes.
TEST_F(RocksBorderDamage, IsReadAroundAndReplaced) {
  const std::string table = middle_table();
  zero(table, 100, 164);
  const Opened opened = open_rocks_engine(small_tables(dir_of_store_), nullptr);
  ASSERT_TRUE(opened.ok()) << opened.status().message();
  Engine& engine = **opened;
  EXPECT_FALSE(engine.compact("", "").ok());
  ASSERT_EQ(engine.damaged_files().size(), 1u);
  std::set<std::string> missing;
  for (int i = 0; i < kRows; ++i) missing.insert(row(i));
  {
    const ReadAroundDamage around;
    for (const auto& [key, value] : scan(engine, "row", "rox")) missing.erase(key);
    ASSERT_FALSE(missing.empty());
    EXPECT_LT(missing.size(), 40u);  // those of a block
    for (const std::string& key : missing) EXPECT_EQ(get(engine, key), std::nullopt);
    EXPECT_EQ(get(engine, row(0)), std::string(300, 'v'));
  }
  // To others they aren't gone.
  std::string value;
  EXPECT_TRUE(engine.get(*missing.begin(), ReadTier::kDisk, &value).is(StatusCode::kCorruption));
  for (const std::string& key : missing) ASSERT_TRUE(put(engine, key, std::string(300, 'v')).ok());
  DamagedFile before = engine.damaged_files()[0];
  before.places = 0;  // as if it had been found since
  EXPECT_TRUE(engine.replace_damaged(before).is(StatusCode::kUnavailable));
  EXPECT_TRUE(fs::exists(table));
  const Status replaced = engine.replace_damaged(engine.damaged_files()[0]);
  ASSERT_TRUE(replaced.ok()) << replaced.message();
  EXPECT_TRUE(engine.damaged_files().empty());
  EXPECT_FALSE(fs::exists(table));
  EXPECT_EQ(scan(engine, "row", "rox").size(), static_cast<size_t>(kRows));
  EXPECT_TRUE(engine.compact("", "").ok());
}

TEST_F(RocksDamage, SecondOpenIsRefusedAndTheDirectoryStaysLocked) {
  const std::string dir = make_store(1, 1);
  const Opened holder = open(dir);
  ASSERT_TRUE(holder.ok());
  const Opened second = open(dir);
  ASSERT_TRUE(second.status().is(StatusCode::kUnavailable)) << second.status().message();
  EXPECT_THAT(std::string(second.status().message()), AllOf(HasSubstr(dir), HasSubstr("in use")));

  // The refused attempt has not released the lock. A forked process may start no thread, so it
  // cannot open a store: it asks the kernel.
  const std::string lock_file = dir + "/LOCK";
  const pid_t child = ::fork();
  if (child == 0) {
    struct flock lock = {};
    lock.l_type = F_WRLCK;
    const bool is_told = ::fcntl(::open(lock_file.c_str(), O_RDWR), F_GETLK, &lock) == 0;
    ::_exit(is_told && lock.l_type == F_WRLCK && lock.l_pid == ::getppid() ? 0 : 1);
  }
  int exit_status = -1;
  ASSERT_EQ(::waitpid(child, &exit_status, 0), child);
  EXPECT_EQ(exit_status, 0);
  EXPECT_TRUE(put(**holder, "still", "works").ok());
}

// A server's log, a pid file or a dump beside the store: "6379.log" is what RocksDB takes for its
// own.
TEST_F(RocksDamage, FilesOfOthersAreNoStoreAndStay) {
  const std::string dir = dir_ / "shared";
  fs::create_directory(dir);
  const std::vector<std::string> others = {"redis.log", "6379.log", "30001.log",
                                           "7.sst",     "a.sst",    "2026-01-01.log"};
  for (const std::string& name : others) std::ofstream(dir + "/" + name) << "not RocksDB's\n";
  EXPECT_TRUE(RocksInspection::open(dir).status().is(StatusCode::kNotFound));
  EXPECT_TRUE(RocksSalvage::find_damage(dir).status().is(StatusCode::kNotFound));
  for (int i = 0; i < 3; ++i) {
    const Opened opened = open(dir);
    ASSERT_TRUE(opened.ok()) << opened.status().message();
    EXPECT_EQ(prefix(**opened), i);
    ASSERT_TRUE(put(**opened, "k" + std::to_string(i), value_of(i)).ok());
    ASSERT_TRUE((*opened)->sync().ok());
    if (i == 1) {
      EXPECT_TRUE((*opened)->flush().ok());
    }
  }
  EXPECT_TRUE((*RocksInspection::open(dir))->log().damage.ok());
  EXPECT_TRUE(RocksSalvage::find_damage(dir)->empty());
  for (const std::string& name : others) EXPECT_TRUE(fs::exists(dir + "/" + name)) << name;
}

TEST_F(RocksDamage, NewerStoreIsRefused) {
  const std::string dir = make_store(1, 1);
  {
    const Opened opened = open(dir);
    std::string format;
    put_fixed32_le(&format, kStoreFormat + 1);
    ASSERT_TRUE(put(**opened, meta_key("format"), format).ok());
    ASSERT_TRUE((*opened)->flush().ok());
  }
  const Opened opened = open(dir);
  ASSERT_TRUE(opened.status().is(StatusCode::kInvalidArgument));
  EXPECT_THAT(std::string(opened.status().message()),
              AllOf(HasSubstr(dir), HasSubstr("newer version")));
}

// A version that knows nothing of the log would start without the writes that are in it.
TEST_F(RocksDamage, TheTablesNameTheFormatAfterAKillAndAfterACleanStop) {
  const std::string dir = make_store(3, 3);
  const auto stored_format = [&] {
    std::unique_ptr<rocksdb::DB> db;
    std::string format;
    EXPECT_TRUE(open_database_read_only(rocksdb::Options(), dir, &db).ok());
    EXPECT_TRUE(db->Get({}, meta_key("format"), &format).ok());
    return format;
  };
  EXPECT_EQ(stored_format(), encode_format(kStoreFormat));
  ASSERT_TRUE((*open(dir))->close().ok());
  EXPECT_EQ(stored_format(), encode_format(kStoreFormat));
  EXPECT_EQ(newest(dir, "changes-"), "");
  EXPECT_EQ(prefix(**open(dir)), 3);
}

TEST_F(RocksDamage, MissingSegmentStopsTheStartAndIsNamed) {
  const std::string dir = make_store(3, 3);
  const std::string segment = newest(dir, "changes-");
  fs::remove(segment);
  EXPECT_THAT(refusal(dir), AllOf(HasSubstr(segment + " is missing"), HasSubstr("salvage")));
  EXPECT_THAT(std::string((*RocksInspection::open(dir))->log().damage.message()),
              HasSubstr(segment));
}

TEST_F(RocksDamage, DatabaseOfAnotherProgramIsRefused) {
  const std::string dir = dir_ / "foreign";
  rocksdb::Options options;
  options.create_if_missing = true;
  std::unique_ptr<rocksdb::DB> db;
  ASSERT_TRUE(open_database(options, dir, &db).ok());
  ASSERT_TRUE(db->Put(rocksdb::WriteOptions(), "theirs", "x").ok());
  ASSERT_TRUE(db->Close().ok());
  const Opened opened = open(dir);
  EXPECT_TRUE(opened.status().is(StatusCode::kInvalidArgument)) << opened.status().message();
}

TEST_F(RocksDamage, DirectoryThatCannotBeMadeIsNamed) {
  const Opened opened = open(dir_ / "no/such/parent");
  ASSERT_FALSE(opened.ok());
  EXPECT_THAT(std::string(opened.status().message()), HasSubstr("no/such/parent"));
}

}  // namespace
}  // namespace syntropy
