#include "server/cluster/replication/hand_over/known_commit.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "membership/shard/lineage_mark.h"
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

}  // namespace

Result<uint64_t> read_known_commit(Keyspace& keyspace) {
  std::string bytes;
  const Status read = keyspace.engine().get(known_commit_record_key(), ReadTier::kDisk, &bytes);
  if (read.is(StatusCode::kNotFound)) return uint64_t{0};
  if (!read.ok()) return read;
  ByteReader reader(bytes);
  LogPoint point;
  if (!read_log_point(&reader, &point) || !reader.at_end())
    return Status::corruption("the record replication/committed is ill-formed");
  return keyspace.replication_log()->position().contains(point) ? point.offset : 0;
}

Status store_known_commit(Keyspace& keyspace, const LogPoint& point) {
  // A record that can't be read is replaced.
  const Result<uint64_t> stored = read_known_commit(keyspace);
  if (stored.ok() && *stored >= point.offset) return {};
  if (!keyspace.replication_log()->position().contains(point)) return {};
  std::string bytes;
  put_log_point(point, &bytes);
  const std::unique_ptr<EngineBatch> batch = keyspace.engine().new_batch();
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
