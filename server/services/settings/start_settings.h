// What a start makes of a node's files and of what the node has stored. Three layers give its users and
// options, and a later layer wins:
//
//   1. the files and flags
//   2. the node's own changes (StoredSettings::own)
//   3. the table that it shares with its peers
//
// An edit of the files changes the layers 2 and 3 as setting_rules.h says.
//
// Thread safety: any thread. It only reads, so a start that is refused leaves no trace.
#pragma once

#include "server/services/settings/settings_file.h"

namespace syntropy {

struct StartSettings {
  StoredSettings stored;   // with the edits, and with the digests of the present files
  SettingTable on_disk;    // the shared table as it was stored
  bool is_stored = false;  // the file has all of `stored` already
  bool has_edits = false;  // the files differ from those of the last start, or there was none
  SettingValues files;     // of the layers 1 and 2
  // Of all layers.
  Config config;
  Users users;
};

/// `config` and `users` are those of the files. An error names the file.
Result<StartSettings> read_start_settings(const Config& config, const Users& users,
                                          const CommandCatalog& catalog, uint64_t now_ms);

}  // namespace syntropy
