// Getting back what the disk has lost of a leaf: TreeVerifier::mend_leaf().
//
// A damaged block takes all rows of some leaves with it, more than their sums can name. So it is
// guessed which rows the leaf had, from those that are left here and those of another node, and the
// sums say whether the guess is right, or name the few rows in which it is wrong.
#include <algorithm>
#include <map>
#include <utility>

#include "server/cluster/trees/covered_rows.h"
#include "server/cluster/trees/row_trees.h"
#include "server/cluster/trees/tree_verifier.h"
#include "storage/keyspace/stored_records.h"
#include "storage/row/merge.h"
#include "storage/row/row.h"
#include "storage/upkeep/mending.h"

namespace syntropy {
namespace {

// A row, encoded. An element of 0: there is none.
struct Copy {
  RowMark mark;
  std::string bytes;
};

struct CopiesOfRow {
  Copy ours;
  Copy theirs;
  bool theirs_is_newer = false;
};
using Rows = std::map<std::string, CopiesOfRow, std::less<>>;

enum class Guess : uint8_t {
  kOurs,     // what is here is right, and the rest was lost
  kNewest,   // nobody but this node has changed rows since, or nobody but the other one
  kTheirs,   // what is left here has been replaced, by versions that are lost
  kAsThere,  // and what the other node doesn't have had been removed
};

const Copy* likely(const CopiesOfRow& row, Guess guess) {
  if (row.theirs.mark.element == 0) return guess == Guess::kAsThere ? nullptr : &row.ours;
  if (row.ours.mark.element == 0) return &row.theirs;
  if (guess == Guess::kOurs) return &row.ours;
  return row.theirs_is_newer || guess != Guess::kNewest ? &row.theirs : &row.ours;
}

// Which version of each row the leaf had.
struct Solution {
  std::vector<std::pair<Rows::const_iterator, const Copy*>> rows;  // null: none
  std::vector<uint64_t> missing;  // elements of the leaf that neither node has
};

// Nullopt: more is wrong with the guess than sums can name.
std::optional<std::vector<uint64_t>> find_exceptions(const Summary& leaf, const Summary& guessed,
                                                     const TreeLeaf& at) {
  std::vector<uint64_t> exceptions;
  Sketch difference = guessed.sketch;
  difference ^= leaf.sketch;
  if (difference == Sketch()) return exceptions;
  const std::optional<Elements> elements = decode_sketch(difference.sums);
  if (!elements) return std::nullopt;
  for (const uint64_t number : *elements) {
    const uint64_t element = unscramble(number);
    if (node_of(at.level, position_of(element)) != at.index) return std::nullopt;  // by chance
    exceptions.push_back(element);
  }
  return exceptions;
}

bool take(std::vector<uint64_t>* elements, const Copy* version) {
  if (version == nullptr || version->mark.element == 0) return false;
  return std::erase(*elements, version->mark.element) != 0;
}

std::optional<Solution> solve(const Rows& rows, Guess guess, const Summary& leaf,
                              const TreeLeaf& at) {
  Summary guessed;
  for (const auto& [key, row] : rows) {
    const Copy* const version = likely(row, guess);
    if (version != nullptr && version->mark.element != 0) guessed.add(version->mark);
  }
  std::optional<std::vector<uint64_t>> exceptions = find_exceptions(leaf, guessed, at);
  if (!exceptions) return std::nullopt;
  Solution solution;
  Summary solved;
  for (auto row = rows.begin(); row != rows.end(); ++row) {
    const Copy* version = likely(row->second, guess);
    if (version == nullptr || version->mark.element == 0 || take(&*exceptions, version)) {
      const Copy* const other =
          version == &row->second.ours ? &row->second.theirs : &row->second.ours;
      version = take(&*exceptions, other) ? other : nullptr;
    }
    if (version != nullptr) solved.add(version->mark);
    solution.rows.emplace_back(row, version);
  }
  solution.missing = std::move(*exceptions);
  if (solved.rows + solution.missing.size() != leaf.rows) return std::nullopt;
  if (solution.missing.empty() && solved != leaf) return std::nullopt;
  return solution;
}

std::optional<Solution> solve(const Rows& rows, const Summary& leaf, const TreeLeaf& at) {
  std::optional<Solution> best;
  for (const Guess guess : {Guess::kOurs, Guess::kNewest, Guess::kTheirs, Guess::kAsThere}) {
    std::optional<Solution> solution = solve(rows, guess, leaf, at);
    if (!solution || (best && best->missing.size() <= solution->missing.size())) continue;
    best = std::move(solution);
    if (best->missing.empty()) break;
  }
  return best;
}

bool is_newer(std::string_view theirs, std::string_view ours) {
  const Result<RowView> their_row = decode_row(theirs);
  const Result<RowView> our_row = decode_row(ours);
  if (!their_row.ok() || !our_row.ok()) return their_row.ok();
  std::string merged;
  merge(*our_row, *their_row, &merged);
  return merged == theirs && merged != ours;
}

bool lies_at(const std::vector<uint64_t>& elements, std::string_view row_key) {
  const Result<RowKeyView> key = decode_row_key(row_key);
  return key.ok() && std::any_of(elements.begin(), elements.end(), [&](uint64_t element) {
           return position_of(element) == row_position(key->slot, key->hash);
         });
}

// Puts `version` (null: nothing) into the place of `ours`. False: somebody has written to the row
// meanwhile.
Result<bool> put_back(Keyspace& keyspace, const RowCoverage& coverage, const std::string& row_key,
                      const Copy& ours, const Copy* version) {
  std::optional<std::string> present;
  if (ours.mark.element != 0) {
    present = ours.bytes;
  } else {
    Result<std::optional<std::string>> stored = read_record(keyspace.engine(), row_key);
    if (!stored.ok()) return stored.status();
    present = std::move(*stored);
    const Result<RowKeyView> key = decode_row_key(row_key);
    const Result<RowView> row = decode_row(present ? *present : std::string_view());
    if (present && row.ok() && key.ok() && coverage.covers(*key, *row, row_key)) return false;
  }
  std::optional<std::string_view> value;
  if (version != nullptr) value = version->bytes;
  const Status written = mend_row(keyspace, row_key, present, value);
  if (written.is(StatusCode::kUnavailable)) return false;
  if (!written.ok()) return written;
  return true;
}

}  // namespace

Result<MendedLeaf> TreeVerifier::mend_leaf(const TreeLeaf& leaf,
                                           std::span<const ReconcileRow> theirs) {
  if (leaf.level < kSlotLevel || leaf.level > kDeepestLevel ||
      leaf.index >= nodes_of_level(leaf.level)) {
    return Status::invalid_argument("there is no such leaf");
  }
  const auto paused = trees_.pause_upkeep();
  const ReadAroundDamage around;
  const Result<RowTrees::FrozenLeaf> frozen = trees_.freeze_leaf(leaf);
  if (!frozen.ok()) return frozen.status();
  Keyspace& keyspace = trees_.keyspace();
  const RowCoverage& coverage = frozen->rows.coverage;

  Rows rows;
  const CoveredRows here(keyspace.engine(), coverage.snapshot, coverage, trees_.databases());
  const Status read =
      here.visit(first_position(leaf.level, leaf.index), first_position(leaf.level, leaf.index + 1),
                 [&](const RowMark& mark, std::string_view key, std::string_view value) {
                   rows[std::string(key)].ours = {mark, std::string(value)};
                   return true;
                 });
  if (!read.ok()) return read;
  for (const ReconcileRow& row : theirs) {
    const Result<RowMark> mark = mark_of_row(row.key, row.value);
    if (!mark.ok() || node_of(leaf.level, position_of(mark->element)) != leaf.index) continue;
    CopiesOfRow& copies = rows[row.key];
    copies.theirs = {*mark, row.value};
    copies.theirs_is_newer = is_newer(row.value, copies.ours.bytes);
  }
  const std::optional<Solution> solution = solve(rows, frozen->sum, leaf);
  MendedLeaf mended;
  if (!solution) {
    mended.left = 1;
    return mended;
  }
  mended.left = solution->missing.size();
  for (const auto& [row, version] : solution->rows) {
    const Copy& ours = row->second.ours;
    const bool same = version == nullptr ? ours.mark.element == 0 : version->mark == ours.mark;
    // Where a version is missing, an error is the answer to give, and not an older one, or none.
    if (same || lies_at(solution->missing, row->first)) continue;
    const Result<bool> written = put_back(keyspace, coverage, row->first, ours, version);
    if (!written.ok()) return written.status();
    mended.rows += *written ? 1 : 0;
  }
  return mended;
}

}  // namespace syntropy
