// SUBSCRIBE, PSUBSCRIBE, SSUBSCRIBE and their ends, PUBLISH, SPUBLISH, PUBSUB.
#include "server/services/clients/pubsub.h"

#include <optional>

#include "rpc/publication.h"
#include "rpc/transport.h"
#include "server/cluster/cluster.h"
#include "server/cluster/primary_watch.h"
#include "server/commands/common/arguments.h"
#include "server/commands/common/help.h"
#include "server/commands/connection/pubsub.h"
#include "server/commands/server/info.h"
#include "server/config/config_store.h"
#include "server/config/glob.h"
#include "server/execution/context.h"
#include "server/services/scripts/script_attempt.h"
#include "server/sites/sites.h"

namespace syntropy {
namespace {

uint32_t listening(const Client& client, Listening kind) {
  return client.shared.listening[static_cast<size_t>(kind)].load(std::memory_order_relaxed);
}

// The number that Redis tells with each change: of channels and patterns together.
int64_t told_count(const Client& client, Listening kind) {
  if (kind == Listening::kShardChannel) return listening(client, kind);
  return int64_t{listening(client, Listening::kChannel)} + listening(client, Listening::kPattern);
}

// It is a push, in RESP2 as well: a client that wants no replies gets it.
void reply_change(Call& call, Listening kind, bool ends, std::optional<std::string_view> name) {
  std::string bytes;
  ReplyWriter push(&bytes, call.reply.protocol());
  push.push(3);
  push.bulk(PubSub::verb(kind, ends));
  if (name) {
    push.bulk(*name);
  } else {
    push.null();
  }
  push.integer(told_count(call.client, kind));
  call.reply.raw(bytes);
  if (is_silent(call.client)) call.client.pushes += bytes;
}

template <Listening kind>
void subscribe_command(Call& call) {
  const std::shared_ptr<Client> client = call.server.clients.find(call.client.id);
  if (client == nullptr) return call.reply.error("ERR the connection is being closed");
  for (const std::string_view name : call.args.subspan(1)) {
    call.server.pubsub.subscribe(client, kind, name);
    reply_change(call, kind, /*ends=*/false, name);
  }
}

template <Listening kind>
void unsubscribe_command(Call& call) {
  std::vector<std::string> names(call.args.begin() + 1, call.args.end());
  if (names.empty()) names = call.server.pubsub.names_of(call.client, kind);
  for (const std::string& name : names) {
    call.server.pubsub.unsubscribe(call.client, kind, name);
    reply_change(call, kind, /*ends=*/true, name);
  }
  if (names.empty()) reply_change(call, kind, /*ends=*/true, std::nullopt);
}

constexpr std::string_view kTooLargeForBus =
    "ERR channel and message are too large for the cluster's bus (1 MiB)";

/// Sends the message to this node's own listeners, and to its other sites. Returns the number of the former.
size_t publish_here(ServerContext& server, std::string_view channel, std::string_view message,
                    bool to_shard) {
  if (const Sites* const sites = server.sites) sites->publish(channel, message, to_shard);
  PubSub& pubsub = server.pubsub;
  return to_shard ? pubsub.publish_to_shard(channel, message) : pubsub.publish(channel, message);
}

// A script or a transaction may be rolled back, so its messages leave when it has ended.
void publish_later(Call& call, bool to_shard) {
  ServerContext& server = call.server;
  Publication what{std::string(call.args[1]), std::string(call.args[2]), to_shard};
  if (server.has_slots() &&
      encode_publication(what).size() > TransportLimits().message_bytes) {
    return call.reply.error(kTooLargeForBus);
  }
  const size_t receivers = to_shard
                               ? server.pubsub.listeners(Listening::kShardChannel, what.channel)
                               : server.pubsub.receivers(what.channel);
  call.reply.integer(static_cast<int64_t>(receivers));
  auto send = [&server, what = std::move(what)] {
    if (server.has_slots())
      server.cluster->publish(what.channel, what.message, what.to_shard);
    publish_here(server, what.channel, what.message, what.to_shard);
  };
  if (call.client.attempt != nullptr) {
    call.client.attempt->publish(std::move(send), call.args[1].size() + call.args[2].size());
  } else {
    call.client.publications->emplace_back(std::move(send));
  }
}

// In a set, a member may answer as a Sentinel though its primary doesn't.
bool is_for_sentinel_clients(const ServerContext& server, std::string_view channel) {
  return channel == kSwitchMaster &&
         (server.forwards_requests || !server.config.current()->cluster.sentinel_master_name.empty());
}

// PUBLISH and SPUBLISH.
template <bool to_shard>
void publish_command(Call& call) {
  if (!to_shard && is_for_sentinel_clients(call.server, call.args[1])) {
    return call.reply.error(
        "ERR only the node itself publishes on +switch-master, because Sentinel clients take the "
        "primary's address from it. Use another channel");
  }
  if (call.client.attempt != nullptr || call.client.publications != nullptr)
    return publish_later(call, to_shard);
  Cluster* const cluster = call.server.cluster;
  if (call.server.has_slots() &&
      !cluster->publish(std::string(call.args[1]), std::string(call.args[2]), to_shard)) {
    return call.reply.error(kTooLargeForBus);
  }
  reply_count(call, publish_here(call.server, call.args[1], call.args[2], to_shard));
}

template <Listening kind>
void channels_command(Call& call) {
  if (call.argc() > 3) return reply_wrong_arity(call);
  std::vector<std::string> channels = call.server.pubsub.channels(kind);
  if (call.argc() == 3) {
    std::erase_if(channels,
                  [&](const std::string& name) { return !glob_match(call.args[2], name); });
  }
  call.reply.bulk_array(channels);
}

template <Listening kind>
void numsub_command(Call& call) {
  call.reply.array(2 * (call.argc() - 2));
  for (const std::string_view name : call.args.subspan(2)) {
    call.reply.field(name, call.server.pubsub.listeners(kind, name));
  }
}

void numpat_command(Call& call) {
  call.reply.integer(static_cast<int64_t>(call.server.pubsub.count(Listening::kPattern)));
}

constexpr uint32_t kFlags = kPubSub | kLoading | kStale | kNoRows;

constexpr CommandSpec subcommand(std::string_view name, int arity, CommandHandler handler,
                                 std::string_view since, std::string_view summary,
                                 std::string_view complexity, std::string_view syntax) {
  return keyless_spec(name, arity, kFlags, handler, since, summary, complexity, syntax);
}

constexpr CommandSpec kPubSubSubcommands[] = {
    subcommand("channels", -2, channels_command<Listening::kChannel>, "2.8.0",
               "Lists the channels that have subscribers.",
               "O(N) where N is the number of channels", "[pattern]"),
    help_spec("6.2.0"),
    subcommand("numpat", 2, numpat_command, "2.8.0",
               "Counts the distinct patterns that have subscribers.", "O(1)", ""),
    subcommand("numsub", -2, numsub_command<Listening::kChannel>, "2.8.0",
               "Counts the subscribers of channels, excluding patterns.",
               "O(N) where N is the number of channels asked for", "[channel [channel ...]]"),
    subcommand("shardchannels", -2, channels_command<Listening::kShardChannel>, "7.0.0",
               "Lists the shard channels that have subscribers.",
               "O(N) where N is the number of shard channels", "[pattern]"),
    subcommand("shardnumsub", -2, numsub_command<Listening::kShardChannel>, "7.0.0",
               "Counts the subscribers of shard channels.",
               "O(N) where N is the number of shard channels asked for",
               "[shardchannel [shardchannel ...]]"),
};

using Effect = CommandPlacement::Effect;

constexpr CommandSpec listen(std::string_view name, int arity, CommandHandler handler,
                             std::string_view since, std::string_view summary,
                             std::string_view complexity, std::string_view syntax, Effect effect) {
  CommandSpec spec = subcommand(name, arity, handler, since, summary, complexity, syntax);
  spec.flags |= kNoScript;
  spec.placement.effect = effect;
  return spec;
}

constexpr CommandSpec publish(std::string_view name, CommandHandler handler, std::string_view since,
                              std::string_view summary, std::string_view complexity,
                              std::string_view syntax) {
  CommandSpec spec = subcommand(name, 3, handler, since, summary, complexity, syntax);
  spec.flags |= kFast | kCountsAsWrite;
  // Job queues publish their events in the transaction that stores them.
  spec.placement.repeat = CommandPlacement::Repeat::kBehindWrite;
  return spec;
}

constexpr CommandSpec of_slot(CommandSpec spec, int last) {
  spec.keys = {.first = 1, .last = last, .step = 1, .flags = "not_key"};
  return spec;
}

constexpr CommandSpec kPubsubSpecs[] = {
    listen("psubscribe", -2, subscribe_command<Listening::kPattern>, "2.0.0",
           "Subscribes to all channels whose names match patterns.",
           "O(N) where N is the number of patterns", "pattern [pattern ...]",
           Effect::kSubscribesOtherwise),
    publish("publish", publish_command<false>, "2.0.0",
            "Sends a message to the subscribers of a channel.",
            "O(N+M) where N is the number of listeners and M that of patterns", "channel message"),
    container_spec("pubsub", "2.8.0", "Inspects channels and subscriptions.", kPubSubSubcommands),
    listen("punsubscribe", -1, unsubscribe_command<Listening::kPattern>, "2.0.0",
           "Unsubscribes from some or all patterns.", "O(N) where N is the number of patterns",
           "[pattern [pattern ...]]", Effect::kUnsubscribes),
    of_slot(publish("spublish", publish_command<true>, "7.0.0",
                    "Sends a message to the subscribers of a shard channel.",
                    "O(N) where N is the number of listeners", "shardchannel message"),
            1),
    of_slot(
        listen("ssubscribe", -2, subscribe_command<Listening::kShardChannel>, "7.0.0",
               "Subscribes to shard channels, which belong to slots.",
               "O(N) where N is the number of shard channels", "shardchannel [shardchannel ...]",
               Effect::kSubscribesOtherwise),
        -1),
    listen("subscribe", -2, subscribe_command<Listening::kChannel>, "2.0.0",
           "Subscribes to channels.", "O(N) where N is the number of channels",
           "channel [channel ...]", Effect::kSubscribesToChannels),
    of_slot(
        listen("sunsubscribe", -1, unsubscribe_command<Listening::kShardChannel>, "7.0.0",
               "Unsubscribes from some or all shard channels.",
               "O(N) where N is the number of shard channels", "[shardchannel [shardchannel ...]]",
               Effect::kUnsubscribes),
        -1),
    listen("unsubscribe", -1, unsubscribe_command<Listening::kChannel>, "2.0.0",
           "Unsubscribes from some or all channels.", "O(N) where N is the number of channels",
           "[channel [channel ...]]", Effect::kUnsubscribes),
};

}  // namespace

void info_pubsub(const Call& call, InfoSection& out) {
  out.field("pubsub_channels", call.server.pubsub.count(Listening::kChannel));
  out.field("pubsub_patterns", call.server.pubsub.count(Listening::kPattern));
  out.field("pubsubshard_channels", call.server.pubsub.count(Listening::kShardChannel));
}

std::span<const CommandSpec> pubsub_commands() { return kPubsubSpecs; }

}  // namespace syntropy
