#include "server/backup/backup_file.h"

#include <fmt/format.h>
#include <lzf.h>
#include <xxhash.h>

#include "storage/base/coding.h"

namespace syntropy {
namespace {

constexpr size_t kStoredSizeAt = 8;
constexpr size_t kContentSizeAt = 12;
constexpr size_t kBlockHeaderBytes = 16;

uint64_t block_checksum(std::string_view block, uint64_t seed) {
  return XXH3_64bits_withSeed(&block[kStoredSizeAt], block.size() - kStoredSizeAt, seed);
}

Status damaged_block(const BlockFile& file, uint64_t offset) {
  return Status::corruption(
      fmt::format("{} is damaged in the block at byte {}", file.path(), offset));
}

Status missing_as_damage(const Status& why) {
  return why.is(StatusCode::kNotFound) ? Status::corruption(std::string(why.message())) : why;
}

bool is_cut_short(std::string_view block) {
  return block.size() < kBlockHeaderBytes ||
         block.size() < kBlockHeaderBytes + load_le<uint32_t>(&block[kStoredSizeAt]);
}

Result<std::string> encode_block(const BlockFile& file, uint64_t offset, std::string_view content) {
  if (content.size() > UINT32_MAX - BackupCipher::kOverheadBytes)
    return Status::io_error("cannot write " + file.path() + ": a block exceeds 4 GiB");
  const auto size = static_cast<uint32_t>(content.size());
  std::string block(kBlockHeaderBytes + size, '\0');
  char* const body = &block[kBlockHeaderBytes];
  size_t stored = size < kBlockHeaderBytes ? 0 : lzf_compress(content.data(), size, body, size - 1);
  if (stored == 0) stored = content.copy(body, size);
  block.resize(kBlockHeaderBytes + stored);
  if (file.cipher != nullptr) {
    const Result<std::string> sealed = file.cipher->encrypt(
        std::string_view(block).substr(kBlockHeaderBytes), {file.seed, offset, size});
    if (!sealed.ok()) return sealed.status();
    block.replace(kBlockHeaderBytes, stored, *sealed);
  }
  store_le(&block[kStoredSizeAt], static_cast<uint32_t>(block.size() - kBlockHeaderBytes));
  store_le(&block[kContentSizeAt], size);
  store_le(block.data(), block_checksum(block, file.seed + offset));
  return block;
}

// `block` has the size that its header names.
Result<std::string> decode_block(const BlockFile& file, uint64_t offset, std::string_view block) {
  if (load_le<uint64_t>(block.data()) != block_checksum(block, file.seed + offset))
    return damaged_block(file, offset);
  const auto size = load_le<uint32_t>(&block[kContentSizeAt]);
  std::string_view stored = block.substr(kBlockHeaderBytes);
  std::optional<std::string> plain;
  if (file.cipher != nullptr) {
    plain = file.cipher->decrypt(stored, {file.seed, offset, size});
    stored = plain ? std::string_view(*plain) : std::string_view();
  }
  if (stored.empty() || stored.size() > size) return damaged_block(file, offset);
  if (stored.size() == size) return std::string(stored);
  std::string content(size, '\0');
  if (lzf_decompress(stored.data(), static_cast<uint32_t>(stored.size()), content.data(), size) !=
      size)
    return damaged_block(file, offset);
  return content;
}

}  // namespace

Result<BlockWriter> BlockWriter::create(BlockFile file) {
  Result<std::unique_ptr<FileAppender>> appender = file.store->create(file.name);
  if (!appender.ok()) return appender.status();
  BlockWriter writer;
  writer.appender_ = std::move(*appender);
  writer.file_ = std::move(file);
  return writer;
}

Status BlockWriter::append(std::string_view content) {
  if (content.empty()) return {};
  const Result<std::string> block = encode_block(file_, bytes_, content);
  Status written = block.ok() ? appender_->append(*block) : block.status();
  if (written.ok()) bytes_ += block->size();
  return written;
}

Result<BlockReader> BlockReader::open(BlockFile file, uint64_t bytes) {
  Result<std::unique_ptr<FileSource>> source = file.store->open(file.name);
  if (!source.ok()) return missing_as_damage(source.status());
  const uint64_t size = (*source)->size();
  BlockReader reader;
  reader.bytes_ = bytes == kWholeFile ? size : bytes;
  if (size < reader.bytes_) {
    return Status::corruption(
        fmt::format("{} has only {} of its {} bytes", file.path(), size, bytes));
  }
  reader.source_ = std::move(*source);
  reader.file_ = std::move(file);
  return reader;
}

// Appends to `out`, which has the block so far.
Status BlockReader::read(uint64_t count, std::string* out) {
  const size_t filled = out->size();
  if (offset_ + filled + count > bytes_) return damaged_block(file_, offset_);
  out->resize(filled + count);
  const Status got = source_->read(offset_ + filled, std::span(*out).subspan(filled));
  return got.is(StatusCode::kIncomplete) ? damaged_block(file_, offset_) : got;
}

Result<std::string> BlockReader::next() {
  std::string block;
  Status got = read(kBlockHeaderBytes, &block);
  if (got.ok()) got = read(load_le<uint32_t>(&block[kStoredSizeAt]), &block);
  if (!got.ok()) return got;
  Result<std::string> content = decode_block(file_, offset_, block);
  if (content.ok()) offset_ += block.size();
  return content;
}

bool lacks_first_block(const BlockFile& file) {
  const Result<std::string> bytes = file.store->read(file.name);
  return bytes.ok() ? is_cut_short(*bytes) : bytes.status().is(StatusCode::kNotFound);
}

Status replace_block_file(const BlockFile& file, std::string_view content) {
  const Result<std::string> block = encode_block(file, 0, content);
  return block.ok() ? file.store->replace(file.name, *block) : block.status();
}

Status add_block_file(const BlockFile& file, std::string_view content) {
  const Result<std::string> block = encode_block(file, 0, content);
  return block.ok() ? file.store->add(file.name, *block) : block.status();
}

Result<std::string> read_block_file(const BlockFile& file) {
  Result<std::string> bytes = file.store->read(file.name);
  if (!bytes.ok()) return missing_as_damage(bytes.status());
  if (is_cut_short(*bytes)) return damaged_block(file, 0);
  bytes->resize(kBlockHeaderBytes + load_le<uint32_t>(&(*bytes)[kStoredSizeAt]));
  return decode_block(file, 0, *bytes);
}

}  // namespace syntropy
