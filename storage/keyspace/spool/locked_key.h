// LockedKey: a key that a command could not use, because a spool has locked it (spool_table.h).
//
// Thread safety: a value.
#pragma once

#include <string>

namespace syntropy {

struct LockedKey {
  std::string name;
  bool for_writing = false;  // the command would have written, so an open spool stops it too
};

}  // namespace syntropy
