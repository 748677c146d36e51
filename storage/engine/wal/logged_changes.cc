#include "storage/engine/wal/logged_changes.h"

#include <xxhash.h>

#include <optional>

namespace syntropy {

bool LoggedChanges::decode(std::string_view bytes) {
  changes_.clear();
  splices_.clear();
  splice_ends_.clear();
  const std::optional<std::string_view> plain = uncompressed_changes(bytes, &decompressed_);
  if (!plain) return false;
  for (ByteReader reader(*plain); !reader.at_end();) {
    if (!decode_one(&reader)) return false;
  }
  // The splices have moved while they were collected.
  auto end = splice_ends_.begin();
  size_t first = 0;
  for (auto change = changes_.begin(); end != splice_ends_.end(); ++change) {
    if (change->kind != ChangeKind::kPatch) continue;
    change->splices = Splices(splices_).first(*end).subspan(first);
    first = *end++;
  }
  return true;
}

bool LoggedChanges::decode_one(ByteReader* reader) {
  uint64_t head = 0;
  if (!reader->read_varint64(&head) || head >> kChangeKindBits > UINT32_MAX) return false;
  const auto kind = static_cast<uint8_t>(head & ((1U << kChangeKindBits) - 1));
  const auto operand = static_cast<uint32_t>(head >> kChangeKindBits);
  LoggedChange& change = changes_.emplace_back();
  change.was_absent = kind == kPutAbsentKind;
  change.kind = change.was_absent ? ChangeKind::kPutNew : static_cast<ChangeKind>(kind);
  if (!change.is_first()) {
    change.number = operand;
  } else {
    if (!reader->read_bytes(operand, &change.key)) return false;
    change.hash = XXH3_64bits(change.key.data(), change.key.size());
  }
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
      const bool is_read = read_patch(reader, &splices_);
      splice_ends_.push_back(splices_.size());
      return is_read;
    }
  }
  return false;
}

}  // namespace syntropy
