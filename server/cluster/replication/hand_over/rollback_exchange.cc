#include "server/cluster/replication/hand_over/rollback_exchange.h"

#include <algorithm>
#include <cassert>
#include <optional>
#include <span>
#include <utility>

#include "server/cluster/replication/hand_over/known_commit.h"
#include "storage/keyspace/spool/spool_table.h"
#include "storage/keyspace/tick.h"
#include "storage/log/log_record.h"
#include "storage/merge/set_aside.h"
#include "storage/row/kinds.h"
#include "storage/row/merge.h"
#include "storage/row/row.h"
#include "storage/row/spool_records.h"

namespace syntropy {
namespace {

constexpr char kRollbackMessage = '\x84';
constexpr char kDoubtMessage = '\x85';
// A batch is one entry. It ends with the row that reaches this size.
constexpr size_t kRollbackBatchBytes = size_t{1} << 20;

bool is_entry_row(std::string_view row_key) {
  const Result<RowKeyView> key = decode_row_key(row_key);
  return key.ok() && is_set_aside_key({key->db, std::string(key->key)});
}

// The spools are asked first, because one that ends meanwhile has written the row.
Result<bool> has_or_will_write(Keyspace& keyspace, const EncodedRow& row) {
  if (keyspace.spools().has_pending(decode_row(row.second)->version)) return true;
  const Result<RowRef> own = keyspace.committed_row(row.first);
  if (!own.ok()) return own.status();
  return *own && (*own)->value() == row.second;
}

// Whether this node's row has all that the sender's row says.
Result<bool> has_or_supersedes(Keyspace& keyspace, const EncodedRow& row) {
  Result<bool> has = has_or_will_write(keyspace, row);
  if (!has.ok() || *has) return has;
  const Result<RowRef> own = keyspace.committed_row(row.first);
  if (!own.ok()) return own.status();
  if (!*own || (*own)->value().empty()) return false;
  const Result<RowView> view = decode_row((*own)->value());
  if (!view.ok()) return view.status();
  std::string merged;
  merge(*view, *decode_row(row.second), &merged);
  return merged == (*own)->value();
}

// An entry that the sender has stays an entry of its own, so that an operator can read its rows.
Status write_entries(Tick& tick, std::vector<EncodedRow> rows, bool is_rollback) {
  SetAsideEntry lost{.is_rollback = is_rollback};
  for (EncodedRow& row : rows) {
    if (!is_entry_row(row.first)) {
      lost.rows.push_back(std::move(row));
    } else if (const Result<RowView> view = decode_row(row.second);
               view->kind == RowKind::kString) {
      Result<SetAsideEntry> entry = decode_set_aside(view->payload);
      if (!entry.ok()) return entry.status();
      entry->is_rollback = is_rollback;
      if (Status written = write_set_aside(tick, *entry); !written.ok()) return written;
    }
  }
  // A rollback without rows, as of a flush, is reported too.
  return lost.rows.empty() && !rows.empty() ? Status() : write_set_aside(tick, lost);
}

Status set_rows_aside(Keyspace& keyspace, std::string_view bytes, bool is_rollback) {
  std::vector<EncodedRow> sent;
  ByteReader reader(bytes);
  if (!decode_rows(&reader, &sent) || !reader.at_end())
    return Status::corruption("the rows of a rollback are ill-formed");
  std::vector<EncodedRow> rows;
  for (EncodedRow& row : sent) {
    const Result<bool> is_here =
        is_rollback ? has_or_will_write(keyspace, row) : has_or_supersedes(keyspace, row);
    if (!is_here.ok()) return is_here.status();
    if (!*is_here) rows.push_back(std::move(row));
  }
  Status done = keyspace.replication_log()->check_writer();
  if (done.ok() && (!rows.empty() || (sent.empty() && is_rollback))) {
    Tick tick(keyspace);
    tick.begin_command(0, ReadTier::kDisk);
    tick.begin_write();
    done = write_entries(tick, std::move(rows), is_rollback);
    if (done.ok()) done = tick.commit();
  }
  if (!done.ok()) return done;
  // The sender removes its rows next, and the entry may not be on a majority yet. So this node counts the
  // entry as committed: if it is replaced, it passes the entry on as a rollback of its own.
  const LogPosition position = keyspace.replication_log()->position();
  done = store_known_commit(keyspace, {position.history.back().id, position.offset});
  return done.ok() ? keyspace.engine().sync() : done;
}

struct SpooledRows {
  std::vector<std::string> chunk_keys;  // empty: no pending spool has a chunk left
  std::vector<EncodedRow> rows;
  size_t bytes = 0;
};

Status add_rows_of_chunk(const SpoolHeader& header, std::string_view chunk, SpooledRows* batch) {
  std::vector<ElementChange> changes;
  if (Status decoded = decode_spool_chunk(chunk, &changes); !decoded.ok()) return decoded;
  for (const ElementChange& change : changes) {
    EncodedRow& row = batch->rows.emplace_back();
    row.first = part_row_key(header.head_key, header.kind, change.name);
    encode_row(spooled_row(change, header.version), &row.second);
    batch->bytes += row.first.size() + row.second.size();
  }
  return {};
}

// One batch of the chunks that are left. A chunk without a header belongs to no committed write.
Result<SpooledRows> read_spooled_rows(Engine& engine) {
  SpooledRows batch;
  std::optional<std::pair<SpoolId, SpoolHeader>> pending;
  const std::unique_ptr<EngineIterator> at =
      engine.iterate(kSpoolRecordsBegin, std::string(1, kSortRunPrefix), nullptr);
  for (at->seek(kSpoolRecordsBegin); at->valid() && batch.bytes < kRollbackBatchBytes; at->next()) {
    const std::optional<SpoolKey> key = decode_spool_key(at->key());
    if (key && key->is_header()) {
      Result<SpoolHeader> header = decode_spool_header(at->value());
      if (!header.ok()) return header.status();
      pending.emplace(key->id, *std::move(header));
    } else if (key && pending && key->id == pending->first) {
      if (Status added = add_rows_of_chunk(pending->second, at->value(), &batch); !added.ok())
        return added;
      batch.chunk_keys.emplace_back(at->key());
    }
  }
  if (!at->status().ok()) return at->status();
  return batch;
}

RowStep request_to_set_aside(const std::vector<EncodedRow>& rows, char message = kRollbackMessage) {
  RowStep step;
  encode_rows(rows, &step.requests.emplace_back(1, message));
  return step;
}

Status read_rollback_reply(std::string_view reply) {
  if (!reply.starts_with(kRollbackMessage))
    return Status::corruption("the primary has not understood the rollback of this node");
  return reply.size() == 1 ? Status() : Status::unavailable(std::string(reply.substr(1)));
}

}  // namespace

Result<RowStep> RollbackQuestions::begin(const StoreMarks& theirs, const LogPoint& source) {
  const Result<uint64_t> committed = read_known_commit(keyspace_);
  if (!committed.ok()) return committed.status();
  if (*committed <= common_) {
    const Result<std::optional<HlcStamp>> doubt = read_doubt_stamp(keyspace_);
    if (!doubt.ok()) return doubt.status();
    doubt_stamp_ = *doubt;
    if (!doubt_stamp_) return begin_discard(source);
  }
  const auto note = [this](std::string_view row_key) { row_keys_.emplace_back(row_key); };
  return after_listing(listing_.begin(make_(note), theirs, source), source);
}

Result<RowStep> RollbackQuestions::go_on(const std::vector<std::string>& replies,
                                         const LogPoint& source) {
  switch (phase_) {
    case Phase::kList:
      return after_listing(listing_.go_on(replies, source), source);
    case Phase::kSpools:
    case Phase::kSetAside:
      if (replies.empty()) return RowStep();
      // A primary of an older version takes no rows in doubt, and this node must not wait for its upgrade.
      if (doubt_stamp_ && !replies.front().starts_with(kRollbackMessage)) {
        row_keys_.resize(removed_);
        return begin_discard(source);
      }
      if (Status kept = read_rollback_reply(replies.front()); !kept.ok()) return kept;
      return phase_ == Phase::kSpools ? after_chunks() : after_batch(source);
    case Phase::kDiscard:
      break;
  }
  return discarding_->go_on(replies, source);
}

Result<RowStep> RollbackQuestions::after_listing(Result<RowStep> step, const LogPoint& source) {
  if (!step.ok() || !listing_.is_done()) return step;
  phase_ = Phase::kSpools;
  // A comparison that begins anew tells its rows again.
  std::ranges::sort(row_keys_);
  row_keys_.erase(std::unique(row_keys_.begin(), row_keys_.end()), row_keys_.end());
  // Parts go first, because the removal of a key's first row takes its parts along.
  std::stable_partition(row_keys_.begin(), row_keys_.end(), has_subkey);
  if (!doubt_stamp_) return send_chunks();
  if (Status kept = keep_rows_in_doubt(*doubt_stamp_); !kept.ok()) return kept;
  phase_ = Phase::kSetAside;
  return row_keys_.empty() ? begin_discard(source) : send_batch();
}

// The other rows that differ are stale or ill-formed, or the salvage has brought them back.
Status RollbackQuestions::keep_rows_in_doubt(HlcStamp stamp) {
  std::vector<std::string> kept;
  for (std::string& key : row_keys_) {
    std::string bytes;
    Status read = keyspace_.engine().get(key, ReadTier::kDisk, &bytes);
    if (read.is(StatusCode::kNotFound)) continue;
    if (!read.ok()) return read;
    const Result<RowView> row = decode_row(bytes);
    const Result<HlcStamp> newest = row.ok() ? newest_stamp_of(*row) : row.status();
    if (newest.ok() && *newest > stamp) kept.push_back(std::move(key));
  }
  row_keys_ = std::move(kept);
  return {};
}

// The chunks go before the rows, because the first removal of a row drops all spools.
Result<RowStep> RollbackQuestions::send_chunks() {
  assert(phase_ == Phase::kSpools && sent_chunks_.empty());
  Result<SpooledRows> batch = read_spooled_rows(keyspace_.engine());
  if (!batch.ok()) return batch.status();
  sent_chunks_ = std::move(batch->chunk_keys);
  if (!sent_chunks_.empty()) return request_to_set_aside(batch->rows);
  phase_ = Phase::kSetAside;
  return send_batch();
}

Result<RowStep> RollbackQuestions::after_chunks() {
  LogRecordBuilder erasures;
  for (const std::string& key : std::exchange(sent_chunks_, {})) erasures.add_spool_record(key, {});
  const Result<std::string> record = erasures.take();
  if (!record.ok()) return record.status();
  // This node could no longer finish the spool, so it must not be elected before its next copy.
  const LogPoint any_row{keyspace_.replication_log()->position().lineage(), kAnyRow};
  if (Status erased = applier_.merge(*record, any_row); !erased.ok()) return erased;
  return send_chunks();
}

Result<RowStep> RollbackQuestions::send_batch() {
  assert(sent_ == removed_);
  std::vector<EncodedRow> rows;
  for (size_t bytes = 0; sent_ < row_keys_.size() && bytes < kRollbackBatchBytes; ++sent_) {
    std::string row;
    Status read = keyspace_.engine().get(row_keys_[sent_], ReadTier::kDisk, &row);
    if (read.is(StatusCode::kNotFound)) continue;
    if (!read.ok()) return read;
    bytes += row_keys_[sent_].size() + row.size();
    rows.emplace_back(row_keys_[sent_], std::move(row));
  }
  return request_to_set_aside(rows, doubt_stamp_ ? kDoubtMessage : kRollbackMessage);
}

// Each batch goes at once. So the next attempt goes on from here if the primary runs out of room.
Result<RowStep> RollbackQuestions::after_batch(const LogPoint& source) {
  Status removed = applier_.begin_discard();
  if (removed.ok())
    removed = applier_.discard(std::span(row_keys_).subspan(removed_, sent_ - removed_));
  if (!removed.ok()) return removed;
  removed_ = sent_;
  return sent_ < row_keys_.size() ? send_batch() : begin_discard(source);
}

Result<RowStep> RollbackQuestions::begin_discard(const LogPoint& source) {
  assert(removed_ == row_keys_.size());
  phase_ = Phase::kDiscard;
  if (time_ == DiscardTime::kWithCopy && !keyspace_.replication_log()->position().owed) {
    RowStep step;
    step.done = step.puts_off_discard = true;
    return step;
  }
  discarding_ = make_(nullptr);
  return discarding_->begin({}, source);
}

bool is_rollback_request(std::string_view request) {
  return request.starts_with(kRollbackMessage) || request.starts_with(kDoubtMessage);
}

std::string answer_rollback(Keyspace& keyspace, std::string_view request) {
  const Status kept =
      set_rows_aside(keyspace, request.substr(1), request.starts_with(kRollbackMessage));
  return kRollbackMessage + std::string(kept.message());
}

}  // namespace syntropy
