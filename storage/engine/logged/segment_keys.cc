#include "storage/engine/logged/segment_keys.h"

#include <xxhash.h>

#include <span>
#include <utility>

#include "storage/base/prefetch.h"
#include "storage/engine/logged/dirty_value.h"
#include "storage/engine/wal/patch_chain.h"

namespace syntropy {
namespace {

// Keys and their rows lie far apart. The processor fetches them so many steps ahead.
constexpr size_t kReplayAhead = 8;

bool names_new_key(ChangeKind kind) {
  return kind == ChangeKind::kPutNew || kind == ChangeKind::kEraseNew ||
         kind == ChangeKind::kChainNew;
}

void replace_value(RowRef* row, std::string_view value) {
  const RowBlock& block = *row->get();
  if (block.value_bytes() == value.size()) {
    value.copy(block.draft(), value.size());
  } else {
    *row = RowBlock::make(block.hash(), block.key(), value);
  }
}

// False if the splices don't fit the value.
bool splice_value(RowRef* row, Splices splices) {
  const RowBlock& block = *row->get();
  if (!fits_value(splices, block.value_bytes())) return false;
  const size_t bytes = spliced_bytes(block.value_bytes(), splices);
  if (bytes > UINT32_MAX) return false;
  if (bytes == block.value_bytes() && cheapest_slide(bytes, splices) == 0) {
    splice_in_place(block.draft(), bytes, splices);
  } else if (const RowRef partial = block.make_partial(splices); block.fits(*partial.get())) {
    block.take_value_of(*partial.get());
  } else {
    *row = partial->make_whole();
  }
  return true;
}

// `below`: what earlier segments have left of the key.
DirtyVersion chain_over(RowRef chain, const DirtyVersion& below) {
  if (below.sequence == 0) return {.row = std::move(chain), .is_chain = 1};
  DirtyValue value{.chains = {std::move(chain)}};
  value.add_below(below);
  return value.joined();
}

}  // namespace

bool SegmentKeys::apply(std::string_view changes) {
  changes_.clear();
  splices_.clear();
  for (ByteReader reader(changes); !reader.at_end();) {
    if (!decode(&reader)) return false;
  }
  for (size_t i = 0; i < changes_.size(); ++i) {
    prefetch_line(named_by(i + 2 * kReplayAhead));
    if (const Key* const key = named_by(i + kReplayAhead)) {
      const char* const block = reinterpret_cast<const char*>(key->row.get());
      for (const size_t offset : {0U, 64U, 128U}) prefetch_line(block + offset);
    }
    if (!apply(changes_[i])) return false;
  }
  return true;
}

bool SegmentKeys::decode(ByteReader* reader) {
  uint64_t head = 0;
  if (!reader->read_varint64(&head)) return false;
  Change& change = changes_.emplace_back();
  change.kind = static_cast<ChangeKind>(head & ((1U << kChangeKindBits) - 1));
  change.number = head >> kChangeKindBits;
  if (names_new_key(change.kind) && !reader->read_bytes(change.number, &change.key)) return false;
  switch (change.kind) {
    case ChangeKind::kPutNew:
    case ChangeKind::kChainNew:
    case ChangeKind::kPut: {
      uint32_t bytes = 0;
      return reader->read_varint32(&bytes) && reader->read_bytes(bytes, &change.value);
    }
    case ChangeKind::kEraseNew:
    case ChangeKind::kErase:
      return true;
    case ChangeKind::kPatch: {
      change.first_splice = splices_.size();
      const bool is_read = read_patch(reader, &splices_);
      change.end_splice = splices_.size();
      return is_read;
    }
  }
  return false;
}

// Null if there is no such change, or its key is not here yet.
const SegmentKeys::Key* SegmentKeys::named_by(size_t change) const {
  if (change >= changes_.size() || names_new_key(changes_[change].kind)) return nullptr;
  return changes_[change].number < keys_.size() ? &keys_[changes_[change].number] : nullptr;
}

bool SegmentKeys::apply(const Change& change) {
  if (names_new_key(change.kind)) {
    const uint64_t hash = XXH3_64bits(change.key.data(), change.key.size());
    keys_.push_back({RowBlock::make(hash, change.key, change.value),
                     change.kind == ChangeKind::kEraseNew, change.kind == ChangeKind::kChainNew});
    return true;
  }
  if (change.number >= keys_.size()) return false;
  Key& key = keys_[change.number];
  if (change.kind == ChangeKind::kPatch) {
    const Splices splices = Splices(splices_).first(change.end_splice).subspan(change.first_splice);
    return !key.is_erased && splice_value(&key.row, splices);
  }
  key.is_erased = change.kind == ChangeKind::kErase;
  key.is_chain = false;
  replace_value(&key.row, change.value);
  return true;
}

bool SegmentKeys::move_to(DirtyTable& table, uint64_t sequence) {
  for (size_t i = 0; i < keys_.size(); ++i) {
    const std::span<const Key> ahead = std::span(keys_).subspan(i);
    if (ahead.size() > 3 * kReplayAhead) {
      prefetch_line(ahead[3 * kReplayAhead].row.get());
      table.prefetch_slot(ahead[2 * kReplayAhead].row->hash());
      table.prefetch_entry(ahead[kReplayAhead].row->hash());
    }
    Key key = std::move(keys_[i]);
    if (key.is_chain && !is_well_formed_chain(key.row->value())) return false;
    DirtyEntry& entry = table.find_or_add(key.row->hash(), key.row->key());
    DirtyVersion version = key.is_chain
                               ? chain_over(std::move(key.row), entry.newest)
                               : DirtyVersion{key.is_erased ? RowRef() : std::move(key.row)};
    version.sequence = sequence;
    table.set(entry, std::move(version), {});
  }
  keys_.clear();
  return true;
}

}  // namespace syntropy
