// The file <dir>/settings: what commands have changed of a node's users and options.
//
//   file := "syntropy settings 1" LF checksum:64 table:text digests:text [own:text]
//
// `text` is as in storage/base/text_coding.h, and each holds an encoded SettingTable. The checksum is the SHA-256 of
// all that follows it, in hex digits.
// Older versions kept the users of each in a file of its own: <dir>/user-changes and <dir>/users-configured.
//
// Thread safety: any thread, but one writer at a time.
#pragma once

#include <string>

#include "server/services/settings/setting_rules.h"

namespace syntropy {

struct StoredSettings {
  SettingTable table;          // that the node shares with its peers
  SettingValues file_digests;  // digests_of() the node's files when they were last read or written
  SettingTable own = {};       // the changes that hold only at this node, as if its files had them

  bool operator==(const StoredSettings&) const = default;
};

/// Also reads what an older version has stored. A new node has an empty table. An error names the file.
Result<StoredSettings> load_settings(const std::string& dir);
/// Ok: the settings are durable. Only the owner can read the file. An error names the file.
Status store_settings(const std::string& dir, const StoredSettings& settings);
/// Adds the shared settings of `table` to the file of a node that is not running. Errors as above.
Status merge_settings(const std::string& dir, const SettingTable& table);

}  // namespace syntropy
