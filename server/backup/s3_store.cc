#include "server/backup/s3_store.h"

#include <fmt/format.h>

#include <algorithm>
#include <deque>
#include <map>
#include <set>
#include <sstream>

#include "server/backup/s3_client.h"
#include "storage/base/clock.h"
#include "storage/base/random.h"
#include "storage/base/text.h"

namespace syntropy {
namespace {

constexpr size_t kMaxSegmentBytes = size_t{16} << 20;
constexpr size_t kSmallSegmentBytes = size_t{256} << 10;  // smaller ones are joined
constexpr size_t kJoinedSegments = 64;                    // so many at a time
constexpr char kJoinedSuffix[] = ".joined";
constexpr char kEmptySuffix[] = ".empty";
constexpr uint64_t kReadAheadBytes = uint64_t{4} << 20;
constexpr uint64_t kLeaseMs = 30'000;
constexpr uint64_t kRenewalMs = 10'000;

class BucketLease {
 public:
  BucketLease(S3Client& client, std::string key, const BackupWriter& writer)
      : client_(client), key_(std::move(key)), group_(writer.group), term_(writer.term) {}
  ~BucketLease() { release(); }
  BucketLease(const BucketLease&) = delete;
  BucketLease& operator=(const BucketLease&) = delete;

  /// kUnavailable: another process has it.
  Status acquire() {
    const Result<std::optional<S3Client::Content>> seen = client_.find(key_);
    if (!seen.ok()) return seen.status();
    if (seen->has_value() && is_in_force((*seen)->bytes)) return Status::unavailable("held");
    return write(*seen);
  }
  /// Does nothing unless it was acquired, and that is a while ago.
  Status renew() {
    if (state_ == State::kLost) return lose();
    return state_ == State::kHeld && is_due() ? confirm() : Status();
  }
  /// Asks the bucket whether this process still has the lease, and renews it if that is due.
  Status confirm() {
    const Result<S3Client::Content> own = read_own();
    if (!own.ok() || !is_due()) return own.status();
    const Status written = write(*own);
    return written.is(StatusCode::kUnavailable) ? lose() : written;
  }

 private:
  enum class State : uint8_t {
    kFree,  // until acquire() succeeds
    kHeld,  // until the object names another holder, or is gone
    kLost,
  };

  // lease := time_ms " " holder (" " group " " term)? "\n"
  bool is_in_force(const std::string& lease) const {
    std::istringstream words(lease);
    uint64_t time_ms = 0;
    std::string holder;
    std::string group;
    uint64_t term = 0;
    words >> time_ms >> holder >> group >> term;
    const bool is_superseded = !group_.empty() && group == group_ && term <= term_;
    return !is_superseded && time_ms + kLeaseMs > clock_.wall_ms();
  }

  // A clock that was set back makes the lease due, so that it isn't left to run out.
  bool is_due() const { return clock_.wall_ms() - renewed_ms_ >= kRenewalMs; }

  Status lose() {
    state_ = State::kLost;
    return Status::io_error("another 'syntropy backup' has taken over " + client_.url_of(key_) +
                            ", or that lock was removed");
  }
  Status write(const std::optional<S3Client::Content>& seen) {
    const uint64_t now_ms = clock_.wall_ms();
    Status written = client_.put_if(key_, std::to_string(now_ms) + holder_, seen);
    if (!written.ok()) return written;
    state_ = State::kHeld;
    renewed_ms_ = now_ms;
    return {};
  }
  Result<S3Client::Content> read_own() {
    if (state_ != State::kHeld) return lose();
    Result<std::optional<S3Client::Content>> seen = client_.find(key_);
    if (!seen.ok()) return seen.status();
    if (!seen->has_value() || !(*seen)->bytes.ends_with(holder_)) return lose();
    return std::move(**seen);
  }
  // If it fails, the lease runs out.
  void release() {
    constexpr int kMaxAttempts = 5;
    for (int attempt = 0; attempt < kMaxAttempts && renew().ok(); ++attempt) {
      const Result<S3Client::Content> own = read_own();
      if (!own.ok() || client_.remove_if(key_, *own).ok()) return;
    }
  }

