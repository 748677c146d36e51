#include "storage/log/unit_table.h"

#include <memory>
#include <utility>

#include "storage/row/local_keys.h"

namespace syntropy {
namespace {

constexpr uint64_t kUnitOverheadBytes = 64;  // of a record, in the store and in memory
constexpr size_t kMaxUnitErasures = 256;     // in one commit

std::string unit_record_key(uint64_t offset) {
  std::string key = meta_key("unit/");
  put_fixed64_be(&key, offset);
  return key;
}

uint64_t offset_of_unit_record(std::string_view key) {
  return load_be<uint64_t>(key.data() + key.size() - sizeof(uint64_t));
}

// The value of a checked record, in which each unit has a first origin.
Result<std::string> with_origins(std::string_view value, const LogPoint& origin) {
  Result<std::vector<Unit>> units = UnitTable::decode(value);
  if (!units.ok()) return units.status();
  uint64_t floor = 0;
  ByteReader(value).read_varint64(&floor);
  std::string named;
  put_varint64(&named, floor);
  for (Unit& unit : *units) {
    if (!unit.first_origin) unit.first_origin = origin;
    encode_unit(unit, &named);
  }
  return named;
}

}  // namespace

Status UnitTable::walk(Engine& engine, const EngineSnapshot* snapshot, uint64_t offset,
                       const Visitor& visit) {
  const std::string begin = unit_record_key(offset);
  const std::unique_ptr<EngineIterator> at =
      engine.iterate(begin, unit_record_key(UINT64_MAX), snapshot);
  for (at->seek(begin); at->valid(); at->next()) {
    Status visited = UnitTable::check(at->key(), at->value());
    if (visited.ok()) visited = visit(at->key(), at->value());
    if (!visited.ok()) return visited;
  }
  return at->status();
}

Status UnitTable::load(Engine& engine, uint64_t now_ms) {
  return walk(engine, nullptr, 0, [&](std::string_view key, std::string_view value) {
    add({offset_of_unit_record(key), value.size() + kUnitOverheadBytes, now_ms});
    return Status();
  });
}

UnitTable::Record UnitTable::make_record(uint64_t offset, std::string_view units) const {
  Record record{unit_record_key(offset), {}};
  const uint64_t floor = floor_.load(std::memory_order_relaxed);
  put_varint64(&record.value, floor == kOff ? 0 : floor);
  record.value.append(units);
  return record;
}

Status UnitTable::check(std::string_view key, std::string_view value) {
  uint64_t floor = 0;
  const bool is_sound = key.size() > sizeof(uint64_t) &&
                        key == unit_record_key(offset_of_unit_record(key)) &&
                        ByteReader(value).read_varint64(&floor);
  return is_sound ? Status() : Status::corruption("a record of transactions is ill-formed");
}

void UnitTable::add(const Stored& stored) {
  stored_.push_back(stored);
  bytes_ += stored.bytes;
  end_ = stored.offset + 1;
}

void UnitTable::store(const Record& record, uint64_t now_ms, EngineBatch& batch) {
  const uint64_t offset = offset_of_unit_record(record.key);
  cut(offset, batch);  // a commit that has failed may have left an entry
  uint64_t floor = 0;
  ByteReader(record.value).read_varint64(&floor);
  for (size_t erased = 0; !stored_.empty() && erased < kMaxUnitErasures; ++erased) {
    const Stored& oldest = stored_.front();
    const bool is_needed = oldest.offset >= floor || now_ms < oldest.at_ms + kMinAgeMs;
    if (is_needed && bytes_ <= kMaxBytes) break;
    batch.erase(unit_record_key(oldest.offset));
    bytes_ -= oldest.bytes;
    stored_.pop_front();
  }
  batch.put(record.key, record.value);
  add({offset, record.value.size() + kUnitOverheadBytes, now_ms});
}

void UnitTable::cut(uint64_t offset, EngineBatch& batch) {
  for (; !stored_.empty() && stored_.back().offset >= offset; stored_.pop_back()) {
    batch.erase(unit_record_key(stored_.back().offset));
    bytes_ -= stored_.back().bytes;
  }
  end_ = stored_.empty() ? 0 : stored_.back().offset + 1;
}

Result<std::vector<Unit>> UnitTable::decode(std::string_view value) {
  std::vector<Unit> units;
  ByteReader reader(value);
  uint64_t floor = 0;
  for (reader.read_varint64(&floor); !reader.at_end();) {
    if (!decode_unit(&reader, &units.emplace_back())) {
      return Status::corruption("a logged transaction is ill-formed");
    }
  }
  return units;
}

Status UnitTable::store_origins(Engine& engine, const History& history) {
  constexpr size_t kBatchBytes = size_t{1} << 20;
  if (history.empty()) return {};
  for (std::optional<uint64_t> next = history.front().start; next;) {
    const std::unique_ptr<EngineBatch> batch = engine.new_batch();
    size_t bytes = 0;
    const auto add = [&](std::string_view key, std::string_view value) {
      const uint64_t offset = offset_of_unit_record(key);
      if (bytes >= kBatchBytes) {
        next = offset;
        return Status::unavailable("the batch is full");
      }
      const Result<std::string> named = with_origins(value, {lineage_at(history, offset), offset});
      if (!named.ok()) return named.status();
      bytes += named->size();
      batch->put(key, *named);
      return Status();
    };
    Status done = walk(engine, nullptr, *std::exchange(next, std::nullopt), add);
    if ((done.ok() || next) && bytes != 0) done = engine.write(*batch);
    if (!done.ok()) return done;
  }
  return {};
}

Result<std::vector<UnitTable::LoggedUnit>> UnitTable::read(Engine& engine, uint64_t offset) {
  std::vector<LoggedUnit> units;
  const Status read =
      walk(engine, nullptr, offset, [&](std::string_view key, std::string_view value) {
        Result<std::vector<Unit>> decoded = decode(value);
        if (!decoded.ok()) return decoded.status();
        for (Unit& unit : *decoded) units.push_back({offset_of_unit_record(key), std::move(unit)});
        return Status();
      });
  if (!read.ok()) return read;
  return units;
}

}  // namespace syntropy
