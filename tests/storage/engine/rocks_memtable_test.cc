// The memtable in RocksDB itself, beside a std::map.
#include "storage/engine/rocks/memtable/rocks_memtable.h"

#include <gtest/gtest.h>
#include <rocksdb/db.h>
#include <rocksdb/merge_operator.h>
#include <rocksdb/write_batch.h>

#include <deque>
#include <iterator>
#include <map>
#include <memory>
#include <string>

#include "storage/base/random.h"
#include "storage/engine/rocks/rocks_versions.h"
#include "tests/support/temp_dir.h"

namespace syntropy {
namespace {

using testing::TempDir;
using Model = std::map<std::string, std::string>;

class Append final : public rocksdb::AssociativeMergeOperator {
 public:
  const char* Name() const override { return "Append"; }
  bool Merge(const rocksdb::Slice&, const rocksdb::Slice* old, const rocksdb::Slice& more,
             std::string* out, rocksdb::Logger*) const override {
    *out = (old != nullptr ? old->ToString() : "") + more.ToString();
    return true;
  }
};

class RocksMemtable : public ::testing::TestWithParam<uint64_t> {
 protected:
  RocksMemtable() { open(); }
  ~RocksMemtable() override { close(); }

  void open() {
    rocksdb::Options options;
    options.create_if_missing = true;
    options.memtable_factory = rocks_memtable_factory(size_t{1} << 20);
    options.merge_operator = std::make_shared<Append>();
    options.allow_concurrent_memtable_write = false;
    options.write_buffer_size = 256 << 10;
    options.min_write_buffer_number_to_merge = 6;
    options.max_write_buffer_number = 18;
    options.memtable_whole_key_filtering = true;
    options.memtable_prefix_bloom_size_ratio = 0.02;
    const rocksdb::Status status = open_database(options, dir_.path(), &db_);
    ASSERT_TRUE(status.ok()) << status.ToString();
  }

  void close() {
    for (const Past& past : past_) db_->ReleaseSnapshot(past.snapshot);
    past_.clear();
    db_.reset();  // unflushed rows are in the log alone
  }

  std::string random_key() {
    if (random_.below(5) == 0) return "hot";
    std::string key = random_.below(2) == 0 ? "sameheadandmore" : "";
    key += std::to_string(random_.below(3000));
    if (random_.below(50) == 0) key += std::string(random_.below(300), 'x');
    return key;
  }

  void write_batch() {
    rocksdb::WriteBatch batch;
    for (uint64_t n = 1 + random_.below(random_.below(4) == 0 ? 500 : 4); n > 0; --n) {
      const std::string key = random_key();
      const std::string value =
          std::to_string(random_.next()) + std::string(random_.below(150), 'v');
      const uint64_t what = random_.below(10);
      if (what < 6) {
        batch.Put(key, value);
        model_[key] = value;
      } else if (what < 8 || model_[key].size() > 1000) {
        batch.Delete(key);
        model_.erase(key);
      } else {
        batch.Merge(key, value);
        model_[key] += value;
      }
    }
    ASSERT_TRUE(db_->Write({}, &batch).ok());
  }

  void expect_equal(const Model& model, const rocksdb::Snapshot* snapshot) {
    rocksdb::ReadOptions read;
    read.snapshot = snapshot;
    const std::unique_ptr<rocksdb::Iterator> it(db_->NewIterator(read));
    auto at = model.cbegin();
    for (it->SeekToFirst(); it->Valid(); it->Next(), ++at) {
      ASSERT_NE(at, model.cend());
      ASSERT_EQ(it->key().ToString(), at->first);
      ASSERT_EQ(it->value().ToString(), at->second);
    }
    EXPECT_EQ(at, model.cend());
    auto back = model.crbegin();
    for (it->SeekToLast(); it->Valid(); it->Prev(), ++back) {
      ASSERT_NE(back, model.crend());
      ASSERT_EQ(it->key().ToString(), back->first);
    }
    EXPECT_EQ(back, model.crend());
    EXPECT_TRUE(it->status().ok());
    for (int i = 0; i < 200; ++i) expect_found(model, read, *it, random_key());
  }

  void expect_found(const Model& model, const rocksdb::ReadOptions& read, rocksdb::Iterator& it,
                    const std::string& key) {
    std::string value;
    const rocksdb::Status status = db_->Get(read, key, &value);
    const auto expected = model.find(key);
    ASSERT_EQ(status.ok(), expected != model.end()) << key;
    if (status.ok()) {
      EXPECT_EQ(value, expected->second);
    }

    const auto from = model.lower_bound(key);
    it.Seek(key);
    ASSERT_EQ(it.Valid(), from != model.end());
    if (it.Valid()) {
      EXPECT_EQ(it.key().ToString(), from->first);
    }
    const auto until = model.upper_bound(key);
    it.SeekForPrev(key);
    ASSERT_EQ(it.Valid(), until != model.begin());
    if (!it.Valid()) return;
    EXPECT_EQ(it.key().ToString(), std::prev(until)->first);
    it.Next();  // turns round
    ASSERT_EQ(it.Valid(), until != model.end());
    if (it.Valid()) {
      EXPECT_EQ(it.key().ToString(), until->first);
    }
  }

  struct Past {
    const rocksdb::Snapshot* snapshot;
    Model model;
  };

  TempDir dir_;
  SeededRandom random_{GetParam()};
  std::unique_ptr<rocksdb::DB> db_;
  Model model_;
  std::deque<Past> past_;
};

TEST_P(RocksMemtable, HoldsWhatAMapHolds) {
  for (int round = 0; round < 12; ++round) {
    SCOPED_TRACE(round);
    for (int batch = 0; batch < 60; ++batch) ASSERT_NO_FATAL_FAILURE(write_batch());
    past_.push_back({db_->GetSnapshot(), model_});
    ASSERT_NO_FATAL_FAILURE(expect_equal(model_, nullptr));
    const Past& past = past_[random_.below(past_.size())];
    ASSERT_NO_FATAL_FAILURE(expect_equal(past.model, past.snapshot));
    if (round % 4 == 3) {
      close();  // and replay the log
      ASSERT_NO_FATAL_FAILURE(open());
      ASSERT_NO_FATAL_FAILURE(expect_equal(model_, nullptr));
    }
  }
}

INSTANTIATE_TEST_SUITE_P(Seeds, RocksMemtable, ::testing::Range<uint64_t>(1, 5));

}  // namespace
}  // namespace syntropy
