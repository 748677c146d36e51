#include "server/dispatch/ties.h"

#include <vector>

#include "server/cluster/primary_watch.h"
#include "server/dispatch/relay_message.h"
#include "server/execution/access_checks.h"
#include "server/services/clients/pubsub.h"
#include "storage/row/unit.h"

namespace syntropy {
namespace {

enum WatchState : char { kNoWatch, kWatchBeforeMulti, kWatchInMulti };

bool is_for_events(std::string_view name) {
  return name.starts_with("__key") || name.starts_with("__redis__") || name == kSwitchMaster;
}

}  // namespace

std::string encode_ties(const ServerContext& server, const Client& client) {
  const ClientShared& shared = client.shared;
  if (!is_bound(client) || shared.monitor || shared.tracking != TrackingMode::kOff ||
      shared.listening_bytes > kMaxTiedBytes) {
    return {};
  }
  const Transaction::Contents& transaction = client.transaction.contents();
  WatchState watch = transaction.watched.empty() ? kNoWatch : kWatchBeforeMulti;
  if (client.transaction.is_queueing()) {
    if (watch == kNoWatch || transaction.state == Transaction::State::kAborted) return {};
    watch = kWatchInMulti;
  }
  std::string ties(1, watch);
  if (!is_listening(client)) return ties;
  for (const Listening kind :
       {Listening::kChannel, Listening::kPattern, Listening::kShardChannel}) {
    for (const std::string& name : server.pubsub.names_of(client, kind)) {
      if (is_for_events(name)) return {};
      ties.push_back(static_cast<char>(kind));
      put_text(&ties, name);
    }
  }
  return ties;
}

void cut_ties(const ServerContext& server, Client& client) {
  server.pubsub.forget(client);
  client.transaction.take();
}

bool take_up_ties(const ServerContext& server, std::string_view ties,
                  const std::shared_ptr<Client>& client) {
  if (ties.empty()) return true;
  if (client->transaction.is_queueing()) return false;
  const User* const user = restricted_user(server, *client);
  std::vector<Subscription> all;
  for (ByteReader reader(ties.substr(1)); !reader.at_end();) {
    uint8_t kind = 0;
    Subscription& one = all.emplace_back();
    if (!reader.read_u8(&kind) || !read_text(&reader, &one.name)) return false;
    one.kind = static_cast<Listening>(kind);
    if (one.kind > Listening::kShardChannel || !client->authenticated) return false;
    if (user != nullptr && !user->allows_channel(one.name, one.kind == Listening::kPattern))
      return false;
  }
  if (ties.front() != kNoWatch) client->transaction.watch({{}, nullptr, /*is_lost=*/true});
  if (ties.front() == kWatchInMulti) client->transaction.begin();
  return all.empty() || server.pubsub.resubscribe(client, all);
}

}  // namespace syntropy
