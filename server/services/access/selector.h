// Selector: commands, keys, channels and databases that are allowed together.
//
// Thread safety: values.
// Source: Redis' documentation of ACL, version 7.0. The rules for databases behave as in Valkey 9.1.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "storage/base/status.h"

namespace syntropy {

inline constexpr std::string_view kAclCategories =
    "keyspace read write set sortedset list hash string bitmap hyperloglog geo stream pubsub admin "
    "fast slow blocking dangerous connection transaction scripting json";

/// The parts of a text between white space.
std::vector<std::string_view> split_words(std::string_view text);
/// Whether it has no white space and no NUL, so that a line of a file can hold it.
bool is_one_word(std::string_view text);

/// The commands that rules can name.
struct CommandCatalog {
  /// `name`: "get", "config|get". `categories`: "@read @fast". Both outlive the catalog. A container
  /// is added before its subcommands.
  void add(std::string_view name, std::string_view categories);

  std::vector<std::string_view> names;  // by command
  /// The commands that a name in a rule stands for: "get", "config" or "@read".
  std::unordered_map<std::string_view, std::vector<size_t>> by_rule_name;
  /// Whether Redis has a command that isn't here. Rules may name those too. May be null.
  bool (*is_absent)(std::string_view name) = nullptr;
};

/// Bits. A command that needs neither, like EXISTS, still needs a pattern that matches.
enum KeyAccess : uint8_t { kReadsKey = 1, kWritesKey = 2, kReadsAndWritesKey = 3 };

/// What a request needs. It points into the request.
struct AccessRequest {
  struct Key {
    std::string_view name;
    uint8_t access = 0;
    bool is_prefix = false;  // it stands for all keys that begin with `name`
  };
  struct Database {
    uint32_t number = 0;
    std::string_view name;  // the argument; empty for the selected database
  };
  size_t command = 0;  // index into the catalog
  std::string_view first_argument;
  std::vector<Key> keys;
  bool reads_any_key = false;  // by a pattern of SORT
  std::span<const std::string_view> channels;
  bool channels_are_patterns = false;
  std::vector<Database> databases;
  uint32_t databases_below = 0;  // it also needs each database with a lower number
};

/// False if the request is allowed.
struct Denial {
  /// The first four that deny are in the order in which a selector checks them.
  enum class Reason : uint8_t { kNone, kDatabase, kCommand, kKey, kChannel, kAuth };
  Reason reason = Reason::kNone;
  size_t index = 0;              // of the key or channel in the AccessRequest
  std::string_view object = {};  // its name

  explicit operator bool() const { return reason != Reason::kNone; }
  auto operator<=>(const Denial&) const = default;
};

class Selector {
 public:
  /// Allows no command and no key, in all databases.
  explicit Selector(bool all_channels = false) : channels_(all_channels ? 1 : 0, "*") {}

  /// kInvalidArgument has Redis' text for a bad rule. Its cost doesn't grow with the earlier rules.
  Status apply(std::string_view rule, const CommandCatalog& catalog);
  /// Call it after the last apply(): joins the rules that name the same thing.
  void join_repeated_rules();

  Denial check(const AccessRequest& request) const;
  /// True only if check() allows the command on that key alone, whatever its first argument
  /// and its databases.
  bool allows(size_t command, const AccessRequest::Key& key) const;
  /// A pattern must be one of the allowed ones, letter by letter.
  bool allows_channel(std::string_view name, bool is_pattern) const;
  bool allows_everything() const;
  /// Whether it allows the command with at least one first argument.
  bool may_allow(size_t command) const;
  bool limits_databases() const { return databases_.has_value(); }

  // Rules that make this selector again.
  std::string commands_text() const;
  std::string keys_text() const;
  std::string channels_text() const;
  /// "alldbs", "db=1,2", or empty if it allows none.
  std::string databases_text() const;
  /// Leaves "alldbs" out, so that Redis and older nodes can read it.
  std::string text() const;

 private:
  struct KeyPattern {
    std::string glob;
    uint8_t access = 0;
    bool is_prefix = false;  // plain bytes and a star
  };

  Status apply_to_keys(std::string_view rule);
  Status apply_to_channels(std::string_view pattern);
  Status apply_to_databases(std::string_view list);
  Status apply_to_commands(const std::string& rule, const CommandCatalog& catalog);
  Status allow_first_argument(std::string_view rule, const CommandCatalog& catalog);
  bool allows_command(const AccessRequest& request) const;
  bool allows_key(const AccessRequest::Key& key) const;
  bool allows_all_keys(uint8_t access) const;
  bool allows_all_channels() const { return !channels_.empty() && channels_.front() == "*"; }
  Denial check_databases(const AccessRequest& request) const;

  bool begins_with_all_ = false;                             // +@all
  std::vector<std::string> command_rules_;                   // that follow, each once
  std::vector<bool> allowed_;                                // by command; empty without such rules
  std::map<size_t, std::set<std::string>> first_arguments_;  // +select|0; by command
  std::vector<KeyPattern> keys_;
  uint8_t all_keys_access_ = 0;  // what the pattern "*" allows
  std::vector<std::string> channels_;
  std::optional<std::vector<uint32_t>> databases_;  // ascending, each once; nullopt: all
};

}  // namespace syntropy
