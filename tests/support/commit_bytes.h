// The bytes of changes and commits, made by hand from the grammar in storage/engine/wal/log_format.h. So a
// test can forge what no engine would write, with checksums that hold.
//
// Thread safety: pure functions.
#pragma once

#include <xxhash.h>

#include <cstdint>
#include <string>
#include <string_view>

#include "storage/base/coding.h"
#include "storage/engine/wal/log_format.h"

namespace syntropy::testing {

inline std::string change_head(ChangeKind kind, uint64_t operand) {
  std::string bytes;
  put_varint64(&bytes, 8 * operand + static_cast<uint8_t>(kind));
  return bytes;
}

inline std::string with_size(std::string_view data) {
  std::string bytes;
  put_varint64(&bytes, data.size());
  return bytes.append(data);
}

inline std::string put_new_change(std::string_view key, std::string_view value) {
  return change_head(ChangeKind::kPutNew, key.size()).append(key) + with_size(value);
}

inline std::string erase_new_change(std::string_view key) {
  return change_head(ChangeKind::kEraseNew, key.size()).append(key);
}

inline std::string chain_new_change(std::string_view key, std::string_view chain) {
  return change_head(ChangeKind::kChainNew, key.size()).append(key) + with_size(chain);
}

inline std::string put_change(uint32_t number, std::string_view value) {
  return change_head(ChangeKind::kPut, number) + with_size(value);
}

inline std::string erase_change(uint32_t number) { return change_head(ChangeKind::kErase, number); }

/// A patch (value_patch.h) that writes `added` over as many bytes, from the byte `at` on.
inline std::string overwriting_patch(uint64_t at, std::string_view added) {
  std::string bytes;
  put_varint64(&bytes, at);
  put_varint64(&bytes, 4 * added.size() + 1);
  return bytes.append(added);
}

inline std::string patch_change(uint32_t number, uint64_t at, std::string_view added) {
  return change_head(ChangeKind::kPatch, number) + overwriting_patch(at, added);
}

/// A lineage whose bytes are all `byte`.
inline LineageId lineage_of(char byte) {
  return *LineageId::from_bytes(std::string(LineageId::kBytes, byte));
}

inline std::string lineage_attachment(const LineageId& lineage) {
  return static_cast<char>(AttachmentTag::kLineage) + with_size(lineage.bytes());
}

/// The sizes in `header` are ignored.
inline std::string commit_bytes(const CommitHeader& header, std::string_view changes,
                                std::string_view attachments = {}, LogPlace place = {}) {
  std::string body(1, static_cast<char>(header.kind));
  put_fixed64_le(&body, changes.size());
  put_fixed32_le(&body, static_cast<uint32_t>(attachments.size()));
  put_fixed64_le(&body, header.offset);
  put_fixed64_le(&body, header.committed);
  put_fixed64_le(&body, header.time_ms);
  const size_t header_bytes_of_body = body.size();
  body.append(changes).append(attachments);

  std::string sealed;
  put_fixed64_le(&sealed, header.durable);
  put_fixed64_le(&sealed, XXH3_64bits(body.data(), body.size()));
  const size_t checked_bytes = sealed.size() + header_bytes_of_body;
  sealed += body;

  std::string commit(1, CommitHeader::kFirstByte);
  put_fixed32_le(&commit, static_cast<uint32_t>(XXH3_64bits_withSeed(
                              sealed.data(), checked_bytes, place.file << 40 ^ place.position)));
  return commit + sealed;
}

/// The commit with which a segment begins.
inline std::string first_commit_bytes(const LineageId& lineage, uint64_t offset,
                                      LogPlace place = {}) {
  return commit_bytes({.kind = CommitKind::kFirst, .offset = offset}, {},
                      lineage_attachment(lineage), place);
}

/// A commit of the format in storage/engine/logged/migrate/old_log.h.
struct OldCommit {
  static constexpr size_t kHeaderBytes = 38;

  std::string bytes_at(LogPlace place) const {
    std::string fields;
    for (const uint64_t field : {uint64_t{changes.size()}, sequence, durable,
                                 uint64_t{XXH3_64bits(changes.data(), changes.size())}}) {
      put_fixed64_le(&fields, field);
    }
    const uint64_t kind = is_restart ? 1 : 0;
    const uint64_t seed = place.file << 40 ^ place.position << 1 ^ kind;
    std::string commit = {'L', static_cast<char>(kind)};
    put_fixed32_le(&commit,
                   static_cast<uint32_t>(XXH3_64bits_withSeed(fields.data(), fields.size(), seed)));
    return commit.append(fields).append(changes);
  }

  std::string_view changes;
  uint64_t sequence = 1;
  uint64_t durable = 0;
  bool is_restart = false;
};

}  // namespace syntropy::testing
