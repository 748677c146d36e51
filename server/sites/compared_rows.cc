#include "server/sites/compared_rows.h"

#include <algorithm>
#include <utility>

#include "merkle/slot_sums.h"
#include "server/cluster/trees/frozen_tree_rows.h"
#include "storage/row/library_row.h"

namespace syntropy {
namespace {

bool needs_own_tree(const RowFilter& filter, const std::vector<uint16_t>& databases) {
  const auto is_left_out = [&](uint16_t db) { return db >= filter.databases && db < kLibraryDb; };
  return filter.prefixes || std::ranges::any_of(databases, is_left_out);
}

size_t site_row_bytes(const SiteRow& row) { return row.key.size() + row.value.size(); }

}  // namespace

ComparedRows::ComparedRows(Engine& engine, RowTrees::Frozen frozen, RowFilter filter,
                           bool is_prepared)
    : frozen_(std::move(frozen)),
      is_prepared_(is_prepared),
      filter_(std::move(filter)),
      rows_(engine, frozen_.rows.snapshot.get(), frozen_.rows.coverage, frozen_.databases) {}

Result<std::unique_ptr<ComparedRows>> ComparedRows::freeze(
    RowTrees& trees, const RowFilter& filter, const std::function<void()>& at_that_moment) {
  Keyspace& keyspace = trees.keyspace();
  Result<RowTrees::Frozen> frozen = trees.freeze(filter.slots, at_that_moment);
  if (!frozen.ok()) return frozen.status();
  const bool builds_tree = needs_own_tree(filter, frozen->databases);
  if (builds_tree) {
    std::erase(frozen->databases, kLibraryDb);
  } else if (Status hidden = hide_libraries(keyspace.engine(), &*frozen); !hidden.ok()) {
    return hidden;
  }
  return std::unique_ptr<ComparedRows>(
      new ComparedRows(keyspace.engine(), std::move(*frozen), filter, !builds_tree));
}

// No mark is kept, because a slot may have millions. The store's tree says how many it has at most.
Status ComparedRows::prepare() {
  if (is_prepared_) return {};
  auto tree = std::make_unique<Tree>();
  uint16_t slot = 0;
  std::optional<SlotSums> sums;  // of that slot
  const auto add = [&](const RowMark& mark, std::string_view, std::string_view) {
    const uint16_t slot_of_mark = slot_of_position(position_of(mark.element));
    if (!sums || slot_of_mark != slot) {
      if (sums) sums->put_into(*tree, slot);
      slot = slot_of_mark;
      sums.emplace(depth_for(rows_of_leaves(frozen_.tree->leaves(slot))));
    }
    sums->add(mark);
    return true;
  };
  for (const SlotRange& range : filter_.slots.ranges()) {
    Status read = visit(first_position(kSlotLevel, range.first),
                        first_position(kSlotLevel, range.last + uint64_t{1}), add);
    if (!read.ok()) return read;
  }
  if (sums) sums->put_into(*tree, slot);
  tree->sum_up();
  frozen_.tree = std::move(tree);
  is_prepared_ = true;
  return {};
}

Status ComparedRows::visit(uint64_t first, uint64_t end, const Visitor& visitor) const {
  return rows_.visit(first, end,
                     [&](const RowMark& mark, std::string_view key, std::string_view value) {
                       if (!filter_.admits(key)) return true;
                       if (watched_ != nullptr && watched_(key, value)) has_met_watched_row_ = true;
                       return visitor(mark, key, value);
                     });
}

Status ComparedRows::merge(std::span<const ReconcileRow> rows) {
  if (pulled_ == nullptr)
    return Status::invalid_argument("a site takes only the rows that it asks for");
  for (const ReconcileRow& row : rows)
    pulled_->push_back({std::string(row.key), std::string(row.value)});
  return {};
}

RowPull::RowPull(SiteStore& store, LinkTerms terms, LinkStart start,
                 const SiteStore::Merging& merging, const Options& options,
                 std::unique_ptr<ComparedRows> rows)
    : store_(store),
      terms_(std::move(terms)),
      start_(std::move(start)),
      merging_(merging),
      options_(options),
      unloaded_(store.keyspace().site().marks()->unloaded()),
      rows_(std::move(rows)) {}

// This store has not held back the peer's purges of a key that it only reads, or has yet to load.
void RowPull::on_difference(DifferenceKind kind, std::string_view row_key) {
  if (kind != DifferenceKind::kMissingThere || terms_.peer.is_edge()) return;
  const RowKeyView key = *decode_row_key(row_key);
  const bool only_reads = terms_.own.is_edge() && !terms_.own.scope.may_write(key.key);
  if (only_reads || unloaded_.contains(key.slot)) purged_.emplace_back(row_key);
}

Result<RowPull::Step> RowPull::step(const std::vector<std::string>& replies) {
  if (!reconciler_) {
    if (Status prepared = rows_->prepare(); !prepared.ok()) return prepared;
    rows_->collect_into(&pulled_);
    const ReconcileOptions options{
        .slots = terms_.incoming.slots, .pull = true, .tagged_fetches = true};
    reconciler_.emplace(rows_.get(), options, static_cast<DifferenceListener*>(this));
  }
  for (const std::string& reply : replies) {
    if (reconciler_->done()) break;
    if (Status taken = reconciler_->receive(reply); !taken.ok()) return taken;
  }
  Step step;
  if (!reconciler_->done()) step.requests = reconciler_->take_requests();
  if (!reconciler_->status().ok()) return reconciler_->status();
  rows_->rest();
  step.is_done = reconciler_->done();
  if (step.is_done && !reconciler_->summary().proven)
    return Status::corruption("rows that differ could not all be found");
  Status stored = store_pulled(step.is_done, &step.counts);
  if (stored.ok() && step.is_done) stored = store_.finish_loading(terms_, start_);
  return stored.ok() ? Result<Step>(std::move(step)) : stored;
}

Status RowPull::store_pulled(bool is_done, SiteMergeCounts* counts) {
  constexpr size_t kRemovalsPerCommit = 1024;
  size_t bytes = 0;
  for (const SiteRow& row : pulled_) bytes += site_row_bytes(row);
  for (const std::string& row_key : purged_) bytes += row_key.size();
  is_whole_ = is_whole_ && bytes <= options_.whole_bytes;
  if (is_whole_ && !is_done) return {};
  // The first row of a key comes before its parts, as in the log.
  std::ranges::sort(pulled_, {}, &SiteRow::key);
  std::span<const SiteRow> rows = pulled_;
  std::span<const std::string> purged = purged_;
  while (!rows.empty() || !purged.empty()) {
    SiteStore::Merging merging = merging_;
    merging.purged =
        purged.first(is_whole_ ? purged.size() : std::min(purged.size(), kRemovalsPerCommit));
    merging.watermark = &start_.marks.watermark;
    purged = purged.subspan(merging.purged.size());
    size_t count = 0;
    for (size_t taken = 0;
         purged.empty() && count < rows.size() && (is_whole_ || taken < options_.commit_bytes);) {
      taken += site_row_bytes(rows[count++]);
    }
    const Result<SiteMergeCounts> merged = store_.merge(terms_, rows.first(count), merging);
    if (!merged.ok()) return merged.status();
    counts->add(*merged);
    rows = rows.subspan(count);
  }
  pulled_.clear();
  purged_.clear();
  return {};
}

}  // namespace syntropy
