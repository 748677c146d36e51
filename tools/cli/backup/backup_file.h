// The files of a backup: sequences of compressed blocks with checksums (docs/backup-format.md).
//
// A checksum covers the block's offset and a seed, so a block of another place or backup is refused.
// Every error names the file.
//
// Thread safety: one thread for each object.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "server/system/descriptor.h"
#include "storage/base/status.h"

namespace syntropy {

class BlockWriter {
 public:
  /// Creates or empties the file, which only its owner may read. All errors are kIoError.
  static Result<BlockWriter> create(std::string path, uint64_t seed);

  /// Writes one block of less than 4 GiB, unless it is empty. After an error, don't append again.
  Status append(std::string_view content);
  /// Makes all blocks durable.
  Status sync();
  uint64_t bytes() const { return bytes_; }

 private:
  std::string path_;
  Descriptor file_;
  uint64_t seed_ = 0;
  uint64_t bytes_ = 0;
};

class BlockReader {
 public:
  static constexpr uint64_t kWholeFile = UINT64_MAX;

  /// Reads the first `bytes` of the file. kCorruption: it is missing or shorter. Otherwise kIoError.
  static Result<BlockReader> open(std::string path, uint64_t seed, uint64_t bytes);

  /// Goes on at the block that begins at this offset, which is within the bytes to read.
  void seek(uint64_t offset) { offset_ = offset; }
  bool at_end() const { return offset_ == bytes_; }
  /// The content of the next block. kCorruption or kIoError.
  Result<std::string> next();
  uint64_t offset() const { return offset_; }

 private:
  Status read(uint64_t count, std::string* out);
  Status damaged() const;

  std::string path_;
  Descriptor file_;
  uint64_t seed_ = 0;
  uint64_t bytes_ = 0;
  uint64_t offset_ = 0;
};

/// Writes a file of one block, durably. After a crash it has the old content or the new one.
Status replace_block_file(const std::string& path, uint64_t seed, std::string_view content);
/// Errors as of BlockReader.
Result<std::string> read_block_file(const std::string& path, uint64_t seed);
/// Whether the file is missing, or ends within its first block. A copy that broke off leaves that.
bool lacks_first_block(const std::string& path);
/// Makes the names in the folder durable.
Status sync_folder(const std::string& path);

/// kIoError: "cannot <verb> <path>: <errno as text>".
Status file_error(std::string_view verb, const std::string& path);

}  // namespace syntropy
