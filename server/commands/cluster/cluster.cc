// CLUSTER: the table of its subcommands, what they share, and the commands by which a connection
// says how it uses a cluster: READONLY, READWRITE, ASKING.
#include "server/cluster/cluster.h"

#include <string>

#include "server/cluster/holds_keys.h"
#include "server/commands/cluster/cluster_commands.h"
#include "server/commands/common/arguments.h"
#include "server/commands/common/help.h"
#include "server/execution/context.h"
#include "storage/base/slot.h"
#include "storage/keyspace/keyspace.h"

namespace syntropy {

Cluster* cluster_of(Call& call) {
  if (call.server.cluster == nullptr) call.reply.error(kClusterDisabled);
  return call.server.cluster;
}

std::optional<uint16_t> slot_argument(Call& call, std::string_view text, std::string_view error) {
  const std::optional<int64_t> slot = parse_int64(text);
  if (slot && *slot >= 0 && *slot < kSlotCount) return static_cast<uint16_t>(*slot);
  return refuse(call, error);
}

std::optional<SlotRange> slot_range_argument(Call& call, std::string_view first,
                                             std::string_view last) {
  const std::optional<uint16_t> from = slot_argument(call, first);
  if (!from) return std::nullopt;
  const std::optional<uint16_t> to = slot_argument(call, last);
  if (!to) return std::nullopt;
  if (*from <= *to) return SlotRange{*from, *to};
  return refuse(call, "ERR start slot number " + std::to_string(*from) +
                          " is greater than end slot number " + std::to_string(*to));
}

bool add_slots_once(Call& call, SlotRange range, SlotRanges* slots) {
  const SlotRanges given{range};
  if (slots->intersects(given)) {
    const uint16_t twice = slots->intersection(given).ranges().front().first;
    call.reply.error("ERR Slot " + std::to_string(twice) + " specified multiple times");
    return false;
  }
  slots->add(range);
  return true;
}

bool holds_keys(const Call& call) { return holds_keys(call.server.keyspace); }

NodeId known_node(const Membership& membership, std::string_view id) {
  const Result<NodeId> node = NodeId::parse(id);
  return node.ok() && membership.members().find(*node) != nullptr ? *node : NodeId();
}

bool is_replica(const Membership& membership, const NodeId& node) {
  if (node == membership.self()) return bool{membership.primary()};
  const std::optional<MemberView> member = membership.member(node);
  return member && !member->role.is_primary();
}

namespace {

// `handler`, or an error outside of cluster mode.
template <CommandHandler handler>
void in_cluster(Call& call) {
  if (call.client.uses_set_port) return call.reply.error(kClusterDisabled);
  if (cluster_of(call) != nullptr) handler(call);
}

// The same, but a standalone site has it too.
template <CommandHandler handler>
void with_peers(Call& call) {
  call.server.keyspace.site().is_linked() ? handler(call) : in_cluster<handler>(call);
}

// `handler`, or an error outside of cluster mode and in a replica set. Clients find out by these what they talk to.
template <CommandHandler handler>
void with_slots(Call& call) {
  call.server.has_slots() ? handler(call) : call.reply.error(kClusterDisabled);
}

// READONLY and READWRITE.
template <bool readonly>
void set_readonly_command(Call& call) {
  call.client.shared.readonly.store(readonly, std::memory_order_relaxed);
  call.reply.ok();
}

// Nullopt: the arguments are of no known form.
std::optional<SecretRequest> secret_request(const Call& call) {
  using Action = SecretRequest::Action;
  const auto is = [&](size_t at, std::string_view word) {
    return equals_ignoring_case(call.args[at], word);
  };
  const std::string_view secret = call.args.back();
  if (call.argc() == 2) return SecretRequest{Action::kShow};
  if (call.argc() == 3) return SecretRequest{Action::kSet, secret};
  if (call.argc() == 4 && is(2, "rotate")) return SecretRequest{Action::kRotate, secret};
  if (call.argc() == 4 && is(2, "finish")) return SecretRequest{Action::kFinish, secret};
  if (call.argc() == 5 && is(2, "finish") && is(3, "force"))
    return SecretRequest{Action::kFinish, secret, /*is_forced=*/true};
  return std::nullopt;
}

void cluster_secret_command(Call& call) {
  const std::optional<SecretRequest> request = secret_request(call);
  if (!request) return reply_syntax_error(call);
  if (!call.server.cluster_secret) return call.reply.error(kClusterDisabled);
  const Result<std::string> secret = call.server.cluster_secret(*request);
  if (!secret.ok()) return call.reply.error(error_text(secret.status()));
  if (request->action != SecretRequest::Action::kShow) return call.reply.ok();
  call.reply.bulk(*secret);
}

// No slot is ever at two shards, so there is nothing to note.
void asking_command(Call& call) { call.reply.ok(); }

constexpr uint32_t kAsk = kStale | kWorker | kAsksLoop | kNoRows;
constexpr uint32_t kChange = kAdmin | kStale | kNoAsyncLoading | kWorker | kAsksLoop | kNoRows;
constexpr std::string_view kPerSlot = "O(N) where N is the total number of hash slot arguments";
constexpr std::string_view kPerRange =
    "O(N) where N is the total number of the slots between the start slot and end slot arguments.";
constexpr std::string_view kPerMove = "O(N) where N is the number of slot migrations";
constexpr std::string_view kPerNode = "O(N) where N is the total number of Cluster nodes";

// The same request may get another reply each time.
constexpr CommandSpec varying(CommandSpec spec) { return tipped(spec, "nondeterministic_output"); }

constexpr CommandSpec kClusterSubcommands[] = {
    keyless_spec("addslots", -3, kChange, with_slots<cluster_addslots_command>, "3.0.0",
                 "Assigns unowned slots to this node.", kPerSlot, "slot [slot ...]"),
    keyless_spec("addslotsrange", -4, kChange, with_slots<cluster_addslotsrange_command>, "7.0.0",
                 "Assigns ranges of unowned slots to this node.", kPerRange,
                 "start-slot end-slot [start-slot end-slot ...]"),
    varying(keyless_spec("bumpepoch", 2, kChange, in_cluster<cluster_bumpepoch_command>, "3.0.0",
                         "Gives this node a config epoch above all others.", "O(1)")),
    using_databases(DatabaseUse::kAll,
                    keyless_spec("cancelmigration", 2, kChange,
                                 in_cluster<cluster_cancelslotmigrations_command>, "9.0.0",
                                 "As CANCELSLOTMIGRATIONS.", kPerMove)),
    using_databases(
        DatabaseUse::kAll,
        keyless_spec("cancelslotmigrations", 2, kChange,
                     in_cluster<cluster_cancelslotmigrations_command>, "9.0.0",
                     "Cancels outgoing slot moves that have not transferred ownership yet.",
                     kPerMove)),
    varying(keyless_spec("count-failure-reports", 3, kAdmin | kAsk,
                         in_cluster<cluster_count_failure_reports_command>, "3.0.0",
                         "Counts the nodes that suspect a node to be down.",
                         "O(N) where N is the number of failure reports", "node-id")),
    using_databases(DatabaseUse::kSelected,
                    keyless_spec("countkeysinslot", 3, kStale | kWorker | kAsksLoop,
                                 in_cluster<cluster_countkeysinslot_command>, "3.0.0",
                                 "Counts this node's keys in a slot.", "O(1)", "slot")),
    keyless_spec("delslots", -3, kChange, with_slots<cluster_delslots_command>, "3.0.0",
                 "Gives up slots, or marks them as unowned in this node's view.", kPerSlot, "slot [slot ...]"),
    keyless_spec("delslotsrange", -4, kChange, with_slots<cluster_delslotsrange_command>, "7.0.0",
                 "As DELSLOTS, for ranges of slots.", kPerRange,
                 "start-slot end-slot [start-slot end-slot ...]"),
    using_databases(
        DatabaseUse::kAll,
        keyless_spec("dropsetaside", 3, kAdmin | kNoScript | kWrite | kWorker,
                     with_peers<cluster_dropsetaside_command>, "7.0.0",
                     "Drops an entry of writes that this shard has set aside.", "O(1)", "id")),
    keyless_spec("failover", -2, kChange, in_cluster<cluster_failover_command>, "3.0.0",
                 "Promotes this replica to primary.", "O(1)", "[FORCE|TAKEOVER]"),
    keyless_spec("flushslots", 2, kChange, with_slots<cluster_flushslots_command>, "3.0.0",
                 "Makes this node give up all its slots.", "O(1)"),
    keyless_spec("forget", 3, kChange, in_cluster<cluster_forget_command>, "3.0.0",
                 "Removes a node from the cluster, in all nodes' views.", "O(1)", "node-id"),
    varying(using_databases(
        DatabaseUse::kSelected,
        keyless_spec("getkeysinslot", 4, kStale | kWorker | kAsksLoop,
                     in_cluster<cluster_getkeysinslot_command>, "3.0.0",
                     "Lists this node's keys in a slot, or waits for its ordered move.",
                     "O(log(N)) where N is the number of requested keys", "slot count"))),
    using_databases(
        DatabaseUse::kAll,
        keyless_spec("getsetaside", 3, kAdmin | kNoScript | kStale | kWorker,
                     with_peers<cluster_getsetaside_command>, "7.0.0",
                     "Returns the transactions and rows of an entry that this shard has set aside.",
                     "O(N) where N is the size of the entry", "id")),
    keyless_spec("getslotmigrations", 2, kAdmin | kAsk,
                 in_cluster<cluster_getslotmigrations_command>, "9.0.0",
                 "Lists slot moves to and from this node, newest first.", kPerMove),
    keyless_spec("help", 2, kLoading | kStale | kNoRows, in_cluster<help_command>, "5.0.0",
                 "Lists the subcommands.", "O(1)"),
    varying(keyless_spec("info", 2, kAsk, in_cluster<cluster_info_command>, "3.0.0",
                         "Returns the cluster state and statistics as this node sees them.",
                         "O(1)")),
    keyless_spec("keyslot", 3, kStale | kNoRows, with_slots<cluster_keyslot_command>, "3.0.0",
                 "Returns the slot of a key.", "O(N) where N is the number of bytes in the key",
                 "key-name"),
    varying(keyless_spec("links", 2, kStale | kNoRows, in_cluster<cluster_links_command>, "7.0.0",
                         "Lists the connections between this node and others.", kPerNode)),
    using_databases(DatabaseUse::kAll,
                    keyless_spec("listsetaside", 2, kAdmin | kNoScript | kStale | kWorker,
                                 with_peers<cluster_listsetaside_command>, "7.0.0",
                                 "Lists the writes that this shard has set aside after failovers.",
                                 "O(N) where N is the size of all entries")),
    varying(keyless_spec(
        "machines", -2, kAsk, in_cluster<cluster_machines_command>, "7.0.0",
        "Lists the machines, the running step of their planner, and the steps to come.", kPerNode,
        "[WITHOUT machine]")),
    keyless_spec("meet", -4, kChange, in_cluster<cluster_meet_command>, "3.0.0",
                 "Introduces a node to this one, and so to its cluster.", "O(1)",
                 "ip port [cluster-bus-port]"),
    using_databases(
        DatabaseUse::kAll,
        keyless_spec("migrateslots", -7, kChange, with_slots<cluster_migrateslots_command>, "9.0.0",
                     "Moves slots and their keys from this node to another primary.", kPerRange,
                     "SLOTSRANGE start-slot end-slot [start-slot end-slot ...] NODE node-id")),
    keyless_spec("myid", 2, kAsk, in_cluster<cluster_myid_command>, "3.0.0",
                 "Returns this node's id.", "O(1)"),
    keyless_spec("myshardid", 2, kAsk, in_cluster<cluster_myshardid_command>, "7.2.0",
                 "Returns the id of this node's shard.", "O(1)"),
    varying(keyless_spec("nodes", 2, kAsk, in_cluster<cluster_nodes_command>, "3.0.0",
                         "Lists the nodes of the cluster, one per line.", kPerNode)),
    keyless_spec("recover", -2, kChange, in_cluster<cluster_recover_command>, "7.0.0",
                 "Makes this node the primary of a shard that has lost its majority.", kPerNode,
                 "[lost-node-id ...]"),
    keyless_spec("removemachine", -3, kChange, in_cluster<cluster_removemachine_command>, "7.0.0",
                 "Has the cluster empty a machine, and then forget it.", kPerNode,
                 "machine [CANCEL]"),
    varying(keyless_spec(
        "replicas", 3, kAdmin | kAsk, in_cluster<cluster_replicas_command>, "5.0.0",
        "Describes the replicas of a primary in the form of CLUSTER NODES.", "O(1)", "node-id")),
    keyless_spec("replicate", 3, kChange, in_cluster<cluster_replicate_command>, "3.0.0",
                 "Makes this node a replica of a primary.", "O(1)", "node-id"),
    keyless_spec("reset", -2, kAdmin | kNoScript | kAsk, in_cluster<cluster_reset_command>, "3.0.0",
                 "Makes this node leave its cluster.", "O(N) where N is the number of known nodes",
                 "[HARD|SOFT]"),
    keyless_spec("saveconfig", 2, kChange, in_cluster<cluster_saveconfig_command>, "3.0.0",
                 "Saves this node's cluster state.", "O(1)"),
    keyless_spec("secret", -2, kChange, cluster_secret_command, "7.0.0",
                 "Returns the stored secret of the cluster, sets it on a lone node, or changes it.",
                 "O(1)", "[secret|ROTATE new-secret|FINISH [FORCE] kept-secret]"),
    keyless_spec("set-config-epoch", 3, kChange, in_cluster<cluster_set_config_epoch_command>,
                 "3.0.0", "Sets the config epoch of a node that knows no others.", "O(1)",
                 "config-epoch"),
    keyless_spec("setslot", -4, kChange, with_slots<cluster_setslot_command>, "3.0.0",
                 "Orders an atomic move of a slot, or names its owner.", "O(1)",
                 "slot <IMPORTING node-id|MIGRATING node-id|NODE node-id|STABLE>"),
    varying(keyless_spec("shards", 2, kAsk | kLoading, with_slots<cluster_shards_command>, "7.0.0",
                         "Describes the shards: their slots and nodes.", kPerNode)),
    deprecated(varying(keyless_spec(
                   "slaves", 3, kAdmin | kAsk, in_cluster<cluster_replicas_command>, "3.0.0",
                   "Describes the replicas of a primary in the form of CLUSTER NODES.", "O(1)",
                   "node-id")),
               "5.0.0", "`CLUSTER REPLICAS`"),
    keyless_spec(
        "slot-stats", -4, kStale | kWorker | kAsksLoop, in_cluster<cluster_slot_stats_command>,
        "8.0.0",
        "Returns size and usage statistics for this shard's slots.",
        "O(N) where N is the number of slots, O(N*log(N)) with ORDERBY",
        "<SLOTSRANGE start-slot end-slot [RECENT]|ORDERBY metric [LIMIT limit] [ASC|DESC]>"),
    deprecated(varying(keyless_spec(
                   "slots", 2, kAsk | kLoading, with_slots<cluster_slots_command>, "3.0.0",
                   "Lists ranges of slots with the nodes that serve them.", kPerNode)),
               "7.0.0", "`CLUSTER SHARDS`"),
};

constexpr CommandSpec kClusterSpecs[] = {
    {.name = "asking",
     .arity = 1,
     .flags = kFast | kNoRows,
     .handler = with_slots<asking_command>,
     .since = "3.0.0",
     .summary = "Does nothing, because no node answers with ASK.",
     .complexity = "O(1)",
     .categories = "@fast @connection"},
    container_spec("cluster", "3.0.0", "Cluster commands.", kClusterSubcommands, kRunsAtMember),
    {.name = "readonly",
     .arity = 1,
     .flags = kLoading | kStale | kFast | kNoRows,
     .handler = in_cluster<set_readonly_command<true>>,
     .placement = kRunsAtMember,
     .since = "3.0.0",
     .summary = "Lets this connection read possibly stale data from a replica.",
     .complexity = "O(1)",
     .categories = "@fast @connection"},
    {.name = "readwrite",
     .arity = 1,
     .flags = kLoading | kStale | kFast | kNoRows,
     .handler = in_cluster<set_readonly_command<false>>,
     .placement = kRunsAtMember,
     .since = "3.0.0",
     .summary = "Takes READONLY back.",
     .complexity = "O(1)",
     .categories = "@fast @connection"},
};

}  // namespace

std::span<const CommandSpec> cluster_commands() { return kClusterSpecs; }

}  // namespace syntropy
