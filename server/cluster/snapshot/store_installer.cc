#include "server/cluster/snapshot/store_installer.h"

#include <algorithm>
#include <cassert>
#include <functional>
#include <numeric>
#include <utility>

#include "server/cluster/trees/tree_verifier.h"
#include "server/system/logger.h"

namespace syntropy {
namespace {

// An empty slot gets no more leaves on the primary's word alone. The trees deepen it later if need be.
constexpr unsigned kMaxPreparedDepth = 6;

SlotRanges slots_where(const std::function<bool(uint16_t slot)>& holds) {
  SlotRanges slots;
  std::optional<uint16_t> first;
  for (uint16_t slot = 0; slot <= kSlotCount; ++slot) {
    if (slot < kSlotCount && holds(slot)) {
      first = first.value_or(slot);
    } else if (first) {
      slots.add({*first, static_cast<uint16_t>(slot - 1)});
      first.reset();
    }
  }
  return slots;
}

InstallTarget::Sums sums_of_trees(const RowTrees::Frozen& frozen) {
  return {.view = frozen.rows.coverage,
          .tree = std::make_unique<Tree>(*frozen.tree),
          .index_sums = {frozen.index_sums.begin(), frozen.index_sums.end()},
          .databases = {frozen.databases.begin(), frozen.databases.end()}};
}

}  // namespace

StoreInstaller::StoreInstaller(InstallTarget& target, RowTrees& trees, LogPosition position,
                               uint64_t committed, std::atomic<bool>* is_suspect)
    : target_(target),
      trees_(trees),
      position_(std::move(position)),
      committed_(committed),
      is_suspect_(*is_suspect),
      own_field_sums_(kSlotCount),
      field_sums_(kSlotCount),
      received_sums_(kSlotCount) {}

// --- steps ---------------------------------------------------------------------------------------

Result<SnapshotInstaller::Step> StoreInstaller::begin() {
  assert(phase_ == Phase::kOutline && asked_.empty());
  ask({InstallRequest::Kind::kOutline});
  return end_step({});
}

Result<SnapshotInstaller::Step> StoreInstaller::receive(std::string_view reply) {
  if (asked_.empty()) return Status::corruption("a reply of a snapshot that nobody has asked for");
  const Asked asked = std::move(asked_.front());
  asked_.pop_front();
  const Result<std::string> body = unseal_snapshot_reply(reply, asked.check);
  if (!body.ok()) {
    // Nothing has changed, so the next installer can go on from here.
    phase_ = Phase::kFailed;
    asked_.clear();
    return body.status();
  }
  // The write-back that begins the install must not take an older value for the base of a patch chain.
  std::optional<ReadAroundDamage> around;
  if (phase_ != Phase::kOutline) around.emplace();
  Status taken = take(asked.request, *body);
  if (taken.ok()) taken = target_.write();
  if (taken.ok() && asked_.empty()) taken = next_phase();
  return end_step(std::move(taken));
}

Result<SnapshotInstaller::Step> StoreInstaller::resume() {
  assert(phase_ == Phase::kSweep);
  Status swept = read_around_damage(target_.engine(), [&] { return sweep_->step(); });
  if (swept.ok() && sweep_->is_done()) {
    sweep_.reset();
    damaged_files_ = target_.engine().damaged_files();
    begin_field_sums();
  }
  return end_step(std::move(swept));
}

Result<SnapshotInstaller::Step> StoreInstaller::end_step(Status status) {
  if (!status.ok()) {
    target_.distrust();
    phase_ = Phase::kFailed;
    asked_.clear();
    return status;
  }
  Step step{std::exchange(requests_, {}), phase_ == Phase::kSweep, phase_ == Phase::kDone,
            records_};
  assert(asked_.empty() == (step.is_busy || step.is_done));
  return step;
}

void StoreInstaller::ask(InstallRequest request) {
  const std::string& bytes = requests_.emplace_back(encode_install_request(request));
  asked_.push_back({std::move(request), check_of_request(bytes)});
}

void StoreInstaller::ask_for_records(std::vector<RecordRange> ranges, const SlotRanges& slots) {
  for (RecordRange& range : ranges)
    ask({.kind = InstallRequest::Kind::kRecords, .range = std::move(range), .slots = slots});
}

void StoreInstaller::ask_for_rows() {
  for (std::string& request : rows_->take_requests())
    ask({InstallRequest::Kind::kRows, std::move(request)});
}

// --- replies -------------------------------------------------------------------------------------

Status StoreInstaller::take(const InstallRequest& request, std::string_view body) {
  switch (request.kind) {
    case InstallRequest::Kind::kOutline:
      return take_outline(body);
    case InstallRequest::Kind::kRows:
      return take_rows(body);
    case InstallRequest::Kind::kRecords:
      return take_records(request, body);
    case InstallRequest::Kind::kSums:
      return take_field_sums(request, body);
  }
  std::unreachable();
}

Status StoreInstaller::take_outline(std::string_view body) {
  Result<SnapshotOutline> outline = decode_outline(body);
  if (!outline.ok()) return outline.status();
  if (outline->point != LogPoint{position_.lineage(), position_.offset})
    return Status::corruption("a snapshot is of another point of the log than was offered");
  // An installing store supplies no rows to the primary's mender, so both would wait for each other.
  if (outline->has_damage && is_suspect_ && !target_.member().state().is_installing)
    return Status::unavailable("the primary has a damaged file too, and must be repaired first");
  outline_ = *std::move(outline);
  return give_up_log();
}

Status StoreInstaller::take_field_sums(const InstallRequest& request, std::string_view body) {
  const Result<RecordRange> range = decode_sums(body, request, &field_sums_);
  if (!range.ok()) return range.status();
  const Result<std::string> walked = walk_copied_records(
      target_.engine(), nullptr, *range, request.slots, UINT64_MAX,
      [&](std::string_view key, std::string_view value) {
        if (const std::optional<uint64_t> check = check_of_record(key, value, target_.sums().view))
          own_field_sums_[*owning_slot(key)] ^= *check;
        return Status();
      });
  if (!walked.ok()) return walked.status();
  if (range->end != request.range.end)
    ask({.kind = request.kind, .range = {range->end, request.range.end}, .slots = request.slots});
  return {};
}

Status StoreInstaller::take_records(const InstallRequest& request, std::string_view body) {
  const Result<RecordPage> page = decode_page(body, request);
  if (!page.ok()) return page.status();
  for (const auto& [key, value] : page->records) {
    const std::optional<uint16_t> slot = owning_slot(key);
    if (!slot) continue;
    const std::optional<uint64_t> check = check_of_record(key, value, outline_.coverage);
    if (!check) return Status::corruption("a snapshot has an index record of a flushed value");
    received_sums_[*slot] ^= *check;
  }
  records_ += page->records.size();
  if (page->range.end != request.range.end)
    ask_for_records({{page->range.end, request.range.end}}, request.slots);
  return read_around_damage(target_.engine(),
                            [&] { return target_.replace_records(*page, request.slots); });
}

Status StoreInstaller::take_rows(std::string_view body) {
  const uint64_t before = rows_->received_rows();
  if (Status received = rows_->receive(body); !received.ok()) return received;
  records_ += rows_->received_rows() - before;
  ask_for_rows();
  if (asked_.empty() != rows_->is_done())
    return Status::corruption("the replies of a snapshot don't lead to its end");
  return {};
}

// --- phases --------------------------------------------------------------------------------------

Status StoreInstaller::give_up_log() {
  MemberKeyspace& member = target_.member();
  // The target then knows what an earlier installer has left, unless the process has ended since.
  if (member.state().is_installing) return {};
  target_.distrust();
  // Only the installer's thread applies commits, so the trees stay those of the rows.
  const Result<RowTrees::Frozen> frozen = trees_.freeze(SlotRanges::all(), {});
  target_.note_former_coverage();
  Status begun = member.begin_install();
  if (member.state().is_installing) trees_.begin_install();
  if (!begun.ok()) return begun;
  // During an overrun only the expiry index tells which rows are dead, and the install changes that index.
  if (!frozen.ok() || frozen->rows.coverage.overrun.until_ms != 0) return {};
  target_.begin(sums_of_trees(*frozen));
  target_.trust();
  return {};
}

Status StoreInstaller::next_phase() {
  switch (phase_) {
    case Phase::kOutline:
      if (is_suspect_.exchange(false)) target_.distrust();
      if (target_.fits(outline_) && target_.engine().damaged_files().empty()) {
        begin_field_sums();
      } else {
        phase_ = Phase::kSweep;
        sweep_.emplace(target_, outline_.coverage);
      }
      return {};
    case Phase::kFieldSums:
      begin_index();
      return asked_.empty() ? next_phase() : Status();
    case Phase::kIndex:
      if (Status ended = end_index(); !ended.ok()) return ended;
      begin_empty_slots();
      return asked_.empty() ? next_phase() : Status();
    case Phase::kEmptySlots:
      begin_rows(Phase::kRows, SlotRanges::all());
      return {};
    case Phase::kRows:
      return begin_closing();
    case Phase::kClosing:
      return finish();
    case Phase::kSweep:
    case Phase::kDone:
    case Phase::kFailed:
      break;  // these have asked for nothing
  }
  std::unreachable();
}

void StoreInstaller::begin_field_sums() {
  assert(target_.is_known());
  phase_ = Phase::kFieldSums;
  ask({.kind = InstallRequest::Kind::kSums,
       .range = field_expiry_range(),
       .slots = SlotRanges::all()});
}

void StoreInstaller::begin_index() {
  phase_ = Phase::kIndex;
  std::vector<std::optional<uint64_t>>& own = target_.sums().index_sums;
  copied_slots_ = slots_where([&](uint16_t slot) {
    return own[slot] != outline_.index_sums[slot] || own_field_sums_[slot] != field_sums_[slot];
  });
  for (const SlotRange& range : copied_slots_.ranges())
    std::fill_n(own.begin() + range.first, range.count(), std::nullopt);
  if (!copied_slots_.empty()) ask_for_records(index_ranges(), copied_slots_);
}

Status StoreInstaller::end_index() {
  for (uint16_t slot = 0; slot < kSlotCount; ++slot) {
    if (!copied_slots_.contains(slot)) continue;
    if (received_sums_[slot] != (outline_.index_sums[slot] ^ field_sums_[slot])) {
      return Status::corruption("the index records of slot " + std::to_string(slot) +
                                " don't add up to the primary's sum. If this repeats, run "
                                "'syntropy verify' on the primary");
    }
    target_.sums().index_sums[slot] = outline_.index_sums[slot];
  }
  return {};
}

// A session whose side is empty just walks over the primary's rows. That is far quicker than to find each one.
void StoreInstaller::begin_empty_slots() {
  phase_ = Phase::kEmptySlots;
  Tree& tree = *target_.sums().tree;
  tree.sum_up();
  SlotRanges slots = slots_where(
      [&](uint16_t slot) { return outline_.rows[slot] != 0 && tree.slot(slot) == Summary(); });
  if (slots.empty()) return;
  constexpr uint64_t kMaxPreparedRows = kMostLeafRows << kMaxPreparedDepth;
  const std::vector<Summary> no_rows(nodes_of_level(depth_for(kMaxPreparedRows)));
  for (uint16_t slot = 0; slot < kSlotCount; ++slot) {
    const unsigned depth = depth_for(std::min(outline_.rows[slot], kMaxPreparedRows));
    if (depth > tree.depth(slot) && slots.contains(slot))
      tree.restore(slot, std::span(no_rows).first(nodes_of_level(depth)));
  }
  begin_rows(Phase::kEmptySlots, std::move(slots));
}

void StoreInstaller::begin_rows(Phase phase, SlotRanges slots) {
  phase_ = phase;
  rows_.reset();
  rows_ = std::make_unique<RowCopy>(target_, outline_.coverage, std::move(slots));
  ask_for_rows();
}

Status StoreInstaller::begin_closing() {
  rows_.reset();
  Tree& tree = *target_.sums().tree;
  tree.sum_up();
  const Summary root = tree.root(SlotRanges::all());
  if (root.check != outline_.root_check ||
      root.rows != std::accumulate(outline_.rows.begin(), outline_.rows.end(), uint64_t{0})) {
    return Status::corruption("the rows of a snapshot are not those that the primary has named");
  }
  phase_ = Phase::kClosing;
  // The expiry index is about to follow the primary's watermark, and not the view any more.
  target_.distrust();
  ask_for_records(closing_ranges(outline_.coverage), {});
  return {};
}

Status StoreInstaller::finish() {
  for (const DamagedFile& file : damaged_files_) {
    // If that fails the file stays, and the mender finds that nothing is missing.
    if (target_.engine().replace_damaged(file).ok())
      logger().warn("{} is replaced, and nothing is missing", file.path);
  }
  Status finished =
      target_.member().finish_install(position_.history, position_.offset, committed_);
  if (!finished.ok()) return finished;
  InstallTarget::Sums& sums = target_.sums();
  phase_ = Phase::kDone;
  return trees_.finish_install({std::move(sums.tree),
                                std::move(outline_.keys),
                                std::move(outline_.index_sums),
                                {sums.databases.begin(), sums.databases.end()}});
}

}  // namespace syntropy
