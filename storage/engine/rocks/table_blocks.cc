#include "storage/engine/rocks/table_blocks.h"

#if __has_include(<rocksdb/advanced_cache.h>)
#include <rocksdb/advanced_cache.h>
#endif

#include <string>
#include <utility>
#include <vector>

#include "storage/base/coding.h"
#include "storage/engine/rocks/rocks_names.h"

namespace syntropy {
namespace {

// The table file that this thread has opened since its last miss.
struct OpenedTable {
  const TableBlocks* store = nullptr;  // null: none
  uint64_t number = 0;
};
thread_local OpenedTable opened_table;

class TableOpenings final : public rocksdb::FileSystemWrapper {
 public:
  TableOpenings(const std::shared_ptr<rocksdb::FileSystem>& base, const TableBlocks* store)
      : FileSystemWrapper(base), store_(store) {}

  const char* Name() const override { return "SyntropyTableOpenings"; }
  rocksdb::IOStatus NewRandomAccessFile(const std::string& path,
                                        const rocksdb::FileOptions& options,
                                        std::unique_ptr<rocksdb::FSRandomAccessFile>* file,
                                        rocksdb::IODebugContext* dbg) override {
    rocksdb::IOStatus status = target()->NewRandomAccessFile(path, options, file, dbg);
    const uint64_t number = table_number_of_path(path);
    opened_table = {status.ok() && number != 0 ? store_ : nullptr, number};
    return status;
  }

 private:
  const TableBlocks* const store_;
};

}  // namespace

std::shared_ptr<rocksdb::FileSystem> TableBlocks::watch(
    const std::shared_ptr<rocksdb::FileSystem>& base) {
  return std::make_shared<TableOpenings>(base, this);
}

void TableBlocks::note_miss(std::string_view cache_key) {
  const OpenedTable opened = std::exchange(opened_table, {});
  if (opened.store != this || cache_key.size() < sizeof(Prefix)) return;
  const std::lock_guard lock(mutex_);
  // Who opens a file a second time finds its index, so that miss may be of another file.
  prefixes_.try_emplace(opened.number, load_le<Prefix>(cache_key.data()));
}

void TableBlocks::OnTableFileDeleted(const rocksdb::TableFileDeletionInfo& file) {
  const std::lock_guard lock(mutex_);
  if (const auto known = prefixes_.extract(table_number_of_path(file.file_path)))
    deleted_.insert(known.mapped());
}

void TableBlocks::OnFlushCompleted(rocksdb::DB*, const rocksdb::FlushJobInfo&) { erase_deleted(); }

void TableBlocks::tend() {
  constexpr int kMaxWaitedTends = 5;
  {
    const std::lock_guard lock(mutex_);
    if (deleted_.empty() || ++waited_tends_ < kMaxWaitedTends) return;
  }
  erase_deleted();
}

void TableBlocks::erase_deleted() {
  std::unordered_set<Prefix> deleted;
  {
    const std::lock_guard lock(mutex_);
    deleted.swap(deleted_);
    waited_tends_ = 0;
  }
  const std::shared_ptr<rocksdb::Cache> cache = cache_.lock();
  if (deleted.empty() || cache == nullptr) return;
  std::vector<std::string> keys;  // the cache is locked while it shows an entry
  cache->ApplyToAllEntries(
      [&](const rocksdb::Slice& key, void*, size_t, auto /*deleter*/) {
        if (key.size() >= sizeof(Prefix) && deleted.contains(load_le<Prefix>(key.data())))
          keys.push_back(key.ToString());
      },
      {});
  for (const std::string& key : keys) cache->Erase(key);
}

}  // namespace syntropy
