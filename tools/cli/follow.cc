// `syntropy follow`: moves the data of a running Redis or Valkey into Syntropy or back, and switches over.
#include <fmt/format.h>

#include <cstdio>
#include <memory>

#include "server/services/health/info_fields.h"
#include "storage/base/moment.h"
#include "tools/cli/commands.h"
#include "tools/cli/compare/comparison_report.h"
#include "tools/cli/compare/endpoint.h"
#include "tools/cli/compare/server_survey.h"
#include "tools/cli/compare/side_options.h"
#include "tools/cli/follow/left_behind.h"
#include "tools/cli/follow/switch_over.h"
#include "tools/cli/guards/linked_site.h"
#include "tools/cli/progress.h"

namespace syntropy {
namespace {

constexpr char kFollowFooter[] =
    "SOURCE and TARGET are HOST:PORT or redis://[USER:PASSWORD@]HOST[:PORT]; rediss:// over TLS.\n"
    "--tls is for a side that is written as HOST:PORT. The options that end in -source or -target\n"
    "turn on TLS for that side alone.\n"
    "SOURCE is a redis-server, a Sentinel, or any node of a Redis or Valkey Cluster.\n"
    "TARGET is a Syntropy node, or any member of a replica set or cluster. It must be empty.\n"
    "Let no client write to it before the switch. With --to-redis, the data move the other way.\n"
    "Users and options are not moved; the tool names those that differ.\n\n"
    "The tool copies all keys and functions, and then each change, until it is stopped. Run it "
    "again\n"
    "to resume. It survives a failover at either end.\n\n"
    "With --switch, it compares all keys, pauses the source's writers, waits until the target is\n"
    "level, and ends. Then point your clients at the target. It takes over from a run without\n"
    "--switch.\n\n"
    "Exit code: 0 stopped or switched; 1 keys differ, so the writers go on; 2 failed.\n\n"
    "Examples:\n"
    "  syntropy follow redis://old:6379 new:7379\n"
    "  syntropy follow redis://old:6379 new:7379 --switch\n"
    "  syntropy follow redis://old:6379 new:7443 --tls --cacert ca.crt\n"
    "  syntropy follow redis://sentinel:26379 new:7379 --sentinel-master shop\n"
    "  syntropy follow new:7379 redis://old:6379 --to-redis --replace --switch";

// When the pause ends, the source acknowledges writes that the target never gets. So by default the
// pause outlasts any change-over: it lasts for a year.
constexpr uint64_t kMaxHoldS = 31'622'400;

struct FollowRequest {
  SideOptions source;
  SideOptions target;
  std::string sentinel_name;
  std::string state_path;
  NodeAddress shared;  // only the timeout and TLS
  uint64_t hold_s = kMaxHoldS;
  bool switches = false;
  bool replaces = false;
  bool to_redis = false;
  bool leaves_out = false;
};

Result<NodeAddress> address_of_end(const Endpoint& end) {
  if ((end.kind != Endpoint::Kind::kNode && end.kind != Endpoint::Kind::kRedis) ||
      end.database.value_or(0) != 0) {
    return Status::invalid_argument("'" + end.text() +
                                    "' is not a server: write HOST:PORT, or a redis:// URL without "
                                    "a database. All databases are moved");
  }
  return end.address;
}

// Shows events on the standard output, and the progress on the terminal or now and then as a line.
class FollowDisplay {
 public:
  void tell(const std::string& event) {
    line_.clear();
    std::puts(event.c_str());
    std::fflush(stdout);
  }

  void show(const MoveProgress& progress) {
    constexpr uint64_t kLineMs = 10'000;
    const bool is_copying = progress.streaming < progress.shards;
    const std::string label = is_copying             ? "copying"
                              : progress.is_checking ? "following and comparing"
                                                     : "following";
    std::string details = with_separators(progress.written_keys) + " keys written";
    details += is_copying
                   ? fmt::format(", {} of {} shards done", progress.streaming, progress.shards)
                   : fmt::format(", lag {} and {:.1f} s", bytes_text(progress.lag_bytes),
                                 static_cast<double>(progress.lag_ms) / 1000);
    const uint64_t total = is_copying ? progress.source_keys : 0;
    line_.show(label, std::min(progress.written_keys, total), total, details);
    if (line_.is_enabled() || steady_ms() < printed_ms_ + kLineMs) return;
    printed_ms_ = steady_ms();
    tell(label + ": " + details);
  }

