#include "tests/sites/site_values.h"

#include "storage/row/collection.h"
#include "storage/row/counter.h"
#include "storage/row/long_string.h"
#include "storage/row/score.h"
#include "storage/types/cardinality.h"
#include "storage/types/list.h"
#include "storage/types/sorted_set.h"
#include "storage/types/streams/stream.h"
#include "storage/types/string_reader.h"
#include "tests/simulation/document_changes.h"

namespace syntropy::testing {
namespace {

constexpr int kCounterBits = 50;  // a score holds that many exactly
constexpr uint64_t kMaxTtlMs = 1200;
constexpr std::string_view kCounted = "n";

std::string cell_of_bit(int bit) { return "+" + std::to_string(bit); }

void add_bits(int64_t sum, Cells* cells) {
  for (int bit = 0; bit < 64; ++bit) {
    if ((static_cast<uint64_t>(sum) >> bit) % 2 != 0) (*cells)[cell_of_bit(bit)];
  }
}

// A value is its number and a full stop, many times.
std::string padded(const std::string& number, size_t bytes) {
  std::string value = number + ".";
  while (value.size() < bytes) value += number + ".";
  return value;
}

std::string number_of(std::string_view value) {
  const std::string number(value.substr(0, value.find('.')));
  return value == padded(number, value.size()) ? number : "torn";
}

RowKind kind_of_use(KeyUse use) {
  return use == KeyUse::kHash        ? RowKind::kHash
         : use == KeyUse::kSortedSet ? RowKind::kSortedSet
                                     : RowKind::kSet;
}

Cells read_elements(Tick& tick, const std::string& key) {
  Cells cells;
  const RowKind kind = kind_of_use(use_of(key));
  CollectionReader(tick, 0, key, kind).for_each([&](std::string_view name, const RowView& row) {
    DigitsBuffer digits;
    std::string value;
    if (kind == RowKind::kHash) value = string_value(row, &digits);
    if (kind == RowKind::kSortedSet)
      value = std::to_string(static_cast<int64_t>(decode_score(row.payload)));
    if (name == kCounted) return add_bits(std::stoll(value), &cells);
    cells.emplace(name, kind == RowKind::kHash ? number_of(value) : value);
  });
  return cells;
}

Cells read_members(Tick& tick, const std::string& key) {
  Cells cells;
  const JsonValue root = read_document(tick, key).value_or(JsonValue{JsonObject()});
  for (const auto& [name, value] : *root.as<JsonObject>()) {
    if (const auto* const sum = value.as<int64_t>()) add_bits(*sum, &cells);
    if (const auto* const text = value.as<std::string>()) cells[name] = number_of(*text);
    for_each_child(value, [&](const JsonValue& item) { cells[*item.as<std::string>()]; });
  }
  return cells;
}

// The ledger knows an entry by its first field.
std::vector<std::pair<std::string, EntryId>> read_entries(Tick& tick, const std::string& key) {
  std::vector<std::pair<std::string, EntryId>> entries;
  StreamReader(tick, 0, key).walk({}, UINT64_MAX, false, [&](TaggedId id, std::string_view fields) {
    size_t texts = 0;
    for_each_entry_field(fields, [&](std::string_view text) {
      if (texts++ == 0) entries.emplace_back(text, id.id);
    });
  });
  return entries;
}

void change_element(Tick& tick, const std::string& key, RowKind kind, ElementChange change) {
  tick.change_elements(0, key, kind, {&change, 1});
}

}  // namespace

const std::vector<std::string>& site_keys() {
  static const std::vector<std::string> kKeys = [] {
    std::vector<std::string> keys;
    for (const std::string prefix : {"", "{t0}", "{t1}", "p:"}) {
      for (const char* const name : {"s0", "s1", "s2", "n0", "n1", "h0", "h1", "m0", "z0", "z1",
                                     "l0", "x0", "u0", "c0", "c1", "w1", "e0", "e1", "d0", "d1"})
        keys.push_back(prefix + name);
    }
    return keys;
  }();
  return kKeys;
}

uint64_t SiteValues::next_expiry_ms(const Tick& tick) {
  const uint64_t at_ms = tick.now_ms() + 1 + random_.below(kMaxTtlMs);
  last_expiry_ms_ = std::max(last_expiry_ms_, at_ms);
  return at_ms;
}

Cells SiteValues::read(Tick& tick, const std::string& key) {
  Cells cells;
  switch (use_of(key)) {
    case KeyUse::kString:
      if (StringReader string(tick, 0, key); string.exists()) cells[""] = number_of(string.all());
      break;
    case KeyUse::kCounter:
      if (StringReader string(tick, 0, key); string.exists())
        add_bits(*parse_integer(string.all()), &cells);
      break;
    case KeyUse::kHash:
    case KeyUse::kSet:
    case KeyUse::kLongSet:
    case KeyUse::kSortedSet:
      return read_elements(tick, key);
    case KeyUse::kDocument:
      return read_members(tick, key);
    case KeyUse::kList: {
      const List list(tick, 0, key);
      for (const NamedValue& element : list.copy(list.all())) cells[element.value];
      break;
    }
    case KeyUse::kStream:
      for (const auto& [value, id] : read_entries(tick, key)) cells[value];
      break;
    case KeyUse::kHyperLogLog: {
      HyperLogLog registers;
      (void)read_registers(tick, 0, key, &registers);
      for (const std::string& element : observed_[key]) {
        if (!HyperLogLog(registers).add(element)) cells[element];
      }
      break;
    }
    case KeyUse::kExpiring:
      if (const std::optional<RowView> row = tick.get(0, key); row && key_expiry(*row) == 0)
        cells["a life without an expiry"];
      break;
    case KeyUse::kAnyType:
      break;
  }
  return cells;
}

std::optional<CellWrite> SiteValues::write(Tick& tick, const std::string& key) {
  if (may_delete(key) && random_.one_in(8)) {
    (void)tick.erase(0, key);
    return CellWrite{key, std::nullopt, std::nullopt};
  }
  switch (use_of(key)) {
    case KeyUse::kString:
      return write_string(tick, key);
    case KeyUse::kCounter:
      return count(tick, key);
    case KeyUse::kHash:
    case KeyUse::kSortedSet:
      return random_.one_in(3) ? count(tick, key) : write_element(tick, key);
    case KeyUse::kSet:
    case KeyUse::kLongSet:
      return write_element(tick, key);
    case KeyUse::kList:
      return write_list(tick, key);
    case KeyUse::kStream:
      return write_stream(tick, key);
    case KeyUse::kDocument:
      return random_.one_in(3) ? count(tick, key) : write_document(tick, key);
    case KeyUse::kHyperLogLog:
      return observe(tick, key);
    case KeyUse::kExpiring:
      write_expiring(tick, key);
      break;
    case KeyUse::kAnyType:
      write_any_type(tick, key);
  }
  return std::nullopt;
}

std::optional<CellWrite> SiteValues::write_string(Tick& tick, const std::string& key) {
  if (random_.one_in(3)) {
    (void)tick.erase(0, key);
    return CellWrite{key, "", std::nullopt};
  }
  const CellWrite write{key, "", next_value(), random_.one_in(6)};
  const bool is_long = key.ends_with('2') && random_.one_in(8);
  tick.put(0, key, RowKind::kString,
           padded(*write.value, is_long ? 3 * kPieceBytes : random_.below(100)),
           write.expires ? next_expiry_ms(tick) : 0);
  return write;
}

std::optional<CellWrite> SiteValues::count(Tick& tick, const std::string& key) {
  if (bits_[key] == kCounterBits) return std::nullopt;
  const int bit = bits_[key]++;
  CellWrite write{key, cell_of_bit(bit), ""};
  const int64_t delta = int64_t{1} << bit;
  if (use_of(key) == KeyUse::kCounter) {
    (void)tick.increment(0, key, delta);
  } else if (use_of(key) == KeyUse::kHash) {
    change_element(tick, key, RowKind::kHash,
                   {kCounted, ElementChange::What::kCount, {}, 0, delta});
  } else if (use_of(key) == KeyUse::kDocument) {
    add_to_member(tick, key, std::string(kCounted), delta);
  } else {
    const ScoredMember member{static_cast<double>(delta), kCounted};
    SortedSet(tick, 0, key).add({&member, 1}, {.increments = true});
  }
  return write;
}

std::optional<CellWrite> SiteValues::write_element(Tick& tick, const std::string& key) {
  const KeyUse use = use_of(key);
  const std::string name(1, static_cast<char>('a' + random_.below(7)));
  if (random_.one_in(3)) {
    change_element(tick, key, kind_of_use(use), {name, ElementChange::What::kRemove, {}});
    return CellWrite{key, name, std::nullopt};
  }
  const std::string value = use == KeyUse::kSet ? "" : next_value();
  if (use == KeyUse::kSortedSet) {
    const ScoredMember member{std::stod(value), name};
    SortedSet(tick, 0, key).add({&member, 1}, {});
  } else if (use == KeyUse::kSet) {
    change_element(tick, key, RowKind::kSet, {name, ElementChange::What::kAdd, {}});
  } else {
    // Long enough for the row to travel as a delta.
    change_element(tick, key, RowKind::kHash, {name, ElementChange::What::kPut, padded(value, 80)});
  }
  return CellWrite{key, name, value};
}

std::optional<CellWrite> SiteValues::write_list(Tick& tick, const std::string& key) {
  List list(tick, 0, key);
  if (random_.below(8) < list.size()) {
    const std::vector<NamedValue> popped = list.pop(1, random_.one_in(4));
    if (popped.empty()) return std::nullopt;
    return CellWrite{key, popped.front().value, std::nullopt};
  }
  const std::string value = next_value();
  const std::string_view pushed = value;
  list.push(random_.one_in(4) ? ListEnd::kLeft : ListEnd::kRight, {&pushed, 1});
  return CellWrite{key, value, ""};
}

std::optional<CellWrite> SiteValues::write_stream(Tick& tick, const std::string& key) {
  if (random_.one_in(4)) {
    use_group(tick, key);
    return std::nullopt;
  }
  const std::vector<std::pair<std::string, EntryId>> entries = read_entries(tick, key);
  Stream stream(tick, 0, key);
  // Edges may give out the same id, and XDEL then removes both entries.
  if (!entries.empty() && key.starts_with('x') && random_.one_in(3)) {
    const auto& [value, id] = entries[random_.below(entries.size())];
    if (std::ranges::count(entries, id, &std::pair<std::string, EntryId>::second) != 1)
      return std::nullopt;
    stream.remove({&id, 1});
    return CellWrite{key, value, std::nullopt};
  }
  const std::string value = next_value();
  stream.add(*stream.automatic_id(stream.last_id(), tick.now_ms()), {{value, "value"}});
  return CellWrite{key, value, ""};
}

std::optional<CellWrite> SiteValues::write_document(Tick& tick, const std::string& key) {
  const std::string value = next_value();
  if (random_.one_in(3)) {
    append_item(tick, key, "log", {value});
    return CellWrite{key, value, ""};
  }
  const std::string name(1, static_cast<char>('a' + random_.below(7)));
  const bool deletes = random_.one_in(3) && read(tick, key).contains(name);
  set_member(tick, key, name, deletes ? JsonValue() : JsonValue{padded(value, 80)});
  return CellWrite{key, name, deletes ? std::nullopt : std::optional(value)};
}

void SiteValues::use_group(Tick& tick, const std::string& key) {
  Stream stream(tick, 0, key);
  if (!stream.group("group")) return static_cast<void>(stream.set_group("group", {}, 0));
  if (random_.one_in(2))
    return static_cast<void>(
        stream.deliver({"group", "c"}, 2, true, [](TaggedId, std::string_view) {}));
  std::vector<EntryId> ids;
  stream.walk_pending("group", {}, [&](TaggedId entry, const StreamDelivery&) {
    ids.push_back(entry.id);
    return !random_.one_in(4);
  });
  stream.acknowledge("group", ids);
}

std::optional<CellWrite> SiteValues::observe(Tick& tick, const std::string& key) {
  const std::string value = next_value();
  const std::string_view element = value;
  // Each element has a register of its own, or the reader could not tell them apart.
  HyperLogLog all;
  for (const std::string& other : observed_[key]) all.add(other);
  const uint64_t before = all.estimate();
  if (!all.add(element) || all.estimate() == before) return std::nullopt;
  observed_[key].push_back(value);
  (void)observe_elements(tick, 0, key, {&element, 1});
  return CellWrite{key, value, ""};
}

// As a rate limiter does, or a store of sessions.
void SiteValues::write_expiring(Tick& tick, const std::string& key) {
  if (!tick.is_linked()) return;
  if (random_.one_in(6)) return static_cast<void>(tick.erase(0, key));
  const bool is_new = !tick.get(0, key);
  if (key.ends_with('0')) {
    (void)tick.increment(0, key, 1);
  } else {
    const std::string name(1, static_cast<char>('a' + random_.below(7)));
    change_element(tick, key, RowKind::kHash, {name, ElementChange::What::kPut, next_value()});
  }
  if (is_new || random_.one_in(6)) (void)tick.set_expiry(0, key, next_expiry_ms(tick));
}

void SiteValues::write_any_type(Tick& tick, const std::string& key) {
  const std::optional<RowView> row = tick.get(0, key);
  const uint64_t expiry_ms = next_expiry_ms(tick);
  const uint64_t choice = random_.below(12);
  if (choice == 0) return static_cast<void>(tick.erase(0, key));
  if (choice == 1)
    return tick.put(0, key, RowKind::kString, next_value(), random_.one_in(2) ? expiry_ms : 0);
  if (choice <= 3)
    return static_cast<void>(tick.set_expiry(0, key, random_.one_in(4) ? 0 : expiry_ms));
  constexpr RowKind kKinds[] = {RowKind::kString, RowKind::kString,    RowKind::kHash,
                                RowKind::kSet,    RowKind::kSortedSet, RowKind::kList,
                                RowKind::kStream, RowKind::kJson};
  const RowKind kind = row ? row->kind : kKinds[random_.below(std::size(kKinds))];
  const std::string name(1, static_cast<char>('a' + random_.below(4)));
  const std::string_view element = name;
  if (kind == RowKind::kList) return static_cast<void>(write_list(tick, key));
  if (kind == RowKind::kJson)
    return static_cast<void>(change_document_at_random(tick, key, random_));
  if (kind == RowKind::kStream) {
    if (row && choice == 4) return static_cast<void>(Stream(tick, 0, key).trim({.max_length = 1}));
    return static_cast<void>(write_stream(tick, key));
  }
  if (!is_collection(kind)) {
    if (choice == 4) return write_range(tick, 0, key, random_.below(3) * kPieceBytes, element);
    if (choice <= 7) return static_cast<void>(observe_elements(tick, 0, key, {&element, 1}));
    return static_cast<void>(tick.increment(0, key, 1));
  }
  if (choice <= 6) return change_element(tick, key, kind, {name, ElementChange::What::kRemove, {}});
  if (kind == RowKind::kSortedSet) {
    const ScoredMember member{choice == 7 ? 0.5 : 2, name};
    return static_cast<void>(
        SortedSet(tick, 0, key).add({&member, 1}, {.increments = random_.one_in(2)}));
  }
  if (kind == RowKind::kSet)
    return change_element(tick, key, kind, {name, ElementChange::What::kAdd, {}});
  if (choice == 7)
    return change_element(tick, key, kind, {name, ElementChange::What::kExpire, {}, expiry_ms});
  if (choice == 8)
    return change_element(tick, key, kind, {name, ElementChange::What::kCount, {}, 0, 3});
  change_element(tick, key, kind, {name, ElementChange::What::kPut, next_value()});
}

}  // namespace syntropy::testing
