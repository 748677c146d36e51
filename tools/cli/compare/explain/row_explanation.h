// Explains a key that differs between two stores, by the images of its value
// (storage/merge/value_image.h). What it says of a repair follows the rules of ValueMerger.
//
// Thread safety: one thread.
#pragma once

#include <cstddef>

#include "server/cluster/trees/value_exchange.h"
#include "tools/cli/compare/explain/explanation.h"

namespace syntropy {

/// Which sides a repair would write to.
struct WrittenSides {
  bool a = true;
  bool b = true;
};

/// Of a collection that only one side has, it reads no elements. The errors of the clients.
Result<KeyExplanation> explain_rows(ValueClient& a, ValueClient& b, const ValueQuery& query,
                                    WrittenSides written, size_t max_elements);

}  // namespace syntropy
