// syntropyd: one Syntropy node as a process.
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <sys/resource.h>
#include <unistd.h>

#include <csignal>
#include <exception>
#include <fstream>
#include <iostream>
#include <string>
#include <string_view>
#include <vector>

#include "server/admin/dashboard/dashboard.h"
#include "server/admin/dashboard/probes.h"
#include "server/backup/node_archiver.h"
#include "server/config/help.h"
#include "server/config/load.h"
#include "server/config/options.h"
#include "server/config/paths.h"
#include "server/config/secrets.h"
#include "server/machine/front.h"
#include "server/machine/machine_node.h"
#include "server/node/daemon.h"
#include "server/node/log.h"
#include "server/node/log_format.h"
#include "server/node/server.h"
#include "server/node/start_check.h"
#include "server/services/upkeep/descriptors.h"
#include "server/services/version.h"
#include "server/system/logger.h"
#include "server/system/sd_notify.h"
#include "storage/engine/private_files.h"

namespace syntropy {
namespace {

constexpr char kDaemonPidFile[] = "/var/run/syntropyd.pid";  // where none is configured

/// The file with the process id, as long as it lives. As in Redis, a server without one is better
/// than none.
class PidFile {
 public:
  explicit PidFile(std::string path) : path_(std::move(path)) {
    if (path_.empty()) return;
    std::ofstream file(path_, std::ios::trunc);
    file << ::getpid() << '\n';
    file.close();
    written_ = !file.fail();
    if (!written_) logger().warn("cannot write 'pidfile' {}", path_);
  }
  ~PidFile() {
    if (written_) ::unlink(path_.c_str());
  }
  PidFile(const PidFile&) = delete;
  PidFile& operator=(const PidFile&) = delete;

 private:
  const std::string path_;
  bool written_ = false;
};

int fail(const Status& status) {
  std::cerr << "syntropyd: " << with_descriptor_limit(status.message()) << std::endl;
  return 1;
}

/// Once there is a log.
int log_and_fail(const Status& status) {
  logger().error("{}", with_descriptor_limit(status.message()));
  return fail(status);
}

Supervision supervisor(const GeneralConfig& config) {
  const bool detects = config.supervised == Supervision::kAuto;
  if ((detects || config.supervised == Supervision::kUpstart) && upstart_waits()) {
    return Supervision::kUpstart;
  }
  const bool systemd = detects || config.supervised == Supervision::kSystemd;
  return systemd && service_manager_waits() ? Supervision::kSystemd : Supervision::kNone;
}

void tell_supervisor(Supervision supervisor) {
  if (supervisor == Supervision::kUpstart) ::raise(SIGSTOP);
  if (supervisor != Supervision::kSystemd) return;
  const Status told = notify_service_manager("READY=1");
  if (!told.ok()) logger().warn("{}", told.message());
}

void log_settings(const Invocation& invocation) {
  for (const std::string& setting : loggable_settings(invocation.config)) {
    logger().info("{}", setting);
  }
  if (invocation.without_effect.empty()) return;
  logger().info("options of Redis that have no effect here: {}",
                fmt::join(invocation.without_effect, ", "));
}

Status open_log_of(const Config& config) {
  LogConfig log = config.log;
  log.file = locate_file(config, log.file);
  // The log may lie in `dir`. If that can't be made, opening the log or the store says why.
  if (!log.file.empty()) (void)create_private_folder(config.storage.dir);
  return open_log(log);
}

// Unset: the process is no front.
Result<std::optional<NodeFolders>> open_node_folders(const Config& config) {
  if (!config.machine.is_front) return std::optional<NodeFolders>();
  if (Status fits = check_machine(config, /*is_running=*/false); !fits.ok()) return fits;
  Result<NodeFolders> folders = NodeFolders::open(config);
  if (!folders.ok()) return folders.status();
  return std::optional(std::move(*folders));
}

int serve(const Invocation& invocation) {
  const Config& config = invocation.config;
  const Result<std::unique_ptr<MachineNode>> machine_node = MachineNode::open(config);
  if (!machine_node.ok()) return fail(machine_node.status());
  const Supervision supervised_by = supervisor(config.general);
  const bool daemonize = config.general.daemonize && supervised_by == Supervision::kNone;
  Daemon daemon;
  if (daemonize) {
    if (const std::optional<int> ended = daemon.start()) return *ended;
  }
  Status ready = open_log_of(config);
  if (!ready.ok()) return fail(ready);
  use_log_format(config.log.format);
  logger().info("syntropyd {} starts, process {}", version_text(), ::getpid());
  if (!*machine_node) log_settings(invocation);
  Result<std::optional<NodeFolders>> folders = open_node_folders(config);
  if (!folders.ok()) return log_and_fail(folders.status());
  Probes probes;
  ready = probes.listen(config);
  if (!ready.ok()) return log_and_fail(ready);
  Result<std::unique_ptr<Server>> server = Server::open(config, invocation.file);
  if (!server.ok()) return log_and_fail(server.status());
  ServerContext& context = (*server)->context();
  Result<std::unique_ptr<NodeArchiver>> archiver = NodeArchiver::open(context);
  if (!archiver.ok()) return log_and_fail(archiver.status());
  (*server)->handle_signals();
  ready = (*server)->listen();
  if (!ready.ok()) return log_and_fail(ready);
  Result<std::unique_ptr<Dashboard>> dashboard = Dashboard::open(context);
  if (!dashboard.ok()) return log_and_fail(dashboard.status());
  if (*machine_node) ready = (*machine_node)->watch(context);
  if (!ready.ok()) return log_and_fail(ready);
  std::optional<Front> front;
  if (std::optional<NodeFolders>& nodes = *folders) front.emplace(context, std::move(*nodes));
  const std::string pid_file = locate_file(config, config.general.pid_file);
  const PidFile written(daemonize && pid_file.empty() ? kDaemonPidFile : pid_file);
  logger().info("ready to accept connections on port {}", (*server)->port());
  daemon.ready();
  tell_supervisor(supervised_by);
  probes.watch(&context);
  if (*archiver) (*archiver)->start();
  Status nodes_ended;
  const Status ended = (*server)->run([&] {
    probes.watch(nullptr);
    dashboard->reset();
    archiver->reset();
    if (front) nodes_ended = front->stop();
    front.reset();
    if (*machine_node) (*machine_node)->unwatch();
  });
  if (!nodes_ended.ok()) return log_and_fail(nodes_ended);
  logger().info("the node has stopped");
  return ended.ok() ? 0 : 1;
}

int check(const Invocation& invocation) {
  const StartCheck checked = check_start(invocation.config);
  for (const Status& refusal : checked.refusals) fail(refusal);
  if (!checked.refusals.empty()) return 1;
  if (checked.is_running) {
    fmt::print("a node is running in {}, so its store and its ports were not checked\n",
               invocation.config.storage.dir);
  }
  if (!invocation.without_effect.empty()) {
    fmt::print("options of Redis that have no effect here: {}\n",
               fmt::join(invocation.without_effect, ", "));
  }
  for (const std::string& warning : secret_file_warnings(invocation.config))
    fmt::print(stderr, "warning: {}\n", warning);
  fmt::print("the configuration is valid\n");
  return 0;
}

int run(int argc, char** argv) {
  // The end of a terminal is no reason to end; once there is a log, the signal opens it anew.
  std::signal(SIGHUP, SIG_IGN);
  std::signal(SIGPIPE, SIG_IGN);
  set_build_commit(kBuildCommit);
  const std::vector<std::string> arguments(argv + 1, argv + argc);
  hide_secret_arguments(argc, argv);
  Result<Invocation> invocation = load_config(arguments, std::cin);
  if (!invocation.ok()) return fail(invocation.status());
  switch (invocation->action) {
    case Invocation::Action::kHelp:
      std::cout << help_text();
      return 0;
    case Invocation::Action::kVersion:
      std::cout << "syntropyd " << version_text() << '\n';
      return 0;
    case Invocation::Action::kCheck:
      return check(*invocation);
    case Invocation::Action::kServe:
      break;
  }
  return serve(*invocation);
}

}  // namespace
}  // namespace syntropy

