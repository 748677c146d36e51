#include "server/node/embedded/site_calls.h"

#include <algorithm>
#include <future>

#include "server/protocol/resp/reply.h"
#include "server/system/stop_token.h"
#include "storage/row/collection.h"
#include "storage/row/part.h"
#include "storage/row/score.h"
#include "storage/row/sites/history_format.h"
#include "storage/types/string_reader.h"

namespace syntropy {
namespace {

// `owner` is the kind of the key's first row.
std::optional<std::string> lost_value(RowKind owner, const RowView& row) {
  if (row.kind == RowKind::kTombstone || !is_scalar(row.kind)) return std::nullopt;
  if (has_scores(owner)) {
    DoubleText digits;
    return std::string(format_double(decode_score(row.payload), &digits));
  }
  DigitsBuffer digits;
  return std::string(string_value(row, &digits));
}

Status sync_links(const Sites& sites, std::chrono::milliseconds timeout) {
  const std::shared_ptr<SiteNode> node = sites.node();
  if (!node) {
    const std::string error = sites.report()->node_error;
    return Status::unavailable(error.empty() ? "this node is no site: call join_site() first"
                                             : error);
  }
  const auto synced = std::make_shared<std::promise<Status>>();
  node->sync(static_cast<uint64_t>(std::max<int64_t>(timeout.count(), 1)),
             [synced](const Status& status) { synced->set_value(status); });
  std::future<Status> result = synced->get_future();
  return await_unless_stopped(result) ? result.get() : interrupted_error();
}

}  // namespace

// Offline work waits for the first copy, and must then be delivered too.
Status sync_site(Sites& sites, std::chrono::milliseconds timeout) {
  using std::chrono::steady_clock;
  const steady_clock::time_point began = steady_clock::now();
  const bool has_work = sites.has_offline_work();
  Status synced = sync_links(sites, timeout);
  if (!synced.ok() || !has_work) return synced;
  synced = sites.merge_offline_work();
  const auto spent =
      std::chrono::duration_cast<std::chrono::milliseconds>(steady_clock::now() - began);
  return synced.ok() ? sync_links(sites, timeout - spent) : synced;
}

Result<UnsentChanges> unsent_of_site(Sites& sites, size_t max_keys) {
  Result<UnsentKeys> found = sites.unsent(max_keys);
  if (!found.ok()) return found.status();
  UnsentChanges unsent{found->count, {}};
  for (UnsentKey& key : found->first) unsent.keys.push_back(std::move(key.key));
  return unsent;
}

std::vector<Conflict> conflicts_of(const Site& peer, bool are_own,
                                   const std::vector<SiteRow>& rows) {
  std::vector<Conflict> conflicts;
  for (const SiteRow& lost : rows) {
    const RowKeyView key = *decode_row_key(lost.key);
    const RowView row = *decode_row(lost.value);
    const auto add = [&](std::optional<std::string> element, RowKind owner, const RowView& value) {
      conflicts.push_back(
          {peer.name, are_own, std::string(key.key), std::move(element), lost_value(owner, value)});
    };
    if (!key.subkey.empty()) {
      if (is_collection(owner_of(key).kind))
        add(std::string(name_of(key)), owner_of(key).kind, row);
    } else if (!is_collection(row.kind)) {
      add(std::nullopt, row.kind, row);
    } else {
      ElementReader elements(encoded_elements(row));
      for (ElementView element; elements.next(&element);)
        add(std::string(element.name), row.kind, element.row());
    }
  }
  return conflicts;
}

SiteStatus status_of_site(const Sites& sites) {
  const std::shared_ptr<const SiteReport> report = sites.report();
  SiteStatus status{report->name, report->is_loading, report->is_retired, {}};
  for (const PeerReport& peer : report->peers) {
    status.peers.push_back({peer.name, std::string(condition_name(peer.condition)),
                            std::chrono::milliseconds(peer.lag_ms),
                            peer.merged.conflicts + peer.merged.refused, peer.error});
  }
  return status;
}

}  // namespace syntropy
