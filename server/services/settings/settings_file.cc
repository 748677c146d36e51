#include "server/services/settings/settings_file.h"

#include <fmt/format.h>

#include "server/config/load.h"
#include "server/config/rewrite.h"
#include "storage/base/coding.h"
#include "storage/base/text_coding.h"

namespace syntropy {
namespace {

constexpr std::string_view kHeader = "syntropy settings 1\n";
constexpr size_t kChecksumBytes = 64;

Status naming(const std::string& path, const Status& status) {
  return status.ok() ? status
                     : Status(status.code(), fmt::format("{}: {}", path, status.message()));
}

SettingValues values_in(const SettingTable& table) {
  SettingValues values;
  for (const auto& [key, setting] : table.by_key) values[key] = setting.value;
  return values;
}

Result<SettingTable> read_user_lines(const std::string& path) {
  const Result<std::string> text = read_config_file(path);
  if (text.status().is(StatusCode::kNotFound)) return SettingTable();
  Result<SettingTable> table = text.ok() ? SettingTable::parse_user_lines(*text) : text.status();
  if (!table.ok()) return naming(path, table.status());
  return table;
}

Result<StoredSettings> read_older_files(const std::string& dir) {
  const Result<SettingTable> changes = read_user_lines(dir + "/user-changes");
  const Result<SettingTable> configured = read_user_lines(dir + "/users-configured");
  if (!changes.ok()) return changes.status();
  if (!configured.ok()) return configured.status();
  SettingValues users = values_in(*configured);
  users.emplace(user_key(kDefaultUser), User::open_default().text());
  return StoredSettings{*changes, digests_of(users)};
}

Result<StoredSettings> decode_file(std::string_view bytes) {
  if (!bytes.starts_with(kHeader) || bytes.size() < kHeader.size() + kChecksumBytes)
    return Status::corruption("this is no file of settings that this version reads");
  const std::string_view body = bytes.substr(kHeader.size() + kChecksumBytes);
  ByteReader reader(body);
  std::string table_bytes;
  std::string digest_bytes;
  std::string own_bytes;
  if (bytes.substr(kHeader.size(), kChecksumBytes) != sha256_hex(body) ||
      !read_text(&reader, &table_bytes) || !read_text(&reader, &digest_bytes) ||
      (!reader.at_end() && !read_text(&reader, &own_bytes))) {
    return Status::corruption(
        "the file is damaged. If you remove it, the node takes its users and options from its own "
        "files, and from its peers if it has any");
  }
  const Result<SettingTable> table = SettingTable::decode(table_bytes);
  const Result<SettingTable> digests = SettingTable::decode(digest_bytes);
  const Result<SettingTable> own = SettingTable::decode(own_bytes);
  if (!table.ok()) return table.status();
  if (!digests.ok()) return digests.status();
  if (!own.ok()) return own.status();
  return StoredSettings{*table, values_in(*digests), *own};
}

}  // namespace

Result<StoredSettings> load_settings(const std::string& dir) {
  Result<StoredSettings> older = read_older_files(dir);
  const std::string path = dir + "/settings";
  const Result<std::string> bytes = read_config_file(path);
  if (!older.ok() || bytes.status().is(StatusCode::kNotFound)) return older;
  Result<StoredSettings> stored = bytes.ok() ? decode_file(*bytes) : bytes.status();
  if (!stored.ok()) return naming(path, stored.status());
  stored->table.merge(older->table);  // an older version may have run here in between
  return stored;
}

Status store_settings(const std::string& dir, const StoredSettings& settings) {
  SettingTable digests;
  for (const auto& [key, digest] : settings.file_digests) digests.by_key[key].value = digest;
  std::string body;
  put_text(&body, settings.table.encode());
  put_text(&body, digests.encode());
  put_text(&body, settings.own.encode());
  const std::string path = dir + "/settings";
  return naming(path, replace_file(path, std::string(kHeader) + sha256_hex(body) + body));
}

Status merge_settings(const std::string& dir, const SettingTable& table) {
  Result<StoredSettings> stored = load_settings(dir);
  if (!stored.ok()) return stored.status();
  return stored->table.merge(table) ? store_settings(dir, *stored) : Status();
}

}  // namespace syntropy
