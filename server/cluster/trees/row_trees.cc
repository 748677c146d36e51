#include "server/cluster/trees/row_trees.h"

#include <fmt/format.h>

#include <algorithm>
#include <cassert>
#include <chrono>
#include <filesystem>

#include "server/cluster/trees/covered_rows.h"
#include "server/cluster/trees/tree_file.h"
#include "server/system/logger.h"
#include "storage/base/coding.h"
#include "storage/base/stop_point.h"
#include "storage/keyspace/commit/commit_view.h"
#include "storage/row/library_row.h"
#include "storage/row/local_keys.h"

namespace syntropy {
namespace {

constexpr auto kUpkeepInterval = std::chrono::milliseconds(20);
constexpr auto kMostIdleInterval = std::chrono::milliseconds(160);  // while nothing changes
// Unhashed rows are hashed so often, while they are still in memory.
constexpr auto kHashingInterval = std::chrono::seconds(10);
constexpr auto kRetryInterval = std::chrono::milliseconds(5000);    // after a failure
// Changes that wait for the tree before writers have to help.
constexpr size_t kMostNoted = size_t{1} << 21;
// Room for so many is used again. Fresh memory would cost writers a page fault for every 128 changes.
constexpr size_t kMostSpare = size_t{1} << 16;
constexpr const char* kBeingBuilt = "the trees are being built: try again later";

bool in(const SlotRange& range, const MarkChange& change) {
  const uint16_t slot = change.slot();
  return slot >= range.first && slot <= range.last;
}

}  // namespace

RowTrees::RowTrees(Keyspace& keyspace, const RowTreesOptions& options)
    : keyspace_(keyspace),
      options_(options),
      tree_(std::make_unique<Tree>()),
      keys_(kSlotCount),
      stale_(kSlotCount),
      outgrown_(kSlotCount),
      journal_(options.dir) {
  keyspace_.listeners().add(this);
}

RowTrees::~RowTrees() {
  keyspace_.listeners().remove(this);
  {
    const std::lock_guard lock(thread_mutex_);
    stopping_ = true;
  }
  wake_.notify_all();
  if (thread_.joinable()) thread_.join();
}

// --- what commits say ----------------------------------------------------------------------------

void RowTrees::committing(const CommitView& commit) {
  if (commit.number() == 0) return;
  const auto& [killed, changes, keys] = commit.row_changes();
  killed_ = killed;
  marks_.clear();
  const bool may_defer = hashers_ == 0 && killed == KilledRows::kNone;
  for (const RowChange& change : changes) {
    if (const auto mark = unhashed_.stage(change, may_defer)) marks_.push_back(*mark);
  }
  for (const SlotKeys& slot : keys) marks_.push_back(MarkChange::of_keys(slot));
  const std::lock_guard lock(noted_mutex_);
  uint64_t databases = 0;
  for (const RowChange& change : changes) {
    databases |= database_bit(load_be<uint16_t>(change.row_key().data() + sizeof(uint16_t)));
  }
  databases_ |= databases;
  if (!options_.dir.empty()) journal_.append({commit.number(), killed, databases, marks_});
}

std::vector<uint16_t> RowTrees::databases() const {
  const std::lock_guard lock(noted_mutex_);
  std::vector<uint16_t> found;
  for (uint32_t db = 0; db < std::min<uint32_t>(keyspace_.databases(), kPartsArea); ++db) {
    if ((databases_ & database_bit(static_cast<uint16_t>(db))) != 0) {
      found.push_back(static_cast<uint16_t>(db));
    }
  }
  if (keyspace_.databases() <= kLibraryDb && (databases_ & database_bit(kLibraryDb)) != 0) {
    found.push_back(kLibraryDb);
  }
  if ((databases_ & database_bit(kPartsArea)) != 0) found.push_back(kPartsArea);
  return found;
}

void RowTrees::committed(const CommitView& commit, bool stored) {
  if (commit.number() == 0) return;
  if (is_resting_.load() && is_resting_.exchange(false)) {
    const std::lock_guard lock(thread_mutex_);
    wake_.notify_all();
  }
  bool help = false;
  {
    const std::lock_guard lock(noted_mutex_);
    stored ? unhashed_.commit() : unhashed_.abort();
    if (!stored) return journal_.undo();
    if (killed_ != KilledRows::kNone) {
      unhashed_.clear();
      noted_.changes.clear();
      noted_.killed = killed_;
      if (reading_) reading_->spoiled = true;
    }
    note(marks_);
    noted_.commit = commit.number();
    help = noted_.changes.size() > kMostNoted;
  }
  if (!help) return;
  catch_up();
}

// With noted_mutex_.
void RowTrees::note(std::span<const MarkChange> changes) {
  noted_.changes.insert(noted_.changes.end(), changes.begin(), changes.end());
  if (!reading_) return;
  for (const MarkChange& change : changes) {
    if (in(reading_->range, change)) reading_->changes.push_back(change);
  }
}

// What is on disk says nothing any more.
void RowTrees::rows_reset(KilledRows killed) {
  const std::lock_guard lock(noted_mutex_);
  if (!options_.dir.empty()) {
    std::error_code ignored;
    std::filesystem::remove(file(), ignored);
    journal_.clear();
  }
  has_file_ = false;
  unhashed_.clear();
  noted_.changes.clear();
  noted_.killed = killed;
  if (reading_) reading_->spoiled = true;
}

// --- unhashed rows -------------------------------------------------------------------------------

RowTrees::AllHashed::AllHashed(RowTrees& trees) : trees_(trees) {
  ++trees.hashers_;
  trees.hash_rows();
}

// Commits hash what they change by now. So a row that is still listed after it was read has not changed
// meanwhile, and writers needn't wait while it is read and hashed.
void RowTrees::hash_rows() {
  constexpr size_t kRowsPerStep = 1024;  // writers wait for some tenths of a millisecond
  const std::lock_guard one(hashing_mutex_);
  std::vector<std::string> keys;
  do {
    std::vector<Result<RowMark>> marks;
    marks.reserve(keys.size());
    for (const std::string& key : keys) {
      const Result<RowRef> row = keyspace_.committed_row(key);
      marks.push_back(row.ok() && *row ? mark_of_row(key, (*row)->value())
                                       : Status::unavailable("the row cannot be read"));
    }
    keyspace_.between_commits([&] {
      for (size_t i = 0; i < keys.size(); ++i) note_hashed(keys[i], marks[i]);
      keys = unhashed_.some_keys(kRowsPerStep);
    });
  } while (!keys.empty());
}

// The journal isn't told. It has the row's position, for which a start reads the leaf.
void RowTrees::note_hashed(const std::string& row_key, const Result<RowMark>& mark) {
  // Whoever sees that no row is listed finds the last change noted.
  std::unique_lock noted(noted_mutex_);
  const std::optional<RowMark> listed = unhashed_.remove(row_key);
  if (!listed) return;
  const MarkChange change{*listed, mark.ok() ? *mark : *listed};
  note({&change, 1});
  if (mark.ok()) return;
  if (reading_) reading_->spoiled = true;
  noted.unlock();
  const auto lock = catch_up();
  make_stale(change.slot());
}

FrozenRows RowTrees::freeze_rows(const std::function<void()>& at_that_moment) {
  const AllHashed hashed(*this);
  return keyspace_.freeze([&](uint64_t) {
    assert(unhashed_.size() == 0);
    at_that_moment();
  });
}

// --- the tree ------------------------------------------------------------------------------------

RowTrees::Noted RowTrees::take_noted() {
  const std::lock_guard lock(noted_mutex_);
  Noted taken = std::exchange(noted_, {});
  noted_.changes.swap(spare_changes_);
  return taken;
}

std::unique_lock<std::mutex> RowTrees::catch_up() {
  std::unique_lock lock(tree_mutex_);
  catch_up(take_noted());
  return lock;
}

void RowTrees::catch_up(Noted noted) {
  if (noted.killed != KilledRows::kNone) clear(noted.killed == KilledRows::kSome);
  apply(noted.changes);
  changes_since_save_ += noted.changes.size();
  applied_ = std::max(applied_, noted.commit);
  noted.changes.clear();
  if (noted.changes.capacity() <= kMostSpare) spare_changes_ = std::move(noted.changes);
}

void RowTrees::clear(bool stale) {
  ++clears_;
  tree_ = std::make_unique<Tree>();
  tree_rows_ = 0;
  keys_.assign(kSlotCount, 0);
  stale_.assign(kSlotCount, stale);
  stale_slots_ = stale ? kSlotCount : 0;
  outgrown_.assign(kSlotCount, false);
  outgrown_slots_ = 0;
  count_bytes();
}

// With the tree's lock. The levels above the leaves have a third as many nodes.
void RowTrees::count_bytes() {
  uint64_t leaves = kSlotCount;
  for (uint16_t slot = 0; slot < kSlotCount; ++slot) {
    if (tree_->depth(slot) != 0) leaves += nodes_of_level(tree_->depth(slot));
  }
  tree_bytes_ = leaves * sizeof(Summary) * 4 / 3;
}

void RowTrees::make_stale(uint16_t slot) {
  stale_slots_ += !stale_[slot];
  stale_[slot] = true;
}

void RowTrees::apply(std::span<const MarkChange> changes) {
  // The memory of a change lies elsewhere than that of the one before.
  constexpr size_t kAhead = 8;
  for (size_t i = 0; i < changes.size(); ++i) {
    if (i + 2 * kAhead < changes.size()) tree_->prefetch_slot(changes[i + 2 * kAhead].position());
    if (i + kAhead < changes.size()) tree_->prefetch_leaf(changes[i + kAhead].position());
    apply(changes[i]);
  }
  tree_rows_ = tree_->rows();
}

void RowTrees::apply(const MarkChange& change) {
  const uint16_t slot = change.slot();
  if (change.is_of_keys()) {
    keys_[slot] += change.keys_delta();
    return;
  }
  if (change.before.element != 0 && change.after.element != 0) {
    return tree_->update(change.before, change.after);
  }
  if (change.before.element != 0) tree_->remove(change.before);
  if (change.after.element != 0) tree_->add(change.after);
  if (options_.background ? tree_->is_outgrown(slot) : tree_->wants_rebuild(slot))
    note_outgrown(slot);
}

void RowTrees::note_outgrown(uint16_t slot) {
  if (outgrown_[slot] || stale_[slot]) return;
  outgrown_[slot] = true;
  ++outgrown_slots_;
}

// A queue fills and drains again and again. To follow it would mean to read its rows, and to step
// over all that were popped, several times in each round.
void RowTrees::note_shrunk_slots() {
  const auto now = std::chrono::steady_clock::now();
  if (now - shrunk_at_ < options_.shrink_interval) return;
  shrunk_at_ = now;
  for (uint16_t slot = 0; slot < kSlotCount; ++slot) {
    if (tree_->wants_rebuild(slot)) note_outgrown(slot);
  }
}

void RowTrees::Access::acquire() {
  if (trees_->unhashed_.size() != 0) {
    const AllHashed hashed(*trees_);
  }
  lock_ = trees_->catch_up();
  trees_->tree_->sum_up();
}

bool RowTrees::at_hand() const {
  constexpr size_t kFew = 64;  // changes, or slots to be summed up
  const std::unique_lock tree(tree_mutex_, std::try_to_lock);
  if (!tree.owns_lock() || tree_->unsettled() > kFew || unhashed_.size() != 0) return false;
  const std::lock_guard noted(noted_mutex_);
  return noted_.killed == KilledRows::kNone && noted_.changes.size() <= kFew;
}

void RowTrees::Access::release() { lock_.unlock(); }

Result<RowTrees::Access> RowTrees::access(const SlotRanges& slots) {
  Access access(*this);
  if (const Status ready = check_ready(slots); !ready.ok()) return ready;
  return access;
}

// With the tree's lock.
Status RowTrees::check_ready(const SlotRanges& slots) const {
  if (stale_slots_ == 0) return {};
  uint64_t stale = 0;
  for (const SlotRange& range : slots.ranges()) {
    for (unsigned slot = range.first; slot <= range.last; ++slot) stale += stale_[slot];
  }
  if (stale == 0) return {};
  return Status::unavailable(fmt::format(
      "the trees are being built: the rows of {} slots are still to be read; try again later",
      stale));
}

Result<std::vector<uint64_t>> RowTrees::key_counts(const SlotRanges& slots) {
  const auto lock = catch_up();
  if (const Status ready = check_ready(slots); !ready.ok()) return ready;
  std::vector<uint64_t> counts;
  for (const SlotRange& range : slots.ranges()) {
    for (unsigned slot = range.first; slot <= range.last; ++slot) {
      counts.push_back(static_cast<uint64_t>(std::max<int64_t>(keys_[slot], 0)));
    }
  }
  return counts;
}

Result<SlotRanges> RowTrees::occupied_slots() {
  const auto lock = catch_up();
  if (const Status ready = check_ready(SlotRanges::all()); !ready.ok()) return ready;
  tree_->sum_up();
  constexpr unsigned kLevel = 10;  // a node of it without rows saves a look at each of its slots
  constexpr unsigned kSlotsBelow = kSlotCount >> kLevel;
  SlotRanges occupied;
  for (unsigned slot = 0; slot < kSlotCount; ++slot) {
    if (slot % kSlotsBelow == 0 && tree_->node(kLevel, slot / kSlotsBelow).rows == 0) {
      slot += kSlotsBelow - 1;
      continue;
    }
    const bool rows = tree_->slot(static_cast<uint16_t>(slot)).rows != 0;
    if (rows) occupied.add({static_cast<uint16_t>(slot), static_cast<uint16_t>(slot)});
  }
  return occupied;
}

Result<RowTrees::Frozen> RowTrees::freeze(const SlotRanges& slots,
                                          const std::function<void()>& at_that_moment) {
  if (!options_.background) {
    const Status ready = make_ready();
    if (!ready.ok()) return ready;
  }
  const AllHashed hashed(*this);
  {
    const Access before(*this);  // so that there is little left to do while writers wait
  }
  Frozen frozen;
  Status ready;
  frozen.rows = freeze_rows([&] {
    const Result<Access> access = this->access(slots);
    ready = access.status();
    if (ready.ok()) frozen.tree = std::make_unique<const Tree>(access->tree());
    if (at_that_moment) at_that_moment();
  });
  if (!ready.ok()) return ready;
  frozen.databases = databases();
  return frozen;
}

// --- reading rows --------------------------------------------------------------------------------

std::optional<SlotRange> RowTrees::next_to_read() {
  constexpr unsigned kMostSlots = 64;
  const auto lock = catch_up();
  if (!has_wanted_slots()) return std::nullopt;
  const auto is_wanted = [&](size_t slot) { return stale_[slot] || outgrown_[slot]; };
  size_t first = read_from_ % kSlotCount;
  while (!is_wanted(first)) first = (first + 1) % kSlotCount;
  size_t last = first;
  while (last + 1 < kSlotCount && last + 1 < first + kMostSlots && is_wanted(last + 1)) ++last;
  read_from_ = last + 1;
  return SlotRange{static_cast<uint16_t>(first), static_cast<uint16_t>(last)};
}

// Nobody knows how many rows a stale slot has. If it has more than the guess, it is read once more.
std::vector<RowTrees::NewSlot> RowTrees::begin_new_slots(const SlotRange& range) {
  constexpr uint64_t kGuessedRows = 100'000;
  const auto lock = catch_up();
  std::vector<NewSlot> slots;
  for (unsigned slot = range.first; slot <= range.last; ++slot) {
    const uint64_t rows = rows_of_leaves(tree_->leaves(static_cast<uint16_t>(slot)));
    slots.push_back({SlotSums(depth_for(stale_[slot] ? std::max(rows, kGuessedRows) : rows))});
  }
  return slots;
}

void RowTrees::add_changes(const Reading& since, std::span<NewSlot> slots) {
  for (const MarkChange& change : since.changes) {
    NewSlot& slot = slots[change.slot() - since.range.first];
    if (change.is_of_keys()) slot.keys += change.keys_delta();
    if (change.before.element != 0) slot.sums.remove(change.before);
    if (change.after.element != 0) slot.sums.add(change.after);
  }
}

// The slot of a large value takes many seconds to read. If changes piled up meanwhile, a writer would
// have to move them all to a larger vector, and then to apply them.
void RowTrees::keep_up(std::span<NewSlot> slots) {
  catch_up();
  std::unique_lock lock(noted_mutex_);
  const Reading since{reading_->range, false, std::exchange(reading_->changes, {})};
  lock.unlock();
  add_changes(since, slots);
  pass_stop_point(StopPoint::kSlotRowsSummed);
}

Status RowTrees::read_slots(const SlotRange& range) {
  const std::lock_guard one(read_mutex_);
  return rebuild_slots(range);
}

// Chooses them with read_mutex_, or it might choose those that another thread is reading.
Status RowTrees::read_next_slots() {
  const std::lock_guard one(read_mutex_);
  const std::optional<SlotRange> range = next_to_read();
  return range ? rebuild_slots(*range) : Status();
}

// With read_mutex_.
Status RowTrees::rebuild_slots(const SlotRange& range) {
  constexpr uint64_t kRowsPerCatchUp = 8192;
  std::vector<NewSlot> slots = begin_new_slots(range);
  const FrozenRows rows = freeze_rows([&] {
    const std::lock_guard lock(noted_mutex_);
    reading_ = Reading{range, false, {}};
  });
  uint64_t read = 0;
  const Result<SlotFacts> facts =
      read_slot_marks(rows, range, [&](const RowMark& mark, std::string_view) {
        slots[slot_of_position(position_of(mark.element)) - range.first].sums.add(mark);
        if (++read % kRowsPerCatchUp == 0) keep_up(slots);
      });
  const std::lock_guard lock(tree_mutex_);
  Noted noted;
  Reading since;
  {
    // At one moment: no change is in both, or in neither.
    const std::lock_guard noted_lock(noted_mutex_);
    noted = std::exchange(noted_, {});
    since = *std::exchange(reading_, std::nullopt);
    if (facts.ok()) databases_ |= facts->databases;
  }
  catch_up(std::move(noted));
  if (!facts.ok() || since.spoiled) return facts.status();
  add_changes(since, slots);
  for (size_t i = 0; i < slots.size(); ++i) {
    slots[i].keys += facts->keys[i];
    replace_slot(static_cast<uint16_t>(range.first + i), slots[i]);
  }
  count_bytes();
  rebuilt_slots_ += slots.size();
  rows_read_ += facts->rows;
  return {};
}

// With the tree's lock.
void RowTrees::replace_slot(uint16_t slot, NewSlot& with) {
  with.sums.put_into(*tree_, slot);
  tree_rows_ = tree_->rows();
  keys_[slot] = with.keys;
  stale_slots_ -= stale_[slot];
  outgrown_slots_ -= outgrown_[slot];
  stale_[slot] = false;
  outgrown_[slot] = false;
  if (tree_->is_outgrown(slot)) note_outgrown(slot);
}

Status RowTrees::make_ready() {
  while (true) {
    if (const auto lock = catch_up(); !has_wanted_slots()) return {};
    const Status read = read_next_slots();
    if (!read.ok()) return read;
  }
}

// --- for TreeVerifier ----------------------------------------------------------------------------

Result<RowTrees::FrozenLeaves> RowTrees::freeze_leaves(const SlotRange& range) {
  FrozenLeaves frozen;
  bool is_stale = false;
  frozen.rows = freeze_rows([&] {
    const auto lock = catch_up();
    for (unsigned slot = range.first; slot <= range.last; ++slot) {
      const std::span<const Summary> leaves = tree_->leaves(static_cast<uint16_t>(slot));
      frozen.slots.emplace_back(leaves.begin(), leaves.end());
      frozen.keys.push_back(keys_[slot]);
      is_stale = is_stale || stale_[slot];
    }
  });
  if (is_stale) return Status::unavailable(kBeingBuilt);
  return frozen;
}

Result<RowTrees::FrozenLeaf> RowTrees::freeze_leaf(const TreeLeaf& leaf) {
  const uint16_t slot = slot_of_position(first_position(leaf.level, leaf.index));
  FrozenLeaf frozen;
  bool is_there = false;
  frozen.rows = freeze_rows([&] {
    const auto lock = catch_up();
    const std::span<const Summary> leaves = tree_->leaves(slot);
    is_there = !stale_[slot] && leaves.size() == size_t{1} << (leaf.level - kSlotLevel);
    if (is_there) frozen.sum = leaves[leaf.index & (leaves.size() - 1)];
    frozen.clears = clears_;
  });
  if (!is_there) return Status::unavailable(kBeingBuilt);
  return frozen;
}

bool RowTrees::correct_leaf(const FrozenLeaf& frozen, uint64_t position,
                            const Summary& difference) {
  const auto lock = catch_up();
  if (clears_ != frozen.clears) return false;
  tree_->correct(position, difference);
  tree_rows_ = tree_->rows();
  return true;
}

void RowTrees::rebuild_later(uint16_t slot) {
  const auto lock = catch_up();
  note_outgrown(slot);
}

// --- upkeep --------------------------------------------------------------------------------------

Status RowTrees::save() {
  const std::lock_guard one(read_mutex_);
  std::string bytes;
  uint64_t commit = 0;
  {
    const AllHashed hashed(*this);
    const auto lock = catch_up();
    commit = applied_;
    changes_since_save_ = 0;
    uint64_t databases = 0;
    {
      const std::lock_guard noted_lock(noted_mutex_);
      journal_.begin_file();
      databases = databases_;
    }
    bytes = encode_tree(commit, databases, *tree_, keys_, stale_);
  }
  // It must not be ahead of the store after the loss of power.
  Status saved = keyspace_.engine().sync();
  if (saved.ok()) saved = write_tree_file(file(), bytes);
  if (!saved.ok()) return saved;
  ++saves_;
  has_file_ = true;
  std::vector<std::string> forgotten;
  {
    const std::lock_guard lock(noted_mutex_);
    if (journal_.status().ok()) {
      forgotten = journal_.forget(commit);
    } else {
      journal_.clear();
    }
  }
  std::error_code ignored;
  for (const std::string& file : forgotten) std::filesystem::remove(file, ignored);
  return {};
}

bool RowTrees::save_due() {
  const auto caught_up = catch_up();
  if (stale_slots_ != 0 || options_.dir.empty()) return false;
  if (!has_file_ ||
      changes_since_save_ >= std::max(options_.save_after_changes, tree_->rows() / 4)) {
    return true;
  }
  const std::lock_guard lock(noted_mutex_);
  return !journal_.status().ok();
}

// Returns how long to wait for the next one.
std::chrono::milliseconds RowTrees::upkeep() {
  if (const auto now = std::chrono::steady_clock::now(); now - hashed_at_ >= kHashingInterval) {
    hashed_at_ = now;
    if (unhashed_.size() != 0) {
      const AllHashed hashed(*this);
    }
  }
  bool reads = false;
  {
    const auto lock = catch_up();
    note_shrunk_slots();
    // The leaves of an outgrown slot are coarse, but right. They can wait while writers have to.
    reads = (stale_slots_ != 0 || !keyspace_.engine().is_behind()) && has_wanted_slots();
    const bool idle = std::exchange(applied_at_upkeep_, applied_) == applied_;
    upkeep_interval_ = idle ? std::min(2 * upkeep_interval_, kMostIdleInterval) : kUpkeepInterval;
  }
  Status done;
  if (reads) {
    done = read_next_slots();
  } else if (save_due()) {
    done = save();
  }
  if (done.ok()) return reads ? std::chrono::milliseconds(0) : upkeep_interval_;
  logger().warn("cannot update the Merkle trees, by which replicas are compared: {}",
                done.message());
  return kRetryInterval;
}

void RowTrees::run() {
  constexpr int kIdleRoundsBeforeRest = 30;
  constexpr std::chrono::milliseconds kLongestRest{5000};
  for (int idle_rounds = 0;;) {
    const std::chrono::milliseconds pause = upkeep();
    idle_rounds = pause == kMostIdleInterval ? std::min(idle_rounds + 1, kIdleRoundsBeforeRest) : 0;
    const bool rests = idle_rounds == kIdleRoundsBeforeRest;
    std::unique_lock lock(thread_mutex_);
    if (stopping_) return;
    is_resting_ = rests;
    wake_.wait_for(lock, rests ? kLongestRest : pause,
                   [&] { return stopping_ || is_resting_ != rests; });
  }
}

RowTreesStats RowTrees::stats() const {
  RowTreesStats stats;
  stats.stale_slots = stale_slots_;
  stats.rows = tree_rows_;  // afterwards, so that it has the rows of all slots that are not stale
  stats.unhashed_rows = unhashed_.size();
  stats.rebuilt_slots = rebuilt_slots_;
  stats.rows_read = rows_read_;
  stats.session_rows_read = session_rows_read_;
  stats.saves = saves_;
  const std::lock_guard lock(noted_mutex_);
  stats.noted = noted_.changes.size();
  stats.journal_bytes = journal_.bytes();
  stats.journal_error = journal_.status().message();
  return stats;
}

}  // namespace syntropy
