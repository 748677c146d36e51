#include "server/migration/redis_files.h"

#include <fmt/format.h>

#include <algorithm>
#include <fstream>
#include <map>
#include <string>

#include "server/config/config_store.h"
#include "server/protocol/resp/quoting.h"
#include "server/system/logger.h"
#include "storage/base/shell_quote.h"
#include "storage/keyspace/keyspace.h"

namespace syntropy {
namespace {

using Path = std::filesystem::path;
using Paths = std::vector<Path>;

Paths entries_of(const Path& folder) {
  Paths entries;
  std::error_code error;
  for (std::filesystem::directory_iterator at(folder, error), end; !error && at != end;
       at.increment(error))
    entries.push_back(at->path());
  std::ranges::sort(entries);
  return entries;
}

// Redis writes a file under such a name, and renames it when it is whole.
bool is_unfinished(const Path& file) { return file.filename().string().starts_with("temp-"); }

Paths manifests_in(const Path& folder) {
  Paths manifests = entries_of(folder);
  std::erase_if(manifests, [](const Path& one) {
    return one.extension() != ".manifest" || is_unfinished(one);
  });
  return manifests;
}

Result<std::vector<std::string>> manifest_lines(const Path& manifest) {
  constexpr size_t kMaxBytes = size_t{1} << 20;
  std::ifstream file(manifest, std::ios::binary);
  std::string text(kMaxBytes + 1, '\0');
  file.read(text.data(), static_cast<std::streamsize>(text.size()));
  if (!file.is_open() || file.bad()) return Status::io_error("can't read " + manifest.string());
  text.resize(static_cast<size_t>(file.gcount()));
  if (text.size() > kMaxBytes)
    return Status::corruption(manifest.string() + " is no manifest: it has more than 1 MiB");
  if (text.starts_with("\xEF\xBB\xBF")) text.erase(0, 3);
  std::vector<std::string> lines(1);
  for (const char c : text) {
    if (c != '\r' && c != '\n') {
      lines.back() += c;
    } else if (!lines.back().empty()) {
      lines.emplace_back();
    }
  }
  return lines;
}

Result<Paths> read_manifest(const Path& manifest) {
  const Result<std::vector<std::string>> lines = manifest_lines(manifest);
  if (!lines.ok()) return lines.status();
  Paths files;
  bool has_base = false;
  std::vector<std::string> words;
  for (const std::string& line : *lines) {
    if (line.starts_with('#')) continue;
    const bool is_split = split_inline(line, &words);
    if (is_split && words.empty()) continue;
    std::map<std::string, std::string> pairs;
    for (size_t i = 0; i + 1 < words.size(); i += 2) pairs[words[i]] = words[i + 1];
    const std::string& name = pairs["file"];
    const std::string& type = pairs["type"];
    if (name.empty() || name.find('/') != std::string::npos || words.size() % 2 != 0 ||
        (type != "i" && type != "h" && (type != "b" || std::exchange(has_base, true)))) {
      return Status::corruption(fmt::format("{}: the line {} is ill-formed", manifest.string(),
                                            quote_arg(line.substr(0, 200))));
    }
    if (type == "h") continue;
    const Path file = manifest.parent_path() / name;
    std::error_code error;
    if (!std::filesystem::is_regular_file(file, error))
      return Status::io_error(manifest.string() + " names " + quote_arg(name) +
                              ", which is missing");
    if (std::ranges::find(files, file) != files.end())
      return Status::corruption(manifest.string() + " names " + quote_arg(name) + " twice");
    files.insert(type == "b" ? files.begin() : files.end(), file);
  }
  if (files.empty()) return Status::corruption(manifest.string() + " names no files");
  return files;
}

bool has_bytes(const Path& file) {
  std::error_code error;
  return std::filesystem::file_size(file, error) != 0;
}

Status check_is_whole(const Path& file) {
  const Path folder = file.has_parent_path() ? file.parent_path() : ".";
  for (const Path& manifest : manifests_in(folder)) {
    Result<Paths> parts = read_manifest(manifest);
    if (!parts.ok()) continue;
    const auto is_file = [&](const Path& part) { return part.filename() == file.filename(); };
    if (std::erase_if(*parts, is_file) == 0 || std::ranges::none_of(*parts, has_bytes)) continue;
    return Status::invalid_argument(fmt::format(
        "{} is only a part of an AOF. To get all of it, import {}. To get this part alone, copy it "
        "to another folder",
        file.string(), manifest.string()));
  }
  return {};
}

}  // namespace

Result<Paths> redis_files_of(const Path& path) {
  std::error_code error;
  if (!std::filesystem::is_directory(path, error)) {
    if (path.extension() == ".manifest") return read_manifest(path);
    if (Status whole = check_is_whole(path); !whole.ok()) return whole;
    return Paths{path};
  }
  Paths found = manifests_in(path);
  if (found.empty()) found = redis_data_in(path);
  if (found.size() == 1) return redis_files_of(found.front());
  if (found.empty())
    return Status::invalid_argument(path.string() + " has no .rdb, .aof or .manifest file");
  std::string names;
  for (const Path& one : found) names += (names.empty() ? "" : ", ") + one.string();
  return Status::invalid_argument("name one of these: " + names +
                                  ". If Redis ran with 'appendonly yes', the AOF is the newer one");
}

Paths redis_data_in(const Path& folder) {
  Paths found = entries_of(folder);
  std::erase_if(found, [](const Path& one) {
    std::error_code error;
    if (std::filesystem::is_directory(one, error)) return manifests_in(one).empty();
    return (one.extension() != ".rdb" && one.extension() != ".aof") || is_unfinished(one);
  });
  return found;
}

void suggest_import(const ServerContext& server) {
  for (uint32_t db = 0; db < server.keyspace.databases(); ++db) {
    if (server.keyspace.key_count(static_cast<uint16_t>(db)) != 0) return;
  }
  std::error_code error;
  const Path folder = std::filesystem::absolute(server.config.current()->storage.dir, error);
  const uint16_t port = server.port;
  for (const Path& data : redis_data_in(folder.lexically_normal())) {
    logger().warn(
        "this node is empty: it does not load {0}, which holds data of Redis. To load it, run: "
        "syntropy import {0}{1}",
        shell_quote_path(data.string()), port == 0 ? "" : fmt::format(" -p {}", port));
  }
}

}  // namespace syntropy
