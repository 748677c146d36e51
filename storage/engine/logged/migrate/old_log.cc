#include "storage/engine/logged/migrate/old_log.h"

#include <xxhash.h>

#include "storage/base/coding.h"

namespace syntropy {
namespace {

constexpr char kOldFirstByte = 'L';
constexpr size_t kOldHeaderBytes = 38;
// Where the fields of a header begin.
constexpr size_t kOldHeaderCheckAt = 2;
constexpr size_t kOldBodyBytesAt = 6;
constexpr size_t kOldSequenceAt = 14;
constexpr size_t kOldDurableAt = 22;
constexpr size_t kOldBodyCheckAt = 30;

std::optional<LogGrammar::Header> read_old_header(std::string_view bytes, LogPlace place) {
  if (bytes.size() < kOldHeaderBytes || bytes[0] != kOldFirstByte) return std::nullopt;
  const auto kind = static_cast<uint8_t>(bytes[1]);
  const uint64_t check =
      XXH3_64bits_withSeed(bytes.data() + kOldBodyBytesAt, kOldHeaderBytes - kOldBodyBytesAt,
                           place.file << 40 ^ place.position << 1 ^ kind);
  if (kind > 1 ||
      load_le<uint32_t>(bytes.data() + kOldHeaderCheckAt) != static_cast<uint32_t>(check))
    return std::nullopt;
  const auto body_bytes = load_le<uint64_t>(bytes.data() + kOldBodyBytesAt);
  const auto sequence = load_le<uint64_t>(bytes.data() + kOldSequenceAt);
  const auto durable = load_le<uint64_t>(bytes.data() + kOldDurableAt);
  if (durable >= sequence || body_bytes > kMaxCommitBytes) return std::nullopt;
  const bool is_restart = kind == 1;
  return LogGrammar::Header{.begin = sequence - 1,
                            .end = sequence,
                            .continues = is_restart ? durable : sequence - 1,
                            .durable = durable,
                            .bytes = kOldHeaderBytes + body_bytes,
                            .may_begin_file = true,
                            .may_continue_file = !is_restart};
}

std::optional<LogCommit> read_old_commit(std::string_view bytes) {
  const auto body_bytes = load_le<uint64_t>(bytes.data() + kOldBodyBytesAt);
  const std::string_view body = bytes.substr(kOldHeaderBytes, body_bytes);
  const bool is_intact =
      body.size() == body_bytes &&
      XXH3_64bits(body.data(), body.size()) == load_le<uint64_t>(bytes.data() + kOldBodyCheckAt);
  if (!is_intact) return std::nullopt;
  return LogCommit{.header = {.kind = bytes[1] == 1 ? CommitKind::kRestart : CommitKind::kNext},
                   .changes = body};
}

uint64_t read_old_mark(std::string_view bytes) {
  const bool is_intact = bytes.size() == 2 * sizeof(uint64_t) &&
                         XXH3_64bits(bytes.data(), sizeof(uint64_t)) ==
                             load_le<uint64_t>(bytes.data() + sizeof(uint64_t));
  return is_intact ? load_le<uint64_t>(bytes.data()) : 0;
}

}  // namespace

constexpr LogGrammar kOldLogGrammar{.header_bytes = kOldHeaderBytes,
                                    .first_byte = kOldFirstByte,
                                    .read_header = read_old_header,
                                    .read_commit = read_old_commit,
                                    .read_mark = read_old_mark};

std::optional<LogCheckpoint> decode_old_checkpoint(std::string_view bytes) {
  LogCheckpoint checkpoint;
  ByteReader reader(bytes);
  reader.read_fixed64_le(&checkpoint.first_file);
  reader.read_fixed64_le(&checkpoint.last_file);
  reader.read_fixed64_le(&checkpoint.offset);
  reader.read_fixed64_le(&checkpoint.begun_offset);
  const bool is_ordered = checkpoint.first_file != 0 &&
                          checkpoint.first_file <= checkpoint.last_file &&
                          checkpoint.offset <= checkpoint.begun_offset;
  if (!reader.at_end() || !is_ordered) return std::nullopt;
  return checkpoint;
}

std::string encode_old_checkpoint(const LogCheckpoint& checkpoint) {
  std::string bytes;
  put_fixed64_le(&bytes, checkpoint.first_file);
  put_fixed64_le(&bytes, checkpoint.last_file);
  put_fixed64_le(&bytes, checkpoint.offset);
  put_fixed64_le(&bytes, checkpoint.begun_offset);
  return bytes;
}

}  // namespace syntropy
