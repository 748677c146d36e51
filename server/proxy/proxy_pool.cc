#include "server/proxy/proxy_pool.h"

#include <fmt/format.h>

#include <algorithm>
#include <boost/asio/post.hpp>
#include <optional>

#include "server/cluster/cluster.h"
#include "server/config/config_store.h"
#include "server/execution/execution.h"
#include "server/protocol/resp/reply_reader.h"
#include "server/protocol/resp/reply_scanner.h"
#include "server/proxy/proxy_link.h"
#include "server/services/clients/key_watch.h"
#include "server/system/logger.h"

namespace syntropy {
namespace {

namespace asio = boost::asio;
using Error = boost::system::error_code;

constexpr std::chrono::milliseconds kRetry{20};
constexpr std::chrono::milliseconds kWatchInterval{100};
constexpr int kMostTurns = 16;  // MOVED replies that are followed
constexpr uint64_t kLeastPatienceMs = 1000;

constexpr std::string_view kLeft = "-ERR the client has left\r\n";

bool has_left(const ProxyRequest& request) {
  return request.waiter && request.waiter->shared.closing;
}

}  // namespace

ProxyPool::ProxyPool(ServerContext& server, ServeHere serve_here)
    : server_(server),
      serve_here_(std::move(serve_here)),
      work_(asio::make_work_guard(loop_)),
      watch_(loop_),
      thread_([this] {
        watch();
        loop_.run();
      }) {}

ProxyPool::~ProxyPool() {
  loop_.stop();
  thread_.join();
  // What is left of jobs and links goes with the loop.
  links_.clear();
}

uint64_t ProxyPool::patience_ms() const {
  // A failover takes some node timeouts.
  const uint64_t timeout_ms = server_.config.current()->cluster.node_timeout_ms;
  return std::max(3 * timeout_ms, kLeastPatienceMs);
}

void ProxyPool::forward(std::vector<ProxyRequest> requests) {
  asio::post(loop_, [this, requests = std::move(requests)]() mutable {
    for (ProxyRequest& request : requests) {
      if (request.plan.probes && request.plan.parts.size() > 1) {
        probe_and_start(std::move(request));
      } else {
        start(std::move(request));
      }
    }
  });
}

void ProxyPool::start(ProxyRequest request) {
  auto job = std::make_shared<Job>();
  job->missing = request.plan.parts.size();
  job->replies.resize(job->missing);
  job->deadline_ms = now_ms() + patience_ms();
  job->request = std::move(request);
  const std::vector<ProxyPart>& parts = job->request.plan.parts;
  for (size_t i = 0; i < parts.size(); ++i) send({job, i, parts[i].node});
}

// Or FLUSHALL would empty some shards, and then fail at one that was out of reach from the start.
void ProxyPool::probe_and_start(ProxyRequest request) {
  ProxyRequest probe;
  probe.protocol = request.protocol;
  for (const ProxyPart& part : request.plan.parts) {
    probe.plan.parts.push_back({.slot = part.slot,
                                .node = part.node,
                                .requests = encode_request({"PING"}),
                                .repeatable = true,
                                .places = {}});
  }
  probe.done = [this, request = std::move(request)](const std::string& reply) mutable {
    // Any other error comes from a node that serves, and only lacks PING.
    if (reply.starts_with("-CLUSTERDOWN ") || reply.starts_with("-BUSY "))
      return request.done(reply);
    start(std::move(request));
  };
  start(std::move(probe));
}

void ProxyPool::close_links(const LinkKey& from, const LinkKey& to, const std::string& why) {
  const decltype(links_) links(links_.lower_bound(from), links_.lower_bound(to));
  for (const auto& [key, link] : links) link->close(why);
}

void ProxyPool::leave(uint64_t client) {
  asio::post(loop_, [this, client] {
    for (auto at = links_.begin(); at != links_.end();) {
      const std::string address = std::get<0>(at->first);
      close_links({address, client, 0, {}}, {address, client + 1, 0, {}}, "the client has left");
      at = links_.lower_bound({address, UINT64_MAX, 0, {}});
    }
  });
}

// The time in which a request has waited for elements doesn't count.
void ProxyPool::renew_patience(const Errand& errand) const {
  Job& job = *errand.job;
  if (job.request.waiter) job.deadline_ms += now_ms() - job.sent_ms;
}

// A node that is silent breaks no connection.
void ProxyPool::watch() {
  watch_.expires_after(kWatchInterval);
  watch_.async_wait([this](const Error& failed) {
    if (failed) return;
    const std::shared_ptr<const Routing> routing = server_.cluster->gate().routing();
    for (const Routing::Node& node : routing->nodes) {
      if (!node.failed) continue;
      const std::string address = address_of(node);
      if (member_at(*routing, address) != &node) continue;  // another node has the address now
      close_links({address, 0, 0, {}}, {address, UINT64_MAX, 0, {}}, "the node has failed");
    }
    update_change_links();
    watch();
  });
}

bool ProxyPool::follow_changes() {
  constexpr uint64_t kLingerMs = 10'000;
  changes_wanted_ms_ = now_ms() + kLingerMs;
  if (are_all_reporting_) return true;
  asio::post(loop_, [this] { update_change_links(); });
  return false;
}

void ProxyPool::update_change_links() {
  const std::shared_ptr<const Routing> routing = server_.cluster->gate().routing();
  const bool is_wanted = now_ms() < changes_wanted_ms_ || server_.watch->tracking().has_proxied();
  const auto key_of = [](const std::string& address) {
    return LinkKey{address, 0, 3, {.reports_changes = true}};
  };
  std::map<std::string, NodeId> primaries;
  for (const Routing::Node& node : routing->nodes) {
    if (is_wanted && !node.primary && !node.failed && node.id != routing->self)
      primaries.emplace(address_of(node), node.id);
  }
  for (const std::string& address : std::set(reporting_)) {
    if (!primaries.contains(address)) links_.at(key_of(address))->close("its changes aren't needed");
  }
  for (const auto& [address, id] : primaries) {
    if (links_.contains(key_of(address))) continue;
    const auto link = std::make_shared<ProxyLink>(*this, key_of(address));
    links_.emplace(key_of(address), link);
    link->open(id);
  }
  are_all_reporting_ = is_wanted && reporting_.size() == primaries.size();
}

void ProxyPool::note_change_link(const std::string& address, bool is_ready) {
  if (is_ready ? !reporting_.insert(address).second : reporting_.erase(address) == 0) return;
  are_all_reporting_ = false;
  server_.watch->tracking().invalidate_proxied({});
  if (is_ready) update_change_links();
}

// `push` is "invalidate" and the keys, or null for all.
void ProxyPool::changed(std::string_view push) {
  constexpr std::string_view kHead = ">2\r\n$10\r\ninvalidate\r\n";
  std::vector<std::string_view> keys;
  if (const auto elements = push.starts_with(kHead) ? elements_of(push.substr(kHead.size()))
                                                    : std::nullopt) {
    for (const std::string_view key : *elements) keys.push_back(bulk_of(key).value_or(""));
  }
  server_.watch->tracking().invalidate_proxied(keys);
}

uint64_t ProxyPool::now_ms() const { return server_.clock.monotonic_us() / 1000; }
bool ProxyPool::late(const Errand& errand) const { return now_ms() > errand.job->deadline_ms; }

void ProxyPool::send(Errand errand) {
  const Client* const waiter = errand.job->request.waiter.get();
  if (has_left(errand.job->request)) return finish(errand, std::string(kLeft));
  if (waiter != nullptr) errand.job->sent_ms = now_ms();
  const LinkKey key{errand.node, waiter != nullptr ? waiter->id : 0, errand.job->request.protocol,
                    errand.job->request.plan.session};
  if (const auto known = links_.find(key); known != links_.end())
    return known->second->send(std::move(errand));
  const std::shared_ptr<const Routing> routing = server_.cluster->gate().routing();
  const Routing::Node* const member = member_at(*routing, errand.node);
  if (member == nullptr && !errand.part().pinned)
    return broke(std::move(errand), Loss::kNotSent, "it is no member of the cluster");
  const auto link = std::make_shared<ProxyLink>(*this, key);
  links_.emplace(key, link);
  link->send(std::move(errand));
  link->open(member != nullptr ? std::optional(member->id) : std::nullopt);
}

// To whoever owns the slot by then.
void ProxyPool::send_later(Errand errand) {
  auto timer = std::make_shared<asio::steady_timer>(loop_, kRetry);
  timer->async_wait([this, timer, errand = std::move(errand)](const Error& failed) mutable {
    if (failed) return;
    const std::shared_ptr<const Routing> routing = server_.cluster->gate().routing();
    const Routing::Node* const owner = routing->owner_of(errand.part().slot);
    if (owner != nullptr) errand.node = address_of(*owner);
    send(std::move(errand));
  });
}

void ProxyPool::answered(Errand errand, ProxyAnswer answer) {
  renew_patience(errand);
  const bool passes = answer.kind == ProxyAnswer::Kind::kRefusal && !errand.part().pinned &&
                      is_passing_refusal(answer.reply);
  if (!passes || late(errand)) return finish(errand, std::move(answer.reply));
  const std::shared_ptr<const Routing> routing = server_.cluster->gate().routing();
  const Routing::Node* const target = redirected_to(*routing, answer.reply);
  // This node may be about to hear of a member that it doesn't know yet.
  if (target == nullptr) return send_later(std::move(errand));
  if (++errand.turns > kMostTurns) return finish(errand, std::move(answer.reply));
  errand.node = address_of(*target);
  send(std::move(errand));
}

void ProxyPool::broke(Errand errand, Loss loss, const std::string& why) {
  if (has_left(errand.job->request)) return finish(errand, std::string(kLeft));
  const bool again =
      (loss != Loss::kPerhapsDone || errand.part().repeatable) && !errand.part().pinned;
  if (again && loss != Loss::kDenied && !late(errand)) return send_later(std::move(errand));
  logger().warn("proxy: the connection to {} broke: {}", errand.node, why);
  if (!again) {
    return finish(errand, fmt::format("-CLUSTERDOWN the connection to {} broke: the command may or "
                                      "may not have been executed\r\n",
                                      errand.node));
  }
  const std::string_view advice =
      loss == Loss::kDenied ? " Give the nodes a 'cluster-secret', or the same 'requirepass'." : "";
  finish(errand, fmt::format("-CLUSTERDOWN the node {} can't be reached: {}{}\r\n", errand.node, why,
                             advice));
}

void ProxyPool::finish(const Errand& errand, std::string reply) const {
  Job& job = *errand.job;
  // Each owner has applied its budget to one part. Here the parts add up, and joining copies them.
  job.reply_bytes += reply.size();
  constexpr uint64_t kSmallBytes = uint64_t{1} << 20;
  if (job.replies.size() > 1 && job.reply_bytes > kSmallBytes &&
      2 * job.reply_bytes > budget_limits(*server_.config.current()).max_bytes) {
    reply =
        "-ERR the request exceeds its budget of memory at the proxy. Ask for fewer keys at a "
        "time.\r\n";
    reply.shrink_to_fit();
  }
  job.replies[errand.index] = std::move(reply);
  if (--job.missing != 0) return;
  job.request.done(join_replies(job.request.plan, std::move(job.replies)));
}

}  // namespace syntropy
