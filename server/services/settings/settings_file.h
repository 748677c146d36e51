// The file <dir>/settings of a node of a cluster or a replica set.
//
//   file := "syntropy settings 1" LF checksum:64 table:text digests:text     text: as in storage/row/unit.h
//
// `table` and `digests` are encoded SettingTables. The checksum is the SHA-256 of both, in hex digits.
// Older versions kept the users of each in a file of its own: <dir>/user-changes and <dir>/users-configured.
//
// Thread safety: any thread, but one writer at a time.
#pragma once

#include <string>

#include "server/services/settings/setting_rules.h"

namespace syntropy {

struct StoredSettings {
  SettingTable table;
  SettingValues file_digests;  // digests_of() the node's files when they were last read or written
};

/// Also reads what an older version has stored. A new node has an empty table. An error names the file.
Result<StoredSettings> load_settings(const std::string& dir);
/// Ok: the settings are durable. Only the owner can read the file. An error names the file.
Status store_settings(const std::string& dir, const StoredSettings& settings);

}  // namespace syntropy
