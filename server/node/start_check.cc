#include "server/node/start_check.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <netdb.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <filesystem>
#include <memory>
#include <string>

#include "server/admin/dashboard/dashboard.h"
#include "server/backup/node_archiver.h"
#include "server/cluster/state_store.h"
#include "server/commands/table.h"
#include "server/config/bind_host.h"
#include "server/config/paths.h"
#include "server/execution/access_checks.h"
#include "server/machine/node_config.h"
#include "server/machine/node_folders.h"
#include "server/node/certificates.h"
#include "server/node/cluster_service.h"
#include "server/node/settings_check.h"
#include "server/node/store_options.h"
#include "server/services/access/user_files.h"
#include "server/system/descriptor.h"
#include "server/system/process_limits.h"
#include "storage/engine/rocks/rocks_inspection.h"
#include "storage/engine/unwritten_engine.h"
#include "storage/keyspace/keyspace.h"

namespace syntropy {
namespace {

namespace fs = std::filesystem;

// --- files: each function returns an errno, or 0 ---------------------------------------------------

int access_error(const fs::path& path, int mode) {
  return ::faccessat(AT_FDCWD, path.c_str(), mode, AT_EACCESS) == 0 ? 0 : errno;
}

/// Of making a file in the folder, which must exist.
int folder_error(const fs::path& folder) { return access_error(folder / ".", W_OK | X_OK); }

/// The same of a folder that a start makes, with its parents, if it is missing.
int made_folder_error(fs::path folder) {
  std::error_code ignored;
  while (folder.has_relative_path() && !fs::exists(fs::symlink_status(folder, ignored))) {
    folder = folder.parent_path();
  }
  return folder_error(folder);
}

/// Of making the file, when the data directory has been made.
int creation_error(const Config& config, const fs::path& file) {
  std::error_code ignored;
  if (fs::is_directory(file, ignored)) return EISDIR;
  const fs::path folder = fs::absolute(file, ignored).lexically_normal().parent_path();
  const bool is_made = (config.storage.dir + "/").starts_with((folder / "").string());
  return is_made ? made_folder_error(folder) : folder_error(folder);
}

Status check_log_file(const Config& config) {
  if (config.log.file.empty()) return {};
  const std::string path = locate_file(config, config.log.file);
  std::error_code ignored;
  const bool is_file = fs::exists(path, ignored) && !fs::is_directory(path, ignored);
  const int error = is_file ? access_error(path, W_OK) : creation_error(config, path);
  if (error == 0) return {};
  return Status::io_error(fmt::format("cannot open 'logfile' {}: {}", path, std::strerror(error)));
}

Status check_unix_socket(const Config& config) {
  const std::string& path = config.network.unix_socket;
  if (path.empty()) return {};
  const bool fits = path.size() < sizeof(sockaddr_un::sun_path);
  const int error = fits ? creation_error(config, path) : ENAMETOOLONG;
  if (error == 0) return {};
  return Status::io_error(
      fmt::format("cannot listen on unix socket {}: {}", path, std::strerror(error)));
}

Status check_folders(const Config& config) {
  const std::string& dir = config.storage.dir;
  std::vector<std::string> folders = {dir, dir + "/snapshots"};
  if (config.storage.merkle_trees) folders.push_back(dir + "/trees");
  for (const std::string& folder : folders) {
    std::error_code ignored;
    // A start only needs the folders below `dir` to exist.
    if (folder != dir && fs::is_directory(folder, ignored)) continue;
    if (const int error = made_folder_error(folder); error != 0) {
      return Status::io_error(fmt::format("cannot create or write the directory {} ('dir'): {}",
                                          folder, std::strerror(error)));
    }
  }
  return {};
}

Result<StartSettings> check_settings(Config config) {
  config.storage.memory_bytes = process_limits().memory_bytes;
  const CommandCatalog catalog = command_catalog();
  const Result<Users> users = read_users(config, catalog);
  if (!users.ok()) return users.status();
  Result<StartSettings> start =
      read_start_settings(config, *users, catalog, SystemClock().wall_ms());
  const Status safe = start.ok() ? check_start_settings(*start, nullptr) : start.status();
  if (!safe.ok()) return safe;
  return start;
}

// --- the store -------------------------------------------------------------------------------------

// `settings` is null if they are refused already.
Status check_store(const Config& config, const StartSettings* settings, RocksInspection& store) {
  const bool needs_whole_log =
      config.storage.wal_recovery == WalRecovery::kStrict || store.log().breaks_tables;
  if (needs_whole_log && !store.log().damage.ok()) return store.log().damage;
  if (!store.format().ok()) return store.format();
  UnwrittenEngine engine(store.engine());
  SystemClock clock;
  PurgePolicy purge(PurgePolicy::Mode::kNever);
  KeyspaceOptions options;
  options.databases = static_cast<uint32_t>(config.general.databases);
  options.row_cache_bytes = 0;
  options.new_writer_id = 1;
  const Result<std::unique_ptr<Keyspace>> keyspace = Keyspace::open(engine, clock, purge, options);
  if (!keyspace.ok()) return keyspace.status();
  const Status safe =
      settings != nullptr ? check_start_settings(*settings, keyspace->get()) : Status();
  if (!safe.ok()) return safe;
  if (!config.cluster.has_peers()) return check_lone_store(store.engine(), if_member(config));
  const Status fits = ClusterService::check_databases(config, **keyspace);
  return fits.ok() ? StateStore(engine).load().status() : fits;
}

// --- ports -----------------------------------------------------------------------------------------

struct Endpoint {
  std::string option;  // that sets the port
  std::string host;    // an IP address
  int port = 0;
  bool is_optional = false;

