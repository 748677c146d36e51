#include "server/services/settings/settings_upgrade.h"

#include <algorithm>
#include <cassert>

#include "server/services/access/user_files.h"

namespace syntropy {
namespace {

constexpr std::string_view kConsistencyKey = "option cluster-consistency";
constexpr std::string_view kCompatibilityKey = "option redis-compatibility";
constexpr std::string_view kWriteAcksKey = "option cluster-write-acks";

struct ChangedDefault {
  std::string_view key;
  std::string_view former;
  std::string_view present;
};

constexpr ChangedDefault kChangedDefaults[] = {
    {kWriteAcksKey, "1", "majority"},
    {"option cluster-write-acks-timeout", "1000", "10000"},
    {"option cluster-node-timeout", "15000", "2000"},
};
// Of two settings with one stamp, the greater value wins.
static_assert(std::ranges::all_of(kChangedDefaults, [](const ChangedDefault& changed) {
  return changed.present > changed.former;
}));

// Version 1 has noted that option in the digests, and in the table of each set.
bool is_of_version_1(const StoredSettings& stored) {
  return stored.file_digests.contains(kConsistencyKey) ||
         stored.table.find(kConsistencyKey) != nullptr;
}

bool was_strict(const StoredSettings& stored) {
  for (const SettingTable* layer : {&stored.table, &stored.own}) {
    if (const Setting* const mode = layer->find(kConsistencyKey)) return mode->value == "strict";
  }
  const auto digest = stored.file_digests.find(kConsistencyKey);
  assert(digest != stored.file_digests.end());
  return digest->second == sha256_hex("strict");
}

// Rules 2 and 3. `in_files` is the option's value in the files at this start.
void adopt_default(const ChangedDefault& changed, std::string_view in_files, bool is_strict,
                   StoredSettings* stored) {
  if (in_files == changed.former) return;  // the files name that value
  const auto digest = stored->file_digests.find(changed.key);
  const bool has_digest = digest != stored->file_digests.end();
  const bool had_default = !has_digest || digest->second == sha256_hex(changed.former);
  if (has_digest && had_default) digest->second = sha256_hex(changed.present);
  const bool meant_majority = is_strict && changed.key == kWriteAcksKey;
  for (SettingTable* layer : {&stored->table, &stored->own}) {
    const auto found = layer->by_key.find(changed.key);
    if (found == layer->by_key.end() || found->second.value != changed.former) continue;
    if (meant_majority || (had_default && found->second.is_from_file))
      found->second.value = changed.present;
  }
}

void upgrade_options(const SettingValues& files, StoredSettings* stored) {
  const bool is_strict = was_strict(*stored);
  for (const ChangedDefault& changed : kChangedDefaults)
    adopt_default(changed, files.at(std::string(changed.key)), is_strict, stored);
  const auto is_gone = [](const auto& entry) {
    return entry.first == kConsistencyKey || entry.first == kCompatibilityKey;
  };
  std::erase_if(stored->table.by_key, is_gone);
  std::erase_if(stored->own.by_key, is_gone);
  std::erase_if(stored->file_digests, is_gone);
}

}  // namespace

void upgrade_settings(const Config& config, const CommandCatalog& catalog,
                      const SettingValues& files, StoredSettings* stored) {
  if (is_of_version_1(*stored)) upgrade_options(files, stored);
  stored->table.hash_plain_password();
  // An earlier release read more into the line of the user "default". That must not undo a password.
  const std::string key = user_key(kDefaultUser);
  const auto digest = stored->file_digests.find(key);
  if (digest != stored->file_digests.end() &&
      digest->second == sha256_hex(default_rules_as_once_read(config, catalog))) {
    digest->second = sha256_hex(files.at(key));
  }
}

}  // namespace syntropy
