#include "server/commands/scripting/script_run.h"

#include "server/commands/scripting/script_loading.h"
#include "server/commands/scripting/script_rules.h"
#include "server/commands/table.h"
#include "server/config/config.h"
#include "server/execution/access_checks.h"
#include "server/execution/context.h"
#include "server/execution/unknown_command.h"
#include "server/services/scripts/script_attempt.h"
#include "server/system/logger.h"
#include "storage/base/clock.h"

namespace syntropy {
namespace {

using Mode = ScriptAttempt::Mode;
constexpr size_t kFirstKey = 3;

/// While it lives, the client's commands are those of a script.
class BorrowedClient {
 public:
  explicit BorrowedClient(Client& client) : client_(client) { client.attempt->in_script = true; }
  BorrowedClient(const BorrowedClient&) = delete;
  BorrowedClient& operator=(const BorrowedClient&) = delete;
  ~BorrowedClient() {
    client_.attempt->in_script = false;
    client_.in_transaction = in_transaction_;
    client_.protocol = protocol_;
    client_.db = db_;
    client_.shared.db.store(db_, std::memory_order_relaxed);
    client_.shared.readonly.store(readonly_, std::memory_order_relaxed);
  }

 private:
  Client& client_;
  const bool in_transaction_ = std::exchange(client_.in_transaction, true);
  const int protocol_ = client_.protocol;
  const uint16_t db_ = client_.db;
  const bool readonly_ = client_.shared.readonly;
};

class ScriptRun final : public ScriptHost {
 public:
  ScriptRun(Call& call, std::string_view name, uint8_t flags, size_t keys)
      : call_(call),
        name_(name),
        keys_(call.args.subspan(kFirstKey, keys)),
        rules_(call, flags, keys_) {}

  /// Calls `interpret(Interpreter&, const ScriptTerms&)`.
  template <class Interpret>
  void run(bool is_function, const Interpret& interpret) {
    if (const std::string refusal = rules_.refuse_script(); !refusal.empty()) {
      return call_.reply.error(refusal);
    }
    if (attempt_.mode == Mode::kFinal) {
      gate_.begin({is_function,
                   std::string(name_),
                   {call_.args.begin(), call_.args.end()},
                   call_.server.clock.monotonic_us()});
    }
    const BorrowedClient borrowed(call_.client);
    const Tick::Savepoint began = call_.tick.savepoint();
    const size_t publications = attempt_.publications();
    // Neighbouring seeds would begin with related numbers.
    attempt_.seed = (attempt_.seed ^ attempt_.seed >> 15) * 0x9E3779B1 + 1;
    const ScriptTerms terms{*this,
                            limits_.memory_limit,
                            attempt_.seed,
                            keys_,
                            call_.args.subspan(kFirstKey + keys_.size()),
                            call_.reply.budget()};
    const ScriptEnd end = call_.server.scripting->interpreters.lend(
        [&](Interpreter& interpreter) { return interpret(interpreter, terms); });
    if (attempt_.mode == Mode::kFinal) gate_.end();
    attempt_.error_counted = end.counted;
    if (end.kind == ScriptEnd::Kind::kDone) return;
    if (end.kind == ScriptEnd::Kind::kError) return reply_error(end.error, end.place);
    call_.tick.rollback_to(began);
    attempt_.keep_publications(publications);
    reply_error(end.kind == ScriptEnd::Kind::kOutOfMemory ? kScriptOutOfMemory : why_, end.place);
  }

 private:
  bool call(std::span<const std::string_view> args, int protocol, std::string* reply) override {
    if (!goes_on()) return false;
    const CommandSpec* const spec = find_called(args);
    const std::string refusal =
        spec == nullptr ? unknown(args) : rules_.refuse_command(*spec, args);
    if (attempt_.mode == Mode::kRehearsal) call_.tick.end_shared();  // if the rules took it
    if (spec == nullptr || !refusal.empty()) {
      reject(spec, refusal, reply);
    } else {
      if (attempt_.mode == Mode::kTentative && (spec->flags & kWorker) != 0) return give_up();
      const bool writes = attempt_.mode == Mode::kFinal && (spec->flags & kWrite) != 0;
      if (writes && !gate_.begin_write()) return goes_on();
      call_.client.protocol = protocol;
      attempt_.run(call_.client, *spec, args, reply);
    }
    return !is_given_up(call_.tick) && fits_into_memory();
  }

  std::optional<bool> may_call(std::span<const std::string_view> args) override {
    const CommandSpec* const spec = find_called(args);
    if (spec == nullptr) return std::nullopt;
    return !check_access(call_.server, call_.client, *spec, args);
  }

  void log(ScriptLogLevel level, std::string_view message) override {
    if (!fits_into_memory()) return;
    attempt_.once([level, text = std::string(message)] { write_script_log(level, text); },
                  message.size());
  }

