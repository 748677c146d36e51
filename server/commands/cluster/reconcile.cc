// RECONCILE: compares this node's rows with another one's, and mends them, through a client that
// talks to both (docs/internals/merkle.md, "Over RESP").
#include <fmt/format.h>

#include <array>
#include <memory>
#include <string>
#include <vector>

#include "server/cluster/cluster.h"
#include "server/cluster/trees/mend_index.h"
#include "server/cluster/trees/reconcile_conversation.h"
#include "server/cluster/trees/store_mender.h"
#include "server/cluster/trees/tree_verifier.h"
#include "server/cluster/trees/value_exchange.h"
#include "server/commands/common/arguments.h"
#include "server/commands/common/help.h"
#include "server/commands/server/health_facts.h"
#include "server/commands/server/info.h"
#include "server/commands/table.h"
#include "server/execution/context.h"
#include "server/sites/sites.h"
#include "storage/engine/durability.h"
#include "storage/keyspace/spool/spool_applier.h"

namespace syntropy {
namespace {

RowTrees* trees_of(Call& call) {
  if (call.server.trees == nullptr) {
    call.reply.error("ERR this node keeps no trees: start it with 'merkle-trees yes'");
  }
  return call.server.trees;
}

ReconcileConversation* conversation_of(Call& call) {
  RowTrees* const trees = trees_of(call);
  if (trees == nullptr) return nullptr;
  if (call.client.reconcile == nullptr) {
    call.client.reconcile = std::make_shared<ReconcileConversation>(
        call.server.keyspace, *trees,
        [&durability = call.server.durability] { return durability.finish_tick(/*wrote=*/true); });
  }
  return call.client.reconcile.get();
}

std::optional<SlotRange> parse_range(Call& call, std::string_view first, std::string_view last) {
  const std::optional<int64_t> from = parse_int64(first);
  const std::optional<int64_t> to = parse_int64(last);
  if (!from || !to || *from < 0 || *to < *from || *to >= int64_t{kSlotCount}) {
    return refuse(call, "ERR Invalid or out of range slot");
  }
  return SlotRange{static_cast<uint16_t>(*from), static_cast<uint16_t>(*to)};
}

void reply_status(Call& call, const Status& status) {
  call.reply.error(fmt::format("{} {}", status.is(StatusCode::kUnavailable) ? "TRYAGAIN" : "ERR",
                               status.message()));
}

// A comparison would take a value whose spool is pending for one that differs. False: the command
// has replied with an error, or goes to a worker.
bool await_whole_values(Call& call) {
  SpoolTable& spools = call.server.keyspace.spools();
  if (spools.pending_count() == 0) return true;
  if (!call.tick.long_command().allow_read(UINT32_MAX)) return false;
  const SpoolTable::Pause pause(spools);
  const Status waited =
      SpoolApplier(call.server.keyspace).await([&] { return spools.pending_count() == 0; });
  if (!waited.ok()) reply_status(call, waited);
  return waited.ok();
}

std::string_view name_of(DifferenceKind kind) {
  switch (kind) {
    case DifferenceKind::kMissingHere:
      return "missing-here";
    case DifferenceKind::kMissingThere:
      return "missing-there";
    case DifferenceKind::kDifferent:
      break;
  }
  return "different";
}

void reply_step(Call& call, const Result<ReconcileConversation::Step>& step) {
  if (!step.ok()) return reply_status(call, step.status());
  ReplyWriter& reply = call.reply;
  reply.array(5);
  reply.simple_string(step->done ? "done" : "more");
  reply.integer(step->begun_anew ? 1 : 0);
  reply.bulk_array(step->requests);
  reply.array(2 * step->differences.size());
  for (const auto& difference : step->differences) {
    reply.bulk(name_of(difference.kind));
    reply.bulk(difference.row_key);
  }
  const ReconcileSummary& summary = step->summary;
  const std::array<std::pair<std::string_view, uint64_t>, 12> figures = {{
      {"proven", summary.proven ? 1 : 0},
      {"missing-here", summary.missing_here},
      {"missing-there", summary.missing_there},
      {"different", summary.different},
      {"rows-pulled", summary.rows_pulled},
      {"rows-pushed", summary.rows_pushed},
      {"rows-read", summary.rows_read},
      {"identify-bytes", summary.identify_bytes},
      {"row-bytes", summary.row_bytes},
      {"round-trips", summary.round_trips},
      {"identify-round-trips", summary.identify_round_trips},
      {"passes", summary.passes},
  }};
  reply.array(2 * figures.size());
  for (const auto& [name, figure] : figures) reply.field(name, figure);
}

void reconcile_answer_command(Call& call) {
  if (!await_whole_values(call)) return;
  ReconcileConversation* const conversation = conversation_of(call);
  if (conversation != nullptr) call.reply.bulk(conversation->answer(call.args[2]));
}

// RECONCILE BEGIN <NONE|PULL|PUSH|BOTH> [first last ...]
void reconcile_begin_command(Call& call) {
  if (!await_whole_values(call)) return;
  ReconcileConversation* const conversation = conversation_of(call);
  if (conversation == nullptr) return;
  ReconcileOptions options;
  options.tagged_fetches = call.server.keyspace.may_have_parts();
  const std::string_view direction = call.args[2];
  options.pull = equals_ignoring_case(direction, "pull") || equals_ignoring_case(direction, "both");
  options.push = equals_ignoring_case(direction, "push") || equals_ignoring_case(direction, "both");
  if (!options.pull && !options.push && !equals_ignoring_case(direction, "none")) {
    return reply_syntax_error(call);
  }
  if (call.argc() % 2 == 0) return reply_syntax_error(call);
  if (call.argc() > 3) options.slots.clear();
  for (size_t i = 3; i < call.argc(); i += 2) {
    const std::optional<SlotRange> range = parse_range(call, call.args[i], call.args[i + 1]);
    if (!range) return;
    options.slots.add(*range);
  }
  reply_step(call, conversation->begin(options));
}

void reconcile_next_command(Call& call) {
  ReconcileConversation* const conversation = conversation_of(call);
  if (conversation == nullptr) return;
  const std::vector<std::string_view> replies(call.args.begin() + 2, call.args.end());
  reply_step(call, conversation->go_on(replies));
}

void reconcile_verify_command(Call& call) {
  RowTrees* const trees = trees_of(call);
  if (trees == nullptr) return;
  const std::optional<SlotRange> range = parse_range(call, call.args[2], call.args[3]);
  if (!range) return;
  const Result<TreeVerdict> verdict = TreeVerifier(*trees).verify(*range);
  if (!verdict.ok()) return reply_status(call, verdict.status());
  std::vector<std::string> broken;
  if (call.server.keyspace.may_have_parts()) {
    const ReadAroundDamage around;
    const FrozenRows rows = call.server.keyspace.freeze([](uint64_t) {});
    const Status read =
        find_broken_strings(rows.coverage, range->first, range->last,
                            [&](std::string_view row_key) { broken.emplace_back(row_key); });
    // Rows that can't be read are in the verdict already.
    if (!read.ok() && verdict->wrong_slots.empty()) return reply_status(call, read);
  }
  call.reply.array(7);
  call.reply.integer(static_cast<int64_t>(verdict->rows));
  call.reply.array(verdict->wrong_slots.size());
  for (const uint16_t slot : verdict->wrong_slots) call.reply.integer(slot);
  call.reply.bulk_array(verdict->rotten);
  call.reply.array(verdict->lost.size());
  for (const uint64_t position : verdict->lost) {
    call.reply.integer(static_cast<int64_t>(position));
  }
  call.reply.integer(static_cast<int64_t>(verdict->unnamed_leaves));
  call.reply.array(2 * verdict->wrong_leaves.size());
  for (const TreeLeaf& leaf : verdict->wrong_leaves) {
    call.reply.integer(leaf.level);
    call.reply.integer(static_cast<int64_t>(leaf.index));
  }
  call.reply.bulk_array(broken);
}

// RECONCILE VALUES request [more-of-it ...]: a request may be longer than one argument can be.
void reconcile_values_command(Call& call) {
  if (!await_whole_values(call)) return;
  std::string request;
  for (size_t i = 2; i < call.argc(); ++i) request.append(call.args[i]);
  const Result<std::string> reply = serve_values(call.server.keyspace, request, [&] {
    return call.server.durability.finish_tick(/*wrote=*/true);
  });
  if (!reply.ok()) return reply_status(call, reply.status());
  call.reply.bulk(*reply);
}

// RECONCILE INDEX slot after
void reconcile_index_command(Call& call) {
  const std::optional<SlotRange> slot = parse_range(call, call.args[2], call.args[2]);
  if (!slot) return;
  Result<std::vector<ReconcileRow>> records =
      read_slot_index(call.server.keyspace, slot->first, call.args[3]);
  if (!records.ok()) return reply_status(call, records.status());
  call.reply.bulk(encode_reply(FetchReply{.values = true, .rows = *std::move(records), .marks = {}}));
}

// Makes the rows durable that an operator has put back. They may be the last that a damaged file lacked.
Status finish_mend(const ServerContext& server) {
  const Status flushed = server.keyspace.engine().flush();
  if (server.mender != nullptr) server.mender->note_mended_by_hand();
  return flushed;
}

void reconcile_mend_command(Call& call) {
  RowTrees* const trees = trees_of(call);
  if (trees == nullptr) return;
  Status mended = TreeVerifier(*trees).mend(std::string(call.args[2]), call.args[3]);
  if (mended.ok()) mended = finish_mend(call.server);
  if (!mended.ok()) return reply_status(call, mended);
  call.reply.ok();
}

// RECONCILE MEND-LEAF level index [row-key row-value ...]
void reconcile_mend_leaf_command(Call& call) {
  RowTrees* const trees = trees_of(call);
  if (trees == nullptr) return;
  const std::optional<int64_t> level = parse_int64(call.args[2]);
  const std::optional<int64_t> index = parse_int64(call.args[3]);
  if (!level || !index || *level < 0 || *level > int64_t{kDeepestLevel} || *index < 0) {
    return call.reply.error("ERR Invalid or out of range leaf");
  }
  if (call.argc() % 2 != 0) return reply_syntax_error(call);
  std::vector<ReconcileRow> rows;
  for (size_t i = 4; i < call.argc(); i += 2) {
    rows.push_back({std::string(call.args[i]), std::string(call.args[i + 1])});
  }
  const Result<MendedLeaf> mended = TreeVerifier(*trees).mend_leaf(
      {static_cast<unsigned>(*level), static_cast<uint64_t>(*index)}, rows);
  const Status durable =
      mended.ok() && mended->rows != 0 ? finish_mend(call.server) : mended.status();
  if (!durable.ok()) return reply_status(call, durable);
  call.reply.integer(static_cast<int64_t>(mended->rows));
}

bool answer_is_light(std::span<const std::string_view> args, const Client& /*client*/,
                     const ServerContext& server) {
  return server.trees != nullptr && server.trees->at_hand() &&
         ReconcileConversation::is_light(args[2]);
}

bool begin_is_light(std::span<const std::string_view> args, const Client& /*client*/,
                    const ServerContext& server) {
  return args.size() == 3 && server.trees != nullptr && server.trees->at_hand();
}

// The first replies of a session, and all of one that finds few differences.
bool next_is_light(std::span<const std::string_view> args, const Client& client,
                   const ServerContext& server) {
  constexpr size_t kFewBytes = 256;
  size_t bytes = 0;
  for (const std::string_view reply : args.subspan(2)) bytes += reply.size();
  return bytes <= kFewBytes && client.reconcile != nullptr && client.reconcile->only_compares() &&
         server.trees != nullptr && server.trees->at_hand();
}

constexpr uint32_t kFlags = kAdmin | kNoScript | kNoMulti | kWorker | kNoRows | kSkipMonitor;

constexpr CommandSpec subcommand(std::string_view name, int arity, CommandHandler handler,
                                 std::string_view summary, std::string_view complexity,
                                 std::string_view syntax,
                                 decltype(CommandSpec::is_light) is_light = nullptr) {
  CommandSpec spec =
      keyless_spec(name, arity, kFlags, handler, "7.0.0", summary, complexity, syntax);
  spec.is_light = is_light;
  spec.databases = DatabaseUse::kAll;
  return spec;
}

constexpr CommandSpec kReconcileSubcommands[] = {
    subcommand("answer", 3, reconcile_answer_command,
               "Answers another node's request of a reconcile session.",
               "O(N) where N is the number of nodes and rows that it names", "request",
               answer_is_light),
    subcommand("begin", -3, reconcile_begin_command,
               "Begins a reconcile session as the side that asks.", "O(1)",
               "<NONE|PULL|PUSH|BOTH> [first-slot last-slot ...]", begin_is_light),
    subcommand("index", 4, reconcile_index_command,
               "Reads the index records of a slot's large values, for a node that has lost some.",
               "O(N) where N is the number of records returned", "slot after-key"),
    subcommand("mend", 4, reconcile_mend_command, "Replaces a corrupt or lost row.",
               "O(N) where N is the number of rows in its slot", "row-key row-value"),
    subcommand("mend-leaf", -4, reconcile_mend_leaf_command,
               "Repairs the corrupt or lost rows of a leaf from another node's rows.",
               "O(N) where N is the number of rows in the leaf",
               "level index [row-key row-value ...]"),
    subcommand("next", -3, reconcile_next_command,
               "Continues a reconcile session with the other side's replies.",
               "O(N) where N is the number of differences found", "reply [reply ...]",
               next_is_light),
    subcommand("values", -3, reconcile_values_command,
               "Reads whole values with their versions, or merges those of another node.",
               "O(N) where N is the size of the values", "request [request ...]"),
    subcommand("verify", 4, reconcile_verify_command,
               "Checks the rows of a slot range against the trees.",
               "O(N) where N is the number of rows", "first-slot last-slot"),
};

constexpr CommandSpec kReconcileSpecs[] = {
    container_spec("reconcile", "7.0.0",
                   "Finds and repairs the rows that differ between two nodes.",
                   kReconcileSubcommands, kRunsAtMember),
};

}  // namespace

void info_trees(const Call& call, InfoSection& out) {
  out.flag("merkle_trees", call.server.trees != nullptr);
  if (call.server.trees == nullptr) return;
  const RowTreesStats stats = call.server.trees->stats();
  out.flag("merkle_ready", stats.stale_slots == 0);
  out.field("merkle_rows", stats.rows);
  out.field("merkle_stale_slots", stats.stale_slots);
  out.field("merkle_noted_changes", stats.noted);
  out.field("merkle_rebuilt_slots", stats.rebuilt_slots);
  out.field("merkle_rebuild_rows_read", stats.rows_read);
  out.field("merkle_session_rows_read", stats.session_rows_read);
  out.field("merkle_saves", stats.saves);
  out.field("merkle_journal_bytes", stats.journal_bytes);
  out.field("merkle_journal_status", stats.journal_error.empty() ? "ok" : "broken");
  if (call.server.mender != nullptr) {
    const StoreMenderStats mender = call.server.mender->stats();
    out.field("cold_check_slot", mender.cold.slot);
    out.field("cold_check_passes", mender.cold.passes);
    out.field("cold_check_rows_read", mender.cold.rows);
    out.field("cold_check_wrong_slots", mender.wrong_slots);
    out.field("restored_records", mender.mended_records);
    out.flag("restore_is_stuck", mender.is_stuck);
  }
  if (call.server.cluster == nullptr) return;
  const ReplicationStatus replication = call.server.cluster->replication();
  out.field("merkle_failed_checks", replication.failed_checks);
  out.field("merkle_mended_rows", repaired_rows(call.server, replication));
  const Sites* const sites = call.server.sites;
  out.field("merkle_purged_rows", sites != nullptr ? sites->report()->purged_rows : uint64_t{0});
  for (size_t i = 0; i < replication.replicas.size(); ++i) {
    const ReplicationStatus::Replica& replica = replication.replicas[i];
    const bool known = replica.equal_ms != UINT64_MAX;
    out.field(fmt::format("merkle_replica{}", i),
              fmt::format("ip={},port={},equal_seconds_ago={}", replica.host, replica.port,
                          known ? static_cast<int64_t>(replica.equal_ms / 1000) : -1));
  }
}

std::span<const CommandSpec> reconcile_commands() { return kReconcileSpecs; }

}  // namespace syntropy
