#include "server/dispatch/copy_reader.h"

#include <algorithm>
#include <array>
#include <cassert>
#include <memory>
#include <string_view>
#include <vector>

#include "server/execution/key_positions.h"
#include "storage/keyspace/spool/spool_table.h"

namespace syntropy {
namespace {

// The others read further keys (SORT_RO), name the key in their reply (XREAD), or tell of the key and
// not of its contents (OBJECT).
bool reads_only_first_argument(const Request& request) {
  if ((request.flags & (kReadOnly | kMovableKeys | kRunsScript)) != kReadOnly) return false;
  size_t keys = 0;
  for_each_key(*request.spec, request.args, [&](std::string_view) { ++keys; });
  return keys == 1 && request.spec->keys.first == 1;
}

bool has_answer(const CopySource* source, const Request& request) {
  constexpr std::array<std::string_view, 4> kExpiryReads = {"ttl", "pttl", "expiretime",
                                                            "pexpiretime"};
  return source != nullptr &&
         !(source->has_other_expiry && std::ranges::count(kExpiryReads, request.spec->name) != 0);
}

}  // namespace

bool CopyReader::can_answer(const Client& client, const Request& request, const Turn& turn) const {
  if (!reads_only_first_argument(request)) return false;
  const uint16_t db = turn.tick.physical_database(client.db);
  return has_answer(server_.keyspace.spools().source_of(db, request.args[1]).get(), request);
}

bool CopyReader::run(Client& client, const Request& request, std::string* output,
                     Turn& turn) const {
  assert(output->empty());
  if (!reads_only_first_argument(request)) return false;
  RequestBudget budget(budget_limits(turn.config));
  add_input(budget, request.args);
  ReplyWriter reply(output, client.protocol, &budget);
  const RunTerms terms{.now_ms = turn.now_ms, .lock = RunLock::kShared, .budget = &budget};
  std::shared_ptr<const CopySource> source;
  const RunOutcome outcome = run_command(turn.tick, terms, [&] {
    source = turn.tick.long_command().read_copy_source(client.db, request.args[1]);
    if (!has_answer(source.get(), request)) return;
    std::vector<std::string_view> args(request.args.begin(), request.args.end());
    args[1] = source->key;
    // Not call_handler(): the client must not track the source, nor use it.
    Call call{args, *request.spec, client, turn.tick, reply, server_, turn.now_ms};
    request.spec->handler(call);
  });
  if (!has_answer(source.get(), request)) return false;
  // Other errors may name the key. Without its source, the request waits for the copy.
  if (outcome != RunOutcome::kDone ||
      (output->starts_with('-') && !output->starts_with("-WRONGTYPE "))) {
    server_.keyspace.spools().drop_source(*source);
    output->clear();
    return false;
  }
  commands_.account(client, {*request.spec, request.args, request.keys.only_slot()}, *output,
                    turn.lap(), turn);
  return true;
}

}  // namespace syntropy
