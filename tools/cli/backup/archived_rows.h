// ArchivedRows: the last version of each row that an archive has changed up to some moment.
//
// It sorts the items in a store, so its memory doesn't grow with the archive. Items are numbered as they come.
//   1. A row or a removal replaces the one before it.
//   2. Patches are only gathered. finish() applies those of each row in their order, to the row that came
//      before them, or else to the backup's. So a row that changed a million times is read and written once.
//   3. A spool (storage/row/spool_records.h) whose header is still there at the end was acknowledged, but
//      its rows are not all archived. finish() turns its chunks into rows, unless a row or its removal is newer.
//
// Errors are the store's and the pulse's, and kCorruption.
//
// Thread safety: one thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "server/backup/backup_reader.h"
#include "storage/engine/engine.h"
#include "storage/log/backup_item.h"
#include "storage/row/spool_records.h"

namespace syntropy {

class ArchivedRows {
 public:
  /// Gives the backup's row, or an empty one if the backup has none. The keys of the calls ascend. The row
  /// is valid until the next call.
  using SavedRow = std::function<Result<std::string_view>(std::string_view row_key)>;

  /// `store` is empty.
  explicit ArchivedRows(std::unique_ptr<Engine> store)
      : store_(std::move(store)), batch_(store_->new_batch()) {}

  /// Takes a kRow, a patch or a kSpool of the shard with that index. Items come in the archive's order.
  Status add(size_t shard, const BackupItem& item);
  /// Call it once, after the last item. kCorruption names the key of a patch that has no base.
  Status finish(const SavedRow& saved, const BackupPulse& pulse);

  /// After finish(): the rows in the order of their keys. Must not outlive the ArchivedRows.
  class Cursor {
   public:
    /// False at the end, and after an error.
    bool valid() const { return at_->valid(); }
    Status status() const { return at_->status(); }
    /// Its value is empty if the row is removed. Valid until next().
    BackupItem row() const;
    void next() { at_->next(); }

   private:
    friend class ArchivedRows;
    explicit Cursor(std::unique_ptr<EngineIterator> at) : at_(std::move(at)) { at_->seek({}); }

    std::unique_ptr<EngineIterator> at_;
  };
  Cursor rows() const;

 private:
  struct Numbered {
    uint64_t number = 0;  // of the item that has written it last
    std::string bytes;
  };

  Status add_row(const BackupItem& item);
  Status put(std::string_view key, uint64_t number, std::string_view bytes);
  Status flush();
  Result<std::optional<Numbered>> get(std::string_view key) const;
  Status apply_patches(const SavedRow& saved, const BackupPulse& pulse);
  Status apply_patches_of_row(EngineIterator& patches, const SavedRow& saved);
  Status finish_spools(const BackupPulse& pulse);
  Status apply_chunk(const SpoolHeader& header, uint64_t header_number, std::string_view chunk);

  const std::unique_ptr<Engine> store_;
  const std::unique_ptr<EngineBatch> batch_;
  uint64_t items_ = 0;  // so far
  std::string value_;   // for put()
};

}  // namespace syntropy
