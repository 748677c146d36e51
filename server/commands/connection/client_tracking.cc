// CLIENT TRACKING, CACHING, GETREDIR and TRACKINGINFO.
#include <fmt/format.h>

#include "server/commands/common/arguments.h"
#include "server/commands/connection/client_commands.h"
#include "server/execution/context.h"
#include "server/services/clients/key_watch.h"

namespace syntropy {
namespace {

// Every change of a key is compared with every prefix.
constexpr size_t kMostPrefixes = 1024;

struct TrackingRequest {
  bool broadcast = false;
  bool opt_in = false;
  bool opt_out = false;
  TrackingOptions options;
  std::vector<std::string_view> prefixes;
  int64_t public_redirect = 0;  // the public_id() of options.redirect

  TrackingMode mode() const {
    if (broadcast) return TrackingMode::kBroadcast;
    if (opt_in) return TrackingMode::kOptIn;
    return opt_out ? TrackingMode::kOptOut : TrackingMode::kAllReads;
  }
};

std::optional<TrackingRequest> parse_tracking(Call& call) {
  TrackingRequest request;
  for (size_t i = 3; i < call.argc(); ++i) {
    const std::string_view word = call.args[i];
    if (set_flag(word, {{"bcast", &request.broadcast},
                        {"optin", &request.opt_in},
                        {"optout", &request.opt_out},
                        {"noloop", &request.options.skips_own}}))
      continue;
    if (++i == call.argc()) return refuse(call, kSyntaxError);
    if (equals_ignoring_case(word, "prefix")) {
      request.prefixes.push_back(call.args[i]);
      continue;
    }
    if (!equals_ignoring_case(word, "redirect")) return refuse(call, kSyntaxError);
    if (request.options.redirect != 0)
      return refuse(call, "ERR A client can only redirect to a single other client");
    const std::optional<int64_t> id = int64_argument(call, i);
    if (!id) return std::nullopt;
    const auto target = call.server.clients.find_public(static_cast<uint64_t>(*id));
    if (!target) return refuse(call, "ERR The client ID you want redirect to does not exist");
    request.options.redirect = target->id;
    request.public_redirect = *id;
  }
  return request;
}

// Empty: there is none. The same below.
std::string mode_error(const TrackingRequest& request, TrackingMode present) {
  constexpr char kNoSwitch[] =
      "ERR You can't switch {} before disabling tracking for this client, and then re-enabling it "
      "with a different mode.";
  if (!request.broadcast && !request.prefixes.empty())
    return "ERR PREFIX option requires BCAST mode to be enabled";
  if (present != TrackingMode::kOff && request.broadcast != (present == TrackingMode::kBroadcast))
    return fmt::format(fmt::runtime(kNoSwitch), "BCAST mode on/off");
  if (request.broadcast && (request.opt_in || request.opt_out))
    return "ERR OPTIN and OPTOUT are not compatible with BCAST";
  if (request.opt_in && request.opt_out) return "ERR You can't use both OPTIN and OPTOUT";
  const bool switches = (request.opt_in && present == TrackingMode::kOptOut) ||
                        (request.opt_out && present == TrackingMode::kOptIn);
  return switches ? fmt::format(fmt::runtime(kNoSwitch), "OPTIN/OPTOUT mode") : "";
}

std::string prefix_error(std::span<const std::string_view> added,
                         const std::set<std::string>& present) {
  if (added.size() + present.size() > kMostPrefixes)
    return fmt::format("ERR a client may track at most {} prefixes", kMostPrefixes);
  for (; !added.empty(); added = added.subspan(1)) {
    const auto overlaps = [&](std::string_view other) {
      return other.starts_with(added[0]) || added[0].starts_with(other);
    };
    const auto error = [&](std::string_view which, std::string_view other) {
      return fmt::format(
          "ERR Prefix '{}' overlaps with {} prefix '{}'. Prefixes for a single client must not "
          "overlap.",
          added[0], which, other);
    };
    for (const std::string& other : present) {
      if (overlaps(other)) return error("an existing", other);
    }
    for (const std::string_view other : added.subspan(1)) {
      if (overlaps(other)) return error("another provided", other);
    }
  }
  return {};
}

}  // namespace

void client_tracking_command(Call& call) {
  std::optional<TrackingRequest> request = parse_tracking(call);
  if (!request) return;
  Tracking& tracking = call.server.watch->tracking();
  if (equals_ignoring_case(call.args[2], "off")) {
    tracking.stop(call.client);
    return call.reply.ok();
  }
  if (!equals_ignoring_case(call.args[2], "on")) return reply_syntax_error(call);
  request->options.is_proxied = call.client.proxied;
  std::set<std::string>& prefixes = request->options.prefixes;
  prefixes = tracking.options_of(call.client).prefixes;
  std::string error = mode_error(*request, call.client.shared.tracking);
  if (error.empty()) error = prefix_error(request->prefixes, prefixes);
  if (!error.empty()) return call.reply.error(error);
  if (request->broadcast && request->prefixes.empty()) prefixes.emplace();
  for (const std::string_view prefix : request->prefixes) prefixes.emplace(prefix);
  tracking.start(call.client, request->mode(), request->options);
  call.client.shared.redirect = request->public_redirect;
  call.reply.ok();
}

void client_caching_command(Call& call) {
  const TrackingMode mode = call.client.shared.tracking;
  if (mode == TrackingMode::kOff)
    return call.reply.error(
        "ERR CLIENT CACHING can be called only when the client is in tracking mode with OPTIN or "
        "OPTOUT mode enabled");
  const bool yes = equals_ignoring_case(call.args[2], "yes");
  if (!yes && !equals_ignoring_case(call.args[2], "no")) return reply_syntax_error(call);
  if (mode != (yes ? TrackingMode::kOptIn : TrackingMode::kOptOut)) {
    return call.reply.error(
        fmt::format("ERR CLIENT CACHING {} is only valid when tracking is enabled in {} mode.",
                    yes ? "YES" : "NO", yes ? "OPTIN" : "OPTOUT"));
  }
  call.client.caching = 2;
  call.reply.ok();
}

void client_getredir_command(Call& call) { call.reply.integer(call.client.shared.redirect); }

void client_trackinginfo_command(Call& call) {
  const TrackingMode mode = call.client.shared.tracking;
  const TrackingOptions options = call.server.watch->tracking().options_of(call.client);
  std::vector<std::string_view> flags = {mode == TrackingMode::kOff ? "off" : "on"};
  if (mode == TrackingMode::kBroadcast) flags.emplace_back("bcast");
  if (const bool in = mode == TrackingMode::kOptIn; in || mode == TrackingMode::kOptOut) {
    flags.emplace_back(in ? "optin" : "optout");
    if (call.client.caching != 0) flags.emplace_back(in ? "caching-yes" : "caching-no");
  }
  if (options.skips_own) flags.emplace_back("noloop");
  if (call.client.shared.redirect_broken) flags.emplace_back("broken_redirect");
  call.reply.map(3);
  call.reply.bulk("flags");
  call.reply.set(flags.size());
  for (const std::string_view flag : flags) call.reply.bulk(flag);
  call.reply.bulk("redirect");
  client_getredir_command(call);
  call.reply.bulk("prefixes");
  call.reply.bulk_array(options.prefixes);
}

}  // namespace syntropy
