// The records of spools and the history of a log, as received from another node.
//
// Properties: reading never goes past the end; a key or a history that is read, encoded again, is the same bytes.

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "storage/engine/lineage.h"
#include "storage/row/spool_records.h"
#include "tests/fuzz/check.h"

namespace syntropy {
namespace {

void check_spool_record(std::string_view bytes) {
  if (const std::optional<SpoolKey> key = decode_spool_key(bytes))
    SYNTROPY_CHECK(encode_spool_key(*key) == bytes);
  if (const Result<SpoolHeader> header = decode_spool_header(bytes); header.ok())
    SYNTROPY_CHECK(header->owner().key.size() < bytes.size());
  std::vector<ElementChange> changes;
  if (!decode_spool_chunk(bytes, &changes).ok()) return;
  for (const ElementChange& change : changes)
    SYNTROPY_CHECK(change.name.size() + change.value.size() < bytes.size());
}

void check_history(std::string_view bytes) {
  const Result<History> history = decode_history(bytes);
  if (history.ok()) {
    std::string again;
    encode_history(*history, &again);
    SYNTROPY_CHECK(again == bytes);
  }
}

}  // namespace
}  // namespace syntropy

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  syntropy::check_spool_record(input);
  syntropy::check_history(input);
  return 0;
}
