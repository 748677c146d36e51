#include "storage/engine/own/own_format.h"

#include <xxhash.h>

#include <optional>
#include <vector>

#include "storage/base/coding.h"
#include "storage/row/local_keys.h"

namespace syntropy {
namespace {

constexpr uint8_t kOwnErase = 0;
constexpr uint8_t kOwnPut = 1;

std::string with_own_check(std::string_view bytes) {
  std::string checked;
  put_fixed64_le(&checked, XXH3_64bits(bytes.data(), bytes.size()));
  return checked.append(bytes);
}

void put_own_text(std::string* out, std::string_view text) {
  put_varint64(out, text.size());
  out->append(text);
}

bool read_own_text(ByteReader* reader, std::string_view* text) {
  uint64_t bytes = 0;
  return reader->read_varint64(&bytes) && reader->read_bytes(bytes, text);
}

struct OwnEntry {
  uint64_t serial = 0;
  std::vector<OwnChange> changes;
};

// nullopt: the entry is torn or damaged. The reader is then behind the bytes that the entry claims to have.
std::optional<OwnEntry> read_own_entry(ByteReader* file) {
  uint64_t check = 0;
  if (!file->read_fixed64_le(&check)) return std::nullopt;
  const std::string_view checked = file->rest();
  uint32_t body_bytes = 0;
  std::string_view body;
  if (!file->read_fixed32_le(&body_bytes) || !file->read_bytes(body_bytes, &body) ||
      XXH3_64bits(checked.data(), sizeof(body_bytes) + body.size()) != check) {
    return std::nullopt;
  }
  ByteReader reader(body);
  OwnEntry entry;
  if (!reader.read_fixed64_le(&entry.serial)) return std::nullopt;
  while (!reader.at_end()) {
    OwnChange& change = entry.changes.emplace_back();
    uint8_t kind = 0;
    if (!reader.read_u8(&kind) || kind > kOwnPut || !read_own_text(&reader, &change.name))
      return std::nullopt;
    std::string_view value;
    if (kind == kOwnErase) continue;
    if (!read_own_text(&reader, &value)) return std::nullopt;
    change.value = std::string(value);
  }
  return entry;
}

}  // namespace

bool OwnImage::is_changed_by(const OwnChange& change) const {
  const auto found = records.find(change.name);
  return found == records.end() ? change.value.has_value() : change.value != found->second;
}

void OwnImage::apply(std::span<const OwnChange> changes) {
  for (const OwnChange& change : changes) {
    if (change.value) {
      records.insert_or_assign(std::string(change.name), *change.value);
    } else {
      records.erase(std::string(change.name));
    }
  }
}

std::string encode_own_entry(uint64_t serial, std::span<const OwnChange> changes) {
  std::string body;
  put_fixed64_le(&body, serial);
  for (const OwnChange& change : changes) {
    body.push_back(static_cast<char>(change.value ? kOwnPut : kOwnErase));
    put_own_text(&body, change.name);
    if (change.value) put_own_text(&body, *change.value);
  }
  std::string checked;
  put_fixed32_le(&checked, static_cast<uint32_t>(body.size()));
  return with_own_check(checked.append(body));
}

std::string encode_own_file(const OwnImage& image) {
  std::vector<OwnChange> changes;
  changes.reserve(image.records.size());
  for (const auto& [name, value] : image.records) changes.push_back({name, value});
  return encode_own_entry(image.serial, changes);
}

DecodedOwnFile decode_own_file(std::string_view bytes) {
  DecodedOwnFile file;
  ByteReader reader(bytes);
  while (const std::optional<OwnEntry> entry = read_own_entry(&reader)) {
    // After a crash, the end of a file can show what a former file had in those blocks.
    if (file.image.serial != 0 && entry->serial != file.image.serial + 1) return file;
    file.image.apply(entry->changes);
    file.image.serial = entry->serial;
  }
  // An entry is appended only when the one before it is synced, so only the last one can be torn.
  const std::optional<OwnEntry> later = read_own_entry(&reader);
  file.is_damaged = file.image.serial == 0 || (later && later->serial > file.image.serial);
  return file;
}

std::string encode_own_mark(uint64_t serial) {
  std::string bytes;
  put_fixed64_le(&bytes, serial);
  return with_own_check(bytes);
}

uint64_t decode_own_mark(std::string_view bytes) {
  ByteReader reader(bytes);
  uint64_t check = 0;
  uint64_t serial = 0;
  const bool is_whole = reader.read_fixed64_le(&check) && reader.read_fixed64_le(&serial);
  return is_whole && bytes == encode_own_mark(serial) ? serial : 0;
}

std::string own_anchor_record_key() { return meta_key("own-anchor"); }

}  // namespace syntropy
