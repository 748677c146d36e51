// Traffic: which commands and keys stand out, for COMMANDLOG and HOTKEYS.
//
// Thread safety: any thread.
#pragma once

#include "server/services/stats/hot_keys.h"
#include "server/services/stats/slowlog.h"

namespace syntropy {

struct Traffic {
  // Both record nothing until they are configured.
  SlowLog large_requests{-1};
  SlowLog large_replies{-1};
  HotKeys hot_keys;
};

}  // namespace syntropy
