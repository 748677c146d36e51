// The archive's note: what a commit of the write-ahead log tells an archiver beyond its changes. While
// KeyInterest::in_archive is set, the commit of each tick has one, as the attachment AttachmentTag::kArchive.
//
//   note  := 00 patch*
//   patch := change:varint kind:u8 base:u64 bytes:varint data              (little-endian; ascending by change)
//
// A patch is a backup item (storage/log/backup_item.h) for the change with that index. The log's own patches
// don't do: a segment has a row whole at its first change, or as a chain on a base that only the tables have.
//
// A long row gets a patch if every archive has its base, byte for byte. An archive has each row that is alive
// and has no histories. It doesn't matter which member has archived the row, or which shard.
//
// Invariant: in a commit with a note, each change that the engine logs as a patch chain has a patch.
//
// Thread safety: pure functions. An ArchiveNoter belongs to one tick.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "storage/engine/engine.h"
#include "storage/keyspace/commit/row_patcher.h"
#include "storage/keyspace/overlay.h"
#include "storage/log/backup_item.h"

namespace syntropy {

class TickStore;

/// Points into the bytes from which it was decoded.
struct ArchiveNote {
  struct Patch {
    uint64_t change = 0;   // its index in the commit
    BackupItem item = {};  // without the key
  };

  std::vector<Patch> patches = {};
};

/// The note among a commit's attachments. nullopt: there is none, or it is ill-formed.
std::optional<ArchiveNote> find_archive_note(std::string_view attachments);
/// Writes the notes of one tick's commits. All calls come under the keyspace's lock.
class ArchiveNoter {
 public:
  /// A shorter row is always archived whole.
  static constexpr size_t kMinPatchedBytes = 256;

  /// Before the rows of each commit. False: the other functions do nothing for this commit.
  void begin(bool is_wanted) {
    is_wanted_ = is_wanted;
    if (is_wanted) begin_note();
  }
  /// For a row that is put, as the change with that index. It may clear `entry.is_base_kept`.
  void add(TickStore& store, Overlay::Entry& entry, size_t change) {
    if (is_wanted_) add_row(store, entry, change);
  }
  /// After the last row. This must outlive the batch's write.
  void attach(EngineBatch& batch) {
    if (is_wanted_) attach_note(batch);
  }

 private:
  void begin_note();
  void add_row(TickStore& store, Overlay::Entry& entry, size_t change);
  void attach_note(EngineBatch& batch);

  bool is_wanted_ = false;
  RowPatcher patcher_;
  std::string note_;  // of the commit at hand
};

}  // namespace syntropy
