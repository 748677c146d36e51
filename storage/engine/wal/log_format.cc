#include "storage/engine/wal/log_format.h"

#include <lz4.h>
#include <xxhash.h>

#include <algorithm>
#include <cassert>

#include "storage/engine/commit_log.h"
#include "storage/row/local_keys.h"

namespace syntropy {
namespace {

// Where the parts of a header begin.
constexpr size_t kSealCheckAt = 1;
constexpr size_t kDurableAt = kSealCheckAt + sizeof(uint32_t);
constexpr size_t kBodyCheckAt = kDurableAt + sizeof(uint64_t);
constexpr size_t kBodyAt = kBodyCheckAt + sizeof(uint64_t);
// No offset comes near the end of its type, so sums of offsets and sizes don't overflow.
constexpr uint64_t kMaxLogOffset = uint64_t{1} << 62;
constexpr uint64_t kBlankSectorBit = uint64_t{1} << 63;  // beside `durable`
constexpr size_t kMaxChangeOverhead = 2 * kMaxVarint64Bytes;
constexpr size_t kMinCommitRoom = size_t{4} << 10;
constexpr size_t kMaxKeptCommitRoom = size_t{1} << 20;
// In the place of the first change's kind.
constexpr uint64_t kCompressedBody = 5;
// Fewer bytes have too few repeats.
constexpr size_t kMinCompressedChangesBytes = 512;

uint32_t seal_check(const char* header, LogPlace place) {
  return static_cast<uint32_t>(XXH3_64bits_withSeed(
      header + kDurableAt, CommitHeader::kBytes - kDurableAt, place.file << 40 ^ place.position));
}

bool read_attachment(ByteReader* reader, uint8_t* tag, std::string_view* data) {
  uint64_t bytes = 0;
  return reader->read_u8(tag) && reader->read_varint64(&bytes) && reader->read_bytes(bytes, data);
}

bool are_attachments(std::string_view bytes) {
  uint8_t tag = 0;
  std::string_view data;
  for (ByteReader reader(bytes); !reader.at_end();) {
    if (!read_attachment(&reader, &tag, &data)) return false;
  }
  return true;
}

}  // namespace

bool has_blank_sector(std::string_view bytes, uint64_t position) {
  for (size_t at = 0; at < bytes.size();) {
    const std::string_view part = bytes.substr(at, kSectorBytes - (position + at) % kSectorBytes);
    if (part.find_first_not_of('\0') == part.npos) return true;
    at += part.size();
  }
  return false;
}

std::optional<CommitHeader> peek_commit_header(std::string_view bytes) {
  if (bytes.size() < CommitHeader::kBytes || bytes[0] != CommitHeader::kFirstByte) {
    return std::nullopt;
  }
  CommitHeader header;
  const auto durable_and_flag = load_le<uint64_t>(bytes.data() + kDurableAt);
  header.durable = durable_and_flag & ~kBlankSectorBit;
  header.has_blank_sector = (durable_and_flag & kBlankSectorBit) != 0;
  uint8_t kind = 0;
  ByteReader fields(bytes.substr(kBodyAt));
  fields.read_u8(&kind);
  fields.read_fixed64_le(&header.change_bytes);
  fields.read_fixed32_le(&header.attached_bytes);
  fields.read_fixed64_le(&header.offset);
  fields.read_fixed64_le(&header.committed);
  fields.read_fixed64_le(&header.time_ms);
  if (kind > std::to_underlying(CommitKind::kRestart)) return std::nullopt;
  header.kind = static_cast<CommitKind>(kind);
  if (header.change_bytes > kMaxCommitBytes || header.offset > kMaxLogOffset) return std::nullopt;
  if (header.committed > header.offset) return std::nullopt;
  return header;
}

std::optional<CommitHeader> read_sealed_header(std::string_view bytes, LogPlace place) {
  const std::optional<CommitHeader> header = peek_commit_header(bytes);
  if (!header || header->durable > header->offset) return std::nullopt;
  if (load_le<uint32_t>(bytes.data() + kSealCheckAt) != seal_check(bytes.data(), place)) {
    return std::nullopt;
  }
  return header;
}

std::optional<LogCommit> read_commit(std::string_view bytes) {
  const std::optional<CommitHeader> header = peek_commit_header(bytes);
  if (!header || header->bytes() > bytes.size()) return std::nullopt;
  if (XXH3_64bits(bytes.data() + kBodyAt, header->bytes() - kBodyAt) !=
      load_le<uint64_t>(bytes.data() + kBodyCheckAt)) {
    return std::nullopt;
  }
  LogCommit commit{.header = *header,
                   .changes = bytes.substr(CommitHeader::kBytes, header->change_bytes),
                   .attachments = bytes.substr(CommitHeader::kBytes + header->change_bytes,
                                               header->attached_bytes)};
  if (!are_attachments(commit.attachments)) return std::nullopt;
  if (!header->begins_segment()) return commit;
  if (header->kind == CommitKind::kFirst && !commit.changes.empty()) return std::nullopt;
  const auto id = find_attachment(commit.attachments, AttachmentTag::kLineage);
  commit.lineage = LineageId::from_bytes(id.value_or("")).value_or(LineageId());
  if (!commit.lineage) return std::nullopt;
  return commit;
}

void seal_commit(std::span<char> commit, uint64_t durable, LogPlace place) {
  assert(commit.size() >= CommitHeader::kBytes && durable <= kMaxLogOffset);
  const auto write_seal = [&](uint64_t durable_and_flag) {
    commit[0] = CommitHeader::kFirstByte;
    store_le<uint64_t>(&commit[kDurableAt], durable_and_flag);
    store_le<uint32_t>(&commit[kSealCheckAt], seal_check(commit.data(), place));
  };
  write_seal(durable);
  if (has_blank_sector(std::string_view(commit), place.position))
    write_seal(durable | kBlankSectorBit);
}

void add_attachment(AttachmentTag tag, std::string_view data, std::string* attachments) {
  attachments->push_back(static_cast<char>(tag));
  put_varint64(attachments, data.size());
  attachments->append(data);
}

std::optional<std::string_view> find_attachment(std::string_view attachments, AttachmentTag tag) {
  uint8_t found = 0;
  std::string_view data;
  for (ByteReader reader(attachments); read_attachment(&reader, &found, &data);) {
    if (found == std::to_underlying(tag)) return data;
  }
  return std::nullopt;
}

std::optional<std::string_view> uncompressed_changes(std::string_view stored, std::string* room) {
  ByteReader reader(stored);
  uint64_t head = 0;
  if (!reader.read_varint64(&head) || head % (1U << kChangeKindBits) != kCompressedBody)
    return stored;
  const uint64_t bytes = head >> kChangeKindBits;
  const std::string_view block = reader.rest();
  if (bytes > kMaxCompressedChangesBytes || block.size() > bytes) return std::nullopt;
  if (room->size() < bytes) room->resize(bytes);
  const int written = LZ4_decompress_safe(block.data(), room->data(),
                                          static_cast<int>(block.size()), static_cast<int>(bytes));
  if (written != static_cast<int>(bytes)) return std::nullopt;
  return std::string_view(*room).substr(0, bytes);
}

void CommitBuilder::make_room(size_t bytes, size_t kept_bytes) {
  if (bytes > room_bytes_) {
    // Pages that are never written cost nothing, so the room is not cleared.
    room_bytes_ = std::max(kMinCommitRoom, bytes + bytes / 4);
    auto room = std::make_unique_for_overwrite<char[]>(room_bytes_);
    std::copy_n(room_.get(), kept_bytes, room.get());
    room_ = std::move(room);
  }
  out_ = ByteWriter(room_.get() + std::max(kept_bytes, CommitHeader::kBytes));
}

void CommitBuilder::begin(size_t changes, size_t bytes) {
  make_room(CommitHeader::kBytes + changes * kMaxChangeOverhead + bytes, 0);
}

void CommitBuilder::write_change(uint8_t kind, uint64_t operand) {
  out_.write_varint(operand << kChangeKindBits | kind);
}

void CommitBuilder::write_new(uint8_t kind, std::string_view key, std::string_view value) {
  write_change(kind, key.size());
  out_.write_bytes(key);
  out_.write_varint(value.size());
  out_.write_bytes(value);
}

void CommitBuilder::put_new(std::string_view key, std::string_view value, bool was_absent) {
  write_new(was_absent ? kPutAbsentKind : std::to_underlying(ChangeKind::kPutNew), key, value);
}

void CommitBuilder::chain_new(std::string_view key, std::string_view chain) {
  write_new(std::to_underlying(ChangeKind::kChainNew), key, chain);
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
  const size_t bytes = change_bytes();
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

std::string_view CommitBuilder::finish(CommitHeader header, std::string_view attachments,
                                       LogPlace place) {
  assert(CommitHeader::kBytes + change_bytes() <= room_bytes_ && attachments.size() <= UINT32_MAX);
  assert(header.durable <= header.offset && header.committed <= header.offset);
  header.change_bytes = change_bytes();
  header.attached_bytes = static_cast<uint32_t>(attachments.size());
  make_room(header.bytes(), CommitHeader::kBytes + header.change_bytes);
  out_.write_bytes(attachments);
  char* const commit = room_.get();
  ByteWriter fields(commit + kBodyAt);
  fields.write_le<uint8_t>(std::to_underlying(header.kind));
  fields.write_le<uint64_t>(header.change_bytes);
  fields.write_le<uint32_t>(header.attached_bytes);
  fields.write_le<uint64_t>(header.offset);
  fields.write_le<uint64_t>(header.committed);
  fields.write_le<uint64_t>(header.time_ms);
  assert(fields.end() == commit + CommitHeader::kBytes);
  store_le<uint64_t>(commit + kBodyCheckAt,
                     XXH3_64bits(commit + kBodyAt, header.bytes() - kBodyAt));
  seal_commit({commit, header.bytes()}, header.durable, place);
  return {commit, header.bytes()};
}

void CommitBuilder::shrink() {
  if (room_bytes_ <= kMaxKeptCommitRoom) return;
  room_.reset();
  room_bytes_ = 0;
}

std::string checkpoint_record_key() { return meta_key("checkpoint"); }

std::string encode_checkpoint(const LogCheckpoint& checkpoint) {
  std::string bytes;
  put_fixed64_le(&bytes, checkpoint.first_file);
  put_fixed64_le(&bytes, checkpoint.last_file);
  put_fixed64_le(&bytes, checkpoint.offset);
  put_fixed64_le(&bytes, checkpoint.begun_offset);
  put_fixed64_le(&bytes, checkpoint.uncommitted_bytes);
  bytes.push_back(checkpoint.is_installing ? 1 : 0);
  encode_history(checkpoint.history, &bytes);
  return bytes;
}

std::optional<LogCheckpoint> decode_checkpoint(std::string_view bytes) {
  LogCheckpoint checkpoint;
  uint8_t is_installing = 0;
  ByteReader reader(bytes);
  reader.read_fixed64_le(&checkpoint.first_file);
  reader.read_fixed64_le(&checkpoint.last_file);
  reader.read_fixed64_le(&checkpoint.offset);
  reader.read_fixed64_le(&checkpoint.begun_offset);
  reader.read_fixed64_le(&checkpoint.uncommitted_bytes);
  if (!reader.read_u8(&is_installing) || is_installing > 1) return std::nullopt;
  checkpoint.is_installing = is_installing != 0;
  Result<History> history = decode_history(reader.rest());
  const bool is_ordered = checkpoint.first_file != 0 &&
                          checkpoint.first_file - 1 <= checkpoint.last_file &&
                          checkpoint.offset <= checkpoint.begun_offset &&
                          checkpoint.uncommitted_bytes <= checkpoint.offset;
  if (!history.ok() || !is_ordered) return std::nullopt;
  checkpoint.history = *std::move(history);
  return checkpoint;
}

std::string encode_synced_mark(const SyncedMark& mark) {
  std::string bytes;
  put_fixed64_le(&bytes, mark.synced);
  put_fixed64_le(&bytes, mark.committed);
  put_fixed64_le(&bytes, XXH3_64bits(bytes.data(), bytes.size()));
  return bytes;
}

SyncedMark decode_synced_mark(std::string_view bytes) {
  SyncedMark mark;
  ByteReader reader(bytes);
  reader.read_fixed64_le(&mark.synced);
  reader.read_fixed64_le(&mark.committed);
  return bytes == encode_synced_mark(mark) ? mark : SyncedMark();
}

bool is_engine_record(std::string_view key) {
  if (!key.starts_with(kMetaPrefix)) return false;
  key.remove_prefix(1);
  return key == "checkpoint" || key == "damaged-logs" || key == "format" || key == "recoveries" ||
         key == "own-anchor";
}

std::string damaged_logs_record_key() { return meta_key("damaged-logs"); }

}  // namespace syntropy
