#include "server/config/options.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstddef>

#include "server/config/nearest.h"
#include "server/config/option_builders.h"
#include "server/config/values.h"

namespace syntropy {

std::span<const OptionGroup> option_groups() {
  static constexpr OptionGroup kGroups[] = {
      OptionGroup::kNetwork,    OptionGroup::kSecurity,    OptionGroup::kClients,
      OptionGroup::kGeneral,    OptionGroup::kScripts,     OptionGroup::kLogging,
      OptionGroup::kDurability, OptionGroup::kStorage,     OptionGroup::kBackups,
      OptionGroup::kMonitoring, OptionGroup::kReplication, OptionGroup::kCluster,
      OptionGroup::kSites,      OptionGroup::kFixed,       OptionGroup::kWithoutEffect};
  return kGroups;
}

std::string_view group_title(OptionGroup group) {
  switch (group) {
    case OptionGroup::kNetwork:
      return "Network";
    case OptionGroup::kSecurity:
      return "Security";
    case OptionGroup::kClients:
      return "Clients";
    case OptionGroup::kGeneral:
      return "General";
    case OptionGroup::kScripts:
      return "Scripts";
    case OptionGroup::kLogging:
      return "Logging";
    case OptionGroup::kDurability:
      return "Data and durability";
    case OptionGroup::kStorage:
      return "Storage engine";
    case OptionGroup::kBackups:
      return "Backups";
    case OptionGroup::kMonitoring:
      return "Monitoring";
    case OptionGroup::kReplication:
      return "Replication";
    case OptionGroup::kSites:
      return "Sites";
    case OptionGroup::kCluster:
      return "Cluster";
    case OptionGroup::kFixed:
      return "Options with only one value";
    case OptionGroup::kWithoutEffect:
      return "Options of Redis without effect here";
  }
  return {};
}

std::span<const Option> all_options() {
  static const std::vector<Option> table = build_option_table();
  return table;
}

const Option* find_option(std::string_view name) {
  for (const Option& option : all_options()) {
    if (equals_ignoring_case(name, option.name)) return &option;
    if (!option.alias.empty() && equals_ignoring_case(name, option.alias)) return &option;
  }
  return nullptr;
}

std::string_view nearest_option(std::string_view name) {
  std::vector<std::string_view> known;
  for (const Option& option : all_options()) {
    known.push_back(option.name);
    if (!option.alias.empty()) known.push_back(option.alias);
  }
  return nearest_name(name, known);
}

std::string_view redis_option_note(std::string_view name) {
  const std::string wanted = to_lower(name);
  if (wanted == "loadmodule") return "modules are not supported: remove the line";
  if (wanted == "sentinel") {
    return "this is a file of Redis Sentinel: nodes of a cluster replace a primary by themselves, "
           "and answer clients of Sentinel (see sentinel-master-name)";
  }
  return {};
}

Status set_from_string(const Option& option, Config& config, const std::string& value) {
  if (!option.many_arguments) return option.set(config, {value});
  Option::Arguments words;
  std::size_t begin = 0;
  while ((begin = value.find_first_not_of(' ', begin)) != std::string::npos) {
    const std::size_t end = std::min(value.find(' ', begin), value.size());
    words.push_back(value.substr(begin, end - begin));
    begin = end;
  }
  if (words.empty()) words.emplace_back();
  return option.set(config, words);
}

Status set_from_words(const Option& option, Config& config, const Option::Arguments& words) {
  // A list may stand in one pair of quotes, as in --bind "127.0.0.1 ::1".
  if (words.size() == 1) return set_from_string(option, config, words.front());
  if (words.empty() || !option.many_arguments) {
    return Status::invalid_argument("wrong number of arguments");
  }
  return option.set(config, words);
}

std::vector<std::string> loggable_settings(const Config& config) {
  const Config defaults;
  std::vector<std::string> settings;
  for (const Option& option : all_options()) {
    if (!option.set || option.group == OptionGroup::kWithoutEffect) continue;
    if (option.get(config) == option.get(defaults)) continue;
    settings.push_back(
        fmt::format("{} {}", option.name, option.sensitive ? "(hidden)" : option.get(config)));
  }
  return settings;
}

}  // namespace syntropy