 private:
  Progress line_;
  uint64_t printed_ms_ = steady_ms();
};

Status check_ends(MoveEnd& source, MoveEnd& target, bool to_redis) {
  Status reached = source.refresh().status();
  if (reached.ok()) reached = target.refresh().status();
  if (!reached.ok()) return reached;
  // With --replace, swapped arguments would empty the server that has the data.
  if (target.topology().is_syntropy == to_redis) {
    return Status::invalid_argument(
        to_redis
            ? "the target is Syntropy, though --to-redis is given. The source comes first"
            : "the target is not Syntropy. The source comes first. To move back, add --to-redis");
  }
  const Result<std::vector<RespReply>> ours =
      target.ask_primaries({"INFO", "server", "replication"});
  const Result<std::vector<RespReply>> theirs = ours.ok() ? source.ask_primaries({"INFO"}) : ours;
  if (!theirs.ok()) return theirs.status();
  for (const RespReply& reply : *ours) {
    const InfoFields info = parse_info(reply.text);
    if (field_text(info, "role") != "master")
      return Status::invalid_argument(
          "the target follows another server: send it REPLICAOF NO ONE");
    for (const RespReply& other : *theirs) {
      if (field_text(parse_info(other.text), "run_id") == field_text(info, "run_id"))
        return Status::invalid_argument("the source and the target are the same");
    }
  }
  return {};
}

// A site may be filled from another store. To overwrite its keys, or to fill it from a site, would be
// a repair beside the merge of the sites.
Status check_site_target(const MoveEnd& source, const MoveEnd& target, bool overwrites) {
  const Result<bool> is_from_site = is_linked_site(source.topology().shards.front().primary);
  if (!is_from_site.ok() || (!overwrites && !*is_from_site)) return is_from_site.status();
  return check_not_linked_site(target.topology().shards.front().primary);
}

// The move gives the target the source's libraries of functions, and deletes all others.
Status check_no_library_is_lost(MoveEnd& source, MoveEnd& target) {
  const auto libraries_of = [](MoveEnd& end) {
    const Result<RespKeyServer*> server = end.database(0);
    return server.ok() ? load_libraries((*server)->router()) : server.status();
  };
  const auto present = libraries_of(target);
  const auto wanted = present.ok() ? libraries_of(source) : present;
  if (!wanted.ok()) return wanted.status();
  for (const auto& [name, code] : *present) {
    if (wanted->contains(name) && wanted->at(name) == code) continue;
    return Status::invalid_argument(
        "the target is not empty: it has the library of functions " + quoted_key(name) +
        ", which the source lacks or has with other code. --replace makes the target equal to the "
        "source");
  }
  return {};
}

// Where the move begins. It is saved at once, because the target won't stay empty.
Result<FollowCheckpoint> first_checkpoint(const FollowRequest& request, const FollowState& state,
                                          MoveEnd& source, MoveEnd& target) {
  Result<std::optional<FollowCheckpoint>> saved = state.load();
  if (!saved.ok()) return saved.status();
  const Result<std::set<uint32_t>> used = target.used_databases();
  if (!used.ok()) return used.status();
  const bool resumes = *saved && !request.replaces;
  if (Status allowed = check_site_target(source, target, !used->empty() && !resumes); !allowed.ok())
    return allowed;
  if (!used->empty() && resumes) return **std::move(saved);
  if (!used->empty() && !request.replaces) {
    return Status::invalid_argument(
        "the target is not empty, and there is no " + state.path() +
        " to resume from. --replace makes it equal to the source, and deletes its other keys");
  }
  if (!resumes && !request.replaces) {
    if (Status harmless = check_no_library_is_lost(source, target); !harmless.ok()) return harmless;
  }
  const FollowCheckpoint unchecked{.unchecked = SlotRanges::all()};
  if (Status written = state.save(unchecked); !written.ok()) return written;
  return used->empty() ? FollowCheckpoint() : unchecked;
}

int report_switch(const SwitchReport& report, const FollowRequest& request, size_t left_out) {
  fmt::print("compared {} keys before the pause, and {} within it\n",
             with_separators(report.compared), with_separators(report.compared_in_pause));
  if (left_out != 0) fmt::print("left out: {} keys\n", with_separators(left_out));
  if (report.differences.different == 0) {
    fmt::print(
        "SWITCHED: the target was equal{} {:.2f} s after the writers were paused.\n"
        "Point the clients at the target, then shut the source down. Its writers stay paused "
        "until\n"
        "{}. To go back instead, send its nodes CLIENT UNPAUSE.\n",
        request.to_redis ? "" : " and durable", static_cast<double>(report.pause_ms) / 1000,
        moment_text(SystemClock().wall_ms() + request.hold_s * 1000));
    return kExitOk;
  }
  for (const auto& [db, key] : report.differences.first)
    fmt::print("  {} in database {}\n", quoted_key(key), db);
  fmt::print("NOT SWITCHED: {} keys differ. The source's writers go on. See 'syntropy compare'\n",
             with_separators(report.differences.different));
  return kExitUnhealthy;
}

// The exit code.
Result<int> follow_source(const FollowRequest& request) {
  const auto ends = resolve_sides(request.source, request.target, request.shared);
  const Result<NodeAddress> from = ends.ok() ? address_of_end(ends->first) : ends.status();
  const Result<NodeAddress> to = from.ok() ? address_of_end(ends->second) : from;
  if (!to.ok()) return to.status();
  MoveEnd source("source", *from,
                 {.wants_primary = request.switches, .sentinel_name = request.sentinel_name});
  MoveEnd target("target", *to, {});
  if (Status usable = check_ends(source, target, request.to_redis); !usable.ok()) return usable;
  const std::string name = request.state_path.empty() ? from->text() + " " + to->text() : "";
  const Result<FollowState> state = FollowState::open(
      name.empty() ? request.state_path : FollowState::default_path(name), name, request.switches);
  Result<FollowCheckpoint> checkpoint =
      state.ok() ? first_checkpoint(request, *state, source, target) : state.status();
  if (!checkpoint.ok()) return checkpoint.status();
  FollowDisplay display;
  const auto tell = [&](const std::string& event) { display.tell(event); };
  tell(fmt::format("shards: {} at the source, {} at the target; the place is kept in {}",
                   source.topology().shards.size(), target.topology().shards.size(),
                   state->path()));
  for (const std::string& line : left_behind(source, target)) tell(line);
  catch_stop_signals();
  bool is_stopped = false;
  const auto pulse = [&](const MoveProgress& progress) {
    display.show(progress);
    is_stopped = has_stop_signal() || state->is_asked_to_stop();
    return is_stopped ? Status::io_error("stopped before the switch; run it again to resume")
                      : Status();
  };
  LiveMove move(source, target, *state, *std::move(checkpoint), request.leaves_out, {tell, pulse});
  if (request.switches) {
    const Result<SwitchReport> report = switch_over(move, source, request.hold_s, tell);
    if (!report.ok()) return report.status();
    const Status ended = report->differences.different == 0 ? state->remove() : Status();
    tell("");
    const int exit_code = report_switch(*report, request, move.copier().left_out().size());
    return ended.ok() ? Result<int>(exit_code) : ended;
  }
  Status stepped;
  while (stepped.ok()) stepped = move.step();
  if (is_stopped) stepped = move.save().status();
  if (!stepped.ok()) return stepped;
  tell("stopped; run it again to resume");
  return kExitOk;
}

}  // namespace

void add_follow_command(CLI::App& app, int* exit_code) {
  const auto request = std::make_shared<FollowRequest>();
  request->shared.timeout_s = 30;
  CLI::App* const command = app.add_subcommand(
      "follow", "Move the data of a running Redis, Valkey or cluster here, or back");
  command->set_help_flag("--help", "Print help and exit");
  command->add_option("SOURCE", request->source.text, "The server or cluster to move from")
      ->required();
  command->add_option("TARGET", request->target.text, "The node, set or cluster to move to")
      ->required();
  command->add_flag("--switch", request->switches,
                    "Pause the source's writers when the target is level, verify it, and end");
  command
      ->add_option("--hold", request->hold_s,
                   "Seconds for which the writers stay paused after that")
      ->capture_default_str()
      ->check(CLI::Range(uint64_t{60}, kMaxHoldS));
  command->add_option("--sentinel-master", request->sentinel_name,
                      "Name of the primary, if SOURCE is a Sentinel that watches several");
  command->add_option("--state", request->state_path,
                      "File that keeps the place (default: one in ~/.local/state/syntropy)");
  command->add_flag("--replace", request->replaces,
                    "Begin anew, though the target has keys; delete those that the source lacks");
  command->add_flag("--to-redis", request->to_redis,
                    "TARGET is a Redis or Valkey, or a cluster of them");
  command->add_flag("--leave-out", request->leaves_out, "Skip keys that the target can't hold");
  add_side_options(*command, "SOURCE", &request->source);
  add_side_options(*command, "TARGET", &request->target);
  add_tls_options(*command, &request->shared.tls);
  command
      ->add_option("--timeout", request->shared.timeout_s, "Seconds to wait for a server's answers")
      ->capture_default_str()
      ->check(CLI::Range(0.1, 100.0));
  command->footer(kFollowFooter);
  command->callback([request, exit_code] {
    const Result<int> done = follow_source(*request);
    *exit_code = done.ok() ? *done : report_failure(done.status());
  });
}

}  // namespace syntropy