  S3Client& client_;
  const std::string key_;
  const std::string group_;
  const uint64_t term_;
  const std::string holder_ =
      fmt::format(" {:016x}{}\n", SeededRandom(system_seed()).next(),
                  group_.empty() ? "" : fmt::format(" {} {}", group_, term_));
  const SystemClock clock_{};
  State state_ = State::kFree;
  uint64_t renewed_ms_ = 0;  // Unix time
};

// No segment is written twice with different bytes, so a request that arrives late does no harm.
class SegmentAppender final : public FileAppender {
 public:
  SegmentAppender(S3Client& client, BucketLease& lease, std::string key)
      : client_(client), lease_(lease), key_(std::move(key)) {}

  Status append(std::string_view bytes) override {
    unsynced_ += bytes;
    return unsynced_.size() >= kMaxSegmentBytes ? sync() : lease_.renew();
  }
  Status sync() override {
    // An empty file is one empty segment.
    if (unsynced_.empty() && exists_) return {};
    if (Status renewed = lease_.renew(); !renewed.ok()) return renewed;
    const bool is_small = unsynced_.size() < kSmallSegmentBytes;
    const bool joins = is_small && small_keys_.size() + 1 == kJoinedSegments;
    std::string key = key_at(joins ? offset_ - small_bytes_.size() : offset_);
    if (joins) key += kJoinedSuffix;
    if (unsynced_.empty()) key += kEmptySuffix;
    if (Status put =
            joins ? client_.put(key, small_bytes_ + unsynced_) : client_.put(key, unsynced_);
        !put.ok())
      return put;
    if (joins) covered_keys_.insert(covered_keys_.end(), small_keys_.begin(), small_keys_.end());
    if (joins || !is_small) {
      small_keys_.clear();
      small_bytes_.clear();
    } else if (!unsynced_.empty()) {
      small_keys_.push_back(key);
      small_bytes_ += unsynced_;
    }
    offset_ += std::exchange(unsynced_, {}).size();
    exists_ = true;
    return remove_covered();
  }

 private:
  std::string key_at(uint64_t offset) const { return fmt::format("{}/{:016x}", key_, offset); }

  // One at each sync keeps the archiver quick. The newest stay for a while: a listing that began before
  // the join may have passed the place of the joined segment.
  Status remove_covered() {
    if (covered_keys_.size() <= kJoinedSegments) return {};
    Status removed = client_.remove(covered_keys_.front());
    if (removed.ok()) covered_keys_.pop_front();
    return removed;
  }

  S3Client& client_;
  BucketLease& lease_;
  const std::string key_;
  bool exists_ = false;
  uint64_t offset_ = 0;  // of `unsynced_`
  std::string unsynced_;
  std::vector<std::string> small_keys_;   // of the small segments just before `offset_`
  std::string small_bytes_;               // what those hold
  std::deque<std::string> covered_keys_;  // of segments that a joined one holds too, oldest first
};

using Segments = std::map<uint64_t, S3Client::Object>;  // by offset

// Where the object begins in the file `key`. nullopt: it belongs to another file.
std::optional<uint64_t> segment_offset(const std::string& key, std::string_view object_key) {
  if (object_key == key) return 0;
  if (!object_key.starts_with(key + "/")) return std::nullopt;
  object_key.remove_prefix(key.size() + 1);
  uint64_t offset = 0;
  if (!parse_number(object_key.substr(0, object_key.find('.')), &offset, 16)) return std::nullopt;
  return offset;
}

// The longest adjacent segments from 0 on. The file ends where a segment is missing. Empty: so is the file.
Result<Segments> list_segments(S3Client& client, const std::string& key) {
  const Result<std::vector<S3Client::Object>> objects = client.list(key, /*is_deep=*/true);
  if (!objects.ok()) return objects.status();
  Segments longest;
  for (const S3Client::Object& object : *objects) {
    const std::optional<uint64_t> offset = segment_offset(key, object.key);
    if (offset && object.size >= longest[*offset].size) longest[*offset] = object;
  }
  Segments adjacent;
  for (auto at = longest.find(0); at != longest.end() && adjacent.insert(*at).second;)
    at = longest.find(at->first + at->second.size);
  return adjacent;
}

uint64_t end_of(const Segments& segments) {
  return segments.empty() ? 0 : segments.rbegin()->first + segments.rbegin()->second.size;
}

class SegmentSource final : public FileSource {
 public:
  SegmentSource(S3Client& client, BucketLease& lease, std::string key, Segments segments)
      : client_(client),
        lease_(lease),
        key_(std::move(key)),
        size_(end_of(segments)),
        segments_(std::move(segments)) {}

