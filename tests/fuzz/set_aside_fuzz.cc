// The entries that a primary has set aside, also those of versions 1.x with their transactions.
//
// Properties: what is decoded survives encoding; anything else is called corrupt.

#include <cstdint>
#include <string>
#include <vector>

#include "storage/merge/set_aside.h"
#include "tests/fuzz/check.h"
#include "tests/support/old_unit.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const auto entry = syntropy::decode_set_aside({reinterpret_cast<const char*>(data), size});
  if (!entry.ok()) {
    SYNTROPY_CHECK(entry.status().is(syntropy::StatusCode::kCorruption));
    return 0;
  }
  std::string encoded;
  for (const syntropy::Unit& unit : entry->units) syntropy::encode_unit(unit, &encoded);
  syntropy::encode_rows(entry->rows, &encoded);
  SYNTROPY_CHECK(encoded.size() <= size);
  syntropy::ByteReader reader(encoded);
  for (const syntropy::Unit& unit : entry->units) {
    syntropy::Unit again;
    SYNTROPY_CHECK(syntropy::decode_unit(&reader, &again) && again == unit);
  }
  std::vector<syntropy::EncodedRow> rows;
  SYNTROPY_CHECK(syntropy::decode_rows(&reader, &rows) && rows == entry->rows && reader.at_end());
  return 0;
}
