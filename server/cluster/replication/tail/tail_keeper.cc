#include "server/cluster/replication/tail/tail_keeper.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "server/cluster/replication/row_steps.h"
#include "server/cluster/replication/tail/known_commit.h"
#include "storage/base/coding.h"
#include "storage/keyspace/spool/spool_table.h"
#include "storage/keyspace/tick.h"
#include "storage/row/collection.h"
#include "storage/row/feeds/feed_rows.h"
#include "storage/row/merge.h"
#include "storage/row/part.h"
#include "storage/row/row.h"
#include "storage/row/sites/site_list.h"

namespace syntropy {
namespace {

constexpr char kTailMessage = '\x84';

Result<TailBatch> decode_tail_request(std::string_view request) {
  ByteReader reader(request.substr(1));
  TailBatch batch;
  uint8_t is_rollback = 0;
  uint8_t past = 0;
  if (!reader.read_u8(&is_rollback) || !reader.read_u8(&past) ||
      past > std::to_underlying(SharedPast::kLog) || !reader.read_fixed64_le(&batch.filter.floor) ||
      !decode_rows(&reader, &batch.rows) || !decode_rows(&reader, &batch.removals)) {
    return Status::corruption("the rows that a replica has sent to be set aside are ill-formed");
  }
  batch.filter.is_rollback = is_rollback != 0;
  batch.filter.past = static_cast<SharedPast>(past);
  batch.flushes = reader.rest();
  return batch;
}

// Rows that a shard writes by itself, and from which an operator could restore nothing: the marks of sites, and
// all of a feed but its definition.
bool is_bookkeeping(std::string_view row_key) {
  const std::optional<FeedRow> of_feed = feed_row_of(row_key);
  return is_site_row(row_key) || (of_feed && of_feed != FeedRow::kDefinition);
}

// Compares the checked rows of a replica with this primary's committed ones.
class TailRowJudge {
 public:
  TailRowJudge(Keyspace& keyspace, const TailFilter& filter)
      : keyspace_(keyspace), filter_(filter), flush_stamps_(keyspace.coverage().flush_stamps) {}

  Result<bool> is_lost(const EncodedRow& sent) const {
    const RowView row = *decode_row(sent.second);
    // The spools are asked first, because one that ends meanwhile has written the row.
    if (is_bookkeeping(sent.first) || keyspace_.spools().has_pending(row.version)) return false;
    const Result<std::string> own = own_row(sent.first);
    if (!own.ok()) return own.status();
    if (*own == sent.second) return false;
    // An entry that an operator has dropped here stays dropped.
    const bool is_of_tail = *newest_stamp_of(row) > filter_.floor && !is_set_aside_row(sent.first);
    return is_of_tail ? true : is_news(sent.first, row, *own);
  }

  // Whether this node has the element that the replica's tombstone removes, and had it before that removal.
  Result<bool> is_lost_removal(const EncodedRow& sent) const {
    if (is_bookkeeping(sent.first)) return false;
    const Result<std::string> own = own_row(sent.first);
    if (!own.ok()) return own.status();
    if (own->empty()) return false;
    const Result<RowView> element = decode_row(*own);
    if (!element.ok()) return element.status();
    return element->kind != RowKind::kTombstone &&
           element->version < decode_row(sent.second)->version;
  }

 private:
  Result<bool> is_news(std::string_view row_key, const RowView& row, std::string_view own) const {
    const RowKeyView key = *decode_row_key(row_key);
    const bool is_flushed =
        key.db < flush_stamps_.size() && row.version.stamp <= flush_stamps_[key.db];
    if (is_flushed && filter_.past != SharedPast::kNothing) return false;
    if (own.empty()) return is_missed(key, row);
    const Result<RowView> own_view = decode_row(own);
    if (!own_view.ok()) return own_view.status();
    std::string merged;
    merge(*own_view, row, &merged);
    return merged != own;
  }

  // For a row that this node lacks: whether it lacks it without having deleted it.
  Result<bool> is_missed(const RowKeyView& key, const RowView& row) const {
    if (row.kind == RowKind::kTombstone) return false;
    const bool is_part = !key.subkey.empty();
    const HlcStamp purged = is_part ? keyspace_.purged_up_to() : keyspace_.purged_keys_up_to();
    if (filter_.past == SharedPast::kLog && *newest_stamp_of(row) <= purged) return false;
    if (!is_part) return true;
    const PartOwner owner = owner_of(key);
    const Result<std::string> first = own_row(owner.head_key());
    if (!first.ok()) return first.status();
    if (first->empty()) return true;
    const Result<RowView> first_view = decode_row(*first);
    if (!first_view.ok()) return first_view.status();
    return row.version > part_floor(*first_view, owner.kind);
  }

