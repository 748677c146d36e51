// The bytes of the write-ahead log. A segment is a sequence of commits; a commit is one batch.
//
//   commit := seal body_check:u64 body                                        (little-endian)
//   seal   := 'M' seal_check:u32 (2^63 * has_blank_sector + durable):u64
//   body   := kind:u8 change_bytes:u64 attached_bytes:u32 offset:u64 committed:u64 time_ms:u64
//             changes attachment*
//   changes := change*
//           | (8 * changes_bytes + 5):varint lz4_block                        the changes, compressed
//   change := (8 * key_bytes + 0):varint key value_bytes:varint value         a key is put...
//           | (8 * key_bytes + 7):varint key value_bytes:varint value         ...which the store didn't have...
//           | (8 * key_bytes + 1):varint key                                  ...or erased
//           | (8 * key_bytes + 6):varint key chain_bytes:varint chain         ...or gets a patch chain
//           | (8 * number + 2):varint value_bytes:varint value                a named key is put,
//           | (8 * number + 3):varint                                         erased,
//           | (8 * number + 4):varint patch                                   or patched (value_patch.h)
//   attachment := tag:u8 bytes:varint data                                    AttachmentTag (engine.h)
//
// All members of a shard have the same bodies at the same offsets. The *seal* is each member's own, because
// it describes that member's disk.
//
// - A segment names each key once. The keys get the numbers 0, 1, ... in that order. So the first
//   change of a key in a segment has the whole value or a chain (patch_chain.h), and a segment can be
//   replayed without the tables. A patch of a key that has a chain changes the bytes of that chain.
// - `offset` is where the commit begins in the log. `committed` is how far the log was committed then.
// - `durable` is how far this member had synced the log when it appended the commit. So a reader can tell a
//   tail that was never synced from damage to what was.
// - `has_blank_sector` says that the commit has only zeros in one of its sectors of the file. A reader can't take
//   such a sector for one that a power loss has left unwritten.
// - `kind` 0: the commit continues its segment.
//   `kind` 1: it begins a segment, and has no change. Its attachment is the id of the segment's lineage.
//   `kind` 2: it begins the segment after a failed append or sync, and has the same attachment. It continues
//   the log at `durable`, and repeats the outcome of all commits since then. No shard's log has such a commit.
// - `body_check` is XXH3-64 of the body. `seal_check` is the lower half of XXH3-64 of the rest of the header,
//   with the seed `file << 40 ^ position`. So a header is valid only at its own place, and not where a user
//   has stored a copy of it.
//
// Each segment is a file. Files are numbered from 1 on, by each store for itself. The tables say where their
// replay begins, in the meta record `checkpoint`:
//
//   checkpoint := first_file:u64 last_file:u64 offset:u64 begun_offset:u64 uncommitted_bytes:u64
//                 is_installing:u8 history
//
// The meta record `damaged-logs` counts the starts that have dropped synced commits, as a u64. A file
// beside the segments says how far the log was synced and committed; `check` is XXH3-64 of both numbers:
//
//   mark := synced:u64 committed:u64 check:u64
//
// Thread safety: pure functions; a CommitBuilder belongs to one thread.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "storage/base/coding.h"
#include "storage/engine/engine.h"
#include "storage/engine/lineage.h"
#include "storage/engine/wal/value_patch.h"

namespace syntropy {

enum class CommitKind : uint8_t { kNext = 0, kFirst = 1, kRestart = 2 };

struct CommitHeader {
  static constexpr size_t kBytes = 58;
  static constexpr char kFirstByte = 'M';

  CommitKind kind = CommitKind::kNext;
  uint64_t offset = 0;
  uint64_t committed = 0;
  uint64_t time_ms = 0;  // Unix time
  uint64_t durable = 0;
  uint64_t change_bytes = 0;
  uint32_t attached_bytes = 0;
  bool has_blank_sector = false;  // only readers set it

