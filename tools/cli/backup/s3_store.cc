#include "tools/cli/backup/s3_store.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>

#include "storage/base/clock.h"
#include "storage/base/random.h"
#include "storage/base/text.h"
#include "tools/cli/backup/s3_client.h"

namespace syntropy {
namespace {

constexpr size_t kMaxSegmentBytes = size_t{16} << 20;
constexpr size_t kMinSegmentBytes = size_t{256} << 10;  // a smaller one is written again
constexpr uint64_t kReadAheadBytes = uint64_t{4} << 20;
constexpr uint64_t kLeaseMs = 30'000;
constexpr uint64_t kRenewalMs = 10'000;

class BucketLease {
 public:
  BucketLease(S3Client& client, std::string key) : client_(client), key_(std::move(key)) {}
  ~BucketLease() {
    if (renewed_ms_ != 0 && renew().ok()) (void)client_.remove(key_);  // or else it runs out
  }
  BucketLease(const BucketLease&) = delete;
  BucketLease& operator=(const BucketLease&) = delete;

  /// kUnavailable: another process has it.
  Status acquire() {
    const Result<std::string> held = client_.get(key_);
    if (!held.ok() && !held.status().is(StatusCode::kNotFound)) return held.status();
    if (held.ok() && leading_number<uint64_t>(*held) + kLeaseMs > clock_.wall_ms())
      return Status::unavailable("held");
    const Status written = write();
    return written.ok() ? check() : written;
  }
  /// Does nothing unless it was acquired, and that is a while ago.
  Status renew() {
    if (renewed_ms_ == 0 || clock_.wall_ms() < renewed_ms_ + kRenewalMs) return {};
    const Status held = check();
    if (held.is(StatusCode::kUnavailable))
      return Status::io_error("another 'syntropy backup' has taken over " + client_.url_of(key_));
    return held.ok() ? write() : held;
  }

 private:
  Status write() {
    renewed_ms_ = clock_.wall_ms();
    return client_.put(key_, std::to_string(renewed_ms_) + holder_);
  }
  Status check() {
    const Result<std::string> held = client_.get(key_);
    if (!held.ok() && !held.status().is(StatusCode::kNotFound)) return held.status();
    if (held.ok() && held->ends_with(holder_)) return {};
    renewed_ms_ = 1;  // so that each later request fails too
    return Status::unavailable("held");
  }

  S3Client& client_;
  const std::string key_;
  const std::string holder_ = fmt::format(" {:016x}\n", SeededRandom(system_seed()).next());
  const SystemClock clock_{};
  uint64_t renewed_ms_ = 0;  // Unix time; 0: it was never written
};

class SegmentAppender final : public FileAppender {
 public:
  SegmentAppender(S3Client& client, BucketLease& lease, std::string key)
      : client_(client), lease_(lease), key_(std::move(key)) {}

  Status append(std::string_view bytes) override {
    segment_ += bytes;
    return segment_.size() >= kMaxSegmentBytes ? sync() : lease_.renew();
  }
  // An empty file is one empty segment.
  Status sync() override {
    if (synced_bytes_ == segment_.size()) return {};
    Status done = lease_.renew();
    if (done.ok()) done = client_.put(fmt::format("{}/{:016x}", key_, offset_), segment_);
    if (!done.ok()) return done;
    if (segment_.size() >= kMinSegmentBytes) offset_ += std::exchange(segment_, {}).size();
    synced_bytes_ = segment_.size();
    return {};
  }

 private:
  S3Client& client_;
  BucketLease& lease_;
  const std::string key_;
  uint64_t offset_ = 0;  // of the segment
  std::string segment_;
  std::optional<size_t> synced_bytes_;  // of the segment; nullopt: the file doesn't exist yet
};

class SegmentSource final : public FileSource {
 public:
  using Segments = std::map<uint64_t, S3Client::Object>;  // by offset; adjacent from 0 on

  SegmentSource(S3Client& client, BucketLease& lease, Segments segments)
      : client_(client), lease_(lease), segments_(std::move(segments)) {}

