#include "server/services/access/selector.h"

#include <algorithm>

#include "server/config/glob.h"
#include "server/config/values.h"
#include "storage/base/compare_short.h"

namespace syntropy {
namespace {

constexpr std::string_view kWhiteSpace = " \t\r\n\v\f";

Status bad_syntax() { return Status::invalid_argument("Syntax error"); }
Status unknown_name() {
  return Status::invalid_argument("Unknown command or category name in ACL");
}

Status behind_star(const std::string& what, const std::string& list) {
  return Status::invalid_argument("Adding a pattern after the * pattern (or the 'all" + what +
                                  "' flag) is not valid and does not have any effect. Try 'reset" +
                                  what + "' to start with an empty list of " + list);
}

bool has_word(std::string_view text, std::string_view word) {
  return std::ranges::count(split_words(text), word) != 0;
}

bool is_subcommand_of(std::string_view name, std::string_view container) {
  return name.starts_with(container) && name.substr(container.size()).starts_with('|');
}

}  // namespace

std::vector<std::string_view> split_words(std::string_view text) {
  std::vector<std::string_view> words;
  for (size_t at = text.find_first_not_of(kWhiteSpace); at != text.npos;) {
    const size_t end = text.find_first_of(kWhiteSpace, at);
    words.push_back(text.substr(at, end - at));
    at = text.find_first_not_of(kWhiteSpace, end);
  }
  return words;
}

bool is_one_word(std::string_view text) {
  return text.find_first_of(kWhiteSpace) == text.npos && text.find('\0') == text.npos;
}

Status Selector::apply(std::string_view rule, const CommandCatalog& catalog) {
  if (rule.empty() || !is_one_word(rule)) return bad_syntax();
  const std::string word = to_lower(rule);
  if (word == "allkeys" || word == "~*") {
    keys_ = {{"*", kReadsAndWritesKey, true}};
  } else if (word == "resetkeys") {
    keys_.clear();
  } else if (word == "allchannels" || word == "&*") {
    channels_ = {"*"};
  } else if (word == "resetchannels") {
    channels_.clear();
  } else if (has_word("allcommands +@all nocommands -@all", word)) {
    begins_with_all_ = word == "allcommands" || word == "+@all";
    command_rules_.clear();
    allowed_.clear();
    first_arguments_.clear();
  } else if (word[0] == '+' || word[0] == '-') {
    if (const Status applied = apply_to_commands(word, catalog); !applied.ok()) return applied;
    std::erase_if(command_rules_, [&](const std::string& earlier) {
      return earlier.compare(1, word.npos, word, 1) == 0;
    });
    command_rules_.push_back(word);
  } else {
    return word[0] == '&' ? apply_to_channels(rule.substr(1)) : apply_to_keys(rule);
  }
  return {};
}

Status Selector::apply_to_keys(std::string_view rule) {
  const size_t tilde = rule.find('~');
  if (tilde == rule.npos || (tilde != 0 && rule[0] != '%')) return bad_syntax();
  if (allows_all_keys(kReadsAndWritesKey)) return behind_star("keys", "patterns");
  uint8_t access = 0;
  for (const char letter : tilde == 0 ? "rw" : to_lower(rule.substr(1, tilde - 1))) {
    if (letter != 'r' && letter != 'w') return bad_syntax();
    access |= letter == 'r' ? kReadsKey : kWritesKey;
  }
  if (access == 0) return bad_syntax();
  const std::string glob(rule.substr(tilde + 1));
  if (const auto same = std::ranges::find(keys_, glob, &KeyPattern::glob); same != keys_.end()) {
    same->access |= access;
  } else {
    keys_.push_back(
        {glob, access, glob.ends_with('*') && glob.find_first_of("*?[\\") + 1 == glob.size()});
  }
  if (allows_all_keys(kReadsAndWritesKey)) keys_ = {{"*", kReadsAndWritesKey, true}};
  return {};
}

Status Selector::apply_to_channels(std::string_view pattern) {
  if (allows_channel("*", true)) return behind_star("channels", "channels");
  if (!allows_channel(pattern, true)) channels_.emplace_back(pattern);
  return {};
}

Status Selector::apply_to_commands(const std::string& rule, const CommandCatalog& catalog) {
  const std::string_view name = std::string_view(rule).substr(1);
  const bool is_category = name.starts_with('@');
  bool found = is_category && has_word(kAclCategories, name.substr(1));
  allowed_.resize(catalog.commands.size(), begins_with_all_);
  for (size_t i = 0; i < allowed_.size(); ++i) {
    const CommandCatalog::Command& command = catalog.commands[i];
    if (is_category ? !has_word(command.categories, name)
                    : command.name != name && !is_subcommand_of(command.name, name))
      continue;
    found = true;
    allowed_[i] = rule[0] == '+';
    std::erase_if(first_arguments_, [i](const auto& first) { return first.first == i; });
  }
  if (found) return {};
  const Status first = rule[0] == '+' ? allow_first_argument(name, catalog) : unknown_name();
  return catalog.is_absent != nullptr && catalog.is_absent(name) ? Status() : first;
}

Status Selector::allow_first_argument(std::string_view rule, const CommandCatalog& catalog) {
  const std::string_view name = rule.substr(0, rule.rfind('|'));
  const auto command = std::ranges::find(catalog.commands, name, &CommandCatalog::Command::name);
  if (command == catalog.commands.end()) return unknown_name();
  if (name.find('|') != name.npos)
    return Status::invalid_argument("Allowing first-arg of a subcommand is not supported");
  if (rule.ends_with('|')) return bad_syntax();
  if (std::ranges::any_of(catalog.commands,
                          [&](const auto& other) { return is_subcommand_of(other.name, name); }))
    return unknown_name();
  std::pair<size_t, std::string> first(command - catalog.commands.begin(),
                                       rule.substr(name.size() + 1));
  if (std::ranges::count(first_arguments_, first) == 0)
    first_arguments_.push_back(std::move(first));
  return {};
}

bool Selector::allows_command(const AccessRequest& request) const {
  if (allowed_.empty()) return begins_with_all_;
  return allowed_[request.command] || std::ranges::any_of(first_arguments_, [&](const auto& first) {
           return first.first == request.command &&
                  equals_ignoring_case(first.second, request.first_argument);
         });
}

bool Selector::allows_key(const AccessRequest::Key& key) const {
  return std::ranges::any_of(keys_, [&](const KeyPattern& pattern) {
    if ((pattern.access & key.access) != key.access) return false;
    if (!pattern.is_prefix) return glob_match(pattern.glob, key.name);
    const size_t bytes = pattern.glob.size() - 1;
    return key.name.size() >= bytes &&
           compare_short({key.name.data(), bytes}, {pattern.glob.data(), bytes}) == 0;
  });
}

[[gnu::flatten]] bool Selector::allows(size_t command, const AccessRequest::Key& key) const {
  return (allowed_.empty() ? begins_with_all_ : allowed_[command]) && allows_key(key);
}

bool Selector::allows_all_keys(uint8_t access) const {
  return std::ranges::any_of(keys_, [&](const KeyPattern& pattern) {
    return pattern.glob == "*" && (pattern.access & access) == access;
  });
}

bool Selector::allows_channel(std::string_view name, bool is_pattern) const {
  return std::ranges::any_of(channels_, [&](const std::string& glob) {
    return glob == "*" || (is_pattern ? glob == name : glob_match(glob, name));
  });
}

bool Selector::allows_everything() const {
  return begins_with_all_ && command_rules_.empty() && allows_all_keys(kReadsAndWritesKey) &&
         allows_channel("*", true);
}

Denial Selector::check(const AccessRequest& request) const {
  if (!allows_command(request)) return {Denial::Reason::kCommand};
  for (size_t i = 0; i < request.keys.size(); ++i) {
    if (!allows_key(request.keys[i])) return {Denial::Reason::kKey, i, request.keys[i].name};
  }
  if (request.reads_any_key && !allows_all_keys(kReadsKey)) return {Denial::Reason::kKey};
  for (size_t i = 0; i < request.channels.size(); ++i) {
    if (!allows_channel(request.channels[i], request.channels_are_patterns))
      return {Denial::Reason::kChannel, i, request.channels[i]};
  }
  return {};
}

std::string Selector::commands_text() const {
  std::string text = begins_with_all_ ? "+@all" : "-@all";
  for (const std::string& rule : command_rules_) text.append(" ").append(rule);
  return text;
}

std::string Selector::keys_text() const {
  constexpr const char* kSigns[] = {"", "%R~", "%W~", "~"};
  std::string text;
  for (const KeyPattern& pattern : keys_)
    text.append(text.empty() ? "" : " ").append(kSigns[pattern.access]).append(pattern.glob);
  return text;
}

std::string Selector::channels_text() const {
  std::string text;
  for (const std::string& glob : channels_) text.append(text.empty() ? "&" : " &").append(glob);
  return text;
}

std::string Selector::text() const {
  std::string text = keys_.empty() ? "" : keys_text() + ' ';
  if (!allows_channel("*", true)) text += "resetchannels ";
  if (!channels_.empty()) text += channels_text() + ' ';
  return text + commands_text();
}

}  // namespace syntropy
