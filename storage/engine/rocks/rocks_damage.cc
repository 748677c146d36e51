#include "storage/engine/rocks/rocks_damage.h"

#include <xxhash.h>

#include <algorithm>
#include <charconv>
#include <cstring>
#include <optional>
#include <utility>

#include "storage/base/coding.h"
#include "storage/engine/engine.h"
#include "storage/engine/rocks/rocks_names.h"

namespace syntropy {
namespace {

using rocksdb::FSRandomAccessFile;
using rocksdb::IODebugContext;
using rocksdb::IOOptions;
using rocksdb::IOStatus;
using rocksdb::Slice;

constexpr size_t kTrailerBytes = 5;
constexpr uint64_t kMostBlockBytes = uint64_t{1} << 30;

thread_local bool reads_around = false;
thread_local bool compacting = false;

// The number behind `label` in an error's text.
std::optional<uint64_t> number_behind(std::string_view label, std::string_view text) {
  const size_t at = text.find(label);
  if (at == std::string_view::npos) return std::nullopt;
  text.remove_prefix(at + label.size());
  uint64_t number = 0;
  const auto parsed = std::from_chars(text.data(), text.data() + text.size(), number);
  if (parsed.ec != std::errc()) return std::nullopt;
  return number;
}

// "... type = 4  in /data/000123.sst offset 4096 size 3871": a checksum of the kind that we can
// make.
std::optional<DamagedBlocks::Block> find_block(std::string_view error) {
  constexpr uint64_t kXxh3 = 4;
  const auto offset = number_behind(" offset ", error);
  const auto bytes = number_behind(" size ", error);
  if (number_behind(" type = ", error) != kXxh3 || !offset || !bytes) return std::nullopt;
  if (*bytes < 2 * sizeof(uint32_t) || *bytes > kMostBlockBytes) return std::nullopt;
  return DamagedBlocks::Block{*offset, *bytes};
}

std::string empty_block(uint64_t bytes) {
  std::string block(bytes + kTrailerBytes, '\0');
  const auto check = static_cast<uint32_t>(XXH3_64bits(block.data(), bytes));
  store_le<uint32_t>(block.data() + bytes + 1, check);
  return block;
}

class File final : public rocksdb::FSRandomAccessFileOwnerWrapper {
 public:
  File(std::unique_ptr<FSRandomAccessFile>&& file, uint64_t number,
       std::shared_ptr<const DamagedBlocks> blocks)
      : FSRandomAccessFileOwnerWrapper(std::move(file)),
        number_(number),
        blocks_(std::move(blocks)) {}

  IOStatus Read(uint64_t offset, size_t bytes, const IOOptions& options, Slice* result,
                char* scratch, IODebugContext* dbg) const override {
    IOStatus status = target()->Read(offset, bytes, options, result, scratch, dbg);
    if (!status.ok() || !blocks_->any() || !(reads_around || compacting)) return status;
    if (result->data() != scratch) std::memcpy(scratch, result->data(), result->size());
    *result = Slice(scratch, result->size());
    blocks_->cover(number_, offset, scratch, result->size());
    return status;
  }

 private:
  const uint64_t number_;
  const std::shared_ptr<const DamagedBlocks> blocks_;
};

}  // namespace

ReadAroundDamage::ReadAroundDamage() : before_(std::exchange(reads_around, true)) {}
ReadAroundDamage::~ReadAroundDamage() { reads_around = before_; }
bool ReadAroundDamage::active() { return reads_around; }

void set_compacting(bool compacts) { compacting = compacts; }
bool is_compacting() { return compacting; }

uint64_t DamagedBlocks::note(std::string_view error) {
  const uint64_t number = table_file_number(find_store_file(error));
  if (number == 0) return 0;
  const std::lock_guard lock(mutex_);
  File* file = find(number);
  const bool fresh = file == nullptr;
  if (fresh) file = &files_.emplace_back(File{number, std::string(error), {}, false});
  const std::optional<Block> block = find_block(error);
  const auto same = [&](const Block& known) { return known.offset == block->offset; };
  if (block && std::none_of(file->blocks.begin(), file->blocks.end(), same)) {
    file->blocks.push_back(*block);
    file->let_go = false;  // nobody has looked for what was in this one
  }
  any_.store(true, std::memory_order_release);
  return fresh ? number : 0;
}

bool DamagedBlocks::let_go(uint64_t number, uint64_t blocks) {
  const std::lock_guard lock(mutex_);
  File* const file = find(number);
  if (file == nullptr) return true;
  file->let_go = file->blocks.size() == blocks;
  return file->let_go;
}

void DamagedBlocks::forget(uint64_t number) {
  if (!any()) return;
  const std::lock_guard lock(mutex_);
  std::erase_if(files_, [&](const File& file) { return file.number == number; });
  any_.store(!files_.empty(), std::memory_order_release);
}

std::vector<DamagedBlocks::File> DamagedBlocks::files() const {
  const std::lock_guard lock(mutex_);
  return files_;
}

DamagedBlocks::File* DamagedBlocks::find(uint64_t number) {
  const auto found = std::find_if(files_.begin(), files_.end(),
                                  [&](const File& file) { return file.number == number; });
  return found == files_.end() ? nullptr : &*found;
}

void DamagedBlocks::cover(uint64_t number, uint64_t offset, char* bytes, size_t size) const {
  const std::lock_guard lock(mutex_);
  for (const File& file : files_) {
    if (file.number != number || !(reads_around || file.let_go)) continue;
    for (const Block& block : file.blocks) {
      const uint64_t begin = std::max(offset, block.offset);
      const uint64_t end = std::min(offset + size, block.offset + block.bytes + kTrailerBytes);
      if (begin >= end) continue;
      const std::string empty = empty_block(block.bytes);
      std::memcpy(bytes + (begin - offset), empty.data() + (begin - block.offset), end - begin);
    }
  }
}

ReadsAroundDamage::ReadsAroundDamage(const std::shared_ptr<rocksdb::FileSystem>& base,
                                     std::shared_ptr<const DamagedBlocks> blocks)
    : FileSystemWrapper(base), blocks_(std::move(blocks)) {}

IOStatus ReadsAroundDamage::NewRandomAccessFile(const std::string& path,
                                                const rocksdb::FileOptions& options,
                                                std::unique_ptr<FSRandomAccessFile>* file,
                                                IODebugContext* dbg) {
  IOStatus status = target()->NewRandomAccessFile(path, options, file, dbg);
  const uint64_t number = table_number_of_path(path);
  if (status.ok() && number != 0) {
    *file = std::make_unique<File>(std::move(*file), number, blocks_);
  }
  return status;
}

}  // namespace syntropy
