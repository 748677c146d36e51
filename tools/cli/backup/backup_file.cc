#include "tools/cli/backup/backup_file.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <lzf.h>
#include <sys/stat.h>
#include <unistd.h>
#include <xxhash.h>

#include <cerrno>
#include <cstring>
#include <filesystem>

#include "storage/base/coding.h"

namespace syntropy {
namespace {

constexpr size_t kStoredSizeAt = 8;
constexpr size_t kContentSizeAt = 12;
constexpr size_t kBlockHeaderBytes = 16;

uint64_t block_checksum(std::string_view block, uint64_t seed) {
  return XXH3_64bits_withSeed(&block[kStoredSizeAt], block.size() - kStoredSizeAt, seed);
}

}  // namespace

Status file_error(std::string_view verb, const std::string& path) {
  return Status::io_error(fmt::format("cannot {} {}: {}", verb, path, std::strerror(errno)));
}

Result<BlockWriter> BlockWriter::create(std::string path, uint64_t seed) {
  BlockWriter writer;
  writer.file_ =
      Descriptor(::open(path.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW | O_CLOEXEC, 0600));
  if (writer.file_.get() < 0) return file_error("create", path);
  writer.path_ = std::move(path);
  writer.seed_ = seed;
  return writer;
}

Status BlockWriter::append(std::string_view content) {
  if (content.empty()) return {};
  if (content.size() > UINT32_MAX)
    return Status::io_error("cannot write " + path_ + ": a block exceeds 4 GiB");
  const auto size = static_cast<uint32_t>(content.size());
  std::string block(kBlockHeaderBytes + size, '\0');
  char* const body = &block[kBlockHeaderBytes];
  uint32_t stored =
      size < kBlockHeaderBytes ? 0 : lzf_compress(content.data(), size, body, size - 1);
  if (stored == 0) stored = static_cast<uint32_t>(content.copy(body, size));
  block.resize(kBlockHeaderBytes + stored);
  store_le(&block[kStoredSizeAt], stored);
  store_le(&block[kContentSizeAt], size);
  store_le(block.data(), block_checksum(block, seed_ + bytes_));
  for (std::string_view rest = block; !rest.empty();) {
    const ssize_t written = ::write(file_.get(), rest.data(), rest.size());
    if (written < 0 && errno != EINTR) return file_error("write", path_);
    if (written > 0) rest.remove_prefix(static_cast<size_t>(written));
  }
  bytes_ += block.size();
  return {};
}

Status BlockWriter::sync() {
  return ::fdatasync(file_.get()) == 0 ? Status() : file_error("sync", path_);
}

Result<BlockReader> BlockReader::open(std::string path, uint64_t seed, uint64_t bytes) {
  BlockReader reader;
  reader.file_ = Descriptor(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
  struct stat about {};
  if (reader.file_.get() < 0 || ::fstat(reader.file_.get(), &about) != 0)
    return errno == ENOENT ? Status::corruption(path + " is missing") : file_error("open", path);
  const auto size = static_cast<uint64_t>(about.st_size);
  reader.bytes_ = bytes == kWholeFile ? size : bytes;
  if (size < reader.bytes_)
    return Status::corruption(fmt::format("{} has only {} of its {} bytes", path, size, bytes));
  reader.path_ = std::move(path);
  reader.seed_ = seed;
  return reader;
}

Status BlockReader::damaged() const {
  return Status::corruption(fmt::format("{} is damaged in the block at byte {}", path_, offset_));
}

// Appends to `out`, which has the block so far.
Status BlockReader::read(uint64_t count, std::string* out) {
  size_t filled = out->size();
  if (offset_ + filled + count > bytes_) return damaged();
  out->resize(filled + count);
  while (filled < out->size()) {
    const ssize_t got = ::pread(file_.get(), out->data() + filled, out->size() - filled,
                                static_cast<off_t>(offset_ + filled));
    if (got == 0) return damaged();
    if (got < 0 && errno != EINTR) return file_error("read", path_);
    if (got > 0) filled += static_cast<size_t>(got);
  }
  return {};
}

Result<std::string> BlockReader::next() {
  std::string block;
  if (Status got = read(kBlockHeaderBytes, &block); !got.ok()) return got;
  const auto stored = load_le<uint32_t>(&block[kStoredSizeAt]);
  const auto size = load_le<uint32_t>(&block[kContentSizeAt]);
  if (stored == 0 || stored > size) return damaged();
  if (Status got = read(stored, &block); !got.ok()) return got;
  if (load_le<uint64_t>(block.data()) != block_checksum(block, seed_ + offset_)) return damaged();
  std::string content(size, '\0');
  if (stored == size) {
    block.copy(content.data(), size, kBlockHeaderBytes);
  } else if (lzf_decompress(&block[kBlockHeaderBytes], stored, content.data(), size) != size) {
    return damaged();
  }
  offset_ += block.size();
  return content;
}

bool lacks_first_block(const std::string& path) {
  const Descriptor file(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
  struct stat about {};
  if (file.get() < 0 || ::fstat(file.get(), &about) != 0) return errno == ENOENT;
  const auto size = static_cast<uint64_t>(about.st_size);
  std::string header(kBlockHeaderBytes, '\0');
  if (::read(file.get(), header.data(), header.size()) < 0) return false;
  return size < kBlockHeaderBytes + load_le<uint32_t>(&header[kStoredSizeAt]);
}

Status sync_folder(const std::string& path) {
  const Descriptor folder(::open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  // Some network file systems can't sync a folder.
  if (folder.get() >= 0 && (::fsync(folder.get()) == 0 || errno == EINVAL)) return {};
  return file_error("sync", path);
}

Status replace_block_file(const std::string& path, uint64_t seed, std::string_view content) {
  const std::string temporary = path + ".new";
  {
    Result<BlockWriter> file = BlockWriter::create(temporary, seed);
    Status written = file.ok() ? file->append(content) : file.status();
    if (written.ok()) written = file->sync();
    if (!written.ok()) return written;
  }
  if (::rename(temporary.c_str(), path.c_str()) != 0) return file_error("rename", temporary);
  return sync_folder(std::filesystem::path(path).parent_path());
}

Result<std::string> read_block_file(const std::string& path, uint64_t seed) {
  Result<BlockReader> file = BlockReader::open(path, seed, BlockReader::kWholeFile);
  return file.ok() ? file->next() : file.status();
}

}  // namespace syntropy
