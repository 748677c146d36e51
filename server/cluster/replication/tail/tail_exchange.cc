#include "server/cluster/replication/tail/tail_exchange.h"

#include <algorithm>
#include <cassert>
#include <optional>
#include <span>
#include <utility>

#include "server/cluster/replication/row_steps.h"
#include "server/cluster/replication/tail/known_commit.h"
#include "storage/keyspace/checked_row.h"
#include "storage/keyspace/spool/spool_table.h"
#include "storage/keyspace/stored_records.h"
#include "storage/log/log_record.h"
#include "storage/row/collection.h"
#include "storage/row/kinds.h"
#include "storage/row/merge.h"
#include "storage/row/part.h"
#include "storage/row/row.h"
#include "storage/row/spool_records.h"

namespace syntropy {
namespace {

// A batch ends with the row that reaches this size.
constexpr size_t kTailBatchBytes = size_t{1} << 20;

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
  for (at->seek(kSpoolRecordsBegin); at->valid() && batch.bytes < kTailBatchBytes; at->next()) {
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

RowStep request_to_set_aside(const TailBatch& batch) {
  RowStep step;
  step.requests.push_back(encode_tail_request(batch));
  return step;
}

// Unset: the row is ill-formed, as a damaged disk may leave it. The primary would refuse its whole batch.
std::optional<RowView> decode_sound_row(std::string_view row_key, std::string_view bytes) {
  const Result<RowKeyView> key = decode_row_key(row_key);
  const Result<RowView> row = decode_row(bytes);
  return key.ok() && row.ok() && check_row(*key, *row).ok() ? std::optional(*row) : std::nullopt;
}

}  // namespace

Result<RowStep> TailQuestions::begin(const StoreMarks& theirs, const LogPoint& source) {
  Result<TailFacts> facts = read_tail_facts(keyspace_);
  if (!facts.ok()) return facts.status();
  facts_ = *std::move(facts);
  const std::optional<TailVerdict> verdict = judge_tail(facts_, plan_.history, plan_.common);
  if (!verdict) return begin_discard(source);
  verdict_ = *verdict;
  const auto note = [this](std::string_view row_key, bool is_here) {
    // A node that owes rows may lack an element without having removed it.
    const bool may_be_removed = has_subkey(row_key) && !facts_.position.owed;
    if (is_here || may_be_removed) row_keys_.emplace_back(row_key);
  };
  return after_listing(listing_.begin(make_(note), theirs, source));
}

Result<RowStep> TailQuestions::go_on(const std::vector<std::string>& replies,
                                     const LogPoint& source) {
  switch (phase_) {
    case Phase::kList:
      return after_listing(listing_.go_on(replies, source));
    case Phase::kSpools:
    case Phase::kSetAside:
      if (replies.empty()) return RowStep();
      if (Status kept = read_tail_reply(replies.front()); !kept.ok()) return kept;
      return phase_ == Phase::kSpools ? after_chunks() : after_batch(source);
    case Phase::kDiscard:
      break;
  }
  return discarding_->go_on(replies, source);
}

Result<RowStep> TailQuestions::after_listing(Result<RowStep> step) {
  if (!step.ok() || !listing_.is_done()) return step;
  // A comparison that begins anew tells its rows again.
  std::ranges::sort(row_keys_);
  row_keys_.erase(std::unique(row_keys_.begin(), row_keys_.end()), row_keys_.end());
  // Parts go first, because the removal of a key's first row takes its parts along.
  std::stable_partition(row_keys_.begin(), row_keys_.end(), has_subkey);
  // A salvage may have brought back the records of a spool that ended long ago.
  const bool sends_spools = !facts_.is_salvaged || verdict_.filter.is_rollback;
  phase_ = sends_spools ? Phase::kSpools : Phase::kSetAside;
  return sends_spools ? send_chunks() : send_batch();
}

// The chunks go before the rows, because the first removal of a row drops all spools.
Result<RowStep> TailQuestions::send_chunks() {
  assert(phase_ == Phase::kSpools && sent_chunks_.empty());
  Result<SpooledRows> batch = read_spooled_rows(keyspace_.engine());
  if (!batch.ok()) return batch.status();
  sent_chunks_ = std::move(batch->chunk_keys);
  if (!sent_chunks_.empty())
    return request_to_set_aside({.filter = verdict_.filter, .rows = std::move(batch->rows)});
  phase_ = Phase::kSetAside;
  return send_batch();
}

Result<RowStep> TailQuestions::after_chunks() {
  LogRecordBuilder erasures;
  for (const std::string& key : std::exchange(sent_chunks_, {})) erasures.add_spool_record(key, {});
  const Result<std::string> record = erasures.take();
  if (!record.ok()) return record.status();
  // This node could no longer finish the spool, so it must not be elected before its next copy.
  const LogPoint any_row{keyspace_.replication_log()->position().lineage(), kAnyRow};
  if (Status erased = applier_.merge(*record, any_row); !erased.ok()) return erased;
  return send_chunks();
}

Result<RowStep> TailQuestions::send_batch() {
  assert(phase_ == Phase::kSetAside && sent_ == removed_);
  TailBatch batch{.filter = verdict_.filter};
  if (sent_ == 0 && verdict_.filter.past != SharedPast::kNothing) {
    Result<std::string> flushes = flushes_of(keyspace_.coverage());
    if (!flushes.ok()) return flushes.status();
    batch.flushes = *std::move(flushes);
  }
  for (size_t bytes = 0; sent_ < row_keys_.size() && bytes < kTailBatchBytes; ++sent_) {
    const Result<size_t> added = add_to_batch(row_keys_[sent_], &batch);
    if (!added.ok()) return added.status();
    bytes += *added;
  }
  return request_to_set_aside(batch);
}

// Returns by how many bytes the batch has grown.
Result<size_t> TailQuestions::add_to_batch(const std::string& row_key, TailBatch* batch) const {
  Result<std::optional<std::string>> bytes = read_record(keyspace_.engine(), row_key);
  if (!bytes.ok()) return bytes.status();
  if (!bytes->has_value()) {
    Result<std::optional<EncodedRow>> removal = removal_of(row_key);
    if (!removal.ok()) return removal.status();
    if (!removal->has_value()) return size_t{0};
    return row_key.size() + batch->removals.emplace_back(**std::move(removal)).second.size();
  }
  const std::optional<RowView> row = decode_sound_row(row_key, **bytes);
  if (!row || *newest_stamp_of(*row) <= verdict_.sends_above) return size_t{0};
  return row_key.size() + batch->rows.emplace_back(row_key, **std::move(bytes)).second.size();
}

// TailBatch::removals, for a row that this node lacks. A collection's head is written with each of its elements,
// so no removal is later than the head.
Result<std::optional<EncodedRow>> TailQuestions::removal_of(const std::string& part_key) const {
  const Result<RowKeyView> key = decode_row_key(part_key);
  if (!key.ok() || key->subkey.empty() || facts_.position.owed) return std::optional<EncodedRow>();
  const PartOwner owner = owner_of(*key);
  const std::string head_key = owner.head_key();
  const Result<std::optional<std::string>> bytes = read_record(keyspace_.engine(), head_key);
  if (!bytes.ok()) return bytes.status();
  const std::optional<RowView> head =
      bytes->has_value() ? decode_sound_row(head_key, **bytes) : std::nullopt;
  const bool is_of_tail = head && head->kind == owner.kind && is_spread(*head) &&
                          head->version.stamp > verdict_.filter.floor;
  if (!is_of_tail) return std::optional<EncodedRow>();
  EncodedRow removal{part_key, {}};
  encode_row({RowKind::kTombstone, head->version, 0, {}}, &removal.second);
  if (!decode_sound_row(part_key, removal.second)) return std::optional<EncodedRow>();
  return std::optional(std::move(removal));
}

// Each batch goes at once. So the next attempt goes on from here if the primary runs out of room.
Result<RowStep> TailQuestions::after_batch(const LogPoint& source) {
  if (sent_ != removed_) {
    Status removed = applier_.begin_discard();
    if (removed.ok())
      removed = applier_.discard(std::span(row_keys_).subspan(removed_, sent_ - removed_));
    if (!removed.ok()) return removed;
    removed_ = sent_;
  }
  return sent_ < row_keys_.size() ? send_batch() : begin_discard(source);
}

Result<RowStep> TailQuestions::begin_discard(const LogPoint& source) {
  assert(removed_ == row_keys_.size());
  phase_ = Phase::kDiscard;
  const bool is_staged =
      plan_.time == DiscardTime::kWithCopy && !keyspace_.replication_log()->position().owed;
  // Without a common log, the copy begins by removing all rows.
  if (is_staged || !plan_.common) {
    RowStep step;
    step.done = step.puts_off_discard = true;
    return step;
  }
  discarding_ = make_(nullptr);
  return discarding_->begin({}, source);
}

}  // namespace syntropy
