#include "server/cluster/replication/tail/known_commit.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "membership/shard/lineage_mark.h"
#include "storage/keyspace/stored_records.h"
#include "storage/log/replication_log.h"
#include "storage/merge/log_clock.h"
#include "storage/row/local_keys.h"

namespace syntropy {
namespace {

std::string known_commit_record_key() { return meta_key("replication/committed"); }
std::string entries_end_record_key() { return meta_key("replication/entries"); }

// The part of the log that the leader of `term` has committed. Unset: the log hasn't reached that term.
std::optional<LogPoint> committed_part(const LogPosition& position, Term term, uint64_t offset) {
  if (position.history.empty()) return std::nullopt;
  const Lineage& last = position.history.back();
  const uint64_t end = std::min(offset, position.offset);
  if (term_of(last.id) != term || end < last.start) return std::nullopt;
  return LogPoint{last.id, end};
}

struct PointRecord {
  LogPoint point;
  HlcStamp stamp = 0;

  uint64_t offset_in(const LogPosition& position) const {
    return position.contains(point) ? point.offset : 0;
  }
};

// The default if there is no such record.
Result<PointRecord> read_point_record(Engine& engine, const std::string& key) {
  const Result<std::optional<std::string>> bytes = read_record(engine, key);
  if (!bytes.ok()) return bytes.status();
  PointRecord record;
  if (!bytes->has_value()) return record;
  ByteReader reader(**bytes);
  if (!read_log_point(&reader, &record.point) ||
      (!reader.at_end() && !reader.read_varint64(&record.stamp)) || !reader.at_end()) {
    return Status::corruption("a stored point of the replication log is ill-formed");
  }
  return record;
}

}  // namespace

std::string salvaged_record_key() { return meta_key("replication/salvaged"); }

Result<TailFacts> read_tail_facts(Keyspace& keyspace) {
  Engine& engine = keyspace.engine();
  const Result<PointRecord> commit = read_point_record(engine, known_commit_record_key());
  if (!commit.ok()) return commit.status();
  const Result<PointRecord> entries = read_point_record(engine, entries_end_record_key());
  if (!entries.ok()) return entries.status();
  const Result<std::optional<std::string>> salvaged = read_record(engine, salvaged_record_key());
  if (!salvaged.ok()) return salvaged.status();
  const LogPosition position = keyspace.replication_log()->position();
  return TailFacts{.position = position,
                   .committed = commit->offset_in(position),
                   .committed_stamp = commit->stamp,
                   .early_reply_lineage = keyspace.early_reply_lineage(),
                   .entries_end = entries->offset_in(position),
                   .is_salvaged = salvaged->has_value()};
}

Status store_entries_end(Keyspace& keyspace) {
  const LogPosition position = keyspace.replication_log()->position();
  std::string bytes;
  put_log_point({position.lineage(), position.offset}, &bytes);
  const std::unique_ptr<EngineBatch> batch = keyspace.engine().new_batch();
  batch->put(entries_end_record_key(), bytes);
  return keyspace.engine().write(*batch);
}

// A stamp below all writes beyond the committed `point`; 0 if there is no new one. Under load the log is
// always ahead of the commit point, so the stamp is that of an earlier call.
HlcStamp KnownCommit::stamp_before(const LogPoint& point) {
  const auto [position, stamp] = read_log_clock(keyspace_);
  if (position.offset == point.offset) {
    sample_.reset();
    return stamp;
  }
  const bool has_sample = sample_ && position.contains(sample_->point);
  if (has_sample && sample_->point.offset > point.offset) return 0;
  const HlcStamp reached = has_sample ? sample_->stamp : 0;
  sample_ = {.point = {position.lineage(), position.offset}, .stamp = stamp};
  return reached;
}

// Stores the point, unless the log lacks it or a later one is stored. Doesn't sync.
Status KnownCommit::store(const LogPoint& point) {
  Engine& engine = keyspace_.engine();
  const LogPosition position = keyspace_.replication_log()->position();
  // A record that can't be read is replaced.
  const Result<PointRecord> read = read_point_record(engine, known_commit_record_key());
  const PointRecord stored = read.ok() ? *read : PointRecord();
  if (!position.contains(point)) return {};
  if (position.contains(stored.point) && stored.point.offset >= point.offset) return {};
  const HlcStamp stamp = stamp_before(point);
  std::string bytes;
  put_log_point(point, &bytes);
  put_varint64(&bytes, stamp != 0 ? stamp : stored.stamp);
  const std::unique_ptr<EngineBatch> batch = engine.new_batch();
  const auto salvaged = read_record(engine, salvaged_record_key());
  if (salvaged.ok() && salvaged->has_value()) batch->erase(salvaged_record_key());
  batch->put(known_commit_record_key(), bytes);
  return engine.write(*batch);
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
  work_.change([this, term = term_, offset = offset_] {
    const auto point = committed_part(keyspace_.replication_log()->position(), term, offset);
    if (point) (void)store(*point);  // a failed disk is reported elsewhere
  });
}

void KnownCommit::tick(TimeMs now) {
  if (now < next_deadline()) return;
  if (!is_stored_) return flush(now);
  sync_at_ = UINT64_MAX;
  work_.when_synced([](const Status&) {});
}

}  // namespace syntropy
