#include "server/dispatch/ties.h"

#include <algorithm>
#include <vector>

#include "server/cluster/primary_watch.h"
#include "server/commands/table.h"
#include "server/dispatch/relay_message.h"
#include "server/execution/access_checks.h"
#include "server/services/clients/key_watch.h"
#include "server/services/clients/pubsub.h"
#include "storage/base/text_coding.h"
#include "storage/keyspace/keyspace.h"

namespace syntropy {
namespace {

enum WatchState : char { kNoWatch, kWatchBeforeMulti, kWatchInMulti };
// The first byte of a record, behind the values of Listening.
enum TieRecord : uint8_t { kWatchedRecord = 3, kQueuedRecord, kAbortedRecord };

bool is_for_events(std::string_view name) {
  return name.starts_with("__key") || name.starts_with("__redis__") || name == kSwitchMaster;
}

// The member runs an open EXEC again unless the log has its writes. The log says nothing of administration,
// nor of a message that comes without a write.
bool may_run_again(const Transaction::Contents& transaction) {
  const bool only_publishes = (transaction.flags & (kPubSub | kWrite)) == kPubSub;
  return (transaction.flags & kAdmin) == 0 && !only_publishes;
}

// False: one of them can't go on at another node.
bool put_subscriptions(std::string* ties, const PubSub& pubsub, const Client& client) {
  for (const Listening kind :
       {Listening::kChannel, Listening::kPattern, Listening::kShardChannel}) {
    for (const std::string& name : pubsub.names_of(client, kind)) {
      if (is_for_events(name)) return false;
      ties->push_back(static_cast<char>(kind));
      put_text(ties, name);
    }
  }
  return true;
}

void put_watched(std::string* ties, const KeyState& state, WatchVerdict noted) {
  ties->push_back(static_cast<char>(kWatchedRecord));
  ties->push_back(static_cast<char>(noted));
  put_fixed16_le(ties, state.db);
  put_fixed64_le(ties, state.fingerprint);
  put_fixed64_le(ties, state.since);
  put_text(ties, state.key);
}

void put_transaction(std::string* ties, const Transaction::Contents& transaction) {
  if (transaction.state == Transaction::State::kAborted)
    ties->push_back(static_cast<char>(kAbortedRecord));
  if (transaction.bytes > kMaxTiedBytes || !may_run_again(transaction))
    return put_watched(ties, {}, WatchVerdict::kUnknown);
  // Only the proxy of a cluster watches keys without an entry.
  for (const WatchedKey& key : transaction.watched)
    put_watched(ties, key.entry->state(), key.entry->noted());
  for (const QueuedCommand& queued : transaction.queue) {
    ties->push_back(static_cast<char>(kQueuedRecord));
    put_varint64(ties, queued.args.size());
    for (const std::string& word : queued.args) put_text(ties, word);
  }
}

void go_on_watching(const ServerContext& server, const KeyState& state, WatchVerdict noted,
                    Transaction& transaction) {
  const WatchList::Handover handover{server.keyspace.purged_keys_up_to(), noted};
  transaction.watch({state, server.watch->watched().add(state, handover)});
}

bool take_up_watched(const ServerContext& server, ByteReader* reader, Transaction& transaction) {
  uint8_t noted = 0;
  KeyState state{};
  if (!reader->read_u8(&noted) || !reader->read_fixed16_le(&state.db) ||
      !reader->read_fixed64_le(&state.fingerprint) || !reader->read_fixed64_le(&state.since) ||
      !read_text(reader, &state.key) || state.db >= server.keyspace.databases() ||
      noted > static_cast<uint8_t>(WatchVerdict::kChanged)) {
    return false;
  }
  go_on_watching(server, state, static_cast<WatchVerdict>(noted), transaction);
  return true;
}

// EXEC checks the user's rights again.
bool take_up_queued(ByteReader* reader, Transaction& transaction) {
  uint64_t count = 0;
  if (!transaction.is_queueing() || !reader->read_varint64(&count) || count == 0) return false;
  std::vector<std::string> words;
  while (words.size() < count) {
    if (!read_text(reader, &words.emplace_back())) return false;
  }
  const CommandSpec* spec = find_command(words[0]);
  if (spec != nullptr && !spec->subcommands.empty() && count > 1) {
    if (const CommandSpec* const subcommand = find_subcommand(*spec, words[1])) spec = subcommand;
  }
  // This node may have other commands than the former primary.
  if (spec == nullptr || spec->handler == nullptr || !arity_allows(*spec, words.size())) {
    transaction.abort();
    return true;
  }
  transaction.add(spec, spec->flags, std::vector<std::string_view>(words.begin(), words.end()));
  return true;
}

bool take_up_record(const ServerContext& server, ByteReader* reader, Transaction& transaction,
                    std::vector<Subscription>* subscriptions) {
  uint8_t kind = 0;
  if (!reader->read_u8(&kind) || kind > kAbortedRecord) return false;
  if (kind == kWatchedRecord) return take_up_watched(server, reader, transaction);
  if (kind == kQueuedRecord) return take_up_queued(reader, transaction);
  if (kind == kAbortedRecord) {
    transaction.abort();
    return true;
  }
  Subscription& one = subscriptions->emplace_back();
  one.kind = static_cast<Listening>(kind);
  return read_text(reader, &one.name);
}

bool may_subscribe(const ServerContext& server, const Client& client,
                   const std::vector<Subscription>& all) {
  const User* const user = restricted_user(server, client);
  return client.authenticated && std::ranges::all_of(all, [&](const Subscription& one) {
           return user == nullptr ||
                  user->allows_channel(one.name, one.kind == Listening::kPattern);
         });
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
    if (watch == kNoWatch) return {};
    watch = kWatchInMulti;
  }
  std::string ties(1, watch);
  if (is_listening(client) && !put_subscriptions(&ties, server.pubsub, client)) return {};
  if (watch != kNoWatch) put_transaction(&ties, transaction);
  return ties;
}

bool has_subscriptions(std::string_view ties) {
  return ties.size() > 1 && static_cast<uint8_t>(ties[1]) < kWatchedRecord;
}

void cut_ties(const ServerContext& server, Client& client) {
  server.pubsub.forget(client);
  client.transaction.take();
}

bool take_up_ties(const ServerContext& server, std::string_view ties,
                  const std::shared_ptr<Client>& client) {
  if (ties.empty()) return true;
  Transaction& transaction = client->transaction;
  if (transaction.is_queueing()) return false;
  if (ties.front() == kWatchInMulti) transaction.begin();
  std::vector<Subscription> all;
  for (ByteReader reader(ties.substr(1)); !reader.at_end();) {
    if (!take_up_record(server, &reader, transaction, &all)) return false;
  }
  return all.empty() ||
         (may_subscribe(server, *client, all) && server.pubsub.resubscribe(client, all));
}

}  // namespace syntropy
