#include "server/admin/node_calls.h"

#include <future>

#include "server/commands/table.h"
#include "server/execution/execution.h"
#include "server/proxy/proxy_pool.h"
#include "storage/base/clock.h"

namespace syntropy {
namespace {

constexpr std::chrono::seconds kCallTimeout{10};
constexpr std::chrono::milliseconds kCallPoll{50};

std::shared_ptr<Client> new_link_owner() {
  static std::atomic<uint64_t> next_id{uint64_t{1} << 63};  // no real client gets that far
  auto owner = std::make_shared<Client>();
  owner->id = next_id++;
  return owner;
}

std::future<std::string> send_question(ProxyPool& pool, const NodeCalls::Question& question,
                                       const std::shared_ptr<Client>& owner) {
  std::vector<ProxyRequest> requests(1);
  ProxyPart& part = requests[0].plan.parts.emplace_back();
  part.node = question.node.address();
  part.pinned = true;
  append_request(&part.requests, question.words);
  const auto answer = std::make_shared<std::promise<std::string>>();
  std::future<std::string> reply = answer->get_future();
  requests[0].done = [answer](std::string text) { answer->set_value(std::move(text)); };
  requests[0].waiter = owner;
  pool.forward(std::move(requests));
  return reply;
}

Result<RespReply> unless_error(const std::string& node, std::string_view bytes) {
  Result<RespReply> reply = parse_reply(bytes);
  if (!reply.ok() || !reply->is_error()) return reply;
  if (reply->is_error("CLUSTERDOWN the connection")) {
    return Status::unavailable("The connection to " + node +
                               " failed. This node's log has the reason");
  }
  return Status::unavailable(node + " answered: " + reply->text);
}

}  // namespace

std::string NodeCalls::run_here(const RespCommand& words) {
  const std::vector<std::string_view> args(words.begin(), words.end());
  const CommandSpec* const spec = find_called(args);
  if (spec == nullptr || spec->handler == nullptr || !arity_allows(*spec, args.size())) {
    return "-ERR the dashboard needs " + words[0] + ", which 'rename-command' has changed\r\n";
  }
  Client client;
  client.authenticated = true;
  std::string output;
  ReplyWriter reply(&output, 2);
  const RunTerms terms{server_.clock.wall_ms(), lock_for(*spec)};
  const Status ran = run_alone(server_, terms, [&](Tick& tick) {
    Call call{args, *spec, client, tick, reply, server_, terms.now_ms};
    spec->handler(call);
    return Status();
  });
  return ran.ok() ? output : "-" + disk_error(ran) + "\r\n";
}

void NodeCalls::hang_up() {
  if (!owner_) return;
  owner_->shared.closing = true;
  server_.proxy->leave(std::exchange(owner_, nullptr)->id);
}

std::vector<Result<RespReply>> NodeCalls::ask_all(const std::vector<Question>& questions,
                                                  std::chrono::milliseconds timeout) {
  const auto deadline = std::chrono::steady_clock::now() + timeout;
  std::vector<std::future<std::string>> pending(questions.size());
  for (size_t i = 0; i < questions.size(); ++i) {
    if (questions[i].node.myself) continue;
    assert(server_.proxy != nullptr);
    if (!owner_) owner_ = new_link_owner();
    pending[i] = send_question(*server_.proxy, questions[i], owner_);
  }
  const auto arrives = [&](const std::future<std::string>& reply) {
    while (reply.wait_until(std::min(deadline, std::chrono::steady_clock::now() + kCallPoll)) !=
           std::future_status::ready) {
      if (stopping_ || std::chrono::steady_clock::now() >= deadline) return false;
    }
    return true;
  };
  std::vector<Result<RespReply>> replies;
  bool silent = false;
  for (size_t i = 0; i < questions.size(); ++i) {
    const std::string node = questions[i].node.address();
    if (questions[i].node.myself) {
      replies.push_back(unless_error(node, run_here(questions[i].words)));
    } else if (arrives(pending[i])) {
      replies.push_back(unless_error(node, pending[i].get()));
    } else {
      silent = true;
      replies.emplace_back(Status::unavailable(node + " did not answer in time"));
    }
  }
  if (silent) hang_up();  // or questions for a frozen node would pile up
  return replies;
}

Result<RespReply> NodeCalls::ask(const ClusterMember& node, const RespCommand& words) {
  return std::move(ask_all({{node, words}}, kCallTimeout).front());
}

Result<RespReply> NodeCalls::ask_self(const RespCommand& words) {
  return unless_error("This node", run_here(words));
}

Result<std::vector<ClusterMember>> NodeCalls::members() {
  ClusterMember self;
  self.id = "self";
  self.host = "localhost";
  self.port = server_.port;
  self.myself = true;
  if (server_.cluster == nullptr) return std::vector{self};
  auto members = members_at(self);
  if (!members.ok()) return members;
  for (ClusterMember& member : *members) {
    if (member.myself && member.host.empty()) member.host = self.host;
  }
  return members;
}

}  // namespace syntropy
