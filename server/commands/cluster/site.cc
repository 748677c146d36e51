// SITE, and the section "sites" of INFO (docs/sites.md).
#include <fmt/format.h>

#include <charconv>
#include <future>

#include "server/cluster/cluster.h"
#include "server/commands/cluster/replication.h"
#include "server/commands/common/arguments.h"
#include "server/commands/common/help.h"
#include "server/commands/server/info.h"
#include "server/execution/context.h"
#include "server/sites/group/edge_renewal.h"
#include "server/sites/group/invitation.h"
#include "server/sites/sites.h"
#include "storage/base/slot.h"

namespace syntropy {
namespace {

void reply_site_error(Call& call, const Status& status) {
  const bool may_pass = status.is(StatusCode::kUnavailable);
  call.reply.error(may_pass ? "TRYAGAIN " + std::string(status.message()) : error_text(status));
}

void reply_site_status(Call& call, const Status& status) {
  status.ok() ? call.reply.ok() : reply_site_error(call, status);
}

// `handler`, or an error while the node starts or stops.
template <void (*handler)(Call&, Sites&)>
void with_sites(Call& call) {
  Sites* const sites = call.server.sites;
  sites != nullptr ? handler(call, *sites)
                   : call.reply.error("ERR this node is starting or shutting down");
}

// Null: the error is in the reply.
std::shared_ptr<SiteNode> running_site_node(Call& call, const Sites& sites) {
  std::shared_ptr<SiteNode> node = sites.node();
  if (!call.server.keyspace.site().is_linked()) {
    reply_site_error(call, not_a_site());
  } else if (follows_another(call)) {
    call.reply.error("ERR only a primary has links to other sites");
  } else if (!node) {
    call.reply.error("TRYAGAIN the links of this node have not started: see INFO sites");
  } else {
    return node;
  }
  return nullptr;
}

void site_create_command(Call& call, Sites& sites) {
  reply_site_status(call, sites.create(call.args[2]));
}

void site_join_command(Call& call, Sites& sites) {
  reply_site_status(call, sites.join(call.args[2]));
}

// Whether that word follows the first `argc` arguments. Unset: something else does, which is answered.
std::optional<bool> has_last_word(Call& call, size_t argc, std::string_view word) {
  if (call.argc() == argc) return false;
  if (call.argc() == argc + 1 && equals_ignoring_case(call.args[argc], word)) return true;
  reply_syntax_error(call);
  return std::nullopt;
}

void site_rejoin_command(Call& call, Sites& sites) {
  const std::optional<bool> discards = has_last_word(call, 3, "discard");
  if (!discards) return;
  const Result<std::string> saved = sites.rejoin(call.args[2], !*discards);
  saved.ok() ? call.reply.bulk(*saved) : reply_site_error(call, saved.status());
}

void site_leave_command(Call& call, Sites& sites) {
  if (const std::optional<bool> is_forced = has_last_word(call, 2, "force"))
    reply_site_status(call, sites.leave(*is_forced));
}

void site_tls_command(Call& call, Sites& sites) { reply_site_status(call, sites.use_tls()); }

void site_unsent_command(Call& call, Sites& sites) {
  constexpr int64_t kDefaultKeys = 100;
  if (call.argc() > 3) return reply_wrong_arity(call);
  const std::optional<int64_t> max_keys = call.argc() == 3 ? int64_argument(call, 2) : kDefaultKeys;
  if (!max_keys) return;
  if (*max_keys < 0) return call.reply.error("ERR value is out of range, must be positive");
  const Result<UnsentKeys> unsent = sites.unsent(static_cast<size_t>(*max_keys));
  if (!unsent.ok()) return reply_site_error(call, unsent.status());
  const std::vector<uint16_t> physical = call.server.keyspace.database_mapping();
  call.reply.array(2);
  reply_count(call, unsent->count);
  call.reply.array(unsent->first.size());
  for (const UnsentKey& key : unsent->first) {
    call.reply.array(3);
    call.reply.integer(std::ranges::find(physical, key.db) - physical.begin());
    call.reply.bulk(key.key);
    call.reply.bulk(key.is_deleted ? "deleted" : "changed");
  }
}

// The arguments from `first` on. Unset: they are not pairs of READ or WRITE and a prefix.
std::optional<KeyScope> scope_arguments(const Call& call, size_t first) {
  if ((call.argc() - first) % 2 != 0) return std::nullopt;
  KeyScope scope;
  for (size_t i = first; i < call.argc(); i += 2) {
    const bool writes = equals_ignoring_case(call.args[i], "write");
    if (!writes && !equals_ignoring_case(call.args[i], "read")) return std::nullopt;
    (writes ? scope.writes : scope.reads).emplace_back(call.args[i + 1]);
  }
  return scope;
}

void site_invite_command(Call& call, Sites& sites) {
  const bool is_edge = call.argc() > 3 && equals_ignoring_case(call.args[3], "edge");
  const std::optional<KeyScope> scope = is_edge ? scope_arguments(call, 4) : std::nullopt;
  if (call.argc() > 3 && !scope) return reply_syntax_error(call);
  Result<std::string> invitation = std::string();
  const Status stored = sites.change_list([&](SiteList* list, Random& random) {
    const Keyspace& keyspace = call.server.keyspace;
    const bool may_await = !sites.is_site_loading();
    const uint64_t date_ms = invitation_date_ms(keyspace.committed_clock_stamp(), call.now_ms);
    invitation = invite_site(list, call.args[2], scope, random, may_await ? date_ms : 0);
    return invitation.status();
  });
  stored.ok() ? call.reply.bulk(*invitation) : reply_site_error(call, stored);
}

void site_prefixes_command(Call& call, Sites& sites) {
  const std::optional<KeyScope> scope = scope_arguments(call, 3);
  if (!scope) return reply_syntax_error(call);
  const auto rescope = [&call, &wanted = *scope](SiteList* list, Random&) {
    return rescope_edge(list, call.args[2], wanted, call.now_ms);
  };
  reply_site_status(call, sites.change_list(rescope));
}

void site_rotate_command(Call& call, Sites& sites) {
  const bool begins = equals_ignoring_case(call.args[2], "begin");
  if (call.argc() != (begins ? 4U : 3U) ||
      (!begins && !equals_ignoring_case(call.args[2], "finish")))
    return reply_syntax_error(call);
  const auto rotate = [&](SiteList* list, Random&) {
    return begins ? begin_rotation(list, call.args[3], call.now_ms)
                  : finish_rotation(list, call.now_ms);
  };
  reply_site_status(call, sites.change_list(rotate));
}

void site_retire_command(Call& call, Sites& sites) {
  const std::optional<bool> is_forced = has_last_word(call, 3, "force");
  if (!is_forced) return;
  const auto retire = [&](SiteList* list, Random&) {
    return retire_site(list, call.args[2], !*is_forced && sites.is_site_loading());
  };
  reply_site_status(call, sites.change_list(retire));
}

template <bool is_paused>
void site_pause_command(Call& call, Sites& sites) {
  if (call.argc() > 3) return reply_wrong_arity(call);
  const auto name = call.argc() == 3 ? std::optional(call.args[2]) : std::nullopt;
  const auto pause = [&](SiteList* list, Random&) {
    return pause_sites(list, name, is_paused, call.now_ms);
  };
  reply_site_status(call, sites.change_list(pause));
}

void site_compare_command(Call& call, Sites& sites) {
  const std::shared_ptr<SiteNode> node = running_site_node(call, sites);
  if (!node) return;
  const std::shared_ptr<const SiteList> list = call.server.keyspace.site().list();
  const Result<const Site*> site = list ? find_other_site(*list, call.args[2]) : not_a_site();
  if (!site.ok()) return reply_site_error(call, site.status());
  const auto compared = std::make_shared<std::promise<Result<uint64_t>>>();
  node->compare((*site)->id,
                [compared](const Result<uint64_t>& rows) { compared->set_value(rows); });
  const Result<uint64_t> rows = compared->get_future().get();
  rows.ok() ? reply_count(call, *rows) : reply_site_error(call, rows.status());
}

void site_status_command(Call& call) {
  std::string text;
  InfoSection section(&text);
  info_sites(call, section);
  call.reply.verbatim("txt", text);
}

void site_wait_command(Call& call, Sites& sites) {
  const std::optional<int64_t> count = int64_argument(call, 2);
  const std::optional<uint64_t> timeout_ms = count ? wait_timeout(call, 3) : std::nullopt;
  if (!timeout_ms) return;
  if (call.client.proxied && call.server.has_slots()) {
    return call.reply.error(
        "ERR the writes of this connection may be at other shards: use SITE TOKEN and SITE AWAIT");
  }
  const std::shared_ptr<SiteNode> node = running_site_node(call, sites);
  if (!node) return;
  const auto wanted = static_cast<uint64_t>(std::max<int64_t>(*count, 0));
  call.client.replica_wait = Client::ReplicaWait();
  call.client.replica_wait->for_sites = [node, wanted, timeout_ms](auto done) {
    node->wait(wanted, *timeout_ms, std::move(done));
  };
}

// As a text, it is the four numbers with 16 hexadecimal digits each.
struct SiteToken {
  SiteId site = 0;
  SiteMoment moment;
};

void site_token_command(Call& call) {
  const std::shared_ptr<const SiteList> list = call.server.keyspace.site().list();
  if (!list) return reply_site_error(call, not_a_site());
  if (follows_another(call)) return call.reply.error("ERR only a primary gives tokens");
  Cluster* const cluster = call.server.cluster;
  const uint64_t epoch = cluster != nullptr ? cluster->gate().routing()->config_epoch : 0;
  call.reply.bulk(fmt::format("{:016x}{:016x}{:016x}{:016x}", list->self, epoch,
                              call.tick.watch_stamp(), call.server.keyspace.stats().writer_id));
}

std::optional<SiteToken> parse_site_token(std::string_view text) {
  constexpr size_t kDigits = 16;
  if (text.size() != 4 * kDigits) return std::nullopt;
  SiteToken token;
  const char* first = text.data();
  for (uint64_t* const number :
       {&token.site, &token.moment.epoch, &token.moment.stamp, &token.moment.writer}) {
    if (std::from_chars(first, first + kDigits, *number, 16).ptr != first + kDigits)
      return std::nullopt;
    first += kDigits;
  }
  return token;
}

void site_await_command(Call& call, Sites& sites) {
  const auto token = parse_site_token(call.args[3]);
  if (!token) return call.reply.error("ERR that is no token: give what SITE TOKEN has returned");
  const std::optional<uint64_t> timeout_ms = wait_timeout(call, 4);
  const std::shared_ptr<SiteNode> node = timeout_ms ? running_site_node(call, sites) : nullptr;
  if (!node) return;
  const std::shared_ptr<const SiteList> list = call.server.keyspace.site().list();
  if (list && token->site == list->self) return call.reply.integer(1);
  const Site* const site = list ? list->find(token->site) : nullptr;
  if (site == nullptr || !list->is_peer(*site))
    return call.reply.error("ERR the token is not of a site that is linked with this one");
  call.client.replica_wait = Client::ReplicaWait();
  call.client.replica_wait->for_sites = [=, slot = slot_of(call.args[2])](auto done) {
    node->await(token->site, slot, token->moment, *timeout_ms, std::move(done));
  };
}

constexpr std::string_view kSiteSince = "7.0.0";
constexpr uint32_t kSiteChange = kAdminFlags | kWorker | kNoMulti;

constexpr CommandSpec with_routing_key(CommandSpec spec) {
  spec.keys = {2, 2, 1, "RO"};
  spec.tips = "nondeterministic_output";
  return spec;
}

constexpr auto kSiteSubcommands = std::to_array<CommandSpec>({
    with_routing_key(keyless_spec(
        "await", 5, kNoScript | kNoMulti | kBlocking, with_sites<site_await_command>, kSiteSince,
        "Waits until the writes that a token stands for have reached this site.", "O(1)",
        "key token timeout")),
    keyless_spec(
        "compare", 3, kSiteChange, with_sites<site_compare_command>, kSiteSince,
        "Compares this node's slots with another site's, and counts the rows that it repairs.",
        "O(N) where N is the number of rows that differ", "name"),
    keyless_spec("create", 3, kSiteChange, with_sites<site_create_command>, kSiteSince,
                 "Makes this store the first site of a new group.", "O(1)", "name"),
    help_spec(kSiteSince),
    keyless_spec("invite", -3, kSiteChange, with_sites<site_invite_command>, kSiteSince,
                 "Returns the invitation with which a new site joins the group.", "O(1)",
                 "name [EDGE [READ prefix|WRITE prefix ...]]"),
    keyless_spec("join", 3, kSiteChange, with_sites<site_join_command>, kSiteSince,
                 "Makes this store the site that an invitation names.", "O(1)", "invitation"),
    keyless_spec("leave", -2, kSiteChange, with_sites<site_leave_command>, kSiteSince,
                 "Takes this site out of its group. It keeps its keys.", "O(1)", "[FORCE]"),
    keyless_spec("pause", -2, kSiteChange, with_sites<site_pause_command<true>>, kSiteSince,
                 "Stops the link with a site, or with all sites.", "O(1)", "[name]"),
    keyless_spec("prefixes", -5, kSiteChange, with_sites<site_prefixes_command>, kSiteSince,
                 "Replaces the prefixes of an edge of this site.", "O(1)",
                 "name READ prefix|WRITE prefix [READ prefix|WRITE prefix ...]"),
    keyless_spec("rejoin", -3, kSiteChange, with_sites<site_rejoin_command>, kSiteSince,
                 "Saves this store, joins with a new invitation, and merges its unsent writes.",
                 "O(N) where N is the number of rows", "invitation [DISCARD]"),
    keyless_spec("resume", -2, kSiteChange, with_sites<site_pause_command<false>>, kSiteSince,
                 "Ends the pause of the link with a site, or with all sites.", "O(1)", "[name]"),
    keyless_spec("retire", -3, kSiteChange, with_sites<site_retire_command>, kSiteSince,
                 "Removes a site from the group for good.", "O(1)", "name [FORCE]"),
    keyless_spec("rotate", -3, kSiteChange, with_sites<site_rotate_command>, kSiteSince,
                 "Accepts a new secret of the group, or drops the old one.",
                 "O(N) where N is the number of sites", "BEGIN secret|FINISH"),
    keyless_spec("status", 2, kAdminFlags, site_status_command, kSiteSince,
                 "Returns the section 'sites' of INFO.", "O(N) where N is the number of sites"),
    keyless_spec("tls", 2, kSiteChange, with_sites<site_tls_command>, kSiteSince,
                 "Turns on TLS for the links of this site.", "O(1)"),
    with_routing_key(keyless_spec("token", 3, kFast | kNoScript, site_token_command, kSiteSince,
                                  "Returns a token for all writes to a key so far, for SITE AWAIT.",
                                  "O(1)", "key")),
    keyless_spec(
        "unsent", -2, kSiteChange, with_sites<site_unsent_command>, kSiteSince,
        "Counts the keys whose changes no other site has confirmed, and lists the first ones.",
        "O(N) where N is the number of rows", "[count]"),
    keyless_spec("wait", 4, kNoScript | kNoMulti | kNoRows, with_sites<site_wait_command>,
                 kSiteSince, "Waits for other sites to hold earlier writes, and counts them.",
                 "O(1)", "numsites timeout"),
});

constexpr std::array kSiteCommands = {container_spec(
    "site", kSiteSince, "Links this store with others that also take writes.", kSiteSubcommands)};

void info_peer(size_t index, const PeerReport& peer, InfoSection& out) {
  const LinkTraffic& traffic = peer.traffic;
  out.field(fmt::format("site{}", index),
            fmt::format("name={},kind={},state={},lag_ms={},mark_age_ms={},clock_ahead_ms={},"
                        "sent_bytes={},sent_wire_bytes={},received_bytes={},received_wire_bytes={},"
                        "sent_rows={},merged_rows={},comparisons={},conflicts={},round_trips={},"
                        "format_level={}",
                        peer.name, peer.is_edge ? "edge" : "core", condition_name(peer.condition),
                        peer.lag_ms, peer.mark_age_ms, peer.clock_ahead_ms, traffic.sent_bytes,
                        traffic.sent_wire_bytes, traffic.received_bytes,
                        traffic.received_wire_bytes, peer.sent_rows, peer.merged.changed,
                        peer.comparisons, peer.merged.conflicts + peer.merged.refused,
                        peer.round_trips, peer.format_level));
  if (!peer.error.empty()) out.text(fmt::format("site{}_error", index), peer.error);
}

}  // namespace

void info_sites(const Call& call, InfoSection& out) {
  const Sites* const sites = call.server.sites;
  const auto report = sites != nullptr ? sites->report() : std::make_shared<const SiteReport>();
  out.field("site_enabled", report->name.empty() ? 0 : 1);
  if (!report->node_error.empty()) out.text("site_error", report->node_error);
  if (report->name.empty()) return;
  out.field("site_name", report->name);
  out.field("site_kind", report->is_edge ? "edge" : "core");
  out.field("site_state", report->is_retired   ? "retired"
                          : report->is_loading ? "loading"
                                               : "serving");
  out.field("site_slots", report->slots);
  out.field("site_watermark_age_ms", report->watermark_age_ms);
  out.field("site_invitation_date_ms",
            invitation_date_ms(call.server.keyspace.committed_clock_stamp(), call.now_ms));
  out.field("site_held_bytes", report->held_bytes);
  out.field("site_log_bytes", report->log_bytes);
  out.field("site_secrets", report->secrets);
  out.field("site_conflict_rules", "seen");
  out.field("site_tls", report->has_tls ? 1 : 0);
  out.field("site_offline_work", sites->has_offline_work() ? 1 : 0);
  if (!report->shard_error.empty()) out.text("site_shard_error", report->shard_error);
  out.field("sites", report->peers.size());
  for (size_t i = 0; i < report->peers.size(); ++i) info_peer(i, report->peers[i], out);
}

std::span<const CommandSpec> site_commands() { return kSiteCommands; }

}  // namespace syntropy
