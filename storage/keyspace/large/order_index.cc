#include "storage/keyspace/large/order_index.h"

#include <algorithm>
#include <array>
#include <boost/container/small_vector.hpp>
#include <utility>

#include "storage/base/compare_short.h"
#include "storage/row/score.h"

namespace syntropy {
namespace {

// A node is written back whole if anything below it has changed.
constexpr size_t kMostEntries = 40;
constexpr size_t kMostEntryBytes = 2048;
constexpr size_t kLeastToSplit = 4;  // however long the keys are

// The shortest key above `left` that isn't above `right`.
std::string_view separator(std::string_view left, std::string_view right) {
  const auto common = std::ranges::mismatch(left, right).in2 - right.begin();
  return right.substr(0, static_cast<size_t>(common) + 1);
}

}  // namespace

OrderEntry::OrderEntry(RowKind kind, std::string_view name, const RowView& row) {
  if (has_scores(kind)) {
    key = row.payload.substr(0, kScoreBytes);
  } else if (row.payload.size() < OrderNode::kMostValueBytes) {
    value.assign(1 + row.payload.size(), '=');
    row.payload.copy(&value[1], row.payload.size());
  }
  key.append(name);
}

// One descent, to the place of the first entry. The leaf takes as many of them as belong there.
struct OrderIndex::Insertion {
  std::span<const OrderNode::Entry> entries;
  bool is_first = true;  // of all keys, as far as the descent has shown
  bool is_last = true;
  std::optional<std::string_view> limit = {};    // keys from here on belong further right
  size_t added = 0;                              // 0: the first key was there
  std::optional<OrderNode::Child> sibling = {};  // the node below has been split
  std::string sibling_key = {};
};

std::string_view OrderIndex::key_of(uint64_t number) const {
  if (key_.empty()) key_ = order_node_key(head_key_, owner_.kind);
  return renumber_record_key(&key_, number);
}

void OrderIndex::fail() const {
  if (rows_.ok())
    rows_.fail_at(owner_.key, Status::corruption("the order index of a large value is damaged"));
}

OrderIndex::Stored OrderIndex::read(uint32_t number) const {
  if (std::exchange(recent_epoch_, rows_.epoch()) != rows_.epoch()) recent_loads_ = 0;
  for (size_t i = 0; i < std::min(recent_loads_, recent_.size()); ++i) {
    if (recent_[i].number == number) return recent_[i];
  }
  Stored stored = load(number);
  if (!stored.record) return stored;
  const size_t turn = recent_loads_++;
  recent_[turn == 0 ? 0 : 1 + (turn - 1) % (recent_.size() - 1)] = stored;
  return stored;
}

OrderIndex::Stored OrderIndex::load(uint32_t number) const {
  RowRef record = rows_.record(key_of(number));
  if (record) {
    const std::string_view bytes = decode_part_record(record->value()).value_or(PartRecord{}).body;
    if (!record->was_checked() && OrderNode::is_well_formed(bytes)) record->note_checked();
    if (record->was_checked()) return {number, std::move(record), OrderNode(bytes)};
  }
  fail();
  return Stored();
}

OrderIndex::Stored OrderIndex::read_child(const Stored& parent, size_t i) const {
  Stored child = read(parent.node.child(i).number);
  if (child.node.level() + 1 == parent.node.level()) return child;
  fail();
  return Stored();
}

uint64_t OrderIndex::rank(std::string_view key) const {
  if (summary_.nodes == 0) return 0;
  uint64_t rank = 0;
  for (Stored at = read(0);;) {
    const size_t i = search(at.node, key);
    rank += at.node.count_before(i);
    if (at.node.level() == 0) return rank;
    at = read_child(at, i);
  }
}

std::string OrderIndex::last_key() const {
  if (summary_.nodes == 0) return {};
  Stored at = read(0);
  while (at.node.level() != 0) at = read_child(at, at.node.size() - 1);
  return at.record ? std::string(at.node.key(at.node.size() - 1)) : std::string();
}

void OrderIndex::walk(uint64_t from, uint64_t to, bool backwards, const Visitor& visit) const {
  if (from < to) walk(read(0), from, to, backwards, visit);
}

// The ranks count from the first key below `at`.
bool OrderIndex::walk(const Stored& at, uint64_t from, uint64_t to, bool backwards,
                      const Visitor& visit) const {
  // Goes on after a miss, so that one fetch brings the siblings too.
  if (!at.record) return rows_.error().ok() && rows_.misses().size() < kMostEntries;
  const OrderNode& node = at.node;
  if (node.level() == 0 && to <= node.size()) return visit(node, from, to);
  uint64_t edge = backwards ? node.count_before(node.size()) : 0;
  const bool is_sound = node.level() != 0 && (!backwards || to <= edge);
  for (size_t step = 0; is_sound && step < node.size(); ++step) {
    const size_t i = backwards ? node.size() - 1 - step : step;
    const uint64_t count = node.child(i).count;
    const uint64_t begin = backwards ? edge - count : edge;
    const uint64_t end = begin + count;
    edge = backwards ? begin : end;
    if (end <= from || begin >= to) continue;
    if (!walk(read_child(at, i), std::max(from, begin) - begin, std::min(to, end) - begin,
              backwards, visit))
      return false;
    if (backwards ? begin <= from : end >= to) return true;
  }
  fail();
  return false;
}

// `node` is held by the caller, so it outlives the record that it is from.
void OrderIndex::write(uint32_t number, const OrderNode& node, const OrderNode::Edit& edit) {
  ByteWriter record =
      rows_.draft_record(key_of(number), kPartRecordHeaderBytes + node.bytes_after(edit));
  write_part_record(&record, {owner_.db, summary_.newest.stamp, {}});
  node.write_edited(edit, &record);
}

void OrderIndex::change(const Stored& at, const OrderNode::Edit& edit) {
  boost::container::small_vector<char, 512> room(kPartRecordHeaderBytes + at.node.added_bytes(edit),
                                                 boost::container::default_init);
  ByteWriter writer(room.data());
  write_part_record(&writer, {owner_.db, summary_.newest.stamp, {}});
  std::array<Splice, 3> splices = at.node.splices_of(edit, writer);
  // The record's header joins the node's first splice.
  splices[0].dropped += kPartRecordHeaderBytes;
  splices[0].added = {room.data(), kPartRecordHeaderBytes + splices[0].added.size()};
  for (Splice& splice : std::span(splices).subspan(1)) splice.offset += kPartRecordHeaderBytes;
  rows_.splice_record(at.record, splices);
}

void OrderIndex::write_child(const Stored& parent, size_t i, OrderNode::Child child) {
  const auto at = static_cast<size_t>(parent.node.child_bytes(i) - parent.record->value().data());
  char value[OrderNode::kChildBytes];
  OrderNode::store_child(value, child);
  rows_.patch_record(parent.record, at, {value, sizeof(value)});
}

uint32_t OrderIndex::allocate() {
  summary_.stored_nodes = std::max(summary_.stored_nodes, summary_.nodes + 1);
  return static_cast<uint32_t>(summary_.nodes++);
}

size_t OrderIndex::put(std::span<const OrderNode::Entry> entries) {
  size_t added = 0;
  while (!entries.empty() && rows_.ok()) {
    Insertion insertion{entries};
    if (summary_.nodes == 0) {
      write(allocate(), OrderNode(), {0, 0, entries.first(1)});
      insertion.added = 1;
    } else {
      insert(read(0), &insertion);
    }
    added += insertion.added;
    entries = entries.subspan(std::max<size_t>(insertion.added, 1));
  }
  return added;
}

void OrderIndex::insert(const Stored& at, Insertion* insertion) {
  if (!at.record) return;
  const OrderNode& node = at.node;
  const size_t i = search(node, insertion->entries.front().key);
  const size_t next = node.level() == 0 ? i : i + 1;
  insertion->is_first &= i == 0;
  insertion->is_last &= next == node.size();
  if (next < node.size()) insertion->limit = node.key(next);
  if (node.level() == 0) return insert_into_leaf(at, i, insertion);
  insert(read_child(at, i), insertion);
  if (insertion->added == 0) return;
  OrderNode::Child child = node.child(i);
  child.count += insertion->added;
  const std::optional<OrderNode::Child> sibling = std::exchange(insertion->sibling, std::nullopt);
  if (!sibling) return write_child(at, i, child);
  child.count -= sibling->count;
  const std::string left = OrderNode::child_value(child);
  const std::string right = OrderNode::child_value(*sibling);
  const std::array<OrderNode::Entry, 2> halves{
      {{node.key(i), left}, {insertion->sibling_key, right}}};
  grow(at, {i, i + 1, halves}, insertion);
}

void OrderIndex::insert_into_leaf(const Stored& at, size_t i, Insertion* insertion) {
  const OrderNode& leaf = at.node;
  const std::span<const OrderNode::Entry> entries = insertion->entries;
  if (i < leaf.size() && leaf.key(i) == entries.front().key) {
    return change(at, {i, i + 1, entries.first(1)});
  }
  size_t count = 1;
  for (size_t bytes = leaf.entry_bytes(); count < entries.size(); ++count) {
    const OrderNode::Entry& last = entries[count - 1];
    const std::string_view key = entries[count].key;
    bytes += last.key.size() + last.value.size() + 1;
    const bool fits = leaf.size() + count < kMostEntries && bytes < kMostEntryBytes;
    const bool follows = compare_short(last.key, key) < 0 &&
                         (!insertion->limit || compare_short(key, *insertion->limit) < 0);
    if (!fits || !follows) break;
  }
  insertion->added = count;
  if (count == 1) return grow(at, {i, i, entries.first(1)}, insertion);
  change(at, {i, i, entries.first(count)});
}

// Writes a node that gets one more entry, as two if it is full.
void OrderIndex::grow(const Stored& at, const OrderNode::Edit& edit, Insertion* insertion) {
  const size_t size = at.node.size() + 1;
  if (size <= kMostEntries && (size < kLeastToSplit || at.node.entry_bytes() < kMostEntryBytes)) {
    return change(at, edit);
  }
  std::string bytes;
  ByteWriter writer = append_room(&bytes, at.node.bytes_after(edit));
  at.node.write_edited(edit, &writer);
  const OrderNode full(bytes);
  // A queue grows at its end, and leaves full nodes behind.
  size_t middle = size / 2;
  if (insertion->is_first) middle = 1;
  if (insertion->is_last) middle = size - 1;
  const OrderNode::Child left{at.number == 0 ? allocate() : at.number, full.count_before(middle)};
  const OrderNode::Child right{allocate(), full.count_before(size) - left.count};
  write(left.number, full, {middle, size});
  write(right.number, full, {0, middle});
  insertion->sibling = right;
  insertion->sibling_key =
      full.level() == 0 ? separator(full.key(middle - 1), full.key(middle)) : full.key(middle);
  if (at.number != 0) return;
  const std::string first = OrderNode::child_value(left);
  const std::string second = OrderNode::child_value(right);
  const std::array<OrderNode::Entry, 2> halves{{{{}, first}, {insertion->sibling_key, second}}};
  write(0, OrderNode(static_cast<uint8_t>(full.level() + 1)), {0, 0, halves});
}

size_t OrderIndex::remove(std::span<const OrderNode::Entry> entries) {
  size_t removed = 0;
  while (!entries.empty() && summary_.nodes != 0 && rows_.ok()) {
    std::vector<uint32_t> emptied;
    const size_t count = erase(read(0), entries, &emptied);
    if (!emptied.empty()) release_emptied(std::move(emptied));
    removed += count;
    entries = entries.subspan(std::max<size_t>(count, 1));
  }
  return removed;
}

// `emptied` runs from the leaf upwards.
void OrderIndex::release_emptied(std::vector<uint32_t> emptied) {
  if (emptied.back() == 0) return clear();
  for (Stored root = read(0); root.node.level() != 0 && root.node.size() == 1;) {
    root = read_child(root, 0);
    if (!root.record) return;
    rows_.set_record(key_of(0), root.record->value());
    emptied.push_back(root.number);
  }
  std::ranges::sort(emptied, std::greater());
  for (const uint32_t number : emptied) release(number);
}

// Removes the first entry, and those that follow it both here and in its leaf. Returns how many.
size_t OrderIndex::erase(const Stored& at, std::span<const OrderNode::Entry> entries,
                         std::vector<uint32_t>* emptied) {
  const OrderNode& node = at.node;
  const size_t i = search(node, entries.front().key);
  const bool is_leaf = node.level() == 0;
  size_t count = is_leaf ? 0 : erase(read_child(at, i), entries, emptied);
  while (is_leaf && count < entries.size() && i + count < node.size() &&
         node.key(i + count) == entries[count].key) {
    ++count;
  }
  if (count == 0) return 0;
  const size_t gone = is_leaf ? count : 1;
  if (!is_leaf && node.child(i).count > count) {
    write_child(at, i, {node.child(i).number, node.child(i).count - count});
  } else if (node.size() > gone) {
    change(at, {i, i + gone});
  } else {
    emptied->push_back(at.number);
  }
  return count;
}

// The last node takes the number. Any key below it leads to its parent.
void OrderIndex::release(uint32_t number) {
  if (!rows_.ok()) return;
  const auto last = static_cast<uint32_t>(--summary_.nodes);
  if (number == last) return;
  const Stored moved = read(last);
  Stored leaf = moved;
  while (leaf.node.level() != 0) leaf = read_child(leaf, 0);
  for (Stored at = read(0); leaf.record && at.node.level() != 0;) {
    const size_t i = at.node.search(leaf.node.key(0));
    if (at.node.child(i).number == last) {
      rows_.set_record(key_of(number), moved.record->value());
      return write_child(at, i, {number, at.node.child(i).count});
    }
    at = read_child(at, i);
  }
  fail();
}

void OrderIndex::trim(uint64_t most) {
  while (summary_.stored_nodes > std::max(most, summary_.nodes))
    rows_.set_record(key_of(--summary_.stored_nodes), {});
}

}  // namespace syntropy
