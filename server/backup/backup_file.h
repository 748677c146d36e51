// The files of a backup: sequences of compressed blocks with checksums (docs/internals/backup-format.md).
//
// A checksum covers the block's offset and a seed, so a block of another place or backup is refused.
// Every error names the file.
//
// Thread safety: as the store.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "server/backup/backup_cipher.h"
#include "server/backup/backup_store.h"
#include "storage/base/status.h"

namespace syntropy {

/// Owns neither the store nor the cipher, which must outlive its readers and writers.
struct BlockFile {
  BackupStore* store = nullptr;
  const BackupCipher* cipher = nullptr;  // null: the file isn't encrypted
  std::string name;
  uint64_t seed = 0;

  std::string path() const { return store->path_of(name); }
};

class BlockWriter {
 public:
  /// All errors are kIoError.
  static Result<BlockWriter> create(BlockFile file);

  /// Writes one block of less than 4 GiB, unless it is empty. After an error, don't append again.
  Status append(std::string_view content);
  /// Makes all blocks durable.
  Status sync() { return appender_->sync(); }
  uint64_t bytes() const { return bytes_; }

 private:
  BlockFile file_;
  std::unique_ptr<FileAppender> appender_;
  uint64_t bytes_ = 0;
};

class BlockReader {
 public:
  static constexpr uint64_t kWholeFile = UINT64_MAX;

  /// Reads the first `bytes` of the file. kCorruption: it is missing or shorter. Otherwise kIoError.
  static Result<BlockReader> open(BlockFile file, uint64_t bytes);

  /// Goes on at the block that begins at this offset, which is within the bytes to read.
  void seek(uint64_t offset) { offset_ = offset; }
  bool at_end() const { return offset_ == bytes_; }
  /// The content of the next block. kCorruption or kIoError.
  Result<std::string> next();
  uint64_t offset() const { return offset_; }

 private:
  Status read(uint64_t count, std::string* out);

  BlockFile file_;
  std::unique_ptr<FileSource> source_;
  uint64_t bytes_ = 0;
  uint64_t offset_ = 0;
};

/// Writes a file of one block, durably. After a crash it has the old content or the new one.
Status replace_block_file(const BlockFile& file, std::string_view content);
/// The same for a file that must not exist yet (BackupStore::add()).
Status add_block_file(const BlockFile& file, std::string_view content);
/// Errors as of BlockReader.
Result<std::string> read_block_file(const BlockFile& file);
/// Whether the file is missing, or ends within its first block. A copy that broke off leaves that.
bool lacks_first_block(const BlockFile& file);

}  // namespace syntropy
