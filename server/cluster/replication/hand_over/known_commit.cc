#include "server/cluster/replication/hand_over/known_commit.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "membership/shard/lineage_mark.h"
#include "storage/keyspace/stored_records.h"
#include "storage/log/replication_log.h"
#include "storage/row/local_keys.h"

namespace syntropy {
namespace {

std::string known_commit_record_key() { return meta_key("replication/committed"); }

// The part of the log that the leader of `term` has committed. Unset: the log hasn't reached that term.
std::optional<LogPoint> committed_part(const LogPosition& position, Term term, uint64_t offset) {
  if (position.history.empty()) return std::nullopt;
  const Lineage& last = position.history.back();
  const uint64_t end = std::min(offset, position.offset);
  if (term_of(last.id) != term || end < last.start) return std::nullopt;
  return LogPoint{last.id, end};
}

struct CommitRecord {
  LogPoint point;
  HlcStamp stamp = 0;
};

Result<std::optional<CommitRecord>> read_commit_record(Engine& engine) {
  const Result<std::optional<std::string>> bytes = read_record(engine, known_commit_record_key());
  if (!bytes.ok()) return bytes.status();
  if (!bytes->has_value()) return std::optional<CommitRecord>();
  ByteReader reader(**bytes);
  CommitRecord record;
  if (!read_log_point(&reader, &record.point) ||
      (!reader.at_end() && !reader.read_varint64(&record.stamp)) || !reader.at_end()) {
    return Status::corruption("the record replication/committed is ill-formed");
  }
  return std::optional(record);
}

}  // namespace

std::string salvaged_record_key() { return meta_key("replication/salvaged"); }

Result<uint64_t> read_known_commit(Keyspace& keyspace) {
  const Result<std::optional<CommitRecord>> stored = read_commit_record(keyspace.engine());
  if (!stored.ok()) return stored.status();
  const CommitRecord record = stored->value_or(CommitRecord());
  return keyspace.replication_log()->position().contains(record.point) ? record.point.offset : 0;
}

Result<std::optional<HlcStamp>> read_doubt_stamp(Keyspace& keyspace) {
  const Result<std::optional<std::string>> salvaged =
      read_record(keyspace.engine(), salvaged_record_key());
  if (!salvaged.ok()) return salvaged.status();
  const Result<std::optional<CommitRecord>> stored = read_commit_record(keyspace.engine());
  if (!stored.ok()) return stored.status();
  const HlcStamp stamp = stored->value_or(CommitRecord()).stamp;
  return salvaged->has_value() && stamp != 0 ? std::optional(stamp) : std::nullopt;
}

Status store_known_commit(Keyspace& keyspace, const LogPoint& point) {
  // A record that can't be read is replaced.
  const Result<uint64_t> stored = read_known_commit(keyspace);
  if (stored.ok() && *stored >= point.offset) return {};
  if (!keyspace.replication_log()->position().contains(point)) return {};
  std::string bytes;
  put_log_point(point, &bytes);
  put_varint64(&bytes, keyspace.latest_stamp());
  const std::unique_ptr<EngineBatch> batch = keyspace.engine().new_batch();
  const auto salvaged = read_record(keyspace.engine(), salvaged_record_key());
  if (salvaged.ok() && salvaged->has_value()) batch->erase(salvaged_record_key());
  batch->put(known_commit_record_key(), bytes);
  return keyspace.engine().write(*batch);
}

void KnownCommit::raise(uint64_t term, uint64_t offset, TimeMs now) {
  // A replica may hear of a commit before it has the log up to there.
  offset = std::min(offset, keyspace_.replication_log()->offset());
  if (term == 0 || (term == term_ && offset <= offset_)) return;
  term_ = term;
  offset_ = offset;
  is_stored_ = false;
  tick(now);
}

void KnownCommit::flush(TimeMs now) {
  if (std::exchange(is_stored_, true)) return;
  store_at_ = now + kStoreIntervalMs;
  sync_at_ = now + kSyncDelayMs;
  work_.change([&keyspace = keyspace_, term = term_, offset = offset_] {
    const auto point = committed_part(keyspace.replication_log()->position(), term, offset);
    if (point) (void)store_known_commit(keyspace, *point);  // a failed disk is reported elsewhere
  });
}

void KnownCommit::tick(TimeMs now) {
  if (now < next_deadline()) return;
  if (!is_stored_) return flush(now);
  sync_at_ = UINT64_MAX;
  work_.when_synced([](const Status&) {});
}

}  // namespace syntropy
