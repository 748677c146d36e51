#include "server/cluster/snapshot/store_source.h"

#include <cassert>
#include <optional>
#include <utility>
#include <vector>

#include "storage/engine/commit_log.h"

namespace syntropy {
namespace {

constexpr uint64_t kPageBytes = Responder::kMostReplyBytes;
constexpr uint64_t kSummedBytes = uint64_t{8} << 20;  // that one request for sums reads

Status refuse_rows(std::span<const ReconcileRow> /*rows*/) {
  return Status::invalid_argument("a snapshot takes no rows");
}

}  // namespace

Result<std::unique_ptr<SnapshotSource>> StoreSource::freeze(Keyspace& keyspace, RowTrees& trees) {
  CommitLog* const log = keyspace.engine().log();
  assert(log != nullptr);
  Status begun;
  LogPosition position;
  // A follower can replay a segment only from its first commit on.
  Result<RowTrees::Frozen> frozen = trees.freeze(SlotRanges::all(), [&] {
    const Result<LogPoint> segment = log->begin_segment();
    begun = segment.status();
    position = log->position();
    if (segment.ok()) position.offset = segment->offset;
  });
  if (!frozen.ok()) return frozen.status();
  if (!begun.ok()) return begun;
  return std::unique_ptr<SnapshotSource>(
      new StoreSource(keyspace, trees, *std::move(frozen), std::move(position)));
}

StoreSource::StoreSource(Keyspace& keyspace, RowTrees& trees, RowTrees::Frozen frozen,
                         LogPosition position)
    : engine_(keyspace.engine()),
      position_(std::move(position)),
      rows_(keyspace, trees, std::move(frozen), refuse_rows) {}

Result<std::string> StoreSource::answer(std::string_view request) {
  const Result<InstallRequest> decoded = decode_install_request(request);
  if (!decoded.ok()) return decoded.status();
  Result<std::string> body = body_for(*decoded);
  if (!body.ok()) return body;
  return seal_snapshot_reply(*std::move(body), check_of_request(request));
}

Result<std::string> StoreSource::body_for(const InstallRequest& request) {
  switch (request.kind) {
    case InstallRequest::Kind::kOutline:
      return outline();
    case InstallRequest::Kind::kRows:
      return rows(request.of_session);
    case InstallRequest::Kind::kRecords:
      return records(request);
    case InstallRequest::Kind::kSums:
      return sums(request);
  }
  std::unreachable();
}

Result<std::string> StoreSource::outline() const {
  const RowTrees::Frozen& frozen = rows_.frozen();
  std::string clock;
  const Status read = engine_.get_at(*frozen.rows.snapshot, clock_record_key(), &clock);
  if (!read.ok() && !read.is(StatusCode::kNotFound)) return read;
  const Result<uint64_t> clock_bound = read.ok() ? decode_u64(clock) : Result<uint64_t>(0);
  if (!clock_bound.ok()) return clock_bound.status();
  SnapshotOutline outline;
  outline.clock_bound = *clock_bound;
  outline.has_damage = !engine_.damaged_files().empty();
  outline.point = {position_.lineage(), position_.offset};
  outline.coverage = frozen.rows.coverage;
  outline.root_check = tree().root(SlotRanges::all()).check;
  for (uint16_t slot = 0; slot < kSlotCount; ++slot) outline.rows.push_back(tree().slot(slot).rows);
  outline.keys = frozen.keys;
  outline.index_sums = frozen.index_sums;
  return encode_outline(outline);
}

Result<std::string> StoreSource::rows(std::string_view request) {
  std::string reply = responder_.answer(request);
  rows_.rest();
  // The responder has put the error into its reply. But it is this node's, and its caller must learn of it.
  if (!read_error_.ok()) return std::exchange(read_error_, {});
  return reply;
}

Status StoreSource::visit(uint64_t first, uint64_t end, const Visitor& visitor) const {
  Status read = rows_.visit(first, end, visitor);
  if (!read.ok()) read_error_ = read;
  return read;
}

Result<std::string> StoreSource::records(const InstallRequest& request) const {
  const FrozenRows& frozen = rows_.frozen().rows;
  std::string records;
  const Result<std::string> next = walk_copied_records(
      engine_, frozen.snapshot.get(), request.range, request.slots, kPageBytes,
      [&](std::string_view key, std::string_view value) {
        const bool is_void = owning_slot(key) && !check_of_record(key, value, frozen.coverage);
        if (!is_void) add_to_page(key, value, &records);
        return Status();
      });
  if (!next.ok()) return next.status();
  return encode_page(*next, records);
}

Result<std::string> StoreSource::sums(const InstallRequest& request) const {
  const FrozenRows& frozen = rows_.frozen().rows;
  std::vector<uint64_t> sums(kSlotCount);
  const Result<std::string> next = walk_copied_records(
      engine_, frozen.snapshot.get(), request.range, request.slots, kSummedBytes,
      [&](std::string_view key, std::string_view value) {
        if (const std::optional<uint64_t> check = check_of_record(key, value, frozen.coverage))
          sums[*owning_slot(key)] ^= *check;
        return Status();
      });
  if (!next.ok()) return next.status();
  std::string records;
  for (uint16_t slot = 0; slot < kSlotCount; ++slot) {
    if (sums[slot] != 0) add_to_sums(slot, sums[slot], &records);
  }
  return encode_page(*next, records);
}

}  // namespace syntropy