  bool is_ipv6() const { return host.find(':') != std::string::npos; }
  bool is_wildcard() const { return host == "0.0.0.0" || host == "::"; }
  bool overlaps(const Endpoint& other) const {
    return port != 0 && port == other.port && is_ipv6() == other.is_ipv6() &&
           (host == other.host || is_wildcard() || other.is_wildcard());
  }
};

/// Binds a socket and closes it. It doesn't listen, so no client and no other server notices.
int bind_error(const Endpoint& endpoint) {
  addrinfo hints{};
  hints.ai_flags = AI_NUMERICHOST;
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  const std::string port = std::to_string(endpoint.port);
  if (::getaddrinfo(endpoint.host.c_str(), port.c_str(), &hints, &found) != 0) return EINVAL;
  const std::unique_ptr<addrinfo, decltype(&::freeaddrinfo)> address(found, &::freeaddrinfo);
  const Descriptor socket(::socket(address->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0));
  if (socket.get() < 0) return errno;
  const int on = 1;
  (void)::setsockopt(socket.get(), SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on));
  if (endpoint.is_ipv6())
    (void)::setsockopt(socket.get(), IPPROTO_IPV6, IPV6_V6ONLY, &on, sizeof(on));
  return ::bind(socket.get(), address->ai_addr, address->ai_addrlen) == 0 ? 0 : errno;
}

class PortCheck {
 public:
  explicit PortCheck(bool is_running) : is_running_(is_running) {}

  Status take(const std::string& option, int port, const std::vector<BindAddress>& addresses) {
    const size_t before = taken_.size();
    for (const BindAddress& address : addresses) {
      const Result<std::string> host = bind_host(address);
      if (!host.ok() && address.optional) continue;
      const Status took = host.ok() ? take({option, *host, port, address.optional}) : host.status();
      if (!took.ok()) return took;
    }
    if (taken_.size() > before) return {};
    return Status::unavailable(
        "none of the addresses in 'bind' could be bound: name one that this machine has");
  }

