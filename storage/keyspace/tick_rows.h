// TickRows: rows as bytes, as one tick sees them: its own uncommitted ones first (the overlay), then
// the row cache, then the engine. It knows nothing of versions or of what is alive.
//
// A read that fails, or that needs the disk and may not use it, gives no row and is noted in error()
// or misses(). Whoever runs the command looks there afterwards and rolls it back.
//
// Thread safety: one thread.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "storage/base/coding.h"
#include "storage/base/request_budget.h"
#include "storage/base/status.h"
#include "storage/engine/engine.h"
#include "storage/keyspace/cache/row_cache.h"
#include "storage/keyspace/overlay.h"

namespace syntropy {

/// A row key, and what the tick sees there.
struct RowPlace {
  uint64_t hash = 0;           // of row_key
  uint16_t db = 0;             // physical
  std::string row_key;         // encoded
  RowRef row;                  // empty: there is none, not even a dead one
  bool known = false;          // false: it wasn't in memory, or reading failed
  bool written = false;        // by this tick
  HlcStamp removed_up_to = 0;  // not 0: this tick has removed a row of at most that stamp
};

class TickRows {
 public:
  /// Both must outlive this.
  TickRows(Engine& engine, RowCache& cache) : engine_(engine), cache_(cache) {}

  /// Forgets the previous command's misses, error and pinned rows.
  void begin_command(ReadTier tier);

  /// Finds a row. A command reads a key and then writes it, so the last place is remembered. The
  /// reference is valid until the next call.
  RowPlace& locate(uint16_t physical_db, std::string_view row_key);
  /// locate() for a caller that has the row key's hash. With `write` the row may be a ghost, and the
  /// caller must write the place or forget it.
  RowPlace& locate(uint16_t physical_db, uint64_t hash, std::string_view row_key,
                   const BlindWrite* write = nullptr);
  RowPlace& located() { return located_; }
  void forget_located() {
    located_.known = false;
    ++epoch_;
  }
  /// While it stays the same, what record() has given needn't be read again.
  uint64_t epoch() const { return epoch_; }
  /// The same, for who needs several places at a time.
  RowPlace find(uint16_t physical_db, std::string row_key);
  /// A place without a row. Reads nothing: unless the row is known not to exist, look_up() must follow.
  static RowPlace empty_place(uint16_t physical_db, std::string row_key);
  void look_up(RowPlace& at, const BlindWrite* write = nullptr);
  /// The committed row, whatever the tick has written. `known` as in RowPlace.
  RowRef load(uint64_t hash, std::string_view row_key, ReadTier tier, bool* known,
              const BlindWrite* write = nullptr);

  /// Writes `value` at the place; if `removed_up_to` isn't 0, removes the row instead. `fresh` says
  /// what is replaced, and counts only if the tick hasn't written there before.
  void set(RowPlace& at, Overlay::Entry fresh, std::string_view value, HlcStamp removed_up_to = 0);
  /// The same without a copy. `row` has the hash and the key of the place. If it is partial, the place
  /// is not known afterwards.
  void set_block(RowPlace& at, Overlay::Entry fresh, RowRef row, HlcStamp removed_up_to = 0);
  Overlay& overlay() { return overlay_; }
  const Overlay& overlay() const { return overlay_; }
  /// Bytes that the commit will put into the site's log, though no overlay has them.
  size_t logged_bytes() const { return logged_bytes_; }
  void set_logged_bytes(size_t bytes) { logged_bytes_ = bytes; }
  size_t pending_bytes() const { return overlay_.bytes() + records_.bytes() + logged_bytes_; }

  // Part records (storage/row/part_records.h) are cached, committed and rolled back as rows are.
  /// Empty: there is none.
  RowRef record(std::string_view key);
  /// The same for a caller that has the key's hash.
  RowRef record(uint64_t hash, std::string_view key);
  /// What record() gave before this tick wrote to the key.
  RowRef committed_record(uint64_t hash, std::string_view key);
  /// An empty value erases it. Doesn't read what it replaces.
  void set_record(std::string_view key, std::string_view value);
  /// The same with a value of so many bytes, which the caller writes to the result at once.
  ByteWriter draft_record(std::string_view key, size_t value_bytes);
  /// Changes a record that record() has given, and that was not written since.
  void splice_record(const RowRef& record, Splices splices);
  /// The same for a few bytes; see Overlay::patch().
  void patch_record(const RowRef& record, size_t offset, std::string_view patch);
  Overlay& records() { return records_; }

  /// Shows the rows or part records from `begin` on, before `end`, in their order, until `visit` returns
  /// false. What `visit` writes isn't shown. Reads the disk whatever the tier.
  using Visitor = std::function<bool(std::string_view key, std::string_view value)>;
  void walk(const std::string& begin, const std::string& end, const Visitor& visit);
  /// The same, but an error of the engine is returned, and doesn't fail the command.
  Status try_walk(const std::string& begin, const std::string& end, const Visitor& visit);

