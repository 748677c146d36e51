#include "storage/base/lineage_id.h"

#include <cstring>

#include "storage/base/text.h"

namespace syntropy {

LineageId LineageId::random(Random& random) {
  LineageId id;
  while (!id) {
    for (uint8_t& byte : id.bytes_) byte = static_cast<uint8_t>(random.next());
  }
  return id;
}

std::optional<LineageId> LineageId::from_bytes(std::string_view bytes) {
  if (bytes.size() != kBytes) return std::nullopt;
  LineageId id;
  std::memcpy(id.bytes_.data(), bytes.data(), kBytes);
  return id;
}

std::string LineageId::hex() const { return to_hex(bytes_); }

}  // namespace syntropy
