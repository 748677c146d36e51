#include "server/config/paths.h"

#include <sys/un.h>

#include <filesystem>
#include <system_error>

namespace syntropy {
namespace {

bool is_present(const std::filesystem::path& path) {
  std::error_code ignored;
  return std::filesystem::exists(std::filesystem::symlink_status(path, ignored));
}

}  // namespace

std::string locate_file(const Config& config, const std::string& path) {
  const std::filesystem::path given(path);
  if (path.empty() || given.is_absolute() || is_present(given)) return path;
  const std::filesystem::path dir(config.storage.dir);
  const std::filesystem::path folder = given.parent_path();
  // Not through `dir`, which a first start has yet to make.
  const auto in_dir = [&dir](const auto& relative) { return (dir / relative).lexically_normal(); };
  const bool is_in_dir_itself = folder.empty() || folder == ".";
  if (is_in_dir_itself || is_present(in_dir(folder))) return in_dir(given).string();
  std::error_code ignored;
  const bool names_dir =
      std::filesystem::absolute(folder, ignored).lexically_normal() / "" == dir / "";
  if (names_dir || is_present(folder)) return path;
  return in_dir(given).string();
}

void locate_socket_and_certificates(Config& config) {
  std::string& socket = config.network.unix_socket;
  const std::string located = locate_file(config, socket);
  // The address of a socket has little room, and a relative path may still fit.
  std::error_code error;
  const bool fits = located.size() < sizeof(sockaddr_un::sun_path);
  const std::string shorter = fits ? located : std::filesystem::proximate(located, error).string();
  socket = error ? located : shorter;

  TlsSettings& server = config.tls.server;
  ClusterTls& bus = config.cluster.tls;
  for (std::string* const path :
       {&server.identity.cert_file, &server.identity.key_file, &server.ca_cert_file,
        &server.ca_cert_dir, &config.tls.client.cert_file, &config.tls.client.key_file,
        &bus.cert_file, &bus.key_file, &bus.ca_cert_file, &config.site.tls.cert_file,
        &config.site.tls.key_file, &config.site.tls.ca_cert_file}) {
    if (const std::string file = locate_file(config, *path); is_present(file)) *path = file;
  }
}

}  // namespace syntropy
