// The bytes of the write-ahead log. A segment is a sequence of commits; a commit is one batch.
//
//   commit := 'L' kind:u8 header_check:u32 body_bytes:u64 sequence:u64 durable:u64 body_check:u64
//             body                                                            (little-endian)
//   body   := change*
//           | (8 * changes_bytes + 5):varint lz4_block                        the changes, compressed
//   change := (8 * key_bytes + 0):varint key value_bytes:varint value         a key is put...
//           | (8 * key_bytes + 1):varint key                                  ...or erased
//           | (8 * key_bytes + 6):varint key chain_bytes:varint chain         ...or gets a patch chain
//           | (8 * number + 2):varint value_bytes:varint value                a named key is put,
//           | (8 * number + 3):varint                                         erased,
//           | (8 * number + 4):varint patch                                   or patched (value_patch.h)
//
// - A segment names each key once. The keys get the numbers 0, 1, ... in that order. So the first
//   change of a key in a segment has the whole value or a chain (patch_chain.h), and a segment can be
//   replayed without the tables. A patch of a key that has a chain changes the bytes of that chain.
// - `sequence` numbers the commits of a store, from 1 on.
// - `durable` is the last commit that was synced when this one was written. So a reader can tell a
//   tail that was never synced from damage to what was.
// - `kind` 0: the commit continues the commit with the sequence number before its own.
//   `kind` 1: it continues the commit `durable`, and repeats the outcome of all commits since then.
//   Such a commit begins the segment after a failed append or sync.
// - `body_check` is XXH3-64 of the body. `header_check` is the lower half of XXH3-64 of the 32
//   bytes behind it, with the seed `segment << 40 ^ offset << 1 ^ kind`. So a header is valid only at
//   its own place, and not where a user has stored a copy of it.
//
// The tables say where their replay begins, in the meta record `checkpoint`:
//
//   checkpoint := first_segment:u64 last_segment:u64 sequence:u64 begun_sequence:u64
//
// The meta record `damaged-logs` counts the starts that have dropped synced commits, as a u64. A file
// beside the segments names the last commit that was synced; `check` is XXH3-64 of the number:
//
//   mark := sequence:u64 check:u64
//
// Thread safety: pure functions; a CommitBuilder belongs to one thread.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "storage/base/coding.h"
#include "storage/engine/wal/value_patch.h"

namespace syntropy {

enum class CommitKind : uint8_t { kNext = 0, kRestart = 1 };

struct CommitHeader {
  static constexpr size_t kBytes = 38;
  static constexpr char kFirstByte = 'L';

  CommitKind kind = CommitKind::kNext;
  uint64_t sequence = 0;
  uint64_t durable = 0;
  uint64_t body_bytes = 0;
  uint64_t body_check = 0;

  /// The commit that must have been applied before this one.
  uint64_t continues() const { return kind == CommitKind::kRestart ? durable : sequence - 1; }
};

struct LogPlace {
  uint64_t segment = 0;
  uint64_t offset = 0;  // bytes from the beginning of the segment
};

/// `bytes`: the segment from that place on. nullopt if no intact header begins there.
std::optional<CommitHeader> read_commit_header(std::string_view bytes, LogPlace place);
/// The body of the commit with which `bytes` begin. nullopt if it is cut off or damaged.
std::optional<std::string_view> read_commit_body(std::string_view bytes,
                                                 const CommitHeader& header);
/// The changes in a body. They point into `body`, or into `*room` if they were compressed. nullopt if
/// they cannot be decompressed.
std::optional<std::string_view> changes_of_body(std::string_view body, std::string* room);

/// A larger commit is never compressed. That bounds a writer's wait, and a reader's memory.
inline constexpr size_t kMaxCompressedChangesBytes = size_t{1} << 20;

enum class ChangeKind : uint8_t { kPutNew, kEraseNew, kPut, kErase, kPatch, kChainNew = 6 };
inline constexpr int kChangeKindBits = 3;

/// Encodes one commit after the other, in memory that it uses again.
class CommitBuilder {
 public:
  /// `bytes`: of the keys and values of all `changes` together.
  void begin(size_t changes, size_t bytes);

  // The first change of a key in the segment.
  void put_new(std::string_view key, std::string_view value);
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

  /// Of what follows the header, so far.
  size_t body_bytes() const {
    return static_cast<size_t>(out_.end() - room_.get()) - CommitHeader::kBytes;
  }
  /// After the last change: compresses them all, if that saves an eighth or more. Does nothing
  /// to very few bytes, or to more than kMaxCompressedChangesBytes.
  void compress();

  /// Adds the header; its fields about the body are ignored. The result is valid until the next call.
  std::string_view finish(CommitHeader header, LogPlace place);
  /// Frees the memory that an unusually large commit has taken.
  void shrink();

 private:
  void write_change(ChangeKind kind, uint64_t operand);
  void write_new(ChangeKind kind, std::string_view key, std::string_view value);

  std::unique_ptr<char[]> room_;
  size_t room_bytes_ = 0;
  ByteWriter out_{nullptr};
  std::string compressed_;  // only its memory is kept
};

struct LogCheckpoint {
  uint64_t first_segment = 0;   // replay begins with it; earlier segments are obsolete
  uint64_t last_segment = 0;    // the segments up to this one exist; later ones may
  uint64_t sequence = 0;        // the tables hold the outcome of all commits up to this one...
  uint64_t begun_sequence = 0;  // ...and maybe a part of the outcome of those up to this one
};

std::string checkpoint_record_key();
std::string encode_checkpoint(const LogCheckpoint& checkpoint);
/// nullopt if the bytes are ill-formed.
std::optional<LogCheckpoint> decode_checkpoint(std::string_view bytes);

std::string encode_synced_mark(uint64_t sequence);
/// 0 if the bytes are ill-formed.
uint64_t decode_synced_mark(std::string_view bytes);

/// Only the engine writes this record. It is absent until a log is damaged.
std::string damaged_logs_record_key();

}  // namespace syntropy
