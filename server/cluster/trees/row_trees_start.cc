// The start of the trees: from their file and journal, or from nothing.

#include <algorithm>
#include <set>

#include "server/cluster/trees/covered_rows.h"
#include "server/cluster/trees/row_trees.h"
#include "server/cluster/trees/tree_file.h"
#include "server/system/logger.h"
#include "storage/base/thread_role.h"
#include "storage/engine/private_files.h"
#include "storage/row/local_keys.h"

namespace syntropy {
namespace {

bool holds_rows(Engine& engine) {
  const auto row = engine.iterate({}, kRowKeysEnd, nullptr);
  row->seek({});
  return row->valid() || !row->status().ok();
}

}  // namespace

Result<std::unique_ptr<RowTrees>> RowTrees::open(Keyspace& keyspace,
                                                 const RowTreesOptions& options) {
  if (!options.dir.empty()) {
    if (const std::error_code error = create_private_folder(options.dir)) {
      return Status::io_error("cannot create the directory " + options.dir + ": " +
                              error.message());
    }
  }
  std::unique_ptr<RowTrees> trees(new RowTrees(keyspace, options));
  const Status loaded = trees->load();
  if (!loaded.ok()) return loaded;
  trees->count_bytes();
  if (options.background) {
    trees->thread_ = std::thread([&made = *trees] {
      name_this_thread("trees");
      run_in_background();
      made.run();
    });
  }
  return trees;
}

Status RowTrees::load() {
  const Result<uint64_t> last_commit = keyspace_.store_commit_numbers();
  if (!last_commit.ok()) return last_commit.status();
  const uint64_t stored = *last_commit;
  applied_ = stored;
  const bool rows = holds_rows(keyspace_.engine());
  // Nobody was told of the rows of a store without commits: the trees were off meanwhile.
  if (!options_.dir.empty() && !(rows && stored == 0) && load_file(stored)) return {};
  rows_reset(KilledRows::kNone);
  clear(/*stale=*/rows);
  if (rows) {
    if (options_.background) {
      logger().info("rebuilding the Merkle trees in the background; clients are served meanwhile");
    }
    return {};
  }
  // Without a file that says so, nobody would know that the journal is all there is.
  return options_.dir.empty() ? Status() : save();
}

bool RowTrees::load_file(uint64_t stored) {
  const std::string path = file();
  Result<std::string> bytes = read_tree_file(path);
  if (!bytes.ok()) {
    if (!bytes.status().is(StatusCode::kNotFound)) logger().warn("{}", bytes.status().message());
    return false;
  }
  Result<StoredTree> file = decode_tree(*bytes);
  if (!file.ok()) {
    logger().warn("{}: {}", path, file.status().message());
    return false;
  }
  if (file->commit > stored) {
    logger().warn("{} is ahead of the store", path);
    return false;
  }
  has_file_ = true;
  tree_ = std::move(file->tree);
  keys_ = std::move(file->keys);
  databases_ = file->databases;
  stale_ = std::move(file->stale);
  stale_slots_ = static_cast<uint64_t>(std::count(stale_.begin(), stale_.end(), true));
  std::vector<uint64_t> unhashed;
  const Status replayed = journal_.replay(file->commit, stored, [&](const TreeCommit& commit) {
    if (commit.killed != KilledRows::kNone) clear(commit.killed == KilledRows::kSome);
    databases_ |= commit.databases;
    for (const MarkChange& change : commit.changes) {
      if (const auto position = change.unhashed_position()) unhashed.push_back(*position);
    }
    apply(commit.changes);
    changes_since_save_ += commit.changes.size();
  });
  if (!replayed.ok()) {
    logger().warn("{}", replayed.message());
    return false;
  }
  correct_leaves(unhashed);
  tree_rows_ = tree_->rows();
  return true;
}

// The journal lacks changes of rows at these positions. Their leaves are summed up from the rows. If
// that would delay the start, their slots are read in the background instead.
void RowTrees::correct_leaves(const std::vector<uint64_t>& positions) {
  constexpr uint64_t kMaxDelayUs = 1'000'000;
  const uint64_t deadline_us = keyspace_.clock().monotonic_us() + kMaxDelayUs;
  std::set<std::pair<uint64_t, uint64_t>> leaves;  // the first position, and the end
  for (const uint64_t position : positions) {
    const unsigned level = kSlotLevel + tree_->depth(slot_of_position(position));
    const uint64_t index = node_of(level, position);
    leaves.emplace(first_position(level, index), first_position(level, index + 1));
  }
  const CoveredRows rows(keyspace_.engine(), nullptr, keyspace_.coverage(), databases());
  for (const auto& [first, end] : leaves) {
    const uint16_t slot = slot_of_position(first);
    if (stale_[slot]) continue;
    const std::span<const Summary> of_slot = tree_->leaves(slot);
    Summary difference = of_slot[first / (end - first) % of_slot.size()];
    difference.rows = 0 - difference.rows;
    const auto add = [&](const RowMark& mark, std::string_view, std::string_view) {
      difference.add(mark);
      return true;
    };
    if (keyspace_.clock().monotonic_us() < deadline_us && rows.visit(first, end, add).ok()) {
      tree_->correct(first, difference);
    } else {
      make_stale(slot);
    }
  }
}

}  // namespace syntropy
