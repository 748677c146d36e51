#include "server/cluster/snapshot/row_copy.h"

#include <cassert>
#include <utility>

#include "storage/row/library_row.h"

namespace syntropy {

RowCopy::RowCopy(InstallTarget& target, RowCoverage primary, SlotRanges slots)
    : target_(target),
      primary_(std::move(primary)),
      reconciler_(this, {.slots = std::move(slots), .pull = true, .tagged_fetches = true}, this) {
  assert(target.is_known());
  primary_.overrun = {};
  freeze();
}

void RowCopy::freeze() {
  InstallTarget::Sums& sums = target_.sums();
  sums.tree->sum_up();
  tree_ = std::make_unique<const Tree>(*sums.tree);
  rows_.reset();
  snapshot_ = target_.engine().snapshot();
  rows_.emplace(target_.engine(), snapshot_.get(), sums.view,
                std::vector(sums.databases.begin(), sums.databases.end()));
}

Status RowCopy::receive(std::string_view reply) {
  Status received = reconciler_.receive(reply);
  rows_->rest();
  if (!error_.ok()) return error_;
  if (!received.ok()) return received;
  if (!is_done() || reconciler_.summary().proven) return {};
  return Status::corruption(
      "the rows of a snapshot don't add up to the primary's trees. If this repeats, a row of the "
      "primary is damaged: run 'syntropy verify' on it");
}

// The reconciler calls merge() for the primary's row right after this.
void RowCopy::on_difference(DifferenceKind kind, std::string_view row_key) {
  if (kind != DifferenceKind::kMissingHere && error_.ok()) error_ = remove_row(kind, row_key);
}

Status RowCopy::remove_row(DifferenceKind kind, std::string_view row_key) {
  std::string value;
  Status removed = target_.engine().get_at(*snapshot_, row_key, &value);
  if (removed.ok()) removed = target_.remove_row(row_key, value);
  if (!removed.ok() || kind == DifferenceKind::kDifferent) return removed;
  return target_.erase(row_key);
}

Status RowCopy::merge(std::span<const ReconcileRow> rows) {
  for (const ReconcileRow& row : rows) {
    if (error_.ok()) error_ = add_row(row);
  }
  return error_;
}

Status RowCopy::add_row(const ReconcileRow& sent) {
  const Result<RowKeyView> key = decode_row_key(sent.key);
  if (!key.ok()) return key.status();
  const Result<RowView> row = decode_row(sent.value);
  if (!row.ok()) return row.status();
  // The view would not show such a row, and the tree would never be rid of it.
  if (!primary_.covers(*key, *row, sent.key))
    return Status::corruption("a snapshot has a row that is dead at its primary");
  if (key->db >= target_.keyspace().databases() && !is_library_row(sent.key)) {
    return Status::invalid_argument("the primary has keys in database " + std::to_string(key->db) +
                                    ": start this node with 'databases' at least " +
                                    std::to_string(key->db + 1));
  }
  return target_.add_row(*key, *row, sent.key, sent.value);
}

// The next pass must find only what the last one has missed.
void RowCopy::on_begin_anew() {
  if (error_.ok()) error_ = target_.write();
  freeze();
}

}  // namespace syntropy
