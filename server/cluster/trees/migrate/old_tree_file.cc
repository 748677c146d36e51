#include "server/cluster/trees/migrate/old_tree_file.h"

#include <filesystem>

#include "server/cluster/trees/tree_file.h"
#include "storage/base/coding.h"

namespace syntropy {
namespace {

constexpr std::string_view kOldTreeMagic = "SYNTREE2";

bool has_old_journal(const std::string& dir) {
  std::error_code error;
  for (std::filesystem::directory_iterator at(dir, error), end; at != end; at.increment(error)) {
    if (at->path().filename().string().starts_with("journal-")) return true;
  }
  return static_cast<bool>(error);
}

}  // namespace

bool is_old_tree_file(std::string_view bytes) { return bytes.starts_with(kOldTreeMagic); }

std::optional<uint64_t> count_old_tree_rows(std::string_view bytes, const std::string& dir) {
  constexpr size_t kOldLeafBytes = 48;
  const std::optional<std::string_view> body = checked_file_body(bytes, kOldTreeMagic);
  if (!body || has_old_journal(dir)) return std::nullopt;
  ByteReader reader(*body);
  std::string_view field;
  reader.read_bytes(2 * sizeof(uint64_t), &field);
  uint64_t rows = 0;
  for (uint16_t slot = 0; slot < kSlotCount; ++slot) {
    uint8_t levels = 0;
    if (!reader.read_u8(&levels) || levels >= 32 || !reader.read_bytes(sizeof(uint64_t), &field))
      return std::nullopt;
    for (uint64_t leaf = 0; leaf < nodes_of_level(levels); ++leaf) {
      if (!reader.read_bytes(kOldLeafBytes, &field)) return std::nullopt;
      rows += load_le<uint64_t>(field.data());
    }
  }
  return reader.at_end() ? std::optional(rows) : std::nullopt;
}

}  // namespace syntropy
