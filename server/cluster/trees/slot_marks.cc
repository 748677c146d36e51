#include "server/cluster/trees/slot_marks.h"

#include <xxhash.h>

#include "storage/base/coding.h"
#include "storage/row/local_keys.h"

namespace syntropy {
namespace {

RowMark mark_of_digest(std::string_view key, const RowDigest& digest) {
  if (!is_row_key(key)) return make_mark(key, 0, digest.low);
  return mark_row(slot_of_record(key), load_be<uint32_t>(key.data() + 4), digest);
}

Status read_index_sums(const FrozenRows& rows, const SlotRange& range, SlotFacts* facts) {
  facts->index_sums.resize(facts->keys.size());
  for (const char prefix : kIndexPrefixes) {
    const std::string lower = part_records_of_slot(prefix, range.first);
    const auto at = rows.coverage.engine->iterate(
        lower, part_records_of_slot(prefix, range.last + 1U), rows.snapshot.get());
    for (at->seek(lower); at->valid(); at->next()) {
      if (const auto mark = mark_of_index_record(at->key(), at->value(), rows.coverage))
        facts->index_sums[size_t{mark->slot} - range.first] ^= mark->check;
    }
    if (!at->status().ok()) return at->status();
  }
  return {};
}

}  // namespace

bool has_mark(std::string_view key) {
  if (is_row_key(key)) return key.size() >= kRowPositionBytes;
  return is_index_record(key) && is_row_key(key.substr(1));
}

uint16_t slot_of_record(std::string_view key) {
  return load_be<uint16_t>(key.data() + (is_row_key(key) ? 0 : 1));
}

RowMark make_mark(std::string_view key, uint32_t content, uint64_t check) {
  const uint16_t slot = slot_of_record(key);
  // An index record takes the slot's second position, because an element is never 0.
  if (!is_row_key(key)) return {(row_position(slot, 0) + 1) << kContentBits, check};
  const uint64_t position = row_position(slot, load_be<uint32_t>(key.data() + 4));
  return {position << kContentBits | content_of({content, 0}), check};
}

RowMark mark_record(std::string_view key, std::string_view value) {
  return mark_of_digest(key, digest_row(XXH3_64bits(key.data(), key.size()), value));
}

RowMark mark_record(const RowBlock& record) {
  return mark_of_digest(record.key(), record.digest());
}

std::optional<IndexMark> mark_of_index_record(std::string_view key, std::string_view value,
                                              const RowCoverage& coverage) {
  if (is_row_key(key) || !has_mark(key) || !coverage.covers_index_record(value))
    return std::nullopt;
  return IndexMark{slot_of_record(key), mark_record(key, value).check};
}

Result<SlotFacts> read_slot_marks(
    const FrozenRows& rows, const SlotRange& range,
    const std::function<void(const RowMark& mark, std::string_view row_key)>& visit) {
  SlotFacts facts;
  facts.keys.resize(size_t{range.last} - range.first + 1);
  std::string lower;
  std::string upper;
  encode_row_position(range.first, 0, 0, &lower);
  encode_row_position(static_cast<uint16_t>(range.last + 1), 0, 0, &upper);
  const auto at = rows.coverage.engine->iterate(lower, upper, rows.snapshot.get());
  for (at->seek(lower); at->valid(); at->next()) {
    const Result<RowKeyView> key = decode_row_key(at->key());
    const Result<RowView> row = decode_row(at->value());
    if (!key.ok() || !row.ok()) {
      facts.ill_formed.emplace_back(at->key());
      continue;
    }
    if (!rows.coverage.covers(*key, *row, at->key())) continue;
    visit(mark_row(key->slot, key->hash, at->key(), at->value()), at->key());
    facts.databases |= area_bit(at->key());
    facts.keys[size_t{key->slot} - range.first] += rows.coverage.counts(*row, at->key());
    ++facts.rows;
  }
  if (!at->status().ok()) return at->status();
  if (Status read = read_index_sums(rows, range, &facts); !read.ok()) return read;
  return facts;
}

}  // namespace syntropy