  uint64_t size() const override { return size_; }
  Status read(uint64_t offset, std::span<char> out) override {
    while (!out.empty()) {
      if (offset < ahead_offset_ || offset >= ahead_offset_ + ahead_.size()) {
        if (Status fetched = fetch(offset); !fetched.ok()) return fetched;
      }
      const size_t count = ahead_.copy(out.data(), out.size(), offset - ahead_offset_);
      offset += count;
      out = out.subspan(count);
    }
    return {};
  }

 private:
  Status fetch(uint64_t offset) {
    if (offset >= size_) return Status::incomplete("the file ends too early");
    if (Status renewed = lease_.renew(); !renewed.ok()) return renewed;
    Status fetched = fetch_listed(offset);
    if (!fetched.is(StatusCode::kIncomplete)) return fetched;
    // The writer may have joined the segment to others.
    Result<Segments> present = list_segments(client_, key_);
    if (!present.ok()) return present.status();
    if (end_of(*present) < size_) return fetched;
    segments_ = *std::move(present);
    return fetch_listed(offset);
  }
  Status fetch_listed(uint64_t offset) {
    const auto& [begin, object] = *std::prev(segments_.upper_bound(offset));
    const uint64_t count = std::min(kReadAheadBytes, begin + object.size - offset);
    Result<std::string> bytes = client_.get(object.key, S3Client::Range{offset - begin, count});
    if (!bytes.ok() && !bytes.status().is(StatusCode::kNotFound)) return bytes.status();
    if (!bytes.ok() || bytes->size() != count)
      return Status::incomplete(client_.url_of(object.key) + " has changed");
    ahead_ = *std::move(bytes);
    ahead_offset_ = offset;
    return {};
  }

  S3Client& client_;
  BucketLease& lease_;
  const std::string key_;
  const uint64_t size_;
  Segments segments_;  // they reach `size_` at least
  std::string ahead_;
  uint64_t ahead_offset_ = 0;
};

class S3Store final : public BackupStore {
 public:
  S3Store(S3Options options, std::string prefix, const BackupWriter& writer)
      : client_(std::move(options)),
        prefix_(std::move(prefix)),
        lease_(client_, prefix_ + "backup.lock", writer) {}