 private:
  Status take(const Endpoint& endpoint) {
    const auto refuse = [&](std::string_view why) {
      return Status::io_error(fmt::format("cannot listen on {} port {} ('{}'): {}", endpoint.host,
                                          endpoint.port, endpoint.option, why));
    };
    const int error = bind_error(endpoint);
    if (endpoint.is_optional && (error == EADDRNOTAVAIL || error == EAFNOSUPPORT)) return {};
    if (error != 0 && !(error == EADDRINUSE && is_running_)) return refuse(std::strerror(error));
    for (const Endpoint& other : taken_) {
      if (!other.overlaps(endpoint)) continue;
      return refuse(fmt::format("'{}' listens there already, on {}", other.option, other.host));
    }
    taken_.push_back(endpoint);
    return {};
  }

  const bool is_running_;
  std::vector<Endpoint> taken_;
};

Status check_ports(const Config& config, bool is_running) {
  PortCheck ports(is_running);
  const bool in_cluster = config.cluster.has_peers();
  Status free;
  const auto take = [&](bool is_used, const char* option, int port) {
    if (is_used && free.ok()) free = ports.take(option, port, config.network.bind);
  };
  take(!config.tls.only && config.network.port != 0, "port", config.network.port);
  take(config.tls.port != 0, "tls-port", config.tls.port);
  take(config.cluster.enabled && config.cluster.proxy_port != 0, "proxy-port",
       config.cluster.proxy_port);
  take(config.cluster.set_port != 0, "replica-set-port", config.cluster.set_port);
  take(config.monitor.probe_port != 0, "probe-port", config.monitor.probe_port);
  take(in_cluster, "cluster-port", config.effective_cluster_port());
  if (!free.ok() || config.monitor.dashboard_port == 0) return free;
  if (const Status usable = Dashboard::check_options(config); !usable.ok()) return usable;
  return ports.take("dashboard-port", config.monitor.dashboard_port,
                    {{config.monitor.dashboard_bind}});
}

}  // namespace

Status check_machine(const Config& config, bool is_running) {
  if (Status fits = check_node_shares(config, process_limits().memory_bytes); !fits.ok())
    return fits;
  if (access_error("/proc/self/exe", X_OK) != 0)
    return Status::invalid_argument(
        "a machine starts its nodes through /proc, which is not mounted");
  // The front's own ports come first, because a second start of a running machine fails there.
  if (Status free = check_ports(config, is_running); !free.ok()) return free;
  for (const unsigned number : node_numbers(config)) {
    const Status free = check_ports(node_config(config, {}, number), is_running);
    if (free.ok()) continue;
    return Status::io_error(fmt::format(
        "the nodes of this machine use the {} ports after each of its own ('machine-ports'): {}",
        config.machine.effective_ports(), free.message()));
  }
  return {};
}

StartCheck check_start(const Config& config) {
  StartCheck check;
  const auto note = [&check](const Status& status) {
    if (!status.ok()) check.refusals.push_back(status);
    return status.ok();
  };
  note(check_log_file(config));
  note(rename_commands(config.security.rename_command));
  const Result<StartSettings> settings = check_settings(config);
  note(settings.status());
  note(load_certificates(config.tls).status());
  note(NodeArchiver::check_options(config));
  if (config.cluster.has_peers()) note(ClusterService::check_options(config));
  if (note(check_folders(config))) {
    const Result<std::unique_ptr<RocksInspection>> store =
        RocksInspection::open(config.storage.dir);
    check.is_running = store.status().is(StatusCode::kUnavailable);
    const bool is_new = store.status().is(StatusCode::kNotFound);
    if (!check.is_running && !is_new)
      note(store.ok() ? check_store(config, settings.ok() ? &*settings : nullptr, **store)
                      : store.status());
  }
  if (config.machine.is_front && !check.is_running) note(NodeFolders::check(config).status());
  note((config.machine.is_front ? check_machine : check_ports)(config, check.is_running));
  note(check_unix_socket(config));
  return check;
}

}  // namespace syntropy
