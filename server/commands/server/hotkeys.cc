// HOTKEYS: which keys cost the most time or bytes (server/services/stats/hot_keys.h).
#include <fmt/format.h>

#include <optional>
#include <utility>
#include <vector>

#include "server/commands/cluster/cluster_commands.h"
#include "server/commands/common/arguments.h"
#include "server/commands/common/help.h"
#include "server/commands/server/diagnosis.h"
#include "server/execution/context.h"
#include "server/services/stats/traffic.h"

namespace syntropy {
namespace {

// Reads the arguments of HOTKEYS START. Its functions return false after replying with an error.
class HotKeysParser {
 public:
  explicit HotKeysParser(Call& call) : call_(call) {}

  std::optional<HotKeys::Options> parse() {
    bool is_good = takes("metrics") ? metrics() : fail("ERR METRICS parameter is required");
    while (is_good && at_ < call_.argc()) is_good = option();
    return is_good ? std::optional(options_) : std::nullopt;
  }

 private:
  bool fail(std::string_view error) {
    call_.reply.error(error);
    return false;
  }

  // If the next word is `name` and has a value, moves to that value.
  bool takes(std::string_view name) {
    const bool is_next = at_ + 1 < call_.argc() && equals_ignoring_case(call_.args[at_], name);
    at_ += is_next ? 1 : 0;
    return is_next;
  }

  // From 1 to `max`.
  bool number(int64_t max, std::string_view error, uint64_t* value) {
    const int64_t given = parse_int64(call_.args[at_++]).value_or(0);
    *value = static_cast<uint64_t>(given);
    return (given >= 1 && given <= max) || fail(error);
  }

  bool metrics() {
    uint64_t count = 0;
    if (!number(2, "ERR METRICS count must be > 0 and <= 2", &count)) return false;
    if (count > call_.argc() - at_)
      return fail("ERR METRICS count does not match number of metric types provided");
    for (; count != 0; --count) {
      const std::string name = to_upper(call_.args[at_++]);
      if (name != "CPU" && name != "NET")
        return fail("ERR METRICS no valid metrics passed. Supported: CPU|NET");
      if (std::exchange(name == "CPU" ? options_.by_time : options_.by_bytes, true))
        return fail(fmt::format("ERR METRICS {} defined more than once!", name));
    }
    return true;
  }

  bool slots() {
    if (!call_.server.has_slots())
      return fail("ERR SLOTS parameter cannot be used in non-cluster mode");
    uint64_t count = 0;
    if (!number(kSlotCount, "ERR SLOTS count must be between 1 and 16384", &count)) return false;
    if (count > call_.argc() - at_) return fail("ERR not enough slot numbers provided");
    for (; count != 0; --count) {
      const std::optional<uint16_t> slot = slot_argument(call_, call_.args[at_++]);
      if (!slot) return false;
      options_.slots.set(*slot);
    }
    return true;
  }

  bool option() {
    if (takes("slots")) return slots();
    if (takes("sample"))
      return number(INT32_MAX, "ERR SAMPLE ratio must be positive", &options_.sample_ratio);
    uint64_t value = 0;
    if (takes("count")) {
      if (!number(64, "ERR COUNT must be between 1 and 64", &value)) return false;
      options_.count = value;
    } else if (takes("duration")) {
      if (!number(1'000'000, "ERR DURATION must be between 1 and 1000000", &value)) return false;
      options_.duration_ms = 1000 * value;
    } else {
      return fail(kSyntaxError);
    }
    return true;
  }

