// While this lives, the process answers as with `redis-compatibility 7.0`. tests/e2e/current_test.py has
// the forms of later versions.
//
// Thread safety: one at a time.
#pragma once

#include "server/protocol/resp/dialect.h"

namespace syntropy::testing {

class AsRedis70 {
 public:
  AsRedis70() { set_dialect(Dialect::kRedis70); }
  ~AsRedis70() { set_dialect(Dialect::kRedis74); }
  AsRedis70(const AsRedis70&) = delete;
  AsRedis70& operator=(const AsRedis70&) = delete;
};

}  // namespace syntropy::testing
