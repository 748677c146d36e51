#include "tests/simulation/ledger.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "storage/row/collection.h"
#include "storage/row/counter.h"
#include "storage/row/kinds.h"
#include "storage/row/local_records.h"
#include "storage/row/part.h"
#include "storage/row/row.h"

namespace syntropy::testing {
namespace {

std::string describe(const Write& write) {
  constexpr const char* kNames[] = {"SET", "DEL", "INCR"};
  return std::string(kNames[static_cast<size_t>(write.kind)]) + " of " + write.key + " on node " +
         std::to_string(write.node) + " at " + std::to_string(write.at) + " ms (stamp " +
         std::to_string(write.version.stamp) + ")" + (write.acknowledged ? "" : ", unanswered") +
         (write.lost ? ", lost" : "") + (write.gone ? ", purged" : "") +
         (write.flushed ? ", flushed" : "") + (write.rowless ? ", left no row" : "");
}

/// The row of a key, or of an element of a collection.
std::optional<std::string> read_row(const std::string& row_key, const ReadRow& read) {
  std::string value;
  const Result<RowKeyView> at = decode_row_key(row_key);
  const size_t border = at.ok() ? at->key.find(kElementBorder) : std::string_view::npos;
  if (border == std::string_view::npos) {
    return read(row_key, &value).ok() ? std::optional(value) : std::nullopt;
  }
  std::string hash_key;
  encode_row_key(at->db, at->key.substr(0, border), {}, &hash_key);
  if (!read(hash_key, &value).ok()) return std::nullopt;
  const Result<RowView> hash = decode_row(value);
  if (!hash.ok() || !is_collection(hash->kind)) return std::nullopt;
  if (is_spread(*hash)) {
    const PartOwner owner{at->db, at->key.substr(0, border), hash->kind};
    std::string part;
    if (!read(owner.part_key(at->key.substr(border + 1)), &part).ok()) return std::nullopt;
    return decode_row(part)->version > cleared_of(*hash) ? std::optional(part) : std::nullopt;
  }
  ElementReader reader(parse_collection(*hash)->elements);
  for (ElementView element; reader.next(&element);) {
    if (element.name == at->key.substr(border + 1)) return std::string(element.value);
  }
  return std::nullopt;
}

ReadRow reader_of(Engine& engine) {
  return [&engine](const std::string& key, std::string* value) {
    return engine.get(key, ReadTier::kDisk, value);
  };
}

std::optional<std::string> row_of(Engine& engine, const std::string& row_key) {
  return read_row(row_key, reader_of(engine));
}

// Whether a flush that the store knows of has killed the row.
bool is_flushed(Engine& engine, const RowView& row) {
  const std::optional<std::string> record = row_of(engine, flush_record_key(0));
  const Result<uint64_t> stamp = decode_u64(record.value_or(""));
  return stamp.ok() && row.version.stamp <= *stamp;
}

CounterEntry entry_of(const RowView& row, WriterId writer) {
  const Result<Counter> counter = parse_counter(row);
  if (!counter.ok()) return {};
  for (const CounterEntry& entry : counter->entries) {
    if (entry.writer == writer) return entry;
  }
  return {};
}

// Whether the write is part of this row.
bool shows(const std::string& value, const Write& write) {
  const Result<RowView> row = decode_row(value);
  if (!row.ok() || row->version < write.version) return false;
  if (row->version > write.version || write.kind != Write::Kind::kIncrement) return true;
  return entry_of(*row, write.entry.writer).stamp >= write.entry.stamp;
}

// Without the name of an element.
std::string_view whole_key(const Write& write) {
  return std::string_view(write.key).substr(0, write.key.find(kElementBorder));
}

bool required(const Write& write) {
  return write.acknowledged && !write.lost && !write.gone && !write.rowless && !write.flushed;
}

// The purge watermark as `value` says, the record of a store.
HlcStamp watermark_in(const std::string& value) {
  const Result<uint64_t> stamp = decode_u64(value);
  return stamp.ok() ? *stamp : 0;
}

// Empty: the key of the write has none.
std::string first_row_of(const ReadRow& read, const Write& write) {
  std::string row_key;
  encode_row_key(0, whole_key(write), {}, &row_key);
  return read_row(row_key, read).value_or("");
}

// Whether the store may have purged the write: it has no such row.
bool knows_purge(const ReadRow& read, const Write& write) {
  if (read_row(write.row_key, read)) return false;
  const std::optional<std::string> watermark = read_row(purged_record_key(), read);
  if (watermark && write.version.stamp <= watermark_in(*watermark)) return true;
  // A collection says so itself, also where the record was lost with a file.
  const std::string value = first_row_of(read, write);
  const Result<RowView> row = decode_row(value);
  if (!row.ok()) return false;
  // A strict shard deletes a collection with its last element, and so drops its older tombstones too.
  if (write.is_traceless || row->kind == RowKind::kTombstone) return write.version <= row->version;
  if (!is_collection(row->kind)) return false;
  const CollectionHead head = parse_collection(*row)->head;
  return write.version.stamp <= head.purged || write.version <= head.cleared;
}

bool knows_purge(Engine& engine, const Write& write) {
  return knows_purge(reader_of(engine), write);
}

// Whether the deletion took the write with it. A counter that began after a deletion has that one's
// version: its increments are later.
bool deletes(const Write& erased, const Write& write) {
  if (write.kind == Write::Kind::kIncrement) return write.version < erased.version;
  return !(erased.version < write.version);
}

bool has_write(const ReadRow& read, const Write& write) {
  const std::optional<std::string> value = read_row(write.row_key, read);
  return value ? shows(*value, write) : write.is_traceless && knows_purge(read, write);
}

bool has_write(Engine& engine, const Write& write) { return has_write(reader_of(engine), write); }

// Whether the node of the later write could know the clock of the other one.
bool knew_clock(const Write& later, const Write& earlier) {
  if (later.began > earlier.at || earlier.clock_set > later.began || earlier.slow) return false;
  if (earlier.replaced) return false;
  const LineageId& lineage = earlier.history.back().id;
  for (size_t i = 0; i < later.history.size(); ++i) {
    const bool last = i + 1 == later.history.size();
    const bool bytes =
        last || later.history[i + 1].start > std::max(later.history[i].start, earlier.skewed_at);
    if (later.history[i].id == lineage && bytes) return true;
  }
  return false;
}

// Whether `earlier` is there, though `later` was made after it was acknowledged.
bool undone(const Write& later, const Write& earlier) {
  if (!later.acknowledged || later.lost || later.kind == Write::Kind::kIncrement) return false;
  if (later.rowless && earlier.kind == Write::Kind::kErase) return false;
  return earlier.acknowledged && later.at > earlier.acknowledged_at &&
         later.version < earlier.version && knew_clock(later, earlier);
}

}  // namespace

std::string Ledger::add(Write write, WriterId writer, Engine& engine, Number* number) {
  encode_row_key(0, write.key, {}, &write.row_key);
  std::optional<std::string> value = row_of(engine, write.row_key);
  write.is_traceless = !value && write.may_be_traceless;
  if (write.is_traceless) value = first_row_of(reader_of(engine), write);
  if (!value) return "a row isn't there after its commit: " + write.key;
  const Result<RowView> row = decode_row(*value);
  if (!row.ok()) return "a row is ill-formed: " + write.key;
  if (!write.is_traceless) write.row = *value;
  write.version = row->version;
  if (write.kind == Write::Kind::kIncrement) write.entry = entry_of(*row, writer);
  *number = writes_.size();
  if (write.kind == Write::Kind::kErase) {
    std::vector<Number>& erased = erased_[write.row_key].numbers;
    const auto is_older = [&](Number other) { return writes_[other].version < write.version; };
    erased.insert(std::ranges::find_if(erased, is_older), *number);
  }
  write.flushed = write.version.stamp <= flushed_[std::string(whole_key(write))];
  writes_.push_back(std::move(write));
  note(*number);
  return {};
}

Ledger::Number Ledger::add_rowless(Write write, Version version) {
  encode_row_key(0, write.key, {}, &write.row_key);
  write.version = version;
  write.rowless = true;
  HlcStamp& flushed = flushed_[std::string(whole_key(write))];
  flushed = std::max(flushed, version.stamp);
  for (Write& earlier : writes_) {
    const bool killed = version.stamp != 0 && whole_key(earlier) == whole_key(write) &&
                        earlier.version.stamp <= version.stamp;
    earlier.flushed = earlier.flushed || killed;
  }
  writes_.push_back(std::move(write));
  note(writes_.size() - 1);
  return writes_.size() - 1;
}

void Ledger::note(Number number) {
  const Write& write = writes_[number];
  if (write.kind == Write::Kind::kPut) put_[{write.row_key, write.version}] = number;
  if (write.kind != Write::Kind::kErase) return;
  // Only a put that came before the deletion and has a newer version can undo it. Such puts are rare,
  // so find_returned() has few rows to read.
  const auto newer = put_.upper_bound({write.row_key, write.version});
  if (newer != put_.end() && newer->first.first == write.row_key) {
    last_deleted_[{write.node, write.row_key}] = number;
  } else {
    last_deleted_.erase({write.node, write.row_key});
  }
}

std::string Ledger::state_of(const std::string& row_key, Engine& engine) const {
  std::string text;
  const std::optional<std::string> value = row_of(engine, row_key);
  const Result<RowView> row = decode_row(value.value_or(""));
  text += row.ok() ? "; its row has stamp " + std::to_string(row->version.stamp) : "; no row";
  if (const auto watermark = row_of(engine, purged_record_key())) {
    text += "; purged up to " + std::to_string(watermark_in(*watermark));
  }
  for (const Write& write : writes_) {
    if (write.row_key == row_key) text += "\n    " + describe(write);
  }
  return text;
}

void Ledger::find_again(Engine& engine) {
  std::erase_if(lost_erasures_, [&](const Number number) {
    Write& write = writes_[number];
    const std::optional<std::string> value = row_of(engine, write.row_key);
    const Result<RowView> row = decode_row(value.value_or(""));
    if (row.ok() && row->version == write.version) write.lost = false;
    return !write.lost;
  });
}

void Ledger::lose(Write& write) {
  write.lost = true;
  if (write.kind == Write::Kind::kErase && !write.rowless) {
    lost_erasures_.insert(static_cast<Number>(&write - writes_.data()));
  }
}

void Ledger::note_purges(size_t node, Engine& engine,
                         const std::function<bool(const std::string&)>& owns) {
  const std::optional<std::string> record = row_of(engine, purged_record_key());
  if (!record) return;
  const HlcStamp watermark = watermark_in(*record);
  const auto is_above = [&](Number number) { return writes_[number].version.stamp > watermark; };
  for (auto& [row_key, erasures] : erased_) {
    auto& [erased, keepers] = erasures;
    // A strict shard may yet discard a removal that it has not acknowledged.
    const auto is_certain = [&](Number number) {
      return writes_[number].acknowledged || !writes_[number].is_traceless;
    };
    if (!is_certain(erased.front())) continue;
    const auto covered =
        std::find_if(std::ranges::partition_point(erased, is_above), erased.end(),
                     [&](Number number) { return !writes_[number].lost && is_certain(number); });
    if (covered == erased.end()) continue;
    const Write* const newest = &writes_[*covered];
    if (newest->gone && keepers.contains(node)) continue;
    if (!owns(newest->key)) continue;
    const bool known = std::any_of(erased.begin(), covered, [&](const Number number) {
      return writes_[number].gone && newest->version < writes_[number].version;
    });
    if (known) continue;  // of a later one
    if (row_of(engine, row_key)) continue;
    if (!newest->gone) keepers.clear();
    keepers.insert(node);
    if (newest->gone) continue;
    for (Write& write : writes_) {
      if (write.row_key == row_key && deletes(*newest, write)) write.gone = true;
    }
  }
}

// Whether the store has no such row, and has purged one that was deleted later.
bool Ledger::superseded(const Write& write, const ReadRow& read) const {
  const auto at = erased_.find(write.row_key);
  return at != erased_.end() && std::ranges::any_of(at->second.numbers, [&](const Number number) {
           const Write& erased = writes_[number];
           return deletes(erased, write) && knows_purge(read, erased);
         });
}

// Whether the store has the write, or a later removal that has left no trace.
bool Ledger::holds(Engine& engine, const Write& write) const {
  if (has_write(engine, write)) return true;
  const auto at = erased_.find(write.row_key);
  return at != erased_.end() && std::ranges::any_of(at->second.numbers, [&](const Number number) {
           const Write& erased = writes_[number];
           return erased.is_traceless && deletes(erased, write) && has_write(engine, erased);
         });
}

void Ledger::disk_changed(size_t node, Engine& engine) {
  // What had been deleted there before, and was gone for that reason, may be forgotten with it.
  for (Write& write : writes_) {
    if (write.rowless && write.node == node) lose(write);
  }
  for (auto& [row_key, erasures] : erased_) {
    std::set<size_t>& keepers = erasures.keepers;
    const auto forgotten = [&](const Write& write) {
      return write.row_key == row_key && write.gone && !knows_purge(engine, write);
    };
    if (keepers.count(node) == 0 || std::none_of(writes_.begin(), writes_.end(), forgotten))
      continue;
    keepers.erase(node);
    if (!keepers.empty()) continue;
    for (Write& write : writes_) {
      if (!forgotten(write)) continue;
      write.gone = false;
      lose(write);
    }
  }
}

void Ledger::brought_back(Engine& engine) {
  for (Write& write : writes_) {
    const std::optional<std::string> value = row_of(engine, write.row_key);
    const Result<RowView> row = decode_row(value.value_or(""));
    if (!row.ok()) continue;
    // Also what is purged only before that node is back.
    brought_back_.emplace(write.row_key, row->version);
    if (!write.gone) continue;
    write.gone = false;
    lose(write);
  }
}

size_t Ledger::purged() const {
  return static_cast<size_t>(std::count_if(writes_.begin(), writes_.end(), [](const Write& write) {
    return write.kind == Write::Kind::kErase && write.acknowledged && write.gone;
  }));
}

void Ledger::acknowledge(Number number, TimeMs now) {
  writes_[number].acknowledged = true;
  writes_[number].acknowledged_at = now;
}

bool Ledger::has(MemoryDisk& disk, Number number, bool durable) const {
  Engine& engine = disk.engine();
  const Write& write = writes_[number];
  if (write.gone || write.rowless || write.flushed || superseded(write, reader_of(engine))) return true;
  if (!durable) return has_write(engine, write);
  const ReadRow synced = [&](const std::string& key, std::string* bytes) {
    return disk.get_durable(key, bytes);
  };
  // The element's removal may be synced, and a still later write of it only applied.
  return has_write(synced, write) || superseded(write, synced);
}

std::vector<Ledger::Number> Ledger::held(Engine& engine) const {
  std::vector<Number> numbers;
  for (Number i = 0; i < writes_.size(); ++i) {
    if (required(writes_[i]) && holds(engine, writes_[i])) numbers.push_back(i);
  }
  return numbers;
}

size_t Ledger::lose_since(const std::vector<Number>& held, Engine& engine,
                          const std::vector<Engine*>& others) {
  std::vector<Engine*> all = others;
  all.push_back(&engine);
  return give_up(held, all);
}

void Ledger::note_unsynced(const std::vector<Number>& held, const std::vector<MemoryDisk*>& disks) {
  for (const Number number : held) {
    const auto has_synced = [&](MemoryDisk* disk) { return has(*disk, number, /*durable=*/true); };
    if (std::ranges::none_of(disks, has_synced)) writes_[number].is_unsynced = true;
  }
}

size_t Ledger::give_up(const std::vector<Number>& held, const std::vector<Engine*>& others) {
  size_t lost = 0;
  for (const Number number : held) {
    Write& write = writes_[number];
    const bool kept =
        std::ranges::any_of(others, [&](Engine* other) { return holds(*other, write); });
    if (write.gone || kept) continue;
    lose(write);
    lost += !write.is_unsynced;
  }
  return lost;
}

std::string Ledger::check(const std::function<Engine*(const std::string&)>& store_of,
                          const std::set<std::string>& set_aside) const {
  std::map<std::string, std::vector<Number>> rows;
  for (Number i = 0; i < writes_.size(); ++i) rows[writes_[i].row_key].push_back(i);
  for (const auto& [row_key, numbers] : rows) {
    Engine* engine = store_of(writes_[numbers.front()].key);
    if (engine == nullptr) return "nobody owns the slot of " + writes_[numbers.front()].key;
    const bool is_set_aside = set_aside.contains(std::string(whole_key(writes_[numbers.front()])));
    std::string violation = check_row(row_key, *engine, numbers, is_set_aside);
    if (!violation.empty()) return violation;
  }
  return {};
}

std::string Ledger::find_destroyed(const std::function<Engine*(const std::string&)>& store_of,
                                   const std::set<std::string>& set_aside) const {
  constexpr TimeMs kKnownAfterMs = 200;
  std::map<LineageId, TimeMs> last_at;  // when its last acknowledged write was executed
  for (const Write& write : writes_) {
    if (write.acknowledged && !write.rowless) last_at[write.history.back().id] = write.at;
  }
  for (const Write& write : writes_) {
    if (write.acknowledged_at + kKnownAfterMs > last_at[write.history.back().id]) continue;
    if (!required(write) || set_aside.contains(std::string(whole_key(write)))) continue;
    Engine& engine = *store_of(write.key);
    if (has_write(engine, write) || superseded(write, reader_of(engine))) continue;
    // A deletion has had its effect if there is no row.
    if (write.kind == Write::Kind::kErase && !row_of(engine, write.row_key)) continue;
    return "a committed write is destroyed, and not set aside: " + describe(write) +
           state_of(write.row_key, engine);
  }
  return {};
}

std::string Ledger::check_row(const std::string& row_key, Engine& engine,
                              const std::vector<Number>& numbers, bool is_set_aside) const {
  const std::optional<std::string> value = row_of(engine, row_key);
  bool increments_only = true;
  for (const Number number : numbers) {
    const Write& write = writes_[number];
    const bool looks_purged =
        std::max(write.version.stamp, write.entry.stamp) <= write.lost_watermark;
    // A deletion that looks purged has had its effect: there is no row.
    const bool is_kept = is_set_aside || (write.kind == Write::Kind::kErase && !value);
    // The shard may purge up to a later time without asking an outsider.
    const bool is_given_up =
        (write.as_outsider && knows_purge(engine, write)) || (looks_purged && is_kept);
    if (required(write) && !has_write(engine, write) && !superseded(write, reader_of(engine)) &&
        !is_given_up) {
      return "an acknowledged write is lost: " + describe(write) +
             (is_set_aside ? ", and set aside" : "") + state_of(row_key, engine);
    }
    increments_only = increments_only && write.kind == Write::Kind::kIncrement;
  }
  if (!value) return {};  // nothing of it was required
  const Result<RowView> row = decode_row(*value);
  if (!row.ok()) return "a row is ill-formed";
  if (is_flushed(engine, *row)) return {};
  bool known = false;
  bool back = row->kind != RowKind::kTombstone;  // all that it may be is gone
  for (const Number number : numbers) {
    const Write& write = writes_[number];
    if (write.version != row->version) continue;
    known = true;
    back = back && write.gone && !write.as_outsider;
  }
  if (known && back && !brought_back_.contains({row_key, row->version}))
    return "what was purged is back" + state_of(row_key, engine);
  if (!known) {
    const bool is_written_anew = is_shielded(*row, numbers) || is_restamped(*value, numbers);
    return is_written_anew ? ""
                           : "a row that nobody wrote: " + writes_[numbers.front()].key +
                                 state_of(row_key, engine);
  }
  if (!sums_are_right(*row, numbers)) {
    return "a counter has a sum that it never had: " + writes_[numbers.front()].key;
  }
  return increments_only ? std::string() : check_order(*row, numbers);
}

// Whether the row may be a counter that was written anew, because an older write with a greater version
// would have erased an increment (storage/merge/late_writes.h).
bool Ledger::is_shielded(const RowView& row, const std::vector<Number>& numbers) const {
  const auto threatens = [&](const Write& late, const Write& increment) {
    const bool were_apart = late.node != increment.node || late.began != increment.began;
    return increment.kind == Write::Kind::kIncrement && were_apart &&
           increment.version < late.version && late.version.stamp < increment.entry.stamp &&
           increment.entry.stamp < row.version.stamp;
  };
  return row.kind != RowKind::kTombstone && std::ranges::any_of(numbers, [&](Number late) {
           return std::ranges::any_of(
               numbers, [&](Number other) { return threatens(writes_[late], writes_[other]); });
         });
}

// Whether the row is that of a write with a new version. A move gives it one, even a move that breaks off,
// if the target shard was flushed after that write. An element may get one after any flush, with the row
// of its collection. A flush of the write's own shard must have ended the row.
bool Ledger::is_restamped(const std::string& row, const std::vector<Number>& numbers) const {
  const Version version = decode_row(row)->version;
  HlcStamp last_flush = 0;
  for (const auto& [key, stamp] : flushed_) last_flush = std::max(last_flush, stamp);
  return last_flush != 0 && std::ranges::any_of(numbers, [&](Number number) {
           const Write& write = writes_[number];
           const Result<RowView> written = decode_row(write.row);
           if (!written.ok() || write.flushed || renew_row(*written, version) != row) return false;
           return whole_key(write) != write.key || write.version.stamp <= last_flush;
         });
}

// Each writer's sum is what it was after one of that writer's increments.
bool Ledger::sums_are_right(const RowView& row, const std::vector<Number>& numbers) const {
  if (row.kind != RowKind::kCounter) return true;
  const Result<Counter> counter = parse_counter(row);
  if (!counter.ok()) return false;
  return std::all_of(counter->entries.begin(), counter->entries.end(), [&](const auto& entry) {
    return std::any_of(numbers.begin(), numbers.end(), [&](Number number) {
      const Write& write = writes_[number];
      // Counters that have both begun from nothing add up under the greater version.
      const bool is_added =
          row.version.writer == 0 && write.version < row.version && entry.stamp > row.version.stamp;
      return (write.version == row.version || is_added) && write.entry == entry;
    });
  });
}

std::string Ledger::check_order(const RowView& row, const std::vector<Number>& numbers) const {
  const auto shown = std::find_if(numbers.begin(), numbers.end(), [&](Number number) {
    const Write& write = writes_[number];
    return write.version == row.version && write.kind != Write::Kind::kIncrement;
  });
  if (shown == numbers.end() || !writes_[*shown].acknowledged) return {};
  for (const Number number : numbers) {
    const Write& write = writes_[number];
    if (undone(write, writes_[*shown])) {
      return "a write is undone by an older one: " + describe(write) + " by " +
             describe(writes_[*shown]);
    }
  }
  return {};
}

std::string Ledger::find_erased_increment(
    const std::function<Engine*(const std::string& key)>& store_of,
    const std::set<std::string>& set_aside) const {
  for (const Write& write : writes_) {
    if (write.kind != Write::Kind::kIncrement || !required(write) || write.is_beside_older)
      continue;
    Engine& engine = *store_of(write.key);
    const std::string value = row_of(engine, write.row_key).value_or("");
    const Result<RowView> row = decode_row(value);
    if (!row.ok() || row->version.stamp >= write.entry.stamp) continue;
    if (entry_of(*row, write.entry.writer).stamp >= write.entry.stamp) continue;
    if (set_aside.contains(std::string(whole_key(write)))) continue;
    return "an older write has erased the " + describe(write) + state_of(write.row_key, engine);
  }
  return {};
}

std::string Ledger::find_returned(size_t node, TimeMs began, Engine& engine) const {
  for (auto at = last_deleted_.lower_bound({node, {}});
       at != last_deleted_.end() && at->first.first == node; ++at) {
    const std::string& row_key = at->first.second;
    const Write& erased = writes_[at->second];
    if (erased.began != began) continue;
    const std::optional<std::string> value = row_of(engine, row_key);
    const Result<RowView> row = decode_row(value.value_or(""));
    if (!row.ok() || row->kind == RowKind::kTombstone) continue;
    const auto shown = put_.find({row_key, row->version});
    if (shown == put_.end() || !undone(erased, writes_[shown->second])) continue;
    if (is_flushed(engine, *row)) continue;
    return "a deleted key is back: " + describe(erased) + ", and there is the " +
           describe(writes_[shown->second]);
  }
  return {};
}

}  // namespace syntropy::testing
