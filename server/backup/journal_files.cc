#include "server/backup/journal_files.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/uio.h>
#include <unistd.h>
#include <xxhash.h>

#include <algorithm>
#include <array>
#include <cassert>
#include <cerrno>
#include <filesystem>
#include <map>

#include "server/backup/local_store.h"
#include "storage/base/coding.h"
#include "storage/base/text.h"

namespace syntropy {
namespace {

constexpr size_t kEntryHeadBytes = 28;
constexpr uint64_t kJournalFileBytes = uint64_t{8} << 20;  // a longer file gets no more entries

// `head` is without the check.
uint64_t entry_check(std::string_view head, std::string_view items) {
  return XXH3_64bits_withSeed(items.data(), items.size(), XXH3_64bits(head.data(), head.size()));
}

}  // namespace

std::optional<JournalEntry> take_journal_entry(std::string_view* bytes) {
  ByteReader in(*bytes);
  uint64_t check = 0;
  uint32_t size = 0;
  JournalEntry entry;
  if (!in.read_fixed64_le(&check) || !in.read_fixed64_le(&entry.end) ||
      !in.read_fixed64_le(&entry.time_ms) || !in.read_fixed32_le(&size) ||
      !in.read_bytes(size, &entry.items))
    return std::nullopt;
  const std::string_view head = bytes->substr(sizeof(check), kEntryHeadBytes - sizeof(check));
  if (check != entry_check(head, entry.items)) return std::nullopt;
  *bytes = in.rest();
  return entry;
}

Result<std::string> read_journal_file(const std::string& path, uint64_t position, uint64_t count) {
  const Descriptor file(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
  if (file.get() < 0) return file_error("open", path);
  std::string bytes(count, '\0');
  size_t filled = 0;
  while (filled < count) {
    const ssize_t got =
        ::pread(file.get(), &bytes[filled], count - filled, static_cast<off_t>(position + filled));
    if (got == 0) break;
    if (got < 0 && errno != EINTR) return file_error("read", path);
    if (got > 0) filled += static_cast<size_t>(got);
  }
  bytes.resize(filled);
  return bytes;
}

JournalFiles::JournalFiles(std::string folder, uint64_t end) : folder_(std::move(folder)) {
  std::map<uint64_t, uint64_t> sizes;  // by begin
  std::error_code error;
  for (std::filesystem::directory_iterator at(folder_, error), last; !error && at != last;
       at.increment(error)) {
    std::error_code gone;
    const uint64_t bytes = at->file_size(gone);
    const auto begin = parse_number<uint64_t>(at->path().filename().string(), 16);
    if (begin && !gone) sizes[*begin] = bytes;
  }
  for (const auto& [begin, bytes] : sizes) {
    File file{begin, bytes};
    // The store has lost the commits behind its end, or has never got them.
    if (begin >= end) {
      ::unlink(path_of(file).c_str());
      continue;
    }
    if (begin != end_) reset(begin);
    end_ = load(&file, end);
    files_.push_back(file);
    bytes_ += file.bytes;
  }
  if (end_ != end) reset(end);
}

// Cuts the file behind its last sound entry up to `max_end`, and returns the end of that entry.
uint64_t JournalFiles::load(File* file, uint64_t max_end) const {
  const Result<std::string> bytes = read_journal_file(path_of(*file), 0, file->bytes);
  uint64_t end = file->begin;
  file->bytes = 0;
  if (!bytes.ok()) return end;
  std::string_view rest = *bytes;
  while (const std::optional<JournalEntry> entry = take_journal_entry(&rest)) {
    if (entry->end > max_end) break;
    end = entry->end;
    file->bytes = bytes->size() - rest.size();
  }
  // Entries that stayed would pass for those of later commits with the same offsets.
  const bool is_cut = ::truncate(path_of(*file).c_str(), static_cast<off_t>(file->bytes)) == 0;
  return is_cut ? end : file->begin;
}

std::string JournalFiles::path_of(const File& file) const {
  return fmt::format("{}/{:016x}", folder_, file.begin);
}

Status JournalFiles::write(const JournalEntry& entry) {
  assert(!unconfirmed_ && entry.end > end_ && entry.items.size() <= UINT32_MAX);
  if (newest_.get() < 0 || files_.back().bytes >= kJournalFileBytes) {
    if (files_.empty() || files_.back().begin != end_) files_.push_back({end_, 0});
    const std::string path = path_of(files_.back());
    newest_ =
        Descriptor(::open(path.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_APPEND | O_CLOEXEC, 0600));
    if (newest_.get() < 0) return file_error("create", path);
  }
  std::string head(sizeof(uint64_t), '\0');
  put_fixed64_le(&head, entry.end);
  put_fixed64_le(&head, entry.time_ms);
  put_fixed32_le(&head, static_cast<uint32_t>(entry.items.size()));
  store_le(head.data(), entry_check(std::string_view(head).substr(sizeof(uint64_t)), entry.items));
  const std::array<iovec, 2> parts = {
      {{head.data(), head.size()}, {const_cast<char*>(entry.items.data()), entry.items.size()}}};
  const size_t bytes = head.size() + entry.items.size();
  errno = ENOSPC;  // a short write sets none
  if (::writev(newest_.get(), parts.data(), parts.size()) != static_cast<ssize_t>(bytes))
    return file_error("write", path_of(files_.back()));
  unconfirmed_ = {entry.end, bytes};
  return {};
}

void JournalFiles::confirm() {
  assert(unconfirmed_.has_value());
  end_ = unconfirmed_->end;
  files_.back().bytes += unconfirmed_->bytes;
  bytes_ += unconfirmed_->bytes;
  unconfirmed_.reset();
}

Status JournalFiles::take_back() {
  unconfirmed_.reset();
  if (::ftruncate(newest_.get(), static_cast<off_t>(files_.back().bytes)) == 0) return {};
  return file_error("truncate", path_of(files_.back()));
}

void JournalFiles::remove_oldest() {
  ::unlink(path_of(files_.front()).c_str());
  bytes_ -= files_.front().bytes;
  files_.pop_front();
  if (files_.empty()) newest_.close();
}

void JournalFiles::reset(uint64_t offset) {
  while (!files_.empty()) remove_oldest();
  unconfirmed_.reset();
  end_ = offset;
}

void JournalFiles::discard_up_to(uint64_t offset) {
  while (files_.size() > 1 && files_[1].begin <= offset) remove_oldest();
  if (end_ <= offset && !unconfirmed_) reset(end_);
}

void JournalFiles::trim(uint64_t max_bytes) {
  while (files_.size() > 1 && bytes_ > max_bytes) remove_oldest();
}

JournalFiles::File JournalFiles::file_behind(uint64_t offset) const {
  assert(begin() <= offset && offset < end_);
  return *std::prev(std::ranges::upper_bound(files_, offset, {}, &File::begin));
}

}  // namespace syntropy
