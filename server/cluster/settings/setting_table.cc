#include "server/cluster/settings/setting_table.h"

#include <fmt/format.h>
#include <openssl/sha.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <limits>

#include "storage/base/coding.h"
#include "storage/base/text.h"
#include "storage/base/text_coding.h"

namespace syntropy {
namespace {

// So next_stamp() can't overflow.
constexpr uint64_t kMaxStamp = std::numeric_limits<int64_t>::max();

std::string& piece_with_room(std::vector<std::string>& pieces) {
  constexpr size_t kPieceBytes = size_t{256} << 10;
  if (pieces.empty() || pieces.back().size() > kPieceBytes) pieces.emplace_back();
  return pieces.back();
}

}  // namespace

std::string password_setting(std::string_view password) {
  if (password.empty()) return {};
  std::array<unsigned char, SHA256_DIGEST_LENGTH> digest{};
  ::SHA256(reinterpret_cast<const unsigned char*>(password.data()), password.size(), digest.data());
  return std::string(kPasswordHashPrefix) + to_hex(digest);
}

void SettingTable::hash_plain_password() {
  const auto found = by_key.find(kPasswordKey);
  if (found != by_key.end() && !found->second.value.starts_with(kPasswordHashPrefix))
    found->second.value = password_setting(found->second.value);
}

Result<SettingTable> SettingTable::decode(std::string_view bytes) {
  SettingTable table;
  for (ByteReader reader(bytes); !reader.at_end();) {
    std::string key;
    Setting setting;
    uint8_t is_from_file = 0;
    if (!read_text(&reader, &key) || !reader.read_varint64(&setting.stamp) ||
        !reader.read_u8(&is_from_file) || !read_text(&reader, &setting.value) ||
        setting.stamp > kMaxStamp || is_from_file > 1) {
      return Status::corruption("a setting is ill-formed");
    }
    setting.is_from_file = is_from_file != 0;
    table.by_key.emplace(std::move(key), std::move(setting));
  }
  return table;
}

Result<SettingTable> SettingTable::parse_user_lines(std::string_view text) {
  SettingTable table;
  while (!text.empty()) {
    const std::string_view line = text.substr(0, text.find('\n'));
    const size_t name = line.find(' ') + 1;
    const size_t rules = line.find(' ', name) + 1;
    int64_t stamp = -1;
    std::from_chars(line.data(), line.data() + name, stamp);
    if (line.size() == text.size() || stamp < 0 || rules <= name + 1)
      return Status::corruption("a change of a user is ill-formed");
    table.by_key.emplace(fmt::format("{}{}", kUserKeyPrefix, line.substr(name, rules - name - 1)),
                         Setting{static_cast<uint64_t>(stamp), std::string(line.substr(rules))});
    text.remove_prefix(line.size() + 1);
  }
  return table;
}

std::vector<std::string> SettingTable::pieces() const {
  std::vector<std::string> pieces;
  for (const auto& [key, setting] : by_key) {
    std::string& piece = piece_with_room(pieces);
    put_text(&piece, key);
    put_varint64(&piece, setting.stamp);
    piece.push_back(setting.is_from_file ? 1 : 0);
    put_text(&piece, setting.value);
  }
  return pieces;
}

std::string SettingTable::encode() const {
  std::string bytes;
  for (const std::string& piece : pieces()) bytes += piece;
  return bytes;
}

const Setting* SettingTable::find(std::string_view key) const {
  const auto found = by_key.find(key);
  return found != by_key.end() ? &found->second : nullptr;
}

uint64_t SettingTable::next_stamp(std::string_view key, uint64_t now_ms) const {
  const Setting* const known = find(key);
  return std::max({now_ms, kFoundingStamp + 1, known != nullptr ? known->stamp + 1 : 0});
}

bool SettingTable::merge(const SettingTable& other) {
  bool has_changed = false;
  for (const auto& [key, setting] : other.by_key) {
    const auto [known, is_new] = by_key.emplace(key, setting);
    if (!is_new && known->second >= setting) continue;
    known->second = setting;
    has_changed = true;
  }
  return has_changed;
}

}  // namespace syntropy
