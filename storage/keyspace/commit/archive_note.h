// The archive's note: what a commit of the write-ahead log tells an archiver beyond its changes. While
// KeyInterest::in_archive is set, the commit of each tick has one, as the attachment AttachmentTag::kArchive.
//
//   note  := flags:u8 span? patch*                        flag 1: it has a span; flag 2: Span::is_outside
//   span  := begin:varint bytes:varint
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
  /// What the commit adds to the replication log (storage/log/replication_log.h), in its offsets.
  struct Span {
    uint64_t begin = 0;
    uint64_t end = 0;
    bool is_outside = false;  // the store has rows that the replication log doesn't account for
  };
  struct Patch {
    uint64_t change = 0;   // its index in the commit
    BackupItem item = {};  // without the key
  };

  std::optional<Span> span = {};  // unset: the store has no replication log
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
    patches_.clear();
  }
  /// For a row that is put, as the change with that index. It may clear `entry.is_base_kept`.
  void add(TickStore& store, Overlay::Entry& entry, size_t change) {
    if (is_wanted_) add_row(store, entry, change);
  }
  /// After the last row, when the replication log has staged the commit. This must outlive the batch's write.
  void attach(TickStore& store, EngineBatch& batch) {
    if (is_wanted_) attach_note(store, batch);
  }

 private:
  void add_row(TickStore& store, Overlay::Entry& entry, size_t change);
  void attach_note(TickStore& store, EngineBatch& batch);

  bool is_wanted_ = false;
  RowPatcher patcher_;
  std::string patches_;  // of the commit that is being filled
  std::string note_;     // of the last commit
};

}  // namespace syntropy
