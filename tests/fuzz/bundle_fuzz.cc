// The transactions that a returning node hands over.
//
// Properties: what is decoded survives encoding; anything else is called corrupt.

#include <cstdint>
#include <string>

#include "storage/merge/bundle.h"
#include "tests/fuzz/check.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const auto batch = syntropy::decode_bundles({reinterpret_cast<const char*>(data), size});
  if (!batch.ok()) {
    SYNTROPY_CHECK(batch.status().is(syntropy::StatusCode::kCorruption));
    return 0;
  }
  const std::string encoded = syntropy::encode_bundles(*batch);
  const auto again = syntropy::decode_bundles(encoded);
  SYNTROPY_CHECK(encoded.size() <= size && again.ok());
  SYNTROPY_CHECK(syntropy::encode_bundles(*again) == encoded);
  return 0;
}