// jemalloc's options: memory that is free goes back to the system within a second, by a thread of
// its own, so that the resident memory is what the caches and buffers hold. A tick frees the rows that
// it replaces all at once, so a thread keeps more free blocks at hand than by itself.
extern "C" const char* malloc_conf;
namespace {

constexpr std::string_view kNoRetain = "retain:false,";
constexpr const char* kMallocOptions =
    "retain:false,background_thread:true,dirty_decay_ms:1000,muzzy_decay_ms:0,"
    "lg_tcache_nslots_mul:5,tcache_nslots_small_max:4096";
static_assert(std::string_view(kMallocOptions).starts_with(kNoRetain));

// Without kNoRetain, jemalloc keeps the addresses of memory that it has given back. That is quicker, but
// `ulimit -v` and `-d` count addresses: two large replies in a row would use up a gigabyte of them.
// This runs before the first allocation. A sanitizer isn't ready then, and has its own allocator.
[[maybe_unused]] void choose_malloc_options() {
  rlimit addresses{};
  rlimit data{};
  if (::getrlimit(RLIMIT_AS, &addresses) != 0 || ::getrlimit(RLIMIT_DATA, &data) != 0) return;
  if (addresses.rlim_cur != RLIM_INFINITY || data.rlim_cur != RLIM_INFINITY)
    malloc_conf = kMallocOptions;
}

}  // namespace

const char* malloc_conf = kMallocOptions + kNoRetain.size();
#if !defined(__SANITIZE_ADDRESS__) && !defined(__SANITIZE_THREAD__)
[[gnu::used, gnu::section(".preinit_array")]] void (*const kChooseMallocOptions)() =
    choose_malloc_options;
#endif

int main(int argc, char** argv) {
  try {
    return syntropy::run(argc, argv);
  } catch (const std::exception& error) {
    // A limit of the system that nobody asked about, such as that of threads.
    std::cerr << "syntropyd: fatal error: " << syntropy::with_descriptor_limit(error.what())
              << std::endl;
    return 1;
  }
}
