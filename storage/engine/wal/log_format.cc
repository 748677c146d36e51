#include "storage/engine/wal/log_format.h"

#include <lz4.h>
#include <xxhash.h>

#include <algorithm>
#include <cassert>

#include "storage/row/local_keys.h"

namespace syntropy {
namespace {

constexpr size_t kHeaderCheckOffset = 2;
constexpr size_t kHeaderFieldsOffset = kHeaderCheckOffset + sizeof(uint32_t);
constexpr size_t kMaxChangeOverhead = 2 * kMaxVarint64Bytes;
constexpr size_t kMinCommitRoom = size_t{4} << 10;
constexpr size_t kMaxKeptCommitRoom = size_t{1} << 20;
// In the place of the first change's kind.
constexpr uint64_t kCompressedBody = 5;
// Fewer bytes have too few repeats.
constexpr size_t kMinCompressedChangesBytes = 512;

uint32_t header_check(const char* header, LogPlace place) {
  const uint64_t seed = place.segment << 40 ^ place.offset << 1 ^ static_cast<uint8_t>(header[1]);
  return static_cast<uint32_t>(XXH3_64bits_withSeed(
      header + kHeaderFieldsOffset, CommitHeader::kBytes - kHeaderFieldsOffset, seed));
}

}  // namespace

std::optional<CommitHeader> read_commit_header(std::string_view bytes, LogPlace place) {
  if (bytes.size() < CommitHeader::kBytes || bytes[0] != CommitHeader::kFirstByte) {
    return std::nullopt;
  }
  CommitHeader header;
  header.kind = static_cast<CommitKind>(bytes[1]);
  if (header.kind != CommitKind::kNext && header.kind != CommitKind::kRestart) return std::nullopt;
  if (load_le<uint32_t>(bytes.data() + kHeaderCheckOffset) != header_check(bytes.data(), place)) {
    return std::nullopt;
  }
  ByteReader fields(bytes.substr(kHeaderFieldsOffset));
  fields.read_fixed64_le(&header.body_bytes);
  fields.read_fixed64_le(&header.sequence);
  fields.read_fixed64_le(&header.durable);
  fields.read_fixed64_le(&header.body_check);
  if (header.durable >= header.sequence) return std::nullopt;
  return header;
}

std::optional<std::string_view> read_commit_body(std::string_view bytes,
                                                 const CommitHeader& header) {
  bytes.remove_prefix(CommitHeader::kBytes);
  if (header.body_bytes > bytes.size()) return std::nullopt;
  if (XXH3_64bits(bytes.data(), header.body_bytes) != header.body_check) return std::nullopt;
  return bytes.substr(0, header.body_bytes);
}

std::optional<std::string_view> changes_of_body(std::string_view body, std::string* room) {
  ByteReader reader(body);
  uint64_t head = 0;
  if (!reader.read_varint64(&head) || head % (1U << kChangeKindBits) != kCompressedBody)
    return body;
  const uint64_t bytes = head >> kChangeKindBits;
  const std::string_view block = reader.rest();
  if (bytes > kMaxCompressedChangesBytes || block.size() > bytes) return std::nullopt;
  if (room->size() < bytes) room->resize(bytes);
  const int written = LZ4_decompress_safe(block.data(), room->data(),
                                          static_cast<int>(block.size()), static_cast<int>(bytes));
  if (written != static_cast<int>(bytes)) return std::nullopt;
  return std::string_view(*room).substr(0, bytes);
}

void CommitBuilder::begin(size_t changes, size_t bytes) {
  const size_t needed = CommitHeader::kBytes + changes * kMaxChangeOverhead + bytes;
  if (needed > room_bytes_) {
    // Pages that are never written cost nothing, so the room is not cleared.
    room_bytes_ = std::max(kMinCommitRoom, needed + needed / 4);
    room_ = std::make_unique_for_overwrite<char[]>(room_bytes_);
  }
  out_ = ByteWriter(room_.get() + CommitHeader::kBytes);
}

void CommitBuilder::write_change(ChangeKind kind, uint64_t operand) {
  out_.write_varint(operand << kChangeKindBits | static_cast<uint8_t>(kind));
}

void CommitBuilder::write_new(ChangeKind kind, std::string_view key, std::string_view value) {
  write_change(kind, key.size());
  out_.write_bytes(key);
  out_.write_varint(value.size());
  out_.write_bytes(value);
}

void CommitBuilder::put_new(std::string_view key, std::string_view value) {
  write_new(ChangeKind::kPutNew, key, value);
}

void CommitBuilder::chain_new(std::string_view key, std::string_view chain) {
  write_new(ChangeKind::kChainNew, key, chain);
}

void CommitBuilder::erase_new(std::string_view key) {
  write_change(ChangeKind::kEraseNew, key.size());
  out_.write_bytes(key);
}

void CommitBuilder::put(uint32_t number, std::string_view value) {
  write_change(ChangeKind::kPut, number);
  out_.write_varint(value.size());
  out_.write_bytes(value);
}

void CommitBuilder::erase(uint32_t number) { write_change(ChangeKind::kErase, number); }

bool CommitBuilder::replace(uint32_t number, std::string_view before, std::string_view after,
                            PatchSearch search) {
  const ByteWriter begun = out_;
  write_change(ChangeKind::kPatch, number);
  if (const std::optional<WrittenPatch> patch = write_patch(before, after, search, out_.end())) {
    out_ = ByteWriter(out_.end() + patch->bytes);
    return patch->moves_bytes;
  }
  out_ = begun;
  put(number, after);
  return false;
}

bool CommitBuilder::splice(uint32_t number, std::string_view before, Splices splices) {
  write_change(ChangeKind::kPatch, number);
  const WrittenPatch patch = write_patch(before, splices, out_.end());
  out_ = ByteWriter(out_.end() + patch.bytes);
  return patch.moves_bytes;
}

void CommitBuilder::compress() {
  const size_t bytes = body_bytes();
  if (bytes < kMinCompressedChangesBytes || bytes > kMaxCompressedChangesBytes) return;
  const size_t limit = bytes - bytes / 8;
  if (compressed_.size() < limit) compressed_.resize(limit);
  char* const body = room_.get() + CommitHeader::kBytes;
  const int written = LZ4_compress_default(body, compressed_.data(), static_cast<int>(bytes),
                                           static_cast<int>(limit));
  if (written <= 0) return;
  out_ = ByteWriter(body);
  out_.write_varint(bytes << kChangeKindBits | kCompressedBody);
  out_.write_bytes({compressed_.data(), static_cast<size_t>(written)});
}

std::string_view CommitBuilder::finish(CommitHeader header, LogPlace place) {
  char* const commit = room_.get();
  const auto bytes = static_cast<size_t>(out_.end() - commit);
  assert(bytes <= room_bytes_ && header.durable < header.sequence);
  commit[0] = CommitHeader::kFirstByte;
  commit[1] = static_cast<char>(header.kind);
  ByteWriter fields(commit + kHeaderFieldsOffset);
  fields.write_le<uint64_t>(bytes - CommitHeader::kBytes);
  fields.write_le<uint64_t>(header.sequence);
  fields.write_le<uint64_t>(header.durable);
  fields.write_le<uint64_t>(
      XXH3_64bits(commit + CommitHeader::kBytes, bytes - CommitHeader::kBytes));
  store_le<uint32_t>(commit + kHeaderCheckOffset, header_check(commit, place));
  return {commit, bytes};
}

void CommitBuilder::shrink() {
  if (room_bytes_ <= kMaxKeptCommitRoom) return;
  room_.reset();
  room_bytes_ = 0;
}

std::string checkpoint_record_key() { return meta_key("checkpoint"); }

std::string encode_checkpoint(const LogCheckpoint& checkpoint) {
  std::string bytes;
  put_fixed64_le(&bytes, checkpoint.first_segment);
  put_fixed64_le(&bytes, checkpoint.last_segment);
  put_fixed64_le(&bytes, checkpoint.sequence);
  put_fixed64_le(&bytes, checkpoint.begun_sequence);
  return bytes;
}

std::optional<LogCheckpoint> decode_checkpoint(std::string_view bytes) {
  LogCheckpoint checkpoint;
  ByteReader reader(bytes);
  reader.read_fixed64_le(&checkpoint.first_segment);
  reader.read_fixed64_le(&checkpoint.last_segment);
  reader.read_fixed64_le(&checkpoint.sequence);
  reader.read_fixed64_le(&checkpoint.begun_sequence);
  const bool is_ordered = checkpoint.first_segment != 0 &&
                          checkpoint.first_segment <= checkpoint.last_segment &&
                          checkpoint.sequence <= checkpoint.begun_sequence;
  if (!reader.at_end() || !is_ordered) return std::nullopt;
  return checkpoint;
}

std::string encode_synced_mark(uint64_t sequence) {
  std::string bytes;
  put_fixed64_le(&bytes, sequence);
  put_fixed64_le(&bytes, XXH3_64bits(bytes.data(), bytes.size()));
  return bytes;
}

uint64_t decode_synced_mark(std::string_view bytes) {
  uint64_t sequence = 0;
  ByteReader(bytes).read_fixed64_le(&sequence);
  return bytes == encode_synced_mark(sequence) ? sequence : 0;
}

std::string damaged_logs_record_key() { return meta_key("damaged-logs"); }

}  // namespace syntropy
