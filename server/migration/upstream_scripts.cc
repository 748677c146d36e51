#include "server/migration/upstream_scripts.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "server/commands/common/arguments.h"
#include "server/commands/common/key_events.h"
#include "server/commands/scripting/script_loading.h"
#include "server/commands/scripting/script_rules.h"
#include "server/commands/table.h"
#include "server/config/config_store.h"
#include "server/execution/context.h"
#include "server/protocol/resp/parser.h"
#include "server/system/logger.h"

namespace syntropy {
namespace {

bool has_unordered_reply(const CommandSpec& spec) {
  constexpr std::string_view kNames[] = {"hkeys",  "hvals",    "keys",  "sdiff",
                                         "sinter", "smembers", "sunion"};
  return std::ranges::find(kNames, spec.name) != std::end(kNames);
}

// An array of strings has the form of a request. Any other reply stays as it is.
std::string sorted_reply(const std::string& reply) {
  std::vector<std::string_view> texts;
  size_t consumed = 0;
  if (!reply.starts_with('*') ||
      RequestParser().parse(reply, &consumed, &texts) != ParseResult::kCommand)
    return reply;
  std::ranges::sort(texts);
  std::string sorted;
  ReplyWriter out(&sorted, 2);
  out.array(texts.size());
  for (const std::string_view text : texts) out.bulk(text);
  return sorted;
}

class UpstreamHost final : public ScriptHost {
 public:
  UpstreamHost(Call& call, const UpstreamScripts::Stops& stops) : call_(call), stops_(stops) {}

  /// Why it has stopped the script.
  const std::string& why() const { return why_; }

 private:
  bool call(std::span<const std::string_view> args, int protocol, std::string* reply) override {
    constexpr uint32_t kRefused = kNoScript | kNoMulti | kAsksLoop | kAsksPeer;
    const CommandSpec* const spec = find_called(args);
    if (spec == nullptr || spec->handler == nullptr || (spec->flags & kRefused) != 0) {
      why_ = "the script calls '" + std::string(args[0]) + "', which is not supported";
      return false;
    }
    std::string answer;
    ReplyWriter writer(&answer, protocol);
    Call inner{args, *spec, call_.client, call_.tick, writer, call_.server, call_.now_ms};
    call_.tick.next_in_command();
    call_.client.protocol = protocol;
    arity_allows(*spec, args.size()) ? call_handler(inner) : reply_wrong_arity(inner);
    reply->append(has_unordered_reply(*spec) ? sorted_reply(answer) : answer);
    return call_.tick.error().ok();
  }
  std::optional<bool> may_call(std::span<const std::string_view>) override { return true; }
  void log(ScriptLogLevel level, std::string_view message) override {
    write_script_log(level, message);
  }
  bool goes_on() override { return !stops_ || !stops_(); }

  Call& call_;
  const UpstreamScripts::Stops& stops_;
  std::string why_ = "the script was stopped";
};

}  // namespace

void UpstreamScripts::load(std::string_view code) {
  auto script = load_script(server_, code, /*pinned=*/true);
  if (!script.ok()) script = load_script(server_, code, /*pinned=*/false);
  if (!script.ok())
    return logger().warn("a script of the redis-server can't be loaded: {}",
                         script.status().message());
  known_[(*script)->sha] = *script;
}

void UpstreamScripts::flush() {
  flushed_ = std::exchange(known_, {});
  server_.scripting->cache.clear();
}

Result<std::shared_ptr<const Script>> UpstreamScripts::find(const Call& call) {
  if (call.spec.name == "eval") {
    auto script = load_script(server_, call.args[1], /*pinned=*/false);
    if (script.ok()) known_[(*script)->sha] = *script;
    return script;
  }
  if (const std::optional<ScriptSha> sha = parse_sha(call.args[1])) {
    if (known_.contains(*sha)) return known_.at(*sha);
    if (flushed_.contains(*sha)) return flushed_.at(*sha);
  }
  return Status::not_found("NOSCRIPT the script was not sent before");
}

void UpstreamScripts::run(Call& call) {
  constexpr size_t kFirstKey = 3;
  const auto keys = static_cast<uint64_t>(parse_int64(call.args[2]).value_or(-1));
  if (keys > call.argc() - kFirstKey) return call.reply.error("ERR Bad number of keys provided");
  const Result<std::shared_ptr<const Script>> script = find(call);
  if (!script.ok()) return call.reply.error(script.status().message());
  UpstreamHost host(call, stops_);
  const ScriptTerms terms{host, server_.config.current()->scripts.memory_limit, /*seed=*/0,
                          call.args.subspan(kFirstKey, keys), call.args.subspan(kFirstKey + keys)};
  std::string result;  // an error that the script returns is its own business
  ReplyWriter writer(&result, 2);
  const uint16_t db = call.client.db;
  call.client.in_transaction = true;
  const ScriptEnd end = server_.scripting->interpreters.lend(
      [&](Interpreter& interpreter) { return interpreter.run(*script, terms, writer); });
  call.client.in_transaction = false;
  call.client.protocol = 2;
  call.client.db = db;
  switch (end.kind) {
    case ScriptEnd::Kind::kDone:
      return call.reply.ok();
    case ScriptEnd::Kind::kError:
      return call.reply.error(end.error);
    case ScriptEnd::Kind::kStopped:
      return call.reply.error("ERR " + host.why());
    case ScriptEnd::Kind::kOutOfMemory:
      return call.reply.error(kScriptOutOfMemory);
  }
}

}  // namespace syntropy