  uint64_t size() const override {
    return segments_.empty() ? 0 : segments_.rbegin()->first + segments_.rbegin()->second.size;
  }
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
    if (offset >= size()) return Status::incomplete("the file ends too early");
    if (Status renewed = lease_.renew(); !renewed.ok()) return renewed;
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
  const Segments segments_;
  std::string ahead_;
  uint64_t ahead_offset_ = 0;
};

class S3Store final : public BackupStore {
 public:
  S3Store(S3Options options, std::string prefix)
      : client_(std::move(options)),
        prefix_(std::move(prefix)),
        lease_(client_, prefix_ + "backup.lock") {}

  std::string path_of(std::string_view name) const override {
    return client_.url_of(prefix_ + std::string(name));
  }
  Status lock() override {
    const Status acquired = lease_.acquire();
    if (!acquired.is(StatusCode::kUnavailable)) return acquired;
    return Status::unavailable(fmt::format("{}. If it was killed, its lock ends after {} s",
                                           has_another_writer().message(), kLeaseMs / 1000));
  }
  Result<std::vector<std::string>> list() override {
    const Result<std::vector<S3Client::Object>> objects = client_.list(prefix_, /*is_deep=*/false);
    if (!objects.ok()) return objects.status();
    std::vector<std::string> names;
    for (const S3Client::Object& object : *objects) {
      if (object.key.starts_with(prefix_)) names.push_back(object.key.substr(prefix_.size()));
    }
    return names;
  }

  Status replace(const std::string& name, std::string_view bytes) override {
    const Status renewed = lease_.renew();
    return renewed.ok() ? client_.put(prefix_ + name, bytes) : renewed;
  }
  Result<std::string> read(const std::string& name) override { return client_.get(prefix_ + name); }
  Result<std::unique_ptr<FileAppender>> create(const std::string& name) override {
    return std::unique_ptr<FileAppender>(
        std::make_unique<SegmentAppender>(client_, lease_, prefix_ + name));
  }
  // The file ends where a segment is missing.
  Result<std::unique_ptr<FileSource>> open(const std::string& name) override {
    const Result<SegmentSource::Segments> found = segments_of(name);
    if (!found.ok()) return found.status();
    if (found->empty()) return Status::not_found(path_of(name) + " is missing");
    SegmentSource::Segments adjacent;
    uint64_t end = 0;
    for (auto at = found->begin(); at != found->end() && at->first == end; ++at) {
      adjacent.insert(*at);
      end += at->second.size;
    }
    return std::unique_ptr<FileSource>(
        std::make_unique<SegmentSource>(client_, lease_, std::move(adjacent)));
  }
  Status remove(const std::string& name) override {
    const Result<SegmentSource::Segments> segments = segments_of(name);
    if (!segments.ok()) return segments.status();
    for (const auto& [offset, object] : *segments) {
      Status done = lease_.renew();
      if (done.ok()) done = client_.remove(object.key);
      if (!done.ok()) return done;
    }
    return {};
  }

 private:
  Result<SegmentSource::Segments> segments_of(const std::string& name) {
    const std::string key = prefix_ + name;
    Result<std::vector<S3Client::Object>> objects = client_.list(key, /*is_deep=*/true);
    if (!objects.ok()) return objects.status();
    SegmentSource::Segments segments;
    for (S3Client::Object& object : *objects) {
      uint64_t offset = 0;
      if (object.key == key || (object.key.starts_with(key + "/") &&
                                parse_number(object.key.substr(key.size() + 1), &offset, 16)))
        segments[offset] = std::move(object);
    }
    return segments;
  }

  S3Client client_;
  const std::string prefix_;  // empty, or it ends with '/'
  BucketLease lease_;
};

}  // namespace

Result<std::unique_ptr<BackupStore>> make_s3_store(const std::string& url, std::string endpoint) {
  std::string path = url.substr(std::string_view("s3://").size());
  if (!path.ends_with('/')) path += '/';
  const size_t slash = path.find('/');
  std::string bucket = path.substr(0, slash);
  if (bucket.empty() || url.find("//", url.find('/') + 2) != url.npos ||
      bucket.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789.-_") != bucket.npos)
    return Status::invalid_argument("'" + url + "' is not of the form s3://bucket/folder");
  Result<S3Options> options = S3Options::from_environment(std::move(bucket), std::move(endpoint));
  if (!options.ok()) return options.status();
  return std::unique_ptr<BackupStore>(
      std::make_unique<S3Store>(*std::move(options), path.substr(slash + 1)));
}

}  // namespace syntropy
