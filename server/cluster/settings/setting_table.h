// SettingTable: the last change of each user and of each shared option. Of two changes, the greater
// Setting wins. Deleted users stay in the table, so that no file and no old node brings them back.
//
//   table := (key:text stamp:varint is_from_file:u8 value:text)*     text: as in storage/base/text_coding.h
//   key   := "user " name / "option " name / "founded" / "login key"
//
// Invariant: once hash_plain_password() has run, the table holds passwords only as hashes.
//
// Folders of versions before 1.1.0 hold only users, in this form:
//
//   lines := (stamp SP name SP rules LF)*                            stamp: decimal; no rules: deleted
//
// Thread safety: a value. It does no I/O.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "storage/base/status.h"

namespace syntropy {

inline constexpr std::string_view kUserKeyPrefix = "user ";
inline constexpr std::string_view kOptionKeyPrefix = "option ";
/// The table has this key once the first primary of a replica set has put its files into the table.
inline constexpr std::string_view kFoundedKey = "founded";
/// The stamp of those settings. Every change has a greater one.
inline constexpr uint64_t kFoundingStamp = 1;

/// A random secret, by which nodes without a `cluster-secret` log in at each other's client ports.
inline constexpr std::string_view kLoginKey = "login key";

/// Its value is empty if there is no password, or else kPasswordHashPrefix and the SHA-256 in hex digits.
inline constexpr std::string_view kPasswordKey = "option requirepass";
/// No text begins with its first byte. So of two settings with one stamp, the hash wins over the password.
inline constexpr std::string_view kPasswordHashPrefix = "\xff#";

/// The value of kPasswordKey for this `requirepass`.
std::string password_setting(std::string_view password);

struct Setting {
  uint64_t stamp = 0;         // Unix ms, or kFoundingStamp
  std::string value = {};     // User::text(), empty for a deleted user; or as CONFIG GET shows it
  bool is_from_file = false;  // false: a command has made the change

  auto operator<=>(const Setting&) const = default;
};

struct SettingTable {
  /// Both return kCorruption if the input isn't of the form above.
  static Result<SettingTable> decode(std::string_view bytes);
  static Result<SettingTable> parse_user_lines(std::string_view text);

  /// Whole entries, in pieces that fit into a message of the bus. None if there is no entry.
  std::vector<std::string> pieces() const;
  std::string encode() const;

  /// Null if the key is absent.
  const Setting* find(std::string_view key) const;
  bool is_founded() const { return by_key.contains(kFoundedKey); }
  /// The stamp of a change that wins over the known one, even if the clock is behind.
  uint64_t next_stamp(std::string_view key, uint64_t now_ms) const;
  /// Returns whether this table has changed.
  bool merge(const SettingTable& other);
  /// Version 1.1.0 has stored `requirepass` itself. Replaces that by its hash.
  void hash_plain_password();

  bool operator==(const SettingTable&) const = default;

  std::map<std::string, Setting, std::less<>> by_key;
};

}  // namespace syntropy
