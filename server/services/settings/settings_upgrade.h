// Brings settings that version 1 has stored into the present form, at the first start of a later version.
//
//   1. The options `cluster-consistency` and `redis-compatibility` go, whatever their values.
//   2. An upgrade is no edit of the files. So a default that has changed replaces the former default in
//      a set's table, but nothing that a command has set.
//   3. In strict mode, `cluster-write-acks 1` was the default, and meant a majority. It now asks for early
//      replies, so it stays only where the node's files name it, or a command has set it in merge mode.
//   4. A password is kept only as its hash.
//
// The result is the same at each member, whenever that is upgraded, and needs no new stamp.
//
// Thread safety: a pure function.
#pragma once

#include "server/services/settings/settings_file.h"

namespace syntropy {

/// `config` and `files` are those of the node's files at this start. Present settings stay as they are.
void upgrade_settings(const Config& config, const CommandCatalog& catalog,
                      const SettingValues& files, StoredSettings* stored);

}  // namespace syntropy
