#include "server/services/access/selector.h"

#include <algorithm>
#include <cassert>
#include <charconv>
#include <unordered_set>
#include <utility>

#include "server/config/glob.h"
#include "server/config/values.h"
#include "storage/base/compare_short.h"

namespace syntropy {
namespace {

constexpr std::string_view kWhiteSpace = " \t\r\n\v\f";
constexpr std::string_view kDatabasesRule = "db=";

Status bad_syntax() { return Status::invalid_argument("Syntax error"); }
Status unknown_name() {
  return Status::invalid_argument("Unknown command or category name in ACL");
}

Status behind_star(const std::string& what, const std::string& list) {
  return Status::invalid_argument("Adding a pattern after the * pattern (or the 'all" + what +
                                  "' flag) is not valid and does not have any effect. Try 'reset" +
                                  what + "' to start with an empty list of " + list);
}

// Keeps the first of equal texts.
void erase_repeats(std::vector<std::string>* texts, size_t ignored_bytes) {
  std::unordered_set<std::string> seen;
  std::vector<std::string> kept;
  for (std::string& text : *texts) {
    if (seen.insert(text.substr(ignored_bytes)).second) kept.push_back(std::move(text));
  }
  *texts = std::move(kept);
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

void CommandCatalog::add(std::string_view name, std::string_view categories) {
  const size_t command = names.size();
  names.push_back(name);
  assert(!by_rule_name.contains(name));
  by_rule_name[name].push_back(command);
  if (const size_t bar = name.find('|'); bar != name.npos)
    by_rule_name[name.substr(0, bar)].push_back(command);
  for (const std::string_view category : split_words(categories))
    by_rule_name[category].push_back(command);
}

Status Selector::apply(std::string_view rule, const CommandCatalog& catalog) {
  if (rule.empty() || !is_one_word(rule)) return bad_syntax();
  const std::string word = to_lower(rule);
  if (word == "allkeys" || word == "~*") {
    keys_ = {{"*", kReadsAndWritesKey, true}};
    all_keys_access_ = kReadsAndWritesKey;
  } else if (word == "resetkeys") {
    keys_.clear();
    all_keys_access_ = 0;
  } else if (word == "allchannels" || word == "&*") {
    channels_ = {"*"};
  } else if (word == "resetchannels") {
    channels_.clear();
  } else if (word == "alldbs") {
    databases_.reset();
  } else if (word == "resetdbs") {
    databases_.emplace();
  } else if (word.starts_with(kDatabasesRule)) {
    return apply_to_databases(rule.substr(kDatabasesRule.size()));
  } else if (word == "allcommands" || word == "+@all" || word == "nocommands" || word == "-@all") {
    begins_with_all_ = word == "allcommands" || word == "+@all";
    command_rules_.clear();
    allowed_.clear();
    first_arguments_.clear();
  } else if (word[0] == '+' || word[0] == '-') {
    if (const Status applied = apply_to_commands(word, catalog); !applied.ok()) return applied;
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
  keys_.push_back(
      {glob, access, glob.ends_with('*') && glob.find_first_of("*?[\\") + 1 == glob.size()});
  if (glob == "*") all_keys_access_ |= access;
  if (allows_all_keys(kReadsAndWritesKey)) keys_ = {{"*", kReadsAndWritesKey, true}};
  return {};
}

Status Selector::apply_to_channels(std::string_view pattern) {
  if (allows_all_channels()) return behind_star("channels", "channels");
  channels_.emplace_back(pattern);
  return {};
}

// A database need not exist, because the rule may be meant for other nodes too.
Status Selector::apply_to_databases(std::string_view list) {
  std::vector<uint32_t> numbers;
  for (size_t at = 0; at <= list.size();) {
    std::string_view digits = list.substr(at, list.find(',', at) - at);
    at += digits.size() + 1;
    const bool is_negative = digits.starts_with('-');
    if (is_negative || digits.starts_with('+')) digits.remove_prefix(1);
    if (digits.empty() || digits.find_first_not_of("0123456789") != digits.npos)
      return bad_syntax();
    int32_t number = 0;
    const auto read = std::from_chars(digits.data(), digits.data() + digits.size(), number);
    if (read.ec != std::errc() || (is_negative && number != 0))
      return Status::invalid_argument("The provided database ID is out of range");
    numbers.push_back(static_cast<uint32_t>(number));
  }
  std::ranges::sort(numbers);
  numbers.erase(std::unique(numbers.begin(), numbers.end()), numbers.end());
  databases_ = std::move(numbers);
  return {};
}

Status Selector::apply_to_commands(const std::string& rule, const CommandCatalog& catalog) {
  const std::string_view name = std::string_view(rule).substr(1);
  const bool allows = rule[0] == '+';
  allowed_.resize(catalog.names.size(), begins_with_all_);
  if (const auto named = catalog.by_rule_name.find(name); named != catalog.by_rule_name.end()) {
    for (const size_t command : named->second) {
      allowed_[command] = allows;
      first_arguments_.erase(command);
    }
    return {};
  }
  const Status first = allows ? allow_first_argument(name, catalog) : unknown_name();
  if (first.ok()) return first;
  const bool is_empty_category =
      name.starts_with('@') && std::ranges::count(split_words(kAclCategories), name.substr(1)) != 0;
  return is_empty_category || (catalog.is_absent != nullptr && catalog.is_absent(name)) ? Status()
                                                                                        : first;
}

Status Selector::allow_first_argument(std::string_view rule, const CommandCatalog& catalog) {
  const std::string_view name = rule.substr(0, rule.rfind('|'));
  const auto named = catalog.by_rule_name.find(name);
  if (named == catalog.by_rule_name.end() || name.starts_with('@')) return unknown_name();
  if (name.find('|') != name.npos)
    return Status::invalid_argument("Allowing first-arg of a subcommand is not supported");
  if (rule.ends_with('|')) return bad_syntax();
  const bool has_subcommands = named->second.size() > 1;
  if (has_subcommands) return unknown_name();
  first_arguments_[named->second.front()].emplace(rule.substr(name.size() + 1));
  return {};
}

void Selector::join_repeated_rules() {
  // Of the rules for one command, the last one counts.
  std::ranges::reverse(command_rules_);
  erase_repeats(&command_rules_, /*ignored_bytes=*/1);
  std::ranges::reverse(command_rules_);
  erase_repeats(&channels_, /*ignored_bytes=*/0);
  std::unordered_map<std::string, size_t> places;
  for (KeyPattern& pattern : std::exchange(keys_, {})) {
    const auto [place, is_new] = places.emplace(pattern.glob, keys_.size());
    if (is_new) {
      keys_.push_back(std::move(pattern));
    } else {
      keys_[place->second].access |= pattern.access;
    }
  }
}

bool Selector::allows_command(const AccessRequest& request) const {
  if (allowed_.empty()) return begins_with_all_;
  if (allowed_[request.command]) return true;
  const auto firsts = first_arguments_.find(request.command);
  return firsts != first_arguments_.end() &&
         std::ranges::any_of(firsts->second, [&](const std::string& first) {
           return equals_ignoring_case(first, request.first_argument);
         });
}

bool Selector::may_allow(size_t command) const {
  if (allowed_.empty()) return begins_with_all_;
  return allowed_[command] || first_arguments_.contains(command);
}

bool Selector::allows_key(const AccessRequest::Key& key) const {
  return std::ranges::any_of(keys_, [&](const KeyPattern& pattern) {
    if ((pattern.access & key.access) != key.access) return false;
    if (!pattern.is_prefix) return !key.is_prefix && glob_match(pattern.glob, key.name);
    const size_t bytes = pattern.glob.size() - 1;
    return key.name.size() >= bytes &&
           compare_short({key.name.data(), bytes}, {pattern.glob.data(), bytes}) == 0;
  });
}

[[gnu::flatten]] bool Selector::allows(size_t command, const AccessRequest::Key& key) const {
  return (allowed_.empty() ? begins_with_all_ : allowed_[command]) && !databases_ &&
         allows_key(key);
}

bool Selector::allows_all_keys(uint8_t access) const {
  assert(access != 0);
  return (all_keys_access_ & access) == access;
}

bool Selector::allows_channel(std::string_view name, bool is_pattern) const {
  return std::ranges::any_of(channels_, [&](const std::string& glob) {
    return glob == "*" || (is_pattern ? glob == name : glob_match(glob, name));
  });
}

bool Selector::allows_everything() const {
  return begins_with_all_ && command_rules_.empty() && allows_all_keys(kReadsAndWritesKey) &&
         allows_all_channels() && !databases_;
}

Denial Selector::check_databases(const AccessRequest& request) const {
  if (!databases_) return {};
  const uint32_t count = request.databases_below;
  // The numbers ascend, so the last of the first `count` shows whether one is missing.
  if (count != 0 && (databases_->size() < count || (*databases_)[count - 1] != count - 1))
    return {Denial::Reason::kDatabase};
  for (size_t i = 0; i < request.databases.size(); ++i) {
    if (!std::ranges::binary_search(*databases_, request.databases[i].number))
      return {Denial::Reason::kDatabase, i, request.databases[i].name};
  }
  return {};
}

Denial Selector::check(const AccessRequest& request) const {
  if (const Denial denial = check_databases(request)) return denial;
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

std::string Selector::databases_text() const {
  if (!databases_) return "alldbs";
  std::string text;
  for (const uint32_t number : *databases_)
    text.append(text.empty() ? kDatabasesRule : ",").append(std::to_string(number));
  return text;
}

std::string Selector::text() const {
  std::string text = keys_.empty() ? "" : keys_text() + ' ';
  if (!allows_all_channels()) text += "resetchannels ";
  if (!channels_.empty()) text += channels_text() + ' ';
  if (databases_) text += (databases_->empty() ? "resetdbs" : databases_text()) + ' ';
  return text + commands_text();
}

}  // namespace syntropy