  // Empty: there is none.
  Result<std::string> own_row(const std::string& row_key) const {
    const Result<RowRef> own = keyspace_.committed_row(row_key);
    if (!own.ok()) return own.status();
    return *own ? std::string((*own)->value()) : std::string();
  }

  Keyspace& keyspace_;
  const TailFilter filter_;
  const std::vector<HlcStamp> flush_stamps_;
};

Result<std::vector<EncodedRow>> take_lost_rows(Keyspace& keyspace, TailBatch& batch) {
  const TailRowJudge judge(keyspace, batch.filter);
  std::vector<EncodedRow> lost;
  for (EncodedRow& row : batch.rows) {
    const Result<bool> is_lost = judge.is_lost(row);
    if (!is_lost.ok()) return is_lost.status();
    if (*is_lost) lost.push_back(std::move(row));
  }
  for (EncodedRow& row : batch.removals) {
    const Result<bool> is_lost = judge.is_lost_removal(row);
    if (!is_lost.ok()) return is_lost.status();
    if (*is_lost) lost.push_back(std::move(row));
  }
  return lost;
}

// An entry that the replica has stays an entry of its own, so that an operator can read its rows.
Status write_tail_entries(Keyspace& keyspace, std::vector<EncodedRow> rows, bool has_lost_flush,
                          SetAsideKind kind) {
  Tick tick(keyspace);
  tick.begin_command(0, ReadTier::kDisk);
  tick.begin_write();
  std::vector<EncodedRow> writes;
  for (EncodedRow& row : rows) {
    if (!is_set_aside_row(row.first)) {
      writes.push_back(std::move(row));
    } else if (Status adopted = adopt_set_aside(tick, row); !adopted.ok()) {
      return adopted;
    }
  }
  Status written = writes.empty() ? Status() : write_set_aside(tick, writes, kind);
  if (written.ok() && has_lost_flush) written = write_set_aside(tick, {}, kind);
  return written.ok() ? tick.commit() : written;
}

Status set_tail_aside(Keyspace& keyspace, std::string_view request) {
  if (Status writes = keyspace.replication_log()->check_writer(); !writes.ok()) return writes;
  const Result<bool> has_written = write_tail_batch(keyspace, request);
  Status done = has_written.status();
  // The replica may send a batch again whose reply it has missed.
  if (done.ok() && !*has_written) return keyspace.engine().sync();
  // The replica removes its rows next, and the entries may not be on a majority yet. So if this node is
  // replaced, it must pass them on.
  if (done.ok()) done = store_entries_end(keyspace);
  return done.ok() ? keyspace.engine().sync() : done;
}

}  // namespace

Result<bool> write_tail_batch(Keyspace& keyspace, std::string_view request) {
  Result<TailBatch> batch = decode_tail_request(request);
  if (!batch.ok()) return batch.status();
  Result<std::vector<EncodedRow>> lost = take_lost_rows(keyspace, *batch);
  if (!lost.ok()) return lost.status();
  const Result<std::string> own_flushes = flushes_of(keyspace.coverage());
  if (!own_flushes.ok()) return own_flushes.status();
  const Result<bool> has_lost_flush = has_later_flush(batch->flushes, *own_flushes);
  if (!has_lost_flush.ok()) return has_lost_flush.status();
  if (lost->empty() && !*has_lost_flush) return false;
  const bool is_rollback = batch->filter.is_rollback;
  const Status written =
      write_tail_entries(keyspace, *std::move(lost), *has_lost_flush,
                         is_rollback ? SetAsideKind::kRollback : SetAsideKind::kUnconfirmed);
  if (!written.ok()) return written;
  return true;
}

std::string encode_tail_request(const TailBatch& batch) {
  std::string request(1, kTailMessage);
  request.push_back(batch.filter.is_rollback ? 1 : 0);
  request.push_back(static_cast<char>(batch.filter.past));
  put_fixed64_le(&request, batch.filter.floor);
  encode_rows(batch.rows, &request);
  encode_rows(batch.removals, &request);
  return request.append(batch.flushes);
}

bool is_tail_request(std::string_view request) { return request.starts_with(kTailMessage); }

std::string keep_tail(Keyspace& keyspace, std::string_view request) {
  return kTailMessage + std::string(set_tail_aside(keyspace, request).message());
}

Status read_tail_reply(std::string_view reply) {
  if (!reply.starts_with(kTailMessage))
    return Status::corruption("the primary has not understood the rows that it should set aside");
  return reply.size() == 1 ? Status() : Status::unavailable(std::string(reply.substr(1)));
}

}  // namespace syntropy
