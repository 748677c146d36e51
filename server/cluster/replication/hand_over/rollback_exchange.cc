#include "server/cluster/replication/hand_over/rollback_exchange.h"

#include <algorithm>
#include <cassert>
#include <span>
#include <utility>

#include "server/cluster/replication/hand_over/known_commit.h"
#include "storage/keyspace/tick.h"
#include "storage/merge/set_aside.h"
#include "storage/row/row.h"

namespace syntropy {
namespace {

constexpr char kRollbackMessage = '\x84';
// A batch is one entry. It ends with the row that reaches this size.
constexpr size_t kRollbackBatchBytes = size_t{1} << 20;

bool is_entry_row(std::string_view row_key) {
  const Result<RowKeyView> key = decode_row_key(row_key);
  return key.ok() && is_set_aside_key({key->db, std::string(key->key)});
}

// An entry that the sender has stays an entry of its own, so that an operator can read its rows.
Status write_entries(Tick& tick, std::vector<EncodedRow> rows) {
  SetAsideEntry lost{.is_rollback = true};
  for (EncodedRow& row : rows) {
    if (!is_entry_row(row.first)) {
      lost.rows.push_back(std::move(row));
    } else if (const Result<RowView> view = decode_row(row.second);
               view->kind == RowKind::kString) {
      Result<SetAsideEntry> entry = decode_set_aside(view->payload);
      if (!entry.ok()) return entry.status();
      entry->is_rollback = true;
      if (Status written = write_set_aside(tick, *entry); !written.ok()) return written;
    }
  }
  // A rollback without rows, as of a flush, is reported too.
  return lost.rows.empty() && !rows.empty() ? Status() : write_set_aside(tick, lost);
}

Status set_rows_aside(Keyspace& keyspace, std::string_view bytes) {
  std::vector<EncodedRow> rows;
  ByteReader reader(bytes);
  if (!decode_rows(&reader, &rows) || !reader.at_end())
    return Status::corruption("the rows of a rollback are ill-formed");
  Status done = keyspace.replication_log()->check_writer();
  if (done.ok()) {
    Tick tick(keyspace);
    tick.begin_command(0, ReadTier::kDisk);
    tick.begin_write();
    done = write_entries(tick, std::move(rows));
    if (done.ok()) done = tick.commit();
  }
  if (!done.ok()) return done;
  // The sender removes its rows next, and the entry may not be on a majority yet. So this node counts the
  // entry as committed: if it is replaced, it passes the entry on as a rollback of its own.
  const LogPosition position = keyspace.replication_log()->position();
  done = store_known_commit(keyspace, {position.history.back().id, position.offset});
  return done.ok() ? keyspace.engine().sync() : done;
}

}  // namespace

Result<RowStep> RollbackQuestions::begin(const StoreMarks& theirs, const LogPoint& source) {
  const Result<uint64_t> committed = read_known_commit(keyspace_);
  if (!committed.ok()) return committed.status();
  if (*committed <= common_) return begin_discard(source);
  // The elements of a long write may be in its spool alone.
  if (Status applied = applier_.owe_spools(); !applied.ok()) return applied;
  const auto note = [this](std::string_view row_key) { row_keys_.emplace_back(row_key); };
  return after_listing(listing_.begin(make_(note), theirs, source));
}

Result<RowStep> RollbackQuestions::go_on(const std::vector<std::string>& replies,
                                         const LogPoint& source) {
  switch (phase_) {
    case Phase::kList:
      return after_listing(listing_.go_on(replies, source));
    case Phase::kSetAside:
      return replies.empty() ? RowStep() : after_batch(replies.front(), source);
    case Phase::kDiscard:
      break;
  }
  return discarding_->go_on(replies, source);
}

Result<RowStep> RollbackQuestions::after_listing(Result<RowStep> step) {
  if (!step.ok() || !listing_.is_done()) return step;
  phase_ = Phase::kSetAside;
  // A comparison that begins anew tells its rows again.
  std::ranges::sort(row_keys_);
  row_keys_.erase(std::unique(row_keys_.begin(), row_keys_.end()), row_keys_.end());
  // Parts go first, because the removal of a key's first row takes its parts along.
  std::stable_partition(row_keys_.begin(), row_keys_.end(), has_subkey);
  return send_batch();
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
  RowStep step;
  encode_rows(rows, &step.requests.emplace_back(1, kRollbackMessage));
  return step;
}

// Each batch goes at once. So the next attempt goes on from here if the primary runs out of room.
Result<RowStep> RollbackQuestions::after_batch(std::string_view reply, const LogPoint& source) {
  if (!reply.starts_with(kRollbackMessage))
    return Status::corruption("the primary has not understood the rollback of this node");
  if (reply.size() != 1) return Status::unavailable(std::string(reply.substr(1)));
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
  discarding_ = make_(nullptr);
  return discarding_->begin({}, source);
}

bool is_rollback_request(std::string_view request) { return request.starts_with(kRollbackMessage); }

std::string answer_rollback(Keyspace& keyspace, std::string_view request) {
  return kRollbackMessage + std::string(set_rows_aside(keyspace, request.substr(1)).message());
}

}  // namespace syntropy
