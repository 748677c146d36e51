#include "server/machine/machine_node.h"

#include <poll.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <csignal>
#include <filesystem>

#include "server/admin/dashboard/metrics.h"
#include "server/admin/dashboard/probes.h"
#include "server/config/config_store.h"
#include "server/machine/node_folders.h"
#include "server/machine/node_process.h"
#include "server/services/health/health_board.h"
#include "server/services/settings/setting_rules.h"
#include "server/services/upkeep/evictor.h"
#include "storage/base/clock.h"
#include "storage/base/text.h"
#include "storage/base/thread_role.h"
#include "storage/engine/engine.h"

namespace syntropy {
namespace {

// The front's sockets stay open over a spawn. A node must not keep the front's ports and clients.
void close_inherited_descriptors() {
  std::vector<int> open;
  std::error_code error;
  for (const auto& entry : std::filesystem::directory_iterator("/proc/self/fd", error))
    open.push_back(leading_number<int>(entry.path().filename().string()));
  for (const int descriptor : open) {
    if (descriptor > kFrontDescriptor) ::close(descriptor);
  }
}

void send_to_front(const Result<std::string>& answer) {
  std::string bytes;
  ReplyWriter reply(&bytes, 2);
  if (answer.status().is(StatusCode::kUnavailable)) {
    reply.null();
  } else {
    answer.ok() ? reply.bulk(*answer) : reply.error(answer.status().message());
  }
  for (std::string_view rest = bytes; !rest.empty();) {
    const ssize_t written = ::send(kFrontDescriptor, rest.data(), rest.size(), MSG_NOSIGNAL);
    if (written < 0 && errno != EINTR) return;
    rest.remove_prefix(written < 0 ? 0 : static_cast<size_t>(written));
  }
}

}  // namespace

Result<std::unique_ptr<MachineNode>> MachineNode::open(const Config& config) {
  if (config.machine.front_id.empty()) return std::unique_ptr<MachineNode>();
  int type = 0;
  socklen_t size = sizeof(type);
  if (::getsockopt(kFrontDescriptor, SOL_SOCKET, SO_TYPE, &type, &size) != 0)
    return Status::invalid_argument("'machine-front' is only for the nodes that a machine starts");
  close_inherited_descriptors();
  (void)::prctl(PR_SET_NAME, "syntropyd");  // the program was started as /proc/self/exe
  (void)::prctl(PR_SET_PDEATHSIG, SIGKILL);
  std::signal(SIGTTOU, SIG_IGN);  // it logs to the front's terminal from another process group
  return std::make_unique<MachineNode>();
}

MachineNode::~MachineNode() {
  is_stopping_ = true;
  (void)::shutdown(kFrontDescriptor, SHUT_RDWR);
  thread_.join();
}

Status MachineNode::watch(ServerContext& server) {
  Cluster& cluster = *server.cluster;
  const std::string dir = server.config.current()->storage.dir;
  if (Status written = write_node_id(dir, cluster.gate().routing()->self); !written.ok())
    return written;
  const std::lock_guard lock(mutex_);
  server_ = &server;
  agent_.emplace(cluster);
  return {};
}

void MachineNode::unwatch() {
  const std::lock_guard lock(mutex_);
  server_ = nullptr;
}

void MachineNode::run() {
  name_this_thread("machine");
  ReplyReader reader;
  std::array<char, 4096> bytes{};
  while (true) {
    pollfd link{.fd = kFrontDescriptor, .events = POLLIN, .revents = 0};
    const bool has_bytes = ::poll(&link, 1, static_cast<int>(NodeAgent::kTickMs)) > 0;
    const ssize_t got = has_bytes ? ::read(kFrontDescriptor, bytes.data(), bytes.size()) : 0;
    if (is_stopping_) return;
    // The front may have died before this node asked to be killed with it.
    if (has_bytes && got <= 0) (void)::raise(SIGKILL);
    reader.feed({bytes.data(), static_cast<size_t>(got)});
    const std::lock_guard lock(mutex_);
    while (true) {
      const Result<std::optional<RespReply>> request = reader.next();
      if (!request.ok() || !request->has_value()) break;
      send_to_front(answer(request->value_or(RespReply()).flattened()));
    }
    tick();
  }
}

void MachineNode::tick() {
  constexpr uint64_t kMeasureMs = 2000;  // the engine's figures cost a walk over its files
  if (server_ == nullptr || has_job_.exchange(true)) return;
  const uint64_t now_ms = server_->clock.monotonic_us() / 1000;
  if (now_ms >= measured_ms_ + kMeasureMs) {
    measured_ms_ = now_ms;
    store_bytes_ = server_->engine.stats().disk_bytes;
  }
  const bool is_replica = bool{server_->cluster->gate().routing()->primary};
  const NodeAgent::Local local{store_bytes_,
                               server_->health->machines().is_archived(is_replica, now_ms)};
  server_->cluster->post([this, local] {
    if (agent_) agent_->tick(local);
    has_job_ = false;
  });
}

Result<std::string> MachineNode::answer(const std::vector<std::string>& request) {
  const std::string name = request.empty() ? "" : request.front();
  if (server_ == nullptr) return Status::unavailable("the node is starting or stopping");
  if (name == "METRICS") return metrics_of(*server_).body;
  if (name == "READY") {
    const HttpResponse ready = readiness(*server_);
    return ready.status == 200 ? std::string() : ready.body.empty() ? "not-ready\n" : ready.body;
  }
  if (const std::vector<std::string_view> words = split_words(name);
      words.size() == 3 && words[0] == "EVICTS") {
    constexpr uint64_t kCountMs = 1000;  // the front waits for two seconds
    Config next = with_options(
        *server_->config.current(),
        {{"maxmemory-policy", std::string(words[1])}, {"max-stored-bytes", std::string(words[2])}});
    // The front asks only if the new options confirm nothing.
    next.eviction.evict_down_to = 0;
    return std::string(server_->evictor->check(next, kCountMs).message());
  }
  std::vector<ConfigStore::Pair> pairs;
  for (size_t i = 1; i + 1 < request.size(); i += 2) pairs.emplace_back(request[i], request[i + 1]);
  const Status set =
      name == "OPTIONS" ? server_->config.set(pairs) : Status::invalid_argument("unknown request");
  if (!set.ok()) return Status::invalid_argument(std::string(set.message()));
  return std::string();
}

}  // namespace syntropy
