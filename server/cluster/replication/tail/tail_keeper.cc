#include "server/cluster/replication/tail/tail_keeper.h"

#include <algorithm>
#include <optional>
#include <utility>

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

bool read_tail_flag(ByteReader* reader, bool* flag) {
  uint8_t byte = 0;
  const bool is_read = reader->read_u8(&byte);
  *flag = byte == 1;
  return is_read && byte <= 1;
}

Result<TailBatch> decode_tail_batch(std::string_view bytes) {
  ByteReader reader(bytes);
  TailBatch batch;
  TailFilter& filter = batch.filter;
  bool is_sound = read_tail_flag(&reader, &filter.is_rollback) &&
                  read_tail_flag(&reader, &filter.takes_only_news) &&
                  read_tail_flag(&reader, &filter.is_of_shard) &&
                  decode_rows(&reader, &batch.rows) && decode_rows(&reader, &batch.removals);
  while (is_sound && !reader.at_end())
    is_sound = reader.read_fixed64_le(&batch.flush_stamps.emplace_back());
  if (!is_sound)
    return Status::corruption("the rows that a replica has sent to be set aside are ill-formed");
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
    const bool is_of_tail = !filter_.takes_only_news && !is_set_aside_row(sent.first);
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
    if (is_flushed && filter_.is_of_shard) return false;
    if (own.empty()) return is_missed(key, row);
    const Result<RowView> own_view = decode_row(own);
    if (!own_view.ok()) return own_view.status();
    std::string merged;
    merge(*own_view, row, &merged);
    return merged != own;
  }

  // For a row that this node lacks: whether it may lack it without having deleted it. A deleted key leaves no trace.
  Result<bool> is_missed(const RowKeyView& key, const RowView& row) const {
    if (row.kind == RowKind::kTombstone) return false;
    if (key.subkey.empty()) return true;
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
Status write_tail_entries(Keyspace& keyspace, std::vector<EncodedRow> rows, bool lacks_flush,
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
  if (written.ok() && lacks_flush) written = write_set_aside(tick, {}, kind);
  return written.ok() ? tick.commit() : written;
}

bool has_lost_flush(const std::vector<HlcStamp>& sent, const RowCoverage& own) {
  for (size_t db = 0; db < std::min<size_t>(sent.size(), UINT16_MAX); ++db) {
    if (sent[db] > own.flush_stamp(static_cast<uint16_t>(db))) return true;
  }
  return false;
}

}  // namespace

Status write_tail_batch(Keyspace& keyspace, std::string_view bytes) {
  Result<TailBatch> batch = decode_tail_batch(bytes);
  if (!batch.ok()) return batch.status();
  Result<std::vector<EncodedRow>> lost = take_lost_rows(keyspace, *batch);
  if (!lost.ok()) return lost.status();
  const bool lacks_flush = has_lost_flush(batch->flush_stamps, keyspace.coverage());
  if (lost->empty() && !lacks_flush) return {};
  const bool is_rollback = batch->filter.is_rollback;
  return write_tail_entries(keyspace, *std::move(lost), lacks_flush,
                            is_rollback ? SetAsideKind::kRollback : SetAsideKind::kUnconfirmed);
}

std::string encode_tail_batch(const TailBatch& batch) {
  const TailFilter& filter = batch.filter;
  std::string bytes;
  for (const bool flag : {filter.is_rollback, filter.takes_only_news, filter.is_of_shard})
    bytes.push_back(flag ? 1 : 0);
  encode_rows(batch.rows, &bytes);
  encode_rows(batch.removals, &bytes);
  for (const HlcStamp stamp : batch.flush_stamps) put_fixed64_le(&bytes, stamp);
  return bytes;
}

}  // namespace syntropy
