#include "server/cluster/replication/witness_marks.h"

#include <cassert>
#include <string>

#include "rpc/publication.h"
#include "server/cluster/replication/term_lineage.h"

namespace syntropy {
namespace {

std::string witness_mark_record(const NodeId& shard) {
  return "cluster/witness-mark/" + std::string(shard.bytes());
}

std::string encode_witness_mark_record(const LogPosition& position) {
  std::string record;
  put_varint64(&record, term_of(position));
  put_varint64(&record, position.offset);
  return record.append(position.history.back().id.bytes());
}

}  // namespace

Status WitnessMarks::load(const NodeId& shard) {
  const Result<std::optional<std::string>> record = engine_.get_own(witness_mark_record(shard));
  if (!record.ok() || !*record) return record.status();
  Kept& kept = marks_[shard];
  ByteReader reader(**record);
  const bool has_mark =
      reader.read_varint64(&kept.synced.term) && reader.read_varint64(&kept.synced.offset);
  if (!has_mark || (!reader.at_end() && reader.rest().size() != LineageId::kBytes))
    return Status::corruption("the stored mark of the witness for shard " + shard.hex() +
                              " is ill-formed");
  if (!reader.at_end()) kept.lineage = *LineageId::from_bytes(reader.rest());
  events_.synced(shard, kept.synced);
  return {};
}

Status WitnessMarks::adopt(const NodeId& shard, const LogPosition& position) {
  if (position.history.empty() || marks_.contains(shard)) return {};
  const Status stored =
      engine_.put_own(witness_mark_record(shard), encode_witness_mark_record(position));
  return stored.ok() ? load(shard) : stored;
}

// A mark that is being stored stays. That is safe, because a higher mark only withholds votes.
Status WitnessMarks::clear() {
  for (auto& [shard, kept] : marks_) {
    const Status erased = engine_.put_own(witness_mark_record(shard), std::nullopt);
    if (!erased.ok()) return erased;
    kept = {.is_storing = kept.is_storing};
  }
  return {};
}

Status WitnessMarks::on_mark(const Peer& primary, const NodeId& shard, std::string_view payload) {
  const Result<WitnessMark> decoded = decode_witness_mark(payload);
  if (!decoded.ok()) return decoded.status();
  const std::optional<Promise> promise = events_.promise(shard);
  // The mark of a replaced leader would commit nothing, and might keep its successor from being elected again.
  if (!promise || term_of(decoded->position.history.back().id) < promise->term) return {};
  Kept& kept = marks_[shard];
  const LogMark mark{term_of(decoded->position), decoded->position.offset, true};
  if (mark <= kept.synced) {
    acknowledge(primary, shard, *decoded);
    return {};
  }
  if (std::exchange(kept.is_storing, true)) return {};  // the primary repeats its mark
  const auto end = [this, primary, shard, mark, answered = *decoded](const Status& done) {
    transport_.post([=, this] {
      Kept& stored = marks_.at(shard);
      stored.is_storing = false;
      if (!done.ok()) return;
      assert(mark > stored.synced);
      stored.synced = mark;
      stored.lineage = answered.position.history.back().id;
      acknowledge(primary, shard, answered);
    });
  };
  work_.store_own([this, shard, end, record = encode_witness_mark_record(decoded->position)] {
    end(engine_.put_own(witness_mark_record(shard), record));
  });
  return {};
}

// The witness may have voted while the mark was stored. The acknowledgement then names the later term,
// and the former leader doesn't count it.
void WitnessMarks::acknowledge(const Peer& primary, const NodeId& shard, const WitnessMark& mark) {
  events_.synced(shard, mark_of(shard));
  const std::optional<Promise> promise = events_.promise(shard);
  if (!promise) return;
  transport_.send(primary, kWitnessAckType, encode_witness_ack(mark, life_, *promise));
  events_.acknowledged();
}

LogMark WitnessMarks::mark_of(const NodeId& shard) const {
  const auto found = marks_.find(shard);
  return (found == marks_.end() ? Kept() : found->second).synced;
}

OwnReplication WitnessMarks::as_replication(const NodeId& shard, HlcStamp clock) const {
  const auto found = marks_.find(shard);
  const Kept kept = found == marks_.end() ? Kept() : found->second;
  return {.lineage = kept.lineage,
          .offset = kept.synced.offset,
          .complete = static_cast<bool>(kept.lineage),
          .next_lineage = kept.lineage,
          .clock = clock,
          .term = kept.synced.term};
}

}  // namespace syntropy
