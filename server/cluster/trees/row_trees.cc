#include "server/cluster/trees/row_trees.h"

#include <fmt/format.h>

#include <algorithm>
#include <cassert>
#include <chrono>
#include <filesystem>

#include "server/cluster/trees/lost_bases.h"
#include "server/cluster/trees/migrate/old_tree_file.h"
#include "server/cluster/trees/tree_file.h"
#include "server/system/logger.h"
#include "storage/base/stop_point.h"
#include "storage/base/thread_role.h"
#include "storage/engine/private_files.h"
#include "storage/keyspace/commit/commit_view.h"
#include "storage/row/library_row.h"
#include "storage/row/local_keys.h"

namespace syntropy {
namespace {

constexpr auto kUpkeepInterval = std::chrono::milliseconds(160);
constexpr auto kRestInterval = std::chrono::milliseconds(5000);  // while nothing changes
constexpr int kIdleRoundsBeforeRest = 30;
constexpr auto kRetryInterval = std::chrono::milliseconds(5000);  // after a failure
constexpr const char* kBeingBuilt = "the trees are being built: try again later";
constexpr const char* kInstalling = "the trees wait for a snapshot: try again later";

bool holds_between(Engine& engine, const std::string& lower, const std::string& upper) {
  const auto at = engine.iterate(lower, upper, nullptr);
  at->seek(lower);
  return at->valid() || !at->status().ok();
}

bool holds_marked_records(Engine& engine) {
  return holds_between(engine, {}, kRowKeysEnd) ||
         holds_between(engine, kPartRecordsBegin, std::string(1, kPartExpiryPrefix));
}

bool is_rewriting_tables(const Engine& engine) {
  return std::ranges::any_of(engine.stats().more, [](const auto& figure) {
    const auto& [name, value] = figure;
    return (name == "rocksdb_running_compactions" || name == "write_back_in_progress") &&
           value != "0";
  });
}

Status refuse_stale(uint64_t slots) {
  if (slots == 0) return {};
  return Status::unavailable(fmt::format(
      "the trees are being built: the rows of {} slots are still to be read; try again later",
      slots));
}

Status check_ready(const TreeSlots& stale, const SlotRanges& slots) {
  if (stale.none()) return {};
  uint64_t count = 0;
  for (const SlotRange& range : slots.ranges()) {
    for (size_t slot = range.first; slot <= range.last; ++slot) count += stale[slot] ? 1 : 0;
  }
  return refuse_stale(count);
}

}  // namespace

// --- start and end -------------------------------------------------------------------------------

RowTrees::RowTrees(Keyspace& keyspace, const RowTreesOptions& options)
    : keyspace_(keyspace),
      log_(keyspace.engine().log()),
      options_(options),
      pending_(log_ != nullptr),
      recover_(std::bind_front(recover_marks, std::ref(keyspace))),
      journal_(options.dir),
      sums_(pending_, log_, recover_, /*shrinks_at_once=*/!options.background) {
  keyspace_.listeners().add(this);
}

Result<std::unique_ptr<RowTrees>> RowTrees::open(Keyspace& keyspace,
                                                 const RowTreesOptions& options) {
  if (!options.dir.empty()) {
    if (const std::error_code error = create_private_folder(options.dir)) {
      return Status::io_error("cannot create the directory " + options.dir + ": " +
                              error.message());
    }
  }
  std::unique_ptr<RowTrees> trees(new RowTrees(keyspace, options));
  if (Status loaded = trees->load(); !loaded.ok()) return loaded;
  if (options.background) {
    trees->thread_ = std::thread([&made = *trees] {
      name_this_thread("trees");
      run_in_background();
      made.run();
    });
  }
  return trees;
}

RowTrees::~RowTrees() {
  keyspace_.listeners().remove(this);
  {
    const std::lock_guard lock(thread_mutex_);
    stopping_ = true;
  }
  wake_.notify_all();
  if (thread_.joinable()) thread_.join();
  if (is_listening_) log_->remove_listener(this);
}

// It names the lineage of the bytes before the offset. One that begins there may still be truncated.
LogPoint RowTrees::point_at(uint64_t offset) const {
  LogPoint point{{}, offset};
  const LogPosition position = log_->position();
  for (const Lineage& lineage : position.history) {
    if (lineage.start < offset) point.lineage = lineage.id;
  }
  return point;
}

LogPoint RowTrees::checkpoint() const {
  return log_ != nullptr ? point_at(log_->state().written_back) : LogPoint();
}

Status RowTrees::load() {
  std::optional<StoredTree> stored = load_files();
  const bool has_files = stored.has_value();
  has_files ? start_from(*std::move(stored)) : forget_all();
  if (log_ != nullptr) {
    if (Status added = log_->add_listener(this, /*replays=*/true); !added.ok()) return added;
    is_listening_ = true;
    pending_.expect_end(log_->state().applied);
  }
  pending_.set_dead_rows(keyspace_.covers_dead_rows());
  if (pending_.stale().none() || is_installing()) return {};
  if (holds_marked_records(keyspace_.engine())) {
    if (options_.background)
      logger().info("rebuilding the Merkle trees in the background; clients are served meanwhile");
    return {};
  }
  {
    const std::lock_guard lock(tree_mutex_);
    (void)sums_.catch_up();  // it has no value to read
    sums_.set_empty();
    pending_.set_empty();
  }
  // Without a file that says so, nobody would know that the journal is all there is.
  if (const Status saved = save(); !saved.ok())
    logger().warn("cannot save the Merkle trees: {}", saved.message());
  return {};
}

// nullopt: there are no files, or they don't lead to the checkpoint.
std::optional<StoredTree> RowTrees::load_files() {
  if (!keeps_files() || is_installing()) return std::nullopt;
  const Result<std::string> bytes = read_tree_file(file());
  if (bytes.ok() && is_old_tree_file(*bytes)) {
    rows_of_old_trees_ = count_old_tree_rows(*bytes, options_.dir);
    return std::nullopt;
  }
  Result<StoredTree> stored = bytes.ok() ? decode_tree(*bytes) : bytes.status();
  const Status loaded = stored.ok() ? journal_.replay(checkpoint(), &*stored) : stored.status();
  if (loaded.ok()) return *std::move(stored);
  if (!loaded.is(StatusCode::kNotFound)) logger().warn("{}: {}", file(), loaded.message());
  return std::nullopt;
}

// Files that come back after a loss of power do no harm, because they name their point of the log.
void RowTrees::forget_all() {
  if (keeps_files()) {
    std::error_code ignored;
    std::filesystem::remove(file(), ignored);
    journal_.forget(UINT64_MAX);
  }
  start_from({.point = checkpoint(),
              .totals = {.dead_rows = keyspace_.covers_dead_rows(), .stale = TreeSlots().set()}});
  wants_save_ = true;
}

void RowTrees::start_from(StoredTree stored) {
  const std::lock_guard lock(tree_mutex_);
  pending_.reset(stored.point, std::move(stored.totals), stored.sums.tree->rows());
  sums_.reset(std::move(stored.sums));
  tree_bytes_ = sums_.count_bytes();
}

void RowTrees::begin_install() {
  const std::lock_guard one(read_mutex_);
  forget_all();
}

Status RowTrees::finish_install(Installed installed) {
  assert(installed.keys.size() == kSlotCount && installed.index_sums.size() == kSlotCount);
  TreeTotals totals{.dead_rows = keyspace_.covers_dead_rows(), .keys = std::move(installed.keys)};
  for (const uint16_t db : installed.databases) totals.databases |= database_bit(db);
  const std::lock_guard one(read_mutex_);
  start_from({checkpoint(),
              std::move(totals),
              {std::move(installed.tree), std::move(installed.index_sums)}});
  wants_save_ = true;
  wake();
  return save_now();
}

// --- what commits say ----------------------------------------------------------------------------

void RowTrees::committing(const CommitView& commit) {
  const RowChanges& rows = commit.row_changes();
  if (log_ == nullptr) {
    unlogged_ = mark_unlogged_commit(rows, keyspace_.covers_dead_rows());
    return;
  }
  unattached_ = &rows;
  commit.attach(AttachmentTag::kTrees, [this](std::span<const CommitChange> changes,
                                              std::string* out) {
    pending_.attach(*std::exchange(unattached_, nullptr), keyspace_.covers_dead_rows(), changes, out);
  });
}

void RowTrees::committed(const CommitView& commit, bool written) {
  if (!commit.has_writes()) return;
  // The engine shows the log of another one, and keeps its own writes from it.
  if (const RowChanges* const rows = std::exchange(unattached_, nullptr); rows != nullptr && written)
    unlogged_ = mark_unlogged_commit(*rows, keyspace_.covers_dead_rows());
  if (!unlogged_) return;
  if (written) pending_.apply_unlogged(*unlogged_);
  unlogged_.reset();
  wake();
}

void RowTrees::rows_reset(KilledRows killed) {
  pending_.set_dead_rows(keyspace_.covers_dead_rows());
  // The log shows which slots have changed.
  if (killed == KilledRows::kAll || log_ == nullptr) pending_.kill(killed);
  wake();
}

void RowTrees::applied(const AppliedCommit& commit) {
  pending_.apply(commit);
  wake();
}

void RowTrees::rewound(uint64_t segment) {
  pending_.rewind(segment);
  wake();
}

void RowTrees::writing_back(uint64_t segment, uint32_t number, std::string_view key,
                            std::optional<std::string_view> value) {
  pending_.write_back(segment, number, key, value);
}

void RowTrees::checkpointing(uint64_t segment, const LogPoint& end) {
  constexpr uint64_t kMaxFinishedSegments = 4;
  const std::shared_ptr<const TreeChanges> changes = pending_.finish(segment, point_at(end.offset), recover_);
  if (changes == nullptr) return;
  if (keeps_files()) journal_.append(*changes);
  wake();
  // The thread of the trees has a low priority, and finished segments must not pile up in memory.
  if (pending_.stats().finished <= kMaxFinishedSegments) return;
  if (const std::unique_lock lock(tree_mutex_, std::try_to_lock); lock.owns_lock())
    sums_.add_finished();
}

// --- reading the trees ---------------------------------------------------------------------------

std::vector<uint16_t> RowTrees::databases() const {
  const uint64_t bits = pending_.databases();
  std::vector<uint16_t> found;
  for (uint32_t db = 0; db < std::min<uint32_t>(keyspace_.databases(), kPartsArea); ++db) {
    if ((bits & database_bit(static_cast<uint16_t>(db))) != 0) {
      found.push_back(static_cast<uint16_t>(db));
    }
  }
  if (keyspace_.databases() <= kLibraryDb && (bits & database_bit(kLibraryDb)) != 0) {
    found.push_back(kLibraryDb);
  }
  if ((bits & database_bit(kPartsArea)) != 0) found.push_back(kPartsArea);
  return found;
}

void RowTrees::Access::acquire() {
  lock_ = std::unique_lock(trees_->tree_mutex_);
  stale_ = trees_->sums_.catch_up().wrong;
  trees_->sums_.tree().sum_up();
}

void RowTrees::Access::release() { lock_.unlock(); }

bool RowTrees::at_hand() const {
  constexpr size_t kFewSlots = 64;  // to be summed up
  const std::unique_lock tree(tree_mutex_, std::try_to_lock);
  return tree.owns_lock() && sums_.tree().unsettled() <= kFewSlots && pending_.stats().untaken == 0;
}

Result<RowTrees::Access> RowTrees::access(const SlotRanges& slots) {
  Access access(*this);
  if (Status ready = check_ready(access.stale_, slots); !ready.ok()) return ready;
  return access;
}

Result<std::vector<uint64_t>> RowTrees::key_counts(const SlotRanges& slots) {
  uint64_t stale = 0;
  const std::vector<int64_t> keys = pending_.keys(slots, &stale);
  if (stale != 0) return refuse_stale(stale);
  std::vector<uint64_t> counts;
  counts.reserve(keys.size());
  for (const int64_t count : keys)
    counts.push_back(static_cast<uint64_t>(std::max<int64_t>(count, 0)));
  return counts;
}

Result<SlotRanges> RowTrees::occupied_slots() {
  const Result<Access> access = this->access(SlotRanges::all());
  if (!access.ok()) return access.status();
  const Tree& tree = access->tree();
  constexpr unsigned kLevel = 10;  // a node of it without rows saves a look at each of its slots
  constexpr unsigned kSlotsBelow = kSlotCount >> kLevel;
  SlotRanges occupied;
  for (unsigned slot = 0; slot < kSlotCount; ++slot) {
    if (slot % kSlotsBelow == 0 && tree.node(kLevel, slot / kSlotsBelow).rows == 0) {
      slot += kSlotsBelow - 1;
      continue;
    }
    const bool rows = tree.slot(static_cast<uint16_t>(slot)).rows != 0;
    if (rows) occupied.add({static_cast<uint16_t>(slot), static_cast<uint16_t>(slot)});
  }
  return occupied;
}

// Writers wait while the last changes are hashed. Hashing is quicker than writing, so each round leaves fewer.
FrozenRows RowTrees::freeze_rows(const SlotRange& range,
                                 const std::function<void(const CountedSums::CaughtUp&)>& with_sums,
                                 const std::function<void()>& at_that_moment) {
  constexpr int kMaxRounds = 6;
  constexpr uint64_t kFewBytes = uint64_t{1} << 20;
  for (int round = 0; round < kMaxRounds; ++round) {
    const std::lock_guard lock(tree_mutex_);
    const uint64_t hashed_bytes = sums_.catch_up(range).hashed_bytes;
    if (range == kAllTreeSlots) sums_.tree().sum_up();
    if (hashed_bytes <= kFewBytes) break;
  }
  return keyspace_.freeze([&](uint64_t) {
    pending_.set_dead_rows(keyspace_.covers_dead_rows());
    {
      const std::lock_guard lock(tree_mutex_);
      with_sums(sums_.catch_up(range));
    }
    if (at_that_moment) at_that_moment();
  });
}

Result<RowTrees::Frozen> RowTrees::freeze(const SlotRanges& slots,
                                          const std::function<void()>& at_that_moment) {
  if (!options_.background) {
    const Status ready = make_ready();
    if (!ready.ok()) return ready;
  }
  Frozen frozen;
  Status ready;
  const auto copy_sums = [&](const CountedSums::CaughtUp& caught_up) {
    ready = check_ready(caught_up.wrong, slots);
    if (!ready.ok()) return;
    sums_.tree().sum_up();
    frozen.tree = std::make_unique<const Tree>(sums_.tree());
    frozen.index_sums = sums_.index_sums();
    uint64_t stale = 0;
    frozen.keys = pending_.keys(SlotRanges::all(), &stale);
  };
  frozen.rows = freeze_rows(kAllTreeSlots, copy_sums, at_that_moment);
  if (!ready.ok()) return ready;
  frozen.databases = databases();
  return frozen;
}

// --- rebuilding slots ----------------------------------------------------------------------------

TreeSlots RowTrees::slots_to_read() {
  const std::lock_guard lock(tree_mutex_);
  return pending_.stale() | sums_.wanted();
}

Status RowTrees::make_ready() {
  if (!options_.background) {
    // No thread waits as may_still_lose_dead_rows() does. So a write-back that is half done has to end here.
    const std::scoped_lock one(read_mutex_);
    const bool covers = keyspace_.covers_dead_rows();
    if (covers && !dead_rows_at_upkeep_ && is_rewriting_tables(keyspace_.engine())) {
      if (Status flushed = keyspace_.engine().flush(); !flushed.ok()) return flushed;
      keyspace_.forget_cached_rows();
    }
    dead_rows_at_upkeep_ = covers;
  }
  while (true) {
    {
      const std::lock_guard lock(tree_mutex_);
      (void)sums_.catch_up();  // it finds the slots that have outgrown their depth
    }
    if (slots_to_read().none()) return {};
    if (Status read = read_next_slots(); !read.ok()) return read;
  }
}

void RowTrees::distrust() {
  keyspace_.between_commits([this] { pending_.kill(KilledRows::kSome); });
  wake();
}

Status RowTrees::read_slots(const SlotRange& range) {
  const std::lock_guard one(read_mutex_);
  return rebuild_slots(range);
}

// Chooses them with read_mutex_, or it might choose those that another thread is reading.
Status RowTrees::read_next_slots() {
  constexpr size_t kMaxSlots = 64;
  const std::lock_guard one(read_mutex_);
  const TreeSlots wanted = slots_to_read();
  if (wanted.none()) return {};
  size_t first = read_from_ % kSlotCount;
  while (!wanted[first]) first = (first + 1) % kSlotCount;
  size_t last = first;
  while (last + 1 < kSlotCount && last + 1 < first + kMaxSlots && wanted[last + 1]) ++last;
  read_from_ = last + 1;
  return rebuild_slots({static_cast<uint16_t>(first), static_cast<uint16_t>(last)});
}

// With tree_mutex_. Nobody knows how many rows a stale slot has. If it has more than the guess, it is read once
// more. What its old leaves say means nothing.
std::vector<SlotSums> RowTrees::begin_new_slots(const SlotRange& range) {
  constexpr uint64_t kGuessedRows = 100'000;
  const TreeSlots stale = pending_.stale();
  std::vector<SlotSums> slots;
  slots.reserve(range.count());
  for (uint16_t slot = range.first; slot <= range.last; ++slot) {
    const uint64_t rows = rows_of_leaves(sums_.tree().leaves(slot));
    slots.emplace_back(depth_for(stale[slot] ? std::max(rows, kGuessedRows) : rows));
  }
  return slots;
}

// With read_mutex_. The rows are read as of one commit, and later changes are added as the sums get them.
Status RowTrees::rebuild_slots(const SlotRange& range) {
  constexpr uint64_t kRowsPerCatchUp = 8192;
  if (is_installing()) return Status::unavailable(kInstalling);
  std::vector<SlotSums> slots;
  std::vector<int64_t> more_keys;
  std::vector<uint64_t> index_sums;
  Status unreadable;
  bool was_stale = false;
  pending_.begin_rebuild(range);
  const FrozenRows rows = freeze_rows(range, [&](const CountedSums::CaughtUp& caught_up) {
    if (!check_ready(caught_up.unreadable, {range}).ok()) {
      unreadable = caught_up.failure;
      return;
    }
    uint64_t stale = 0;
    more_keys = pending_.keys({range}, &stale);
    was_stale = stale != 0;
    sums_.watch(range);
    slots = begin_new_slots(range);
    index_sums.assign_range(std::span(sums_.index_sums()).subspan(range.first, range.count()));
  });
  if (!unreadable.ok()) return unreadable;
  uint64_t read = 0;
  const Result<SlotFacts> facts =
      read_slot_marks(rows, range, [&](const RowMark& mark, std::string_view) {
        slots[slot_of_mark(mark) - range.first].add(mark);
        if (++read % kRowsPerCatchUp != 0) return;
        {
          // The slot of a large value takes many seconds to read. Changes must not pile up meanwhile.
          const std::lock_guard lock(tree_mutex_);
          sums_.add_finished();
          sums_.move_watched(slots);
        }
        pass_stop_point(StopPoint::kSlotRowsSummed);
      });

  const std::lock_guard lock(tree_mutex_);
  sums_.move_watched(slots);
  sums_.watch(std::nullopt);
  if (!facts.ok()) return facts.status();
  for (size_t i = 0; i < slots.size(); ++i) more_keys[i] = facts->keys[i] - more_keys[i];
  if (!pending_.end_rebuild(more_keys, facts->databases)) return {};
  bool has_new_depth = false;
  for (size_t i = 0; i < slots.size(); ++i) {
    const auto slot = static_cast<uint16_t>(range.first + i);
    const unsigned depth = sums_.tree().depth(slot);
    const uint64_t index_difference = index_sums[i] ^ facts->index_sums[i];
    sums_.replace_slot(slot, slots[i], index_difference);
    has_new_depth = has_new_depth || sums_.tree().depth(slot) != depth;
    if (was_stale || more_keys[i] != 0 || index_difference != 0) wants_save_ = true;
  }
  // The count visits all slots.
  if (has_new_depth) tree_bytes_ = sums_.count_bytes();
  rebuilt_slots_ += slots.size();
  rows_read_ += facts->rows;
  return {};
}

// --- for TreeVerifier ----------------------------------------------------------------------------

Result<RowTrees::FrozenLeaves> RowTrees::freeze_leaves(const SlotRange& range) {
  FrozenLeaves frozen;
  bool is_ready = false;
  frozen.rows = freeze_rows(range, [&](const CountedSums::CaughtUp& caught_up) {
    is_ready = check_ready(caught_up.wrong, {range}).ok();
    uint64_t stale = 0;
    frozen.keys = pending_.keys({range}, &stale);
    for (uint16_t slot = range.first; slot <= range.last; ++slot) {
      frozen.slots.emplace_back(std::from_range, sums_.tree().leaves(slot));
      frozen.index_sums.push_back(sums_.index_sums()[slot]);
    }
  });
  if (!is_ready) return Status::unavailable(kBeingBuilt);
  return frozen;
}

Result<RowTrees::FrozenLeaf> RowTrees::freeze_leaf(const TreeLeaf& leaf) {
  const uint16_t slot = slot_of_position(first_position(leaf.level, leaf.index));
  FrozenLeaf frozen;
  bool is_there = false;
  frozen.rows = freeze_rows({slot, slot}, [&](const CountedSums::CaughtUp& caught_up) {
    const std::span<const Summary> leaves = sums_.tree().leaves(slot);
    is_there = !caught_up.wrong[slot] && leaves.size() == size_t{1} << (leaf.level - kSlotLevel);
    if (is_there) frozen.sum = leaves[leaf.index & (leaves.size() - 1)];
  });
  if (!is_there) return Status::unavailable(kBeingBuilt);
  return frozen;
}

void RowTrees::rebuild_later(uint16_t slot) {
  {
    const std::lock_guard lock(tree_mutex_);
    sums_.want(slot);
  }
  wake();
}

// --- saving --------------------------------------------------------------------------------------

// With read_mutex_. False: a segment is finished, and the engine has yet to move its checkpoint behind it.
Result<bool> RowTrees::try_save() {
  if (is_installing()) return Status::unavailable(kInstalling);
  std::unique_lock lock(tree_mutex_);
  const StoredTree stored = sums_.at_checkpoint();
  lock.unlock();
  if (stored.point.offset > log_->state().written_back) return false;
  // Where the file has stale slots, a later commit may have cleared them. That commit must last.
  Status saved = keyspace_.engine().sync();
  if (saved.ok()) saved = write_tree_file(file(), encode_tree(stored));
  if (!saved.ok()) return saved;
  ++saves_;
  wants_save_ = stored.totals.stale.any();
  journal_.forget(stored.point.offset);
  return true;
}

// With read_mutex_.
Status RowTrees::save_now() {
  constexpr int kMaxTries = 4;
  if (!keeps_files()) return {};
  bool must_flush = pending_.stats().hides_checkpoint;
  for (int tries = 0; tries < kMaxTries; ++tries, must_flush = true) {
    if (Status flushed = must_flush ? keyspace_.engine().flush() : Status(); !flushed.ok())
      return flushed;
    const Result<bool> saved = try_save();
    if (!saved.ok() || *saved) return saved.status();
  }
  return Status::unavailable("the store's write-back has not come to an end");
}

Status RowTrees::save() {
  const std::lock_guard one(read_mutex_);
  return save_now();
}

Status RowTrees::save_if_due() {
  constexpr uint64_t kBytesPerChange = 2 * sizeof(RowMark);
  constexpr uint64_t kMaxJournalFiles = 256;
  // Each flush of a large database leads to a rebuild, and they may follow each other quickly.
  constexpr auto kWantedSaveInterval = std::chrono::seconds(10);
  if (!keeps_files() || is_installing()) return {};
  const PendingSegments::Stats pending = pending_.stats();
  const TreeJournal::Stats journal = journal_.stats();
  const auto now = std::chrono::steady_clock::now();
  const bool is_long =
      journal.files >= kMaxJournalFiles ||
      journal.bytes / kBytesPerChange >= std::max(options_.save_after_changes, pending.rows / 4);
  const bool is_wanted = wants_save_ && pending.stale_slots == 0 && now >= next_wanted_save_;
  if (!is_long && journal.status.ok()) {
    if (!is_wanted) return {};
    // A start would replay the commit that has made slots stale, so its segment has to be written back first.
    // A follower waits until its leader ends that segment.
    if (pending.last_hides_checkpoint && now >= next_segment_cut_ && log_->begin_segment().ok())
      next_segment_cut_ = now + kWantedSaveInterval;
    if (pending.hides_checkpoint) return {};
  }
  const std::lock_guard one(read_mutex_);
  const Result<bool> saved = try_save();
  if (saved.ok() && *saved && is_wanted) next_wanted_save_ = now + kWantedSaveInterval;
  return saved.status();
}

// --- upkeep --------------------------------------------------------------------------------------

// A member becomes a site while it serves. A compaction or a write-back that was under way then may have chosen
// dead rows to drop, and readers see those until it ends. The rebuild must not count them.
bool RowTrees::may_still_lose_dead_rows() {
  constexpr auto kMaxWait = std::chrono::minutes(5);  // a busy store may never be without a compaction
  const auto now = std::chrono::steady_clock::now();
  const bool covers = keyspace_.covers_dead_rows();
  if (!std::exchange(dead_rows_at_upkeep_, covers) && covers) {
    // Any other store has waited for its compactions before it became a site.
    keyspace_.between_commits([&] {
      if (keyspace_.is_member()) compactions_awaited_until_ = now + kMaxWait;
    });
  }
  if (!compactions_awaited_until_) return false;
  if (now < *compactions_awaited_until_ && is_rewriting_tables(keyspace_.engine())) return true;
  compactions_awaited_until_.reset();
  // A commit takes the mark of the row that it replaces from the cache, which may hold such a row.
  keyspace_.forget_cached_rows();
  return false;
}

// Returns how long to wait for the next one.
std::chrono::milliseconds RowTrees::upkeep() {
  // The commit by which a store begins or ceases to cover dead rows may carry no marks. A follower's keyspace
  // tells no listener of it.
  if (pending_.covers_dead_rows() != keyspace_.covers_dead_rows())
    keyspace_.between_commits([this] { pending_.set_dead_rows(keyspace_.covers_dead_rows()); });
  const uint64_t changes = pending_.stats().changes;
  const bool is_quiet = std::exchange(changes_at_upkeep_, changes) == changes;
  idle_rounds_ = is_quiet ? std::min(idle_rounds_ + 1, kIdleRoundsBeforeRest) : 0;
  {
    const std::lock_guard lock(tree_mutex_);
    // A quiet node has time to hash. The next reader then finds the slots at the right depth, too.
    is_quiet ? (void)sums_.catch_up() : sums_.add_finished();
    if (std::exchange(clears_at_upkeep_, sums_.clears()) != sums_.clears())
      tree_bytes_ = sums_.count_bytes();
    // A queue fills and drains again and again. To follow it would mean to read its rows, and to step
    // over all that were popped, several times in each round.
    if (const auto now = std::chrono::steady_clock::now();
        now - shrunk_at_ >= options_.shrink_interval) {
      shrunk_at_ = now;
      sums_.note_shrunk_slots();
    }
  }
  const bool has_slots = slots_to_read().any() && !is_installing();
  // The leaves of an outgrown slot are coarse, but right. They can wait while writers have to.
  const bool reads = !may_still_lose_dead_rows() && has_slots &&
                     (pending_.stale().any() || !keyspace_.engine().is_behind());
  if (has_slots) idle_rounds_ = 0;
  Status done = reads ? read_next_slots() : Status();
  // Also between two steps, because the journal grows meanwhile.
  const Status saved = save_if_due();
  if (done.ok()) done = saved;
  if (done.ok()) return reads ? std::chrono::milliseconds(0) : kUpkeepInterval;
  logger().warn("cannot update the Merkle trees, by which replicas are compared: {}",
                done.message());
  idle_rounds_ = 0;
  return kRetryInterval;
}

void RowTrees::wake() {
  if (!is_resting_.load() || !is_resting_.exchange(false)) return;
  const std::lock_guard lock(thread_mutex_);
  wake_.notify_all();
}

void RowTrees::run() {
  while (true) {
    const std::chrono::milliseconds pause = upkeep();
    const bool rests = idle_rounds_ == kIdleRoundsBeforeRest;
    std::unique_lock lock(thread_mutex_);
    if (stopping_) return;
    is_resting_ = rests;
    const bool was_woken = wake_.wait_for(lock, rests ? kRestInterval : pause,
                                          [&] { return stopping_ || is_resting_ != rests; });
    if (was_woken) idle_rounds_ = 0;
  }
}

RowTreesStats RowTrees::stats() const {
  const PendingSegments::Stats pending = pending_.stats();
  const TreeJournal::Stats journal = journal_.stats();
  return {.rows = pending.rows,
          .stale_slots = pending.stale_slots,
          .noted = pending.untaken,
          .rebuilt_slots = rebuilt_slots_,
          .rows_read = rows_read_,
          .session_rows_read = session_rows_read_,
          .saves = saves_,
          .journal_bytes = journal.bytes,
          .journal_error = std::string(journal.status.message())};
}

}  // namespace syntropy
