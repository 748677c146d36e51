#include "storage/base/row_digest.h"

#include <xxhash.h>
#ifdef SYNTROPY_XXHASH_DISPATCH
#include <xxh_x86dispatch.h>  // the same hashes, by the widest instructions that the processor has
#endif

namespace syntropy {

RowDigest digest_row(uint64_t key_hash, std::string_view value) {
  const XXH128_hash_t digest = XXH3_128bits_withSeed(value.data(), value.size(), key_hash);
  return {digest.low64, digest.high64};
}

}  // namespace syntropy