  enum class FrozenReads : uint8_t {
    kStored,  // all from the engine: for who checks or saves what is stored
    kCached,  // from the cache, if the row there is as old as the snapshot
  };
  /// Reads the snapshot instead of the present, until this is called with null.
  void read_from(const EngineSnapshot* snapshot, FrozenReads reads = FrozenReads::kStored);
  bool is_frozen() const { return snapshot_ != nullptr; }
  ReadTier tier() const { return tier_; }

  /// While it lives, the tick reads the disk whatever its tier.
  class UseDisk {
   public:
    explicit UseDisk(TickRows& rows)
        : rows_(rows), tier_(std::exchange(rows.tier_, ReadTier::kDisk)) {}
    ~UseDisk() { rows_.tier_ = tier_; }
    UseDisk(const UseDisk&) = delete;
    UseDisk& operator=(const UseDisk&) = delete;

   private:
    TickRows& rows_;
    const ReadTier tier_;
  };

  /// While it lives, `budget` pays for the rows that are read and written, and the rows that are read
  /// are its input. Once it is exceeded, every read of a committed row fails as if the disk had.
  /// Null: nobody pays, as for the node's own work.
  class Charging {
   public:
    Charging(TickRows& rows, RequestBudget* budget)
        : rows_(rows), outer_(rows.charging_), writes_(budget) {
      rows_.begin_charging(budget != nullptr ? this : nullptr);
    }
    ~Charging() { rows_.begin_charging(outer_); }
    Charging(const Charging&) = delete;
    Charging& operator=(const Charging&) = delete;

   private:
    friend class TickRows;

    TickRows& rows_;
    Charging* const outer_;
    RequestBudget::Hold writes_;
    size_t seen_bytes_ = 0;  // written_bytes() when `writes_` was last adjusted
    const RowBlock* uncached_ =
        nullptr;  // the last row that was read and that the cache didn't take
  };
  /// A loop that writes rows without reading any must end when this is true.
  bool is_over_budget() const {
    return charging_ != nullptr && charging_->writes_.budget()->is_exceeded();
  }

  /// Before a commit: drops all references to rows but the overlays' own, so that the engine may change
  /// blocks in place. No view or savepoint is valid any more.
  void release_rows();
  /// Drops all that was written.
  void clear();

  /// Keeps views into the row valid until unpin() or the next command.
  void pin(RowRef row) {
    if (charging_ != nullptr && row && row.get() == charging_->uncached_) charge_pinned(*row.get());
    pinned_.push_back(std::move(row));
  }
  void unpin() { pinned_.clear(); }

  // Of the current command; Tick describes them.
  const std::vector<std::string>& misses() const { return misses_; }
  void forget_misses() { misses_.clear(); }
  const Status& error() const { return error_; }
  void fail(Status error) { error_ = std::move(error); }
  /// Ok if the command has had all that it asked for. Otherwise error(), or kIncomplete.
  Status outcome() const;
  bool ok() const { return error_.ok() && misses_.empty(); }
  /// Fails the command, and names the user's key.
  void fail_at(std::string_view key, const Status& error);
  bool touched_uncommitted() const { return touched_uncommitted_; }
  void note_uncommitted() { touched_uncommitted_ = true; }

 private:
  void write_record(RowRef base, RowRef record);
  RowRef load_frozen(uint64_t hash, std::string_view key, bool* known);
  RowRef load_uncharged(uint64_t hash, std::string_view row_key, ReadTier tier, bool* known,
                        const BlindWrite* write);
  RowRef note_engine_read(RowRef row);

  // The overlays' memory, with what they keep for each row beside its block.
  size_t written_bytes() const {
    constexpr size_t kEntryBytes = 128;
    return pending_bytes() + (kEntryBytes * (overlay_.size() + records_.size()));
  }
  void begin_charging(Charging* charging) {
    charging_ = charging;
    if (charging != nullptr) charging->seen_bytes_ = written_bytes();
  }
  bool charge_read(std::string_view row_key);
  void charge_writes();
  void charge_pinned(const RowBlock& row);

  Engine& engine_;
  RowCache& cache_;
  Overlay overlay_;
  Overlay records_;
  size_t logged_bytes_ = 0;
  const EngineSnapshot* snapshot_ = nullptr;
  FrozenReads frozen_reads_ = FrozenReads::kStored;
  uint64_t epoch_ = 1;
  std::string scratch_;
  Charging* charging_ = nullptr;  // null: nobody pays

  // The current command.
  ReadTier tier_ = ReadTier::kMemory;
  RowPlace located_;
  std::vector<RowRef> pinned_;
  std::vector<std::string> misses_;
  Status error_;
  bool touched_uncommitted_ = false;
};

}  // namespace syntropy
