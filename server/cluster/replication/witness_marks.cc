#include "server/cluster/replication/witness_marks.h"

#include <cassert>
#include <memory>
#include <string>

#include "rpc/publication.h"
#include "server/cluster/replication/term_lineage.h"
#include "storage/row/local_keys.h"

namespace syntropy {
namespace {

std::string witness_mark_record_key(const NodeId& shard) {
  return meta_key("cluster/witness-mark/" + std::string(shard.bytes()));
}

}  // namespace

Status WitnessMarks::load(const NodeId& shard) {
  std::string bytes;
  Status read = engine_.get(witness_mark_record_key(shard), ReadTier::kDisk, &bytes);
  if (read.is(StatusCode::kNotFound)) return {};
  if (!read.ok()) return read;
  LogMark& mark = marks_[shard].synced;
  ByteReader reader(bytes);
  if (!reader.read_varint64(&mark.term) || !reader.read_varint64(&mark.offset) || !reader.at_end())
    return Status::corruption("the stored mark of the witness for shard " + shard.hex() +
                              " is ill-formed");
  events_.synced(shard, mark);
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
      acknowledge(primary, shard, answered);
    });
  };
  work_.change([this, shard, mark, end] {
    std::string record;
    put_varint64(&record, mark.term);
    put_varint64(&record, mark.offset);
    const std::unique_ptr<EngineBatch> batch = engine_.new_batch();
    batch->put(witness_mark_record_key(shard), record);
    const Status written = engine_.write(*batch);
    written.ok() ? work_.when_synced(end) : end(written);
  });
  return {};
}

// The witness may have voted while the mark was stored. The acknowledgement then names the later term,
// and the former leader doesn't count it.
void WitnessMarks::acknowledge(const Peer& primary, const NodeId& shard, const WitnessMark& mark) {
  events_.synced(shard, mark_of(shard));
  if (const std::optional<Promise> promise = events_.promise(shard))
    transport_.send(primary, kWitnessAckType, encode_witness_ack(mark, life_, *promise));
}

LogMark WitnessMarks::mark_of(const NodeId& shard) const {
  const auto found = marks_.find(shard);
  return (found == marks_.end() ? Kept() : found->second).synced;
}

}  // namespace syntropy
