// Selector: commands, keys and channels that are allowed together.
//
// Thread safety: values.
// Source: Redis' documentation of ACL, version 7.0.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "storage/base/status.h"

namespace syntropy {

inline constexpr std::string_view kAclCategories =
    "keyspace read write set sortedset list hash string bitmap hyperloglog geo stream pubsub admin "
    "fast slow blocking dangerous connection transaction scripting";

/// The parts of a text between white space.
std::vector<std::string_view> split_words(std::string_view text);
/// Whether it has no white space and no NUL, so that a line of a file can hold it.
bool is_one_word(std::string_view text);

/// The commands that rules can name.
struct CommandCatalog {
  struct Command {
    std::string_view name;        // "get", "config|get"
    std::string_view categories;  // "@read @fast"
  };
  std::vector<Command> commands;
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
  };
  size_t command = 0;  // index into the catalog
  std::string_view first_argument;
  std::vector<Key> keys;
  bool reads_any_key = false;  // by a pattern of SORT
  std::span<const std::string_view> channels;
  bool channels_are_patterns = false;
};

/// False if the request is allowed.
struct Denial {
  enum class Reason : uint8_t { kNone, kCommand, kKey, kChannel, kAuth };
  Reason reason = Reason::kNone;
  size_t index = 0;              // of the key or channel in the AccessRequest
  std::string_view object = {};  // its name

  explicit operator bool() const { return reason != Reason::kNone; }
  auto operator<=>(const Denial&) const = default;
};

class Selector {
 public:
  /// Allows no command and no key.
  explicit Selector(bool all_channels = false) : channels_(all_channels ? 1 : 0, "*") {}

  /// kInvalidArgument has Redis' text for a bad rule.
  Status apply(std::string_view rule, const CommandCatalog& catalog);

  Denial check(const AccessRequest& request) const;
  /// True only if check() allows the command on that key alone, whatever its first argument.
  bool allows(size_t command, const AccessRequest::Key& key) const;
  /// A pattern must be one of the allowed ones, letter by letter.
  bool allows_channel(std::string_view name, bool is_pattern) const;
  bool allows_everything() const;

  // Rules that make this selector again.
  std::string commands_text() const;
  std::string keys_text() const;
  std::string channels_text() const;
  std::string text() const;

 private:
  struct KeyPattern {
    std::string glob;
    uint8_t access = 0;
    bool is_prefix = false;  // plain bytes and a star
  };

  Status apply_to_keys(std::string_view rule);
  Status apply_to_channels(std::string_view pattern);
  Status apply_to_commands(const std::string& rule, const CommandCatalog& catalog);
  Status allow_first_argument(std::string_view rule, const CommandCatalog& catalog);
  bool allows_command(const AccessRequest& request) const;
  bool allows_key(const AccessRequest::Key& key) const;
  bool allows_all_keys(uint8_t access) const;

  bool begins_with_all_ = false;            // +@all
  std::vector<std::string> command_rules_;  // that follow, each once
  std::vector<bool> allowed_;               // by command; empty without such rules
  std::vector<std::pair<size_t, std::string>> first_arguments_;  // +select|0
  std::vector<KeyPattern> keys_;
  std::vector<std::string> channels_;
};

}  // namespace syntropy