  bool goes_on() override {
    if (attempt_.mode != Mode::kTentative && gate_.is_shut_down()) {
      why_ = "ERR Script was rolled back because the server is shutting down.";
      call_.tick.fail(Status::unavailable(std::string(why_)));  // its MULTI too
    } else if (attempt_.mode == Mode::kFinal && gate_.is_killed()) {
      why_ = "ERR Script killed by user with SCRIPT KILL...";
    }
    if (!why_.empty()) return false;
    const uint64_t now_us = call_.server.clock.monotonic_us();
    if (attempt_.deadline_us == 0) attempt_.deadline_us = now_us + ScriptAttempt::kTentativeUs;
    if (now_us < attempt_.deadline_us) return true;
    if (attempt_.mode != Mode::kFinal) return give_up();
    attempt_.deadline_us = 0;
    if (!has_warned_ && !gate_.busy_error(now_us, limits_.busy_reply_threshold_ms).empty()) {
      logger().warn("the script {} has run for 'busy-reply-threshold': clients get BUSY", name_);
      has_warned_ = true;
    }
    return true;
  }

  // The tick then says is_too_long(), as of a command that would read too much.
  bool give_up() {
    if (attempt_.mode == Mode::kTentative) call_.tick.long_command().allow_read(UINT32_MAX);
    return false;
  }

  bool fits_into_memory() {
    const size_t bytes = call_.tick.pending_bytes() + attempt_.held_bytes();
    if (bytes > bytes_before_ + limits_.memory_limit) why_ = kScriptOutOfMemory;
    // Keyspace events and messages wait for the end of the script. The tick itself charges for rows.
    const std::vector<KeyEvent>& events = call_.tick.key_changes().events;
    for (; counted_events_ < events.size(); ++counted_events_)
      event_bytes_ += sizeof(KeyEvent) + events[counted_events_].key.size();
    return held_.resize(event_bytes_ + attempt_.held_bytes()) && why_.empty();
  }

  static std::string unknown(std::span<const std::string_view> args) {
    std::string error = "ERR Unknown Redis command called from script";
    const std::string_view lack = lacking(args[0]);
    if (!lack.empty()) error.append(" (Syntropy has ").append(lack).append(")");
    return error;
  }

  void reject(const CommandSpec* spec, const std::string& error, std::string* reply) {
    ServerStats& stats = call_.server.stats;
    if (spec != nullptr) attempt_.count(stats, command_index(*spec), {}, Outcome::kRejected);
    attempt_.once([&stats, slot = attempt_.stats, error] { stats.record_error(*slot, error); },
                  error.size());
    ReplyWriter(reply, 2).error(error);
  }

  void reply_error(std::string_view error, std::string_view place) {
    if (place.empty()) return call_.reply.error(error);
    call_.reply.error(fmt::format("{} script: {}, on {}.", error, name_, place));
  }

  Call& call_;
  const std::string_view name_;
  const std::span<const std::string_view> keys_;
  ScriptRules rules_;
  ScriptAttempt& attempt_ = *call_.client.attempt;
  ScriptGate& gate_ = call_.server.scripting->gate;
  const ScriptConfig& limits_ = attempt_.config->scripts;
  const size_t bytes_before_ = call_.tick.pending_bytes() + attempt_.held_bytes();
  RequestBudget::Hold held_{call_.reply.budget()};
  size_t counted_events_ = call_.tick.key_changes().events.size();
  size_t event_bytes_ = 0;
  std::string_view why_;  // it has to stop; empty if it is only given up
  bool has_warned_ = false;
};

}  // namespace

void lock_for_script(Call& call) {
  const Mode mode = call.client.attempt->mode;
  if (mode == Mode::kRehearsal) return;
  // In a final attempt, DBSIZE or a long read would let go of a shared lock.
  if (mode == Mode::kTentative && (call.spec.flags & kReadOnly) != 0) {
    call.tick.begin_shared();
  } else {
    call.tick.begin_write();
  }
}

void run_script(Call& call, const std::shared_ptr<const Script>& script, size_t keys) {
  ScriptRun(call, text_of(script->sha), script->flags, keys)
      .run(/*is_function=*/false, [&](Interpreter& interpreter, const ScriptTerms& terms) {
        return interpreter.run(script, terms, call.reply);
      });
}

void run_function(Call& call, const LibrarySet::Entry& function, size_t keys) {
  const std::string& name = function.function->name;
  ScriptRun(call, name, function.function->flags, keys)
      .run(/*is_function=*/true, [&](Interpreter& interpreter, const ScriptTerms& terms) {
        return interpreter.run(function.library, name, terms, call.reply);
      });
}

}  // namespace syntropy
