#include "tools/cli/follow/left_behind.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <map>
#include <set>
#include <sstream>

#include "server/config/options.h"
#include "server/protocol/resp/quoting.h"

namespace syntropy {
namespace {

using RulesOfUsers = std::map<std::string, std::set<std::string>>;
using OptionValues = std::map<std::string, std::string>;

Result<RulesOfUsers> users_of(MoveEnd& end) {
  const Result<std::vector<RespReply>> replies = end.ask_primaries({"ACL", "LIST"});
  if (!replies.ok()) return replies.status();
  RulesOfUsers users;
  for (const std::string& line : replies->front().flattened()) {
    std::istringstream words(line);
    std::string name;
    words >> name >> name;  // behind "user"
    std::set<std::string>& rules = users[name];
    for (std::string rule; words >> rule;) rules.insert(rule);
    // Some versions list these defaults, and others don't.
    for (const char* const usual : {"alldbs", "resetchannels", "sanitize-payload"})
      rules.erase(usual);
  }
  return users;
}

Result<OptionValues> options_of(MoveEnd& end) {
  const Result<std::vector<RespReply>> replies = end.ask_primaries({"CONFIG", "GET", "*"});
  if (!replies.ok()) return replies.status();
  const std::vector<std::string> words = replies->front().flattened();
  OptionValues values;
  for (size_t i = 0; i + 1 < words.size(); i += 2) values[words[i]] = words[i + 1];
  return values;
}

// Empty: there are none.
std::string differing_users(MoveEnd& source, MoveEnd& target) {
  const Result<RulesOfUsers> theirs = users_of(source);
  const Result<RulesOfUsers> ours = theirs.ok() ? users_of(target) : theirs;
  if (!ours.ok()) return fmt::format("not known, because {}", ours.status().message());
  std::vector<std::string> names;
  for (const auto& [name, rules] : *theirs) {
    const auto same = ours->find(name);
    if (same == ours->end() || same->second != rules) names.push_back(quote_arg(name));
  }
  return fmt::format("{}", fmt::join(names, ", "));
}

// Empty: there are none.
std::string differing_options(MoveEnd& source, MoveEnd& target) {
  const Result<OptionValues> theirs = options_of(source);
  const Result<OptionValues> ours = theirs.ok() ? options_of(target) : theirs;
  if (!ours.ok()) return fmt::format("not known, because {}", ours.status().message());
  std::vector<std::string> settings;
  for (const Option& option : all_options()) {
    const auto wanted = theirs->find(option.name);
    const auto present = ours->find(option.name);
    const bool is_noticed =
        option.scope != OptionScope::kNode && option.group != OptionGroup::kWithoutEffect;
    if (!is_noticed || wanted == theirs->end() || present == ours->end() || *wanted == *present)
      continue;
    settings.push_back(option.name + (option.sensitive ? "" : " " + quote_arg(wanted->second)));
  }
  return fmt::format("{}", fmt::join(settings, ", "));
}

}  // namespace

std::vector<std::string> left_behind(MoveEnd& source, MoveEnd& target) {
  std::vector<std::string> lines;
  if (const std::string users = differing_users(source, target); !users.empty())
    lines.push_back("not moved: users that the target lacks, or has with other rules: " + users);
  if (const std::string options = differing_options(source, target); !options.empty())
    lines.push_back("not moved: options of the source that differ at the target: " + options);
  return lines;
}

}  // namespace syntropy
