#include "server/cluster/trees/tree_journal.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>
#include <xxhash.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <optional>
#include <utility>

#include "storage/base/coding.h"
#include "storage/base/text.h"
#include "storage/engine/private_files.h"

namespace syntropy {
namespace {

constexpr size_t kHeaderBytes = 24;
constexpr size_t kMaxChangeBytes = 33;
constexpr size_t kMostKeptBytes = size_t{256} << 10;  // of the buffer, between two commits
constexpr uint32_t kMostChanges = (1u << 24) - 1;
constexpr std::string_view kPrefix = "journal-";
constexpr uint32_t kPacked = 1U << 31;  // in the word of the count

// The bits of a packed change's shape.
constexpr uint8_t kHasBefore = 1;
constexpr uint8_t kHasAfter = 2;
constexpr uint8_t kSharesUpperHalf = 4;

uint32_t check_of(const char* record, size_t changes_bytes) {
  const uint64_t head = XXH3_64bits(record, kHeaderBytes - sizeof(uint32_t));
  return static_cast<uint32_t>(XXH3_64bits_withSeed(record + kHeaderBytes, changes_bytes, head));
}

void write_mark(const RowMark& mark, bool shares_upper_half, ByteWriter* out) {
  if (mark.element == 0) return out->write_varint(mark.check);
  shares_upper_half ? out->write_le<uint32_t>(static_cast<uint32_t>(mark.element))
                    : out->write_le<uint64_t>(mark.element);
  out->write_le<uint64_t>(mark.check);
}

// Returns the bytes of the record.
size_t encode(const TreeCommit& commit, char* record) {
  store_le<uint64_t>(record, commit.commit);
  store_le<uint64_t>(record + 8, commit.databases);
  store_le<uint32_t>(record + 16, static_cast<uint32_t>(commit.changes.size()) |
                                      static_cast<uint32_t>(commit.killed) << 24 | kPacked);
  ByteWriter out(record + kHeaderBytes);
  for (const auto& [before, after] : commit.changes) {
    const bool shares = after.element != 0 && (before.element ^ after.element) >> 32 == 0;
    out.write_le<uint8_t>((before.element != 0 ? kHasBefore : 0) |
                          (after.element != 0 ? kHasAfter : 0) | (shares ? kSharesUpperHalf : 0));
    write_mark(before, false, &out);
    write_mark(after, shares, &out);
  }
  const auto bytes = static_cast<size_t>(out.end() - record);
  store_le<uint32_t>(record + 20, check_of(record, bytes - kHeaderBytes));
  return bytes;
}

MarkChange read_change(bool is_packed, ByteReader* in) {
  uint8_t shape = kHasBefore | kHasAfter;
  if (is_packed) in->read_u8(&shape);
  const auto read_check = [in](bool has_element, RowMark* mark) {
    has_element ? in->read_fixed64_le(&mark->check) : in->read_varint64(&mark->check);
  };
  MarkChange change;
  if ((shape & kHasBefore) != 0) in->read_fixed64_le(&change.before.element);
  read_check((shape & kHasBefore) != 0, &change.before);
  if ((shape & kSharesUpperHalf) != 0) {
    uint32_t lower_half = 0;
    in->read_fixed32_le(&lower_half);
    change.after.element = change.before.element >> 32 << 32 | lower_half;
  } else if ((shape & kHasAfter) != 0) {
    in->read_fixed64_le(&change.after.element);
  }
  read_check((shape & kHasAfter) != 0, &change.after);
  return change;
}

// Visits the records at the beginning of `bytes`, until `visit` returns false; returns where those
// that were visited end.
template <class Visit>
size_t read_records(std::string_view bytes, Visit&& visit) {
  const size_t all = bytes.size();
  std::vector<MarkChange> changes;
  while (bytes.size() >= kHeaderBytes) {
    TreeCommit commit;
    commit.commit = load_le<uint64_t>(bytes.data());
    commit.databases = load_le<uint64_t>(bytes.data() + 8);
    const auto count = load_le<uint32_t>(bytes.data() + 16);
    const uint32_t killed = (count & ~kPacked) >> 24;
    if (commit.commit == 0 || killed > 2) break;
    commit.killed = static_cast<KilledRows>(killed);
    ByteReader in(bytes.substr(kHeaderBytes));
    changes.clear();
    while (changes.size() < (count & kMostChanges) && in.ok()) {
      changes.push_back(read_change((count & kPacked) != 0, &in));
    }
    if (!in.ok()) break;
    const size_t size = bytes.size() - in.rest().size();
    if (load_le<uint32_t>(bytes.data() + 20) != check_of(bytes.data(), size - kHeaderBytes)) break;
    commit.changes = changes;
    if (!visit(commit)) break;
    bytes.remove_prefix(size);
  }
  return all - bytes.size();
}

// Whether all of them were written.
bool write_at(int file, uint64_t offset, std::string_view bytes) {
  while (!bytes.empty()) {
    const ssize_t done = ::pwrite(file, bytes.data(), bytes.size(), static_cast<off_t>(offset));
    if (done < 0 && errno == EINTR) continue;
    if (done <= 0) return false;
    offset += static_cast<uint64_t>(done);
    bytes.remove_prefix(static_cast<size_t>(done));
  }
  return true;
}

// All of a file; nullopt: see errno.
std::optional<std::string> read_all(int file) {
  struct stat about {};
  if (::fstat(file, &about) != 0) return std::nullopt;
  std::string bytes(static_cast<size_t>(about.st_size), '\0');
  size_t have = 0;
  while (have < bytes.size()) {
    const ssize_t got =
        ::pread(file, bytes.data() + have, bytes.size() - have, static_cast<off_t>(have));
    if (got < 0 && errno == EINTR) continue;
    if (got < 0) return std::nullopt;
    if (got == 0) break;
    have += static_cast<size_t>(got);
  }
  bytes.resize(have);
  return bytes;
}

}  // namespace

std::vector<TreeJournal::File> TreeJournal::find_files() const {
  std::vector<File> found;
  std::error_code error;
  for (const auto& entry : std::filesystem::directory_iterator(dir_, error)) {
    const std::string name = entry.path().filename().string();
    if (!name.starts_with(kPrefix)) continue;
    if (const auto first = parse_number<uint64_t>(name.substr(kPrefix.size()), 16)) {
      found.push_back({*first, entry.path().string(), 0});
    }
  }
  std::sort(found.begin(), found.end(),
            [](const File& a, const File& b) { return a.first < b.first; });
  return found;
}

Status TreeJournal::replay(uint64_t after, uint64_t last,
                           const std::function<void(const TreeCommit&)>& visit) {
  uint64_t seen = after;
  files_.clear();
  for (File& found : find_files()) {
    if (found.first > last) {
      std::error_code ignored;
      std::filesystem::remove(found.path, ignored);
      continue;
    }
    const Descriptor file(::open(found.path.c_str(), O_RDWR | O_CLOEXEC));
    const std::optional<std::string> bytes = file.get() < 0 ? std::nullopt : read_all(file.get());
    if (!bytes) return Status::io_error("cannot read " + found.path + ": " + std::strerror(errno));
    found.bytes = read_records(*bytes, [&](const TreeCommit& commit) {
      if (commit.commit > last) return false;
      if (commit.commit != seen + 1) return commit.commit <= seen;
      visit(commit);
      seen = commit.commit;
      return true;
    });
    if (::ftruncate(file.get(), static_cast<off_t>(found.bytes)) != 0) {
      return Status::io_error("cannot cut " + found.path + ": " + std::strerror(errno));
    }
    files_.push_back(std::move(found));
  }
  if (seen >= last) return {};
  return Status::incomplete(
      fmt::format("the journal of the trees ends at commit {}, the store at {}", seen, last));
}

void TreeJournal::clear() {
  file_.close();
  std::error_code ignored;
  for (const File& file : find_files()) std::filesystem::remove(file.path, ignored);
  files_.clear();
  begin_file_ = true;
  status_ = {};
}

void TreeJournal::append(const TreeCommit& commit) {
  if (!status_.ok()) return;
  if (commit.changes.size() > kMostChanges) {
    errno = EFBIG;
    return fail("cannot write a commit of so many rows");
  }
  if (std::exchange(begin_file_, false)) {
    const std::string path = fmt::format("{}/{}{:016x}", dir_, kPrefix, commit.commit);
    // ext4 writes a file back when it is closed, if it was ever truncated.
    const int truncation = create_private_file(path) ? 0 : O_TRUNC;
    file_ = Descriptor(::open(path.c_str(), O_RDWR | O_CREAT | truncation | O_CLOEXEC, 0600));
    if (file_.get() < 0) return fail("cannot create " + path);
    // One that was begun for a commit that came to nothing has the same name.
    if (!files_.empty() && files_.back().first == commit.commit) files_.pop_back();
    files_.push_back({commit.commit, path, 0});
  }
  File& file = files_.back();
  const size_t room = kHeaderBytes + commit.changes.size() * kMaxChangeBytes;
  record_.resize(room);
  const size_t size = encode(commit, record_.data());
  const bool written = write_at(file_.get(), file.bytes, {record_.data(), size});
  if (room > kMostKeptBytes) std::string().swap(record_);
  if (!written) return fail("cannot write " + file.path);
  last_ = file.bytes;
  last_commit_ = commit.commit;
  file.bytes += size;
}

void TreeJournal::undo() {
  if (!status_.ok() || files_.empty() || files_.back().bytes == last_) return;
  // Else the commit that comes in its place would have the same number behind it.
  if (::ftruncate(file_.get(), static_cast<off_t>(last_)) != 0) {
    return fail("cannot cut " + files_.back().path);
  }
  files_.back().bytes = last_;
}

void TreeJournal::begin_file() { begin_file_ = true; }

std::vector<std::string> TreeJournal::forget(uint64_t commit) {
  const bool all = begin_file_ && last_commit_ <= commit;
  std::vector<std::string> forgotten;
  while (!files_.empty() && (all || (files_.size() > 1 && files_[1].first <= commit + 1))) {
    forgotten.push_back(std::move(files_.front().path));
    files_.erase(files_.begin());
  }
  if (all) file_.close();
  return forgotten;
}

uint64_t TreeJournal::bytes() const {
  uint64_t sum = 0;
  for (const File& file : files_) sum += file.bytes;
  return sum;
}

void TreeJournal::fail(const std::string& what) {
  status_ = Status::io_error(what + ": " + std::strerror(errno));
  file_.close();
}

}  // namespace syntropy
