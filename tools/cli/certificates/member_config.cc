#include "tools/cli/certificates/member_config.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cassert>
#include <cctype>
#include <filesystem>
#include <ranges>

#include "server/config/text_file.h"
#include "server/protocol/resp/quoting.h"

namespace syntropy {
namespace {

// Whether the seed is `host`, with or without ports.
bool is_seed_of(std::string_view seed, const std::string& host) {
  if (seed.starts_with("[" + host + "]")) return true;
  if (!seed.starts_with(host)) return false;
  // An IPv6 address needs its brackets before a port, so a further colon makes it another address.
  const std::string_view ports = seed.substr(host.size());
  return ports.empty() || ports.starts_with('@') || (ports.starts_with(':') && !host.contains(':'));
}

}  // namespace

MemberConfig MemberConfig::create(const std::string& set_name, const std::string& host, int port) {
  MemberConfig config = *parse(fmt::format(
      "replica-set {}\nseeds\n# Clients check this name against the certificate.\n"
      "cluster-announce-ip {}\nbind * -::*\ntls-only yes\ntls-port {}\n"
      "# Clients log in with the password. Without this line they need a certificate too.\n"
      "tls-auth-clients no\n",
      quote_arg(set_name), host, port));
  config.set_folder({});
  return config;
}

MemberConfig MemberConfig::like(const std::vector<MemberConfig>& members, const std::string& host) {
  assert(!members.empty());
  const auto is_shared = [&](const Line& line) {
    return std::ranges::all_of(members, [&](const MemberConfig& member) {
      return std::ranges::any_of(member.lines_, [&](const Line& other) {
        return other.option == line.option && other.value == line.value;
      });
    });
  };
  const MemberConfig defaults = create("set", host, 1);
  MemberConfig config = members.front();
  // No member can do without an option of create(), so there the first member's value stands.
  std::erase_if(config.lines_, [&](const Line& line) {
    return line.option != "seeds" && defaults.value(line.option).empty() && !is_shared(line);
  });
  config.set("cluster-announce-ip", host);
  for (Line& line : config.lines_) {
    if (line.option == "bind" && !is_shared(line))
      line = {"bind * -::*", line.end, "bind", "* -::*"};
  }
  for (const MemberConfig& member : members) config.add_seeds(member.seeds());
  return config;
}

Result<MemberConfig> MemberConfig::parse(std::string_view bytes) {
  const Result<std::string> text = decode_text(bytes);
  if (!text.ok()) return text.status();
  MemberConfig config;
  LineReader reader(*text);
  for (TextLine read; reader.next(&read);) {
    Line& line = config.lines_.emplace_back(std::string(read.text), std::string(read.end));
    const size_t first = read.text.find_first_not_of(" \t");
    if (first == std::string_view::npos || read.text[first] == '#') continue;
    std::vector<std::string> words;
    if (!split_inline(read.text, &words))
      return Status::invalid_argument(fmt::format("line {} has unbalanced quotes", read.number));
    if (words.empty()) continue;
    for (const unsigned char letter : words.front())
      line.option += static_cast<char>(std::tolower(letter));
    line.value = fmt::to_string(fmt::join(words.begin() + 1, words.end(), " "));
  }
  return config;
}

std::string MemberConfig::value(std::string_view option) const {
  const auto last = std::ranges::find_last(lines_, option, &Line::option);
  return last.empty() ? std::string() : last.front().value;
}

std::vector<std::string> MemberConfig::seeds() const {
  std::string list = value("seeds");
  std::ranges::replace(list, ' ', ',');
  std::vector<std::string> seeds;
  for (const auto seed : std::views::split(list, ',')) {
    if (!seed.empty()) seeds.emplace_back(seed.begin(), seed.end());
  }
  return seeds;
}

void MemberConfig::set_folder(const std::string& folder) {
  for (const auto& [option, name] : {std::pair{"cluster-secret-file", "cluster.secret"},
                                     {"requirepass-file", "password"},
                                     {"tls-cert-file", "node.crt"},
                                     {"tls-key-file", "node.key"},
                                     {"tls-ca-cert-file", "ca.crt"}}) {
    set(option, (std::filesystem::path(folder) / name).string());
  }
}

void MemberConfig::add_seeds(const std::vector<std::string>& seeds) {
  std::vector<std::string> all = this->seeds();
  const size_t before = all.size();
  for (const std::string& added : seeds) {
    const auto is_same_host = [&](const std::string& seed) {
      return is_seed_of(seed, added) || is_seed_of(added, seed);
    };
    if (std::ranges::none_of(all, is_same_host)) all.push_back(added);
  }
  if (all.size() != before) set("seeds", fmt::to_string(fmt::join(all, ",")));
}

std::string MemberConfig::text() const {
  std::string text;
  for (const Line& line : lines_) text += line.text + line.end;
  return text;
}

void MemberConfig::set(std::string_view option, const std::string& value) {
  if (this->value(option) == value) return;
  const std::string quoted = quote_arg(value);
  const bool is_plain =
      quoted.size() == value.size() + 2 && value.find_first_of(" '") == std::string::npos;
  Line line{fmt::format("{} {}", option, is_plain ? value : quoted), "\n", std::string(option),
            value};
  if (const auto last = std::ranges::find_last(lines_, option, &Line::option); !last.empty()) {
    line.end = last.front().end;
    last.front() = std::move(line);
    return;
  }
  if (!lines_.empty() && lines_.back().end.empty()) lines_.back().end = "\n";
  lines_.push_back(std::move(line));
}

}  // namespace syntropy