  /// Of the whole commit.
  uint64_t bytes() const { return kBytes + change_bytes + attached_bytes; }
  uint64_t end() const { return offset + bytes(); }
  bool begins_segment() const { return kind != CommitKind::kNext; }
  /// The offset up to which the log must have been applied before this commit.
  uint64_t continues() const { return kind == CommitKind::kRestart ? durable : offset; }
};

/// Points into the bytes from which it was read.
struct LogCommit {
  CommitHeader header;
  std::string_view changes = {};      // for LoggedChanges (logged_changes.h)
  std::string_view attachments = {};  // for find_attachment() (commit_log.h)
  LineageId lineage = {};             // none unless it begins a segment
};

/// Where a commit lies on a member's disk.
struct LogPlace {
  uint64_t file = 0;
  uint64_t position = 0;  // bytes from the beginning of the file
};

/// A disk writes so many bytes of a file whole or not at all.
inline constexpr uint64_t kSectorBytes = 512;

/// Whether `bytes`, which begin at `position` of their file, have only zeros in one of the sectors that they touch.
bool has_blank_sector(std::string_view bytes, uint64_t position);

/// A header that says more is ill-formed. That bounds what a reader has to hold.
inline constexpr uint64_t kMaxCommitBytes = uint64_t{1} << 40;

/// The header with which `bytes` begin. nullopt if they are too few, or no header. It checks no sum, so it
/// suits a receiver that wants to know how many bytes to wait for.
std::optional<CommitHeader> peek_commit_header(std::string_view bytes);
/// The same, if the header was sealed for that place.
std::optional<CommitHeader> read_sealed_header(std::string_view bytes, LogPlace place);
/// The commit with which `bytes` begin, whatever its seal. nullopt if it is cut off, damaged or ill-formed.
std::optional<LogCommit> read_commit(std::string_view bytes);
/// Replaces the seal of a whole commit.
void seal_commit(std::span<char> commit, uint64_t durable, LogPlace place);
/// LogCommit::changes without their compression. They point into `stored`, or into `*room` if they were compressed. nullopt if
/// they cannot be decompressed.
std::optional<std::string_view> uncompressed_changes(std::string_view stored, std::string* room);

/// A larger commit is never compressed. That bounds a writer's wait, and a reader's memory.
inline constexpr size_t kMaxCompressedChangesBytes = size_t{1} << 20;

enum class ChangeKind : uint8_t { kPutNew, kEraseNew, kPut, kErase, kPatch, kChainNew = 6 };
inline constexpr int kChangeKindBits = 3;
/// In the place of kPutNew, if the store had no such key. If it is erased again, no table has to hear of it.
inline constexpr uint8_t kPutAbsentKind = 7;

/// Appends one attachment.
void add_attachment(AttachmentTag tag, std::string_view data, std::string* attachments);

/// Encodes one commit after the other, in memory that it uses again.
class CommitBuilder {
 public:
  /// `bytes`: of the keys and values of all `changes` together.
  void begin(size_t changes, size_t bytes);

  // The first change of a key in the segment.
  void put_new(std::string_view key, std::string_view value, bool was_absent = false);
  void erase_new(std::string_view key);
  void chain_new(std::string_view key, std::string_view chain);
  // A later one.
  void put(uint32_t number, std::string_view value);
  void erase(uint32_t number);
  /// As put(), but writes a patch if that is shorter. Returns whether applying it moves bytes.
  bool replace(uint32_t number, std::string_view before, std::string_view after,
               PatchSearch search);
  /// The same for a caller that knows the splices. They count as max_patch_bytes() in begin().
  bool splice(uint32_t number, std::string_view before, Splices splices);

  /// Of the changes so far.
  size_t change_bytes() const {
    return static_cast<size_t>(out_.end() - room_.get()) - CommitHeader::kBytes;
  }
  /// After the last change: compresses them all, if that saves an eighth or more. Does nothing
  /// to very few bytes, or to more than kMaxCompressedChangesBytes.
  void compress();

  /// Adds the header, whose sizes are ignored, and the attachments. Call it once after each begin(). The
  /// result is valid until the next call.
  std::string_view finish(CommitHeader header, std::string_view attachments, LogPlace place);
  /// Frees the memory that an unusually large commit has taken.
  void shrink();

 private:
  void make_room(size_t bytes, size_t kept_bytes);
  void write_change(uint8_t kind, uint64_t operand);
  void write_change(ChangeKind kind, uint64_t operand) {
    write_change(std::to_underlying(kind), operand);
  }
  void write_new(uint8_t kind, std::string_view key, std::string_view value);

  std::unique_ptr<char[]> room_;
  size_t room_bytes_ = 0;
  ByteWriter out_{nullptr};
  std::string compressed_;  // only its memory is kept
};

struct LogCheckpoint {
  uint64_t first_file = 0;    // the replay begins with it; the tables have all of the earlier files
  uint64_t last_file = 0;     // the files from the first up to this one exist; later ones may
  uint64_t offset = 0;        // the tables hold the outcome of all commits up to here...
  uint64_t begun_offset = 0;  // ...and maybe a part of the outcome of those up to here
  uint64_t uncommitted_bytes = 0;  // before `offset`; only a snapshot leaves any
  bool is_installing = false;      // LogState::is_installing
  History history = {};            // of the log up to `offset`
};

std::string checkpoint_record_key();
std::string encode_checkpoint(const LogCheckpoint& checkpoint);
/// nullopt if the bytes are ill-formed.
std::optional<LogCheckpoint> decode_checkpoint(std::string_view bytes);

struct SyncedMark {
  uint64_t synced = 0;
  uint64_t committed = 0;
};

std::string encode_synced_mark(const SyncedMark& mark);
/// Zeros if the bytes are ill-formed.
SyncedMark decode_synced_mark(std::string_view bytes);

/// Only the engine writes this record. It is absent until a log is damaged.
std::string damaged_logs_record_key();

}  // namespace syntropy
