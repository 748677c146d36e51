#include "storage/row/spool_records.h"

#include <cassert>

#include "storage/base/coding.h"
#include "storage/base/last_stamp.h"

namespace syntropy {
namespace {

enum class SpooledChange : uint8_t { kRemove, kPut, kPutExpiring };

size_t spooled_text_bytes(std::string_view text) { return varint_size(text.size()) + text.size(); }

void write_spooled_text(ByteWriter* writer, std::string_view text) {
  writer->write_varint(text.size());
  writer->write_bytes(text);
}

void read_spooled_text(ByteReader* reader, std::string_view* text) {
  uint32_t bytes = 0;
  reader->read_varint32(&bytes);
  reader->read_bytes(bytes, text);
}

}  // namespace

std::string encode_spool_key(const SpoolKey& key) {
  std::string bytes(1, key.prefix);
  put_fixed64_be(&bytes, key.id);
  put_fixed32_be(&bytes, key.number);
  return bytes;
}

std::optional<SpoolKey> decode_spool_key(std::string_view key) {
  if (!is_spool_record(key) || key.size() != 1 + sizeof(SpoolId) + sizeof(uint32_t))
    return std::nullopt;
  return SpoolKey{key.front(), load_be<SpoolId>(&key[1]),
                  load_be<uint32_t>(&key[1 + sizeof(SpoolId)])};
}

PartOwner SpoolHeader::owner() const {
  const RowKeyView head = *decode_row_key(head_key);
  return {head.db, head.key, kind};
}

std::string encode_spool_header(const SpoolHeader& header) {
  std::string bytes;
  put_fixed64_le(&bytes, header.version.stamp);
  put_fixed64_le(&bytes, header.version.writer);
  put_fixed32_le(&bytes, header.chunks);
  bytes.push_back(static_cast<char>(header.kind));
  return bytes + header.head_key;
}

Result<SpoolHeader> decode_spool_header(std::string_view value) {
  SpoolHeader header;
  ByteReader reader(value);
  uint8_t kind = 0;
  reader.read_fixed64_le(&header.version.stamp);
  reader.read_fixed64_le(&header.version.writer);
  reader.read_fixed32_le(&header.chunks);
  reader.read_u8(&kind);
  header.kind = static_cast<RowKind>(kind);
  header.head_key = reader.rest();
  const Result<RowKeyView> head = decode_row_key(header.head_key);
  const bool is_sound = reader.ok() && head.ok() && head->subkey.empty() &&
                        is_collection(header.kind) && header.version.stamp <= kLastStamp &&
                        header.chunks != UINT32_MAX;
  if (!is_sound) return Status::corruption("the header of a spool is ill-formed");
  return header;
}

void append_spooled_change(std::string* chunk, const ElementChange& change) {
  const bool removes = change.what == ElementChange::What::kRemove;
  assert(removes || change.what == ElementChange::What::kPut);
  const bool expires = !removes && change.expires_at_ms != 0;
  const SpooledChange put = expires ? SpooledChange::kPutExpiring : SpooledChange::kPut;
  ByteWriter writer = append_room(chunk, 1 + spooled_text_bytes(change.name) +
                                             (removes ? 0 : spooled_text_bytes(change.value)) +
                                             (expires ? sizeof(uint64_t) : 0));
  writer.write_le<uint8_t>(static_cast<uint8_t>(removes ? SpooledChange::kRemove : put));
  write_spooled_text(&writer, change.name);
  if (!removes) write_spooled_text(&writer, change.value);
  if (expires) writer.write_le<uint64_t>(change.expires_at_ms);
}

Status decode_spool_chunk(std::string_view chunk, std::vector<ElementChange>* changes) {
  for (ByteReader reader(chunk); !reader.at_end();) {
    ElementChange& change = changes->emplace_back();
    uint8_t byte = 0;
    reader.read_u8(&byte);
    const auto what = static_cast<SpooledChange>(byte);
    read_spooled_text(&reader, &change.name);
    if (what == SpooledChange::kRemove) {
      change.what = ElementChange::What::kRemove;
    } else {
      read_spooled_text(&reader, &change.value);
    }
    if (what == SpooledChange::kPutExpiring) reader.read_fixed64_le(&change.expires_at_ms);
    if (!reader.ok() || what > SpooledChange::kPutExpiring)
      return Status::corruption("a chunk of a spool is ill-formed");
  }
  return {};
}

}  // namespace syntropy