  Call& call_;
  size_t at_ = 2;  // the next argument
  HotKeys::Options options_;
};

void hotkeys_start_command(Call& call) {
  const std::optional<HotKeys::Options> options = HotKeysParser(call).parse();
  if (!options) return;
  const bool has_started = call.server.traffic->hot_keys.start(*options, call.now_ms);
  reply_ok_or_error(call, has_started ? "" : "ERR hotkey tracking session already in progress");
}

void hotkeys_stop_command(Call& call) {
  call.server.traffic->hot_keys.stop(call.now_ms) ? call.reply.ok() : call.reply.null();
}

void hotkeys_reset_command(Call& call) {
  const bool is_reset = call.server.traffic->hot_keys.reset(call.now_ms);
  reply_ok_or_error(call,
                    is_reset ? "" : "ERR hotkey tracking session in progress, stop tracking first");
}

// A range of one slot is that slot alone.
void reply_selected_slots(ReplyWriter& reply, const std::bitset<kSlotCount>& slots) {
  const std::bitset<kSlotCount> selected = slots.any() ? slots : ~slots;
  const size_t mark = reply.size();
  size_t ranges = 0;
  for (size_t slot = 0; slot < kSlotCount; ++slot) {
    if (!selected[slot]) continue;
    const size_t first = slot;
    while (slot + 1 < kSlotCount && selected[slot + 1]) ++slot;
    reply.array(first == slot ? 1 : 2);
    reply.integer(static_cast<int64_t>(first));
    if (first != slot) reply.integer(static_cast<int64_t>(slot));
    ++ranges;
  }
  reply.insert_array_header(mark, ranges);
}

std::vector<std::pair<std::string_view, uint64_t>> hot_keys_totals(const HotKeys::Report& report) {
  const HotKeys::Options& options = report.options;
  const bool selects = options.slots.any();
  const bool samples = selects && options.sample_ratio > 1;
  std::vector<std::pair<std::string_view, uint64_t>> totals;
  const auto add = [&](bool is_shown, std::string_view name, uint64_t value) {
    if (is_shown) totals.emplace_back(name, value);
  };
  const auto ms = [](double seconds) { return static_cast<uint64_t>(1000 * seconds); };
  add(samples, "sampled-commands-selected-slots-us", report.sampled.nanos / 1000);
  add(selects, "all-commands-selected-slots-us", report.selected.nanos / 1000);
  add(true, "all-commands-all-slots-us", report.all.nanos / 1000);
  add(samples, "net-bytes-sampled-commands-selected-slots", report.sampled.bytes);
  add(selects, "net-bytes-all-commands-selected-slots", report.selected.bytes);
  add(true, "net-bytes-all-commands-all-slots", report.all.bytes);
  add(true, "collection-start-time-unix-ms", report.started_ms);
  add(true, "collection-duration-ms", report.duration_ms);
  add(options.by_time, "total-cpu-time-user-ms", ms(report.cpu.user));
  add(options.by_time, "total-cpu-time-sys-ms", ms(report.cpu.system));
  add(options.by_bytes, "total-net-bytes", report.sampled.bytes);
  return totals;
}

void hotkeys_get_command(Call& call) {
  const std::optional<HotKeys::Report> report = call.server.traffic->hot_keys.report(call.now_ms);
  ReplyWriter& reply = call.reply;
  if (!report) return reply.null();
  const HotKeys::Options& options = report->options;
  const auto totals = hot_keys_totals(*report);
  reply.array(1);
  reply.map(3 + totals.size() + size_t{options.by_time} + size_t{options.by_bytes});
  reply.field("tracking-active", report->is_active ? 1 : 0);
  reply.field("sample-ratio", options.sample_ratio);
  reply.bulk("selected-slots");
  reply_selected_slots(reply, options.slots);
  for (const auto& [name, value] : totals) reply.field(name, value);
  const auto rank = [&](std::string_view name, const HotKeys::Ranking& keys, uint64_t unit) {
    reply.bulk(name);
    reply.array(2 * keys.size());
    for (const auto& [key, cost] : keys) reply.field(key, cost / unit);
  };
  if (options.by_time) rank("by-cpu-time-us", report->by_nanos, 1000);
  if (options.by_bytes) rank("by-net-bytes", report->by_bytes, 1);
}

constexpr CommandSpec hotkeys_subcommand(std::string_view name, int arity, CommandHandler handler,
                                         std::string_view summary, std::string_view syntax = {}) {
  return tipped(keyless_spec(name, arity, kAdmin | kNoScript | kNoRows, handler, "8.6.0", summary,
                             "O(1)", syntax),
                "request_policy:special");
}

constexpr CommandSpec kHotkeysSubcommands[] = {
    tipped(hotkeys_subcommand("get", 2, hotkeys_get_command, "Returns the keys that cost most."),
           "nondeterministic_output request_policy:special response_policy:special"),
    help_spec("8.6.0"),
    hotkeys_subcommand("reset", 2, hotkeys_reset_command, "Forgets what was measured."),
    hotkeys_subcommand("start", -2, hotkeys_start_command,
                       "Begins to measure the time or the bytes that each key costs.",
                       "<METRICS count [CPU] [NET]> [COUNT count] [DURATION seconds] "
                       "[SAMPLE ratio] [SLOTS count slot [slot ...]]"),
    hotkeys_subcommand("stop", 2, hotkeys_stop_command, "Stops measuring, and keeps the result."),
};

}  // namespace

CommandSpec hotkeys_spec() {
  return container_spec("hotkeys", "8.6.0", "Finds the keys that cost most.", kHotkeysSubcommands,
                        kRunsAtMember);
}

}  // namespace syntropy
