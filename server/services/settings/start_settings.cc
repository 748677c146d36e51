#include "server/services/settings/start_settings.h"

#include <utility>

#include "server/services/settings/settings_upgrade.h"

namespace syntropy {
namespace {

SettingValues values_of_node(const StartSettings& start) {
  SettingValues values = values_of(start.config);
  values.merge(values_of(start.users));
  return values;
}

void add_layer(const SettingTable& layer, const CommandCatalog& catalog, StartSettings* start) {
  start->config = with_options(start->config, changed_options(layer, start->config));
  start->users = with_users(start->users, changed_users(layer, start->users, catalog));
}

// A node that has left its peers keeps their users and options, so that it is not open afterwards.
void take_over_shared(StoredSettings* stored) {
  for (const auto& [key, setting] : std::exchange(stored->table, {}).by_key) {
    if (key != kLoginKey) stored->own.by_key.insert_or_assign(key, setting);
  }
}

}  // namespace

Result<StartSettings> read_start_settings(const Config& config, const Users& users,
                                          const CommandCatalog& catalog, uint64_t now_ms) {
  const Result<StoredSettings> loaded = load_settings(config.storage.dir);
  if (!loaded.ok()) return loaded.status();
  StartSettings start;
  start.config = config;
  start.users = users;
  const SettingValues files = values_of_node(start);
  StoredSettings& stored = start.stored = *loaded;
  upgrade_settings(config, catalog, files, &stored);
  if (!config.cluster.has_peers()) take_over_shared(&stored);
  start.on_disk = stored.table;

  const SettingValues last_digests = std::exchange(stored.file_digests, digests_of(files));
  start.has_edits = loaded->file_digests != stored.file_digests;
  const auto shared = [&] { return settings_in_force(stored.table, config.shares_options()); };
  stored.own.merge(edited_settings(stored.own, last_digests, files, now_ms));
  // The "files" of a machine's node are what its front has at the moment. Only the front's own are edited.
  if (config.machine.front_id.empty())
    stored.table.merge(edited_settings(shared(), last_digests, files, now_ms));

  add_layer(stored.own, catalog, &start);
  start.files = values_of_node(start);
  const Setting* const password = stored.own.find(kPasswordKey);
  start.files[std::string(kPasswordKey)] =
      password != nullptr ? password->value : files.find(kPasswordKey)->second;
  stored.table.merge(kept_passwords(shared(), start.files, now_ms));
  add_layer(shared(), catalog, &start);
  start.is_stored = stored == *loaded;
  return start;
}

}  // namespace syntropy