  std::string path_of(std::string_view name) const override {
    return client_.url_of(prefix_ + std::string(name));
  }
  Status lock() override {
    const Status acquired = lease_.acquire();
    if (!acquired.is(StatusCode::kUnavailable)) return acquired;
    return Status::unavailable(fmt::format("{}. If it was killed, its lock ends after {} s",
                                           has_another_writer().message(), kLeaseMs / 1000));
  }
  Status confirm_lock() override { return lease_.confirm(); }
  bool has_expiring_lock() const override { return true; }
  Result<std::vector<std::string>> list() override {
    const Result<std::vector<S3Client::Object>> objects = client_.list(prefix_, /*is_deep=*/false);
    if (!objects.ok()) return objects.status();
    std::vector<std::string> names;
    for (const S3Client::Object& object : *objects) {
      if (object.key.starts_with(prefix_)) names.push_back(object.key.substr(prefix_.size()));
    }
    return names;
  }
  Result<std::vector<std::string>> list_all(const std::string& prefix) override {
    const Result<std::vector<S3Client::Object>> objects =
        client_.list(prefix_ + prefix, /*is_deep=*/true);
    if (!objects.ok()) return objects.status();
    std::set<std::string> names;
    for (const S3Client::Object& object : *objects) {
      if (!object.key.starts_with(prefix_ + prefix)) continue;
      const std::string path = object.key.substr(prefix_.size());
      names.insert(path.substr(0, path.find('/')));
    }
    return std::vector(names.begin(), names.end());
  }

  Status replace(const std::string& name, std::string_view bytes) override {
    const Status renewed = lease_.renew();
    return renewed.ok() ? client_.put(prefix_ + name, bytes) : renewed;
  }
  Status add(const std::string& name, std::string_view bytes) override {
    if (Status held = lease_.confirm(); !held.ok()) return held;
    // A service without conditional writes would replace the file.
    const Result<std::optional<S3Client::Content>> seen = client_.find(prefix_ + name);
    if (!seen.ok()) return seen.status();
    const Status added =
        seen->has_value() ? has_another_writer() : client_.put_if(prefix_ + name, bytes, {});
    if (!added.is(StatusCode::kUnavailable)) return added;
    return Status::io_error("another 'syntropy backup' has written " + path_of(name));
  }
  Result<std::string> read(const std::string& name) override { return client_.get(prefix_ + name); }
  Result<std::unique_ptr<FileAppender>> create(const std::string& name) override {
    return std::unique_ptr<FileAppender>(
        std::make_unique<SegmentAppender>(client_, lease_, prefix_ + name));
  }
  Result<std::unique_ptr<FileSource>> open(const std::string& name) override {
    Result<Segments> segments = list_segments(client_, prefix_ + name);
    if (!segments.ok()) return segments.status();
    if (segments->empty()) return Status::not_found(path_of(name) + " is missing");
    return std::unique_ptr<FileSource>(
        std::make_unique<SegmentSource>(client_, lease_, prefix_ + name, *std::move(segments)));
  }
  Status remove(const std::string& name) override {
    const std::string key = prefix_ + name;
    const Result<std::vector<S3Client::Object>> objects = client_.list(key, /*is_deep=*/true);
    if (!objects.ok()) return objects.status();
    for (const S3Client::Object& object : *objects) {
      if (!segment_offset(key, object.key)) continue;
      Status done = lease_.renew();
      if (done.ok()) done = client_.remove(object.key);
      if (!done.ok()) return done;
    }
    return {};
  }

 private:
  S3Client client_;
  const std::string prefix_;  // empty, or it ends with '/'
  BucketLease lease_;
};

}  // namespace

Result<std::unique_ptr<BackupStore>> make_s3_store(const std::string& url, std::string endpoint,
                                                   const BackupWriter& writer) {
  std::string path = url.substr(std::string_view("s3://").size());
  if (!path.ends_with('/')) path += '/';
  const size_t slash = path.find('/');
  std::string bucket = path.substr(0, slash);
  if (bucket.empty() || url.find("//", url.find('/') + 2) != url.npos ||
      bucket.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789.-_") != bucket.npos)
    return Status::invalid_argument("'" + url + "' is not of the form s3://bucket/folder");
  Result<S3Options> options = S3Options::from_environment(std::move(bucket), std::move(endpoint));
  if (!options.ok()) return options.status();
  options->watch = writer.watch;
  return std::unique_ptr<BackupStore>(
      std::make_unique<S3Store>(*std::move(options), path.substr(slash + 1), writer));
}

}  // namespace syntropy
