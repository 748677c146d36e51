#include "server/proxy/proxy_plan.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <iterator>
#include <map>
#include <optional>

#include "server/cluster/redirect.h"
#include "server/commands/common/arguments.h"
#include "server/commands/table.h"
#include "server/protocol/resp/reply.h"
#include "server/protocol/resp/reply_reader.h"
#include "server/protocol/resp/reply_scanner.h"
#include "server/protocol/resp/request_writer.h"
#include "server/services/access/user.h"
#include "storage/base/slot.h"

namespace syntropy {
namespace {

using Join = ProxyPlan::Join;

constexpr std::string_view kNotServed = "-CLUSTERDOWN Hash slot not served\r\n";
constexpr std::string_view kCrossSlot =
    "-CROSSSLOT Keys in request don't hash to the same slot\r\n";

std::string request_of(std::span<const std::string_view> args) {
  std::string request;
  append_request(&request, args);
  return request;
}

ProxyPlan refused(std::string_view error) {
  ProxyPlan plan;
  plan.error = std::string(error);
  return plan;
}

ProxyPlan unserved() {
  ProxyPlan plan = refused(kNotServed);
  plan.unserved = true;
  return plan;
}

ProxyPlan local() {
  ProxyPlan plan;
  plan.local = true;
  return plan;
}

bool is_here(const Routing& routing, uint16_t slot) {
  const Routing::Node* const owner = routing.owner_of(slot);
  return owner != nullptr && owner->id == routing.self;
}

bool owns_slots(const Routing& routing) {
  const auto self = std::ranges::find(routing.nodes, routing.self, &Routing::Node::id);
  return std::ranges::find(routing.owner, self - routing.nodes.begin()) != routing.owner.end();
}

bool is_read(const CommandSpec& spec) { return (spec.flags & kReadOnly) != 0; }

ProxyPart::Kind kind_of(const CommandSpec& spec) {
  return spec.group == "scripting" ? ProxyPart::Kind::kScript : ProxyPart::Kind::kPlain;
}

ProxyPlan to_slot(const Routing& routing, uint16_t slot, std::string requests, bool repeatable) {
  const Routing::Node* const owner = routing.owner_of(slot);
  if (owner == nullptr) return unserved();
  ProxyPlan plan;
  plan.one_slot = owner->id != routing.self;
  plan.parts.push_back({.slot = slot,
                        .node = address_of(*owner),
                        .requests = std::move(requests),
                        .repeatable = repeatable,
                        .places = {}});
  return plan;
}

ProxyPlan split_by_slot(const Routing& routing, const CommandSpec& spec,
                        std::span<const std::string_view> args) {
  assert(spec.keys.first == 1 && spec.keys.last < 0);
  const auto step = static_cast<size_t>(spec.keys.step);  // arguments for each key
  std::map<uint16_t, std::vector<size_t>> keys;           // by slot: the numbers of the keys
  // They follow the last key, and go to each node: the path of JSON.MGET.
  const auto shared = args.last(static_cast<size_t>(-1 - spec.keys.last));
  const size_t count = (args.size() - 1 - shared.size()) / step;
  for (size_t i = 0; i < count; ++i) keys[slot_of(args[1 + i * step])].push_back(i);
  ProxyPlan plan;
  plan.join = spec.join;
  plan.elements = count;
  std::vector<std::string_view> words;
  for (const auto& [slot, numbers] : keys) {
    const Routing::Node* const owner = routing.owner_of(slot);
    if (owner == nullptr) return unserved();
    words.assign(1, args[0]);
    for (const size_t number : numbers) {
      for (size_t i = 0; i < step; ++i) words.push_back(args[1 + number * step + i]);
    }
    words.insert(words.end(), shared.begin(), shared.end());
    plan.parts.push_back({.slot = slot,
                          .node = address_of(*owner),
                          .requests = request_of(words),
                          .repeatable = is_read(spec),
                          .places = numbers});
  }
  return plan;
}

ProxyPlan to_every_primary(const Routing& routing, const CommandSpec& spec,
                           std::span<const std::string_view> args) {
  ProxyPlan plan;
  plan.join = spec.join;
  plan.probes = (spec.flags & kWrite) != 0;
  std::vector<bool> seen(routing.nodes.size());
  for (uint32_t slot = 0; slot < kSlotCount; ++slot) {
    const uint16_t owner = routing.owner[slot];
    if (owner == Routing::kNobody) return unserved();
    if (seen[owner]) continue;
    seen[owner] = true;
    plan.parts.push_back({.slot = static_cast<uint16_t>(slot),
                          .node = address_of(routing.nodes[owner]),
                          .requests = request_of(args),
                          .repeatable = is_read(spec),
                          .places = {}});
  }
  return plan;
}

// A cursor is a slot and a hash below it (docs/commands.md).
ProxyPlan scan(const Routing& routing, std::span<const std::string_view> args) {
  const std::optional<int64_t> cursor = parse_int64(args[1]);
  if (!cursor || *cursor < 0) return local();  // it says what is wrong
  const auto slot = static_cast<uint64_t>(*cursor) >> 32;
  if (slot >= kSlotCount) return local();
  ProxyPlan plan = to_slot(routing, static_cast<uint16_t>(slot), request_of(args), true);
  plan.one_slot = false;
  plan.join = Join::kScan;
  plan.scan_end = static_cast<uint16_t>(slot);
  while (plan.scan_end + 1 < kSlotCount &&
         routing.owner[plan.scan_end + 1u] == routing.owner[slot]) {
    ++plan.scan_end;
  }
  return plan;
}

// What the keys are is asked for, and told with the transaction: see CLIENT WATCH-STATE.
ProxyPlan watch(const Routing& routing, const RequestKeys& keys,
                std::span<const std::string_view> args) {
  if (keys.crosses_slots() || is_here(routing, keys.slot())) return local();
  std::vector<std::string_view> words = {"CLIENT", "WATCH-STATE"};
  words.insert(words.end(), args.begin() + 1, args.end());
  ProxyPlan plan = to_slot(routing, keys.slot(), request_of(words), true);
  if (plan.forwards()) plan.watched.assign(args.begin() + 1, args.end());
  return plan;
}

std::string watch_at(const std::vector<WatchedKey>& watched) {
  std::vector<std::string> numbers;
  for (const WatchedKey& key : watched) {
    numbers.push_back(std::to_string(static_cast<int64_t>(key.fingerprint)));
    numbers.push_back(std::to_string(static_cast<int64_t>(key.since)));
  }
  std::vector<std::string_view> words = {"CLIENT", "WATCH-AT"};
  for (size_t i = 0; i < watched.size(); ++i) {
    words.insert(words.end(), {watched[i].key, numbers[2 * i], numbers[2 * i + 1]});
  }
  return request_of(words);
}

// --- joining -------------------------------------------------------------------------------------

std::optional<int64_t> integer_of(std::string_view reply) {
  if (reply.size() < 4 || reply.front() != ':') return std::nullopt;
  return parse_int64(reply.substr(1, reply.size() - 3));
}

std::string sum(const std::vector<std::string>& replies) {
  int64_t total = 0;
  for (const std::string& reply : replies) {
    const std::optional<int64_t> number = integer_of(reply);
    if (!number) return reply;
    total += *number;
  }
  return fmt::format(":{}\r\n", total);
}

std::string first_that_isnt_ok(const std::vector<std::string>& replies) {
  for (const std::string& reply : replies) {
    if (reply != "+OK\r\n") return reply;
  }
  return "+OK\r\n";
}

// The arrays differ only in their digits.
std::string true_in_all(const std::vector<std::string>& replies) {
  std::string joined = replies.front();
  for (const std::string& reply : replies) {
    if (reply.size() != joined.size()) return reply;
    for (size_t i = 0; i < reply.size(); ++i) joined[i] = std::min(joined[i], reply[i]);
  }
  return joined;
}

std::string in_their_places(const ProxyPlan& plan, const std::vector<std::string>& replies) {
  std::vector<std::string_view> elements(plan.elements);
  for (size_t i = 0; i < replies.size(); ++i) {
    const auto part = elements_of(replies[i]);
    if (!part || part->size() != plan.parts[i].places.size()) return replies[i];
    for (size_t j = 0; j < part->size(); ++j) elements[plan.parts[i].places[j]] = (*part)[j];
  }
  std::string joined = fmt::format("*{}\r\n", elements.size());
  for (const std::string_view element : elements) joined.append(element);
  return joined;
}

/// Of those that have something another one each time.
std::string any_of(const std::vector<std::string>& replies) {
  static std::atomic<size_t> turn{0};
  const size_t first = turn.fetch_add(1, std::memory_order_relaxed);
  for (size_t i = 0; i < replies.size(); ++i) {
    const std::string& reply = replies[(first + i) % replies.size()];
    if (bulk_of(reply)) return reply;
  }
  return replies.front();
}

std::string concatenated(const std::vector<std::string>& replies) {
  size_t count = 0;
  std::string elements;
  for (const std::string& reply : replies) {
    const auto part = elements_of(reply);
    if (!part) return reply;
    count += part->size();
    for (const std::string_view element : *part) elements.append(element);
  }
  return fmt::format("*{}\r\n", count) + elements;
}

// Keys that lie beyond what counts are told again by those who follow.
std::string scanned(const ProxyPlan& plan, const std::string& reply) {
  const auto parts = elements_of(reply);
  if (!parts || parts->size() != 2) return reply;
  const std::optional<std::string_view> text = bulk_of((*parts)[0]);
  const auto keys = elements_of((*parts)[1]);
  const std::optional<int64_t> cursor = text ? parse_int64(*text) : std::nullopt;
  if (!cursor || !keys) return reply;
  int64_t next = *cursor;
  const int64_t behind = (int64_t{plan.scan_end} + 1) << 32;
  if (next == 0 || next >= behind) next = plan.scan_end + 1 == kSlotCount ? 0 : behind;
  std::string told;
  size_t count = 0;
  for (const std::string_view key : *keys) {
    const std::optional<std::string_view> name = bulk_of(key);
    if (!name || slot_of(*name) > plan.scan_end) continue;
    told.append(key);
    ++count;
  }
  const std::string position = std::to_string(next);
  return fmt::format("*2\r\n${}\r\n{}\r\n*{}\r\n", position.size(), position, count) + told;
}

ProxyPart enclosed(ProxyPart part, const std::vector<std::string_view>& before,
                   const std::vector<std::string_view>& after) {
  part.requests = request_of(before) + part.requests + request_of(after);
  part.replies += 2;
  ++part.counts;
  ++part.lead_replies;
  return part;
}

ProxyPlan plan_request(const Routing& routing, const CommandSpec& spec,
                       std::span<const std::string_view> args, ProxyTerms terms) {
  if (spec.name != "watch" && !leaves_connection_unchanged(spec)) return local();
  if (spec.join == Join::kScan) return scan(routing, args);
  const bool has_keys = spec.keys.first != 0;
  if (spec.join != Join::kOne && !has_keys) return to_every_primary(routing, spec, args);
  RequestKeys keys;
  for_each_key(spec, args, [&keys](std::string_view key) { keys.add(key); });
  // Only the owners of slots have got SCRIPT LOAD.
  if (keys.empty() && (spec.flags & kRunsScript) != 0 && routing.owner_of(0) != nullptr &&
      !owns_slots(routing)) {
    return to_slot(routing, 0, request_of(args), is_read(spec));
  }
  if (keys.empty()) return local();
  if (spec.name == "watch") return watch(routing, keys, args);
  if (!keys.crosses_slots()) {
    if (terms.always_forward || !is_here(routing, keys.slot())) {
      return to_slot(routing, keys.slot(), request_of(args), is_read(spec));
    }
    ProxyPlan plan = local();
    plan.one_slot = true;
    return plan;
  }
  // The parts of two requests can run in another order at each owner. Writes then leave a mixture
  // for good, and reads show a state that never was.
  if (spec.join == Join::kOne || !terms.may_split) return refused(kCrossSlot);
  // MSET with a value too few is for the owner of the first key to refuse.
  if ((args.size() - 1) % static_cast<size_t>(spec.keys.step) != 0) return local();
  return split_by_slot(routing, spec, args);
}

}  // namespace

bool leaves_connection_unchanged(const CommandSpec& spec) {
  if ((spec.flags & (kReadOnly | kWrite | kRunsScript)) != 0) return true;
  // A container stands for all its subcommands. For SELECT, see plan_transaction().
  constexpr auto kOthers =
      std::to_array<std::string_view>({"bgrewriteaof", "bgsave",   "client|watch-state",
                                       "cluster",      "command",  "config",
                                       "echo",         "function", "info",
                                       "lastsave",     "latency",  "memory",
                                       "module",       "object",   "ping",
                                       "publish",      "pubsub",   "role",
                                       "script",       "select",   "sentinel",
                                       "slowlog",      "spublish", "time",
                                       "unwatch",      "wait",     "waitaof",
                                       "xgroup",       "xinfo",    "commandlog",
                                       "hotkeys",      "site"});
  const std::string_view name = full_name(spec);
  return std::ranges::any_of(kOthers, [name](std::string_view other) {
    return other == name || other == name.substr(0, name.find('|'));
  });
}

std::string address_of(const Routing::Node& node) {
  return fmt::format("{}:{}", node.host, node.port);
}

const Routing::Node* member_at(const Routing& routing, std::string_view address) {
  const Routing::Node* found = nullptr;
  for (const Routing::Node& node : routing.nodes) {
    if (address_of(node) != address && node.endpoint(false) != address &&
        node.endpoint(true) != address) {
      continue;
    }
    if (node.id == routing.self) return &node;
    if (found == nullptr || found->failed) found = &node;
  }
  return found;
}

bool is_passing_refusal(std::string_view error) {
  constexpr auto kCodes = std::to_array<std::string_view>(
      {"-MOVED ", "-TRYAGAIN ", "-CLUSTERDOWN ", "-READONLY ", "-UNBLOCKED force "});
  return std::ranges::any_of(kCodes,
                             [error](std::string_view code) { return error.starts_with(code); });
}

const Routing::Node* redirected_to(const Routing& routing, std::string_view error) {
  const std::optional<Redirection> redirection = parse_redirection(error);
  return redirection ? member_at(routing, redirection->address) : nullptr;
}

std::string encode_request(std::initializer_list<std::string_view> words) {
  return request_of({words.begin(), words.size()});
}

ProxyPlan plan_proxy(const Routing& routing, const CommandSpec& spec,
                     std::span<const std::string_view> args, ProxyTerms terms) {
  ProxyPlan plan = plan_request(routing, spec, args, terms);
  for (ProxyPart& part : plan.parts) part.kind = kind_of(spec);
  return plan;
}

ProxyPlan plan_transaction(const Routing& routing, const Client& client) {
  const Transaction::Contents& transaction = client.transaction.contents();
  RequestKeys keys;
  bool reads = true;
  bool watches_here = true;
  std::string requests = request_of(std::vector<std::string_view>{"MULTI"});
  if (!transaction.watched.empty()) requests += watch_at(transaction.watched);
  std::vector<std::string_view> args;
  for (const QueuedCommand& queued : transaction.queue) {
    args.assign(queued.args.begin(), queued.args.end());
    for_each_key(*queued.spec, args, [&keys](std::string_view key) { keys.add(key); });
    reads = reads && is_read(*queued.spec);
    append_request(&requests, args);
  }
  for (const WatchedKey& key : transaction.watched) {
    watches_here = watches_here && is_here(routing, slot_of(key.key));
  }
  // Of its own node's keys a client may watch those of other slots.
  const bool here = keys.empty() || (!keys.crosses_slots() && is_here(routing, keys.slot()));
  if (here && watches_here) return local();
  for (const WatchedKey& key : transaction.watched) {
    if (key.db != client.db) {
      return refused(
          "-ERR a transaction for another node can watch only keys of its own database\r\n");
    }
    keys.add(key.key);
  }
  if (keys.crosses_slots()) return refused(kCrossSlot);
  for (const QueuedCommand& queued : transaction.queue) {
    const bool changes_db =
        queued.spec->name == "select" && queued.args[1] != std::to_string(client.db);
    if (leaves_connection_unchanged(*queued.spec) && !changes_db) continue;
    return refused(fmt::format(
        "-ERR '{}' can't be part of a transaction for another node. Send it outside of MULTI\r\n",
        full_name(*queued.spec)));
  }
  append_request(&requests, {"EXEC"});
  ProxyPlan plan = to_slot(routing, keys.slot(), std::move(requests), reads);
  if (plan.forwards()) {
    const size_t before = transaction.watched.empty() ? 1 : 2;
    plan.parts[0].kind = ProxyPart::Kind::kTransaction;
    plan.parts[0].replies = before + transaction.queue.size() + 1;
    plan.parts[0].counts = before + transaction.queue.size();
  }
  return plan;
}

std::string take_watched(const std::vector<std::string>& keys, std::string reply, Client* client) {
  const auto numbers = elements_of(reply);
  if (!numbers || numbers->size() != 2 * keys.size()) return reply;
  for (size_t i = 0; i < keys.size(); ++i) {
    const std::optional<int64_t> fingerprint = integer_of((*numbers)[2 * i]);
    const std::optional<int64_t> since = integer_of((*numbers)[2 * i + 1]);
    if (!fingerprint || !since) return reply;
    client->transaction.watch({{client->db, keys[i], static_cast<uint64_t>(*fingerprint),
                                static_cast<uint64_t>(*since)}});
  }
  return "+OK\r\n";
}

void prefer_own_zone(const Routing& routing, ProxyPlan* plan) {
  const auto self = std::ranges::find(routing.nodes, routing.self, &Routing::Node::id);
  if (self == routing.nodes.end() || self->place.zone.empty() || plan->waits) return;
  for (ProxyPart& part : plan->parts) {
    const Routing::Node* const owner = routing.owner_of(part.slot);
    if (owner == nullptr || owner->place.zone == self->place.zone) continue;
    for (const Routing::Node& node : routing.nodes) {
      if (node.primary != owner->id || node.place.zone != self->place.zone || node.failed ||
          !node.is_complete)
        continue;
      part.node = address_of(node);
      plan->session.readonly = true;
      if (node.id == routing.self) break;
    }
  }
}

ProxyPart with_write_acks(const ProxyPart& part, WriteAcks acks) {
  const std::string_view level = acks == WriteAcks::kOne        ? "1"
                                 : acks == WriteAcks::kMajority ? "MAJORITY"
                                 : acks == WriteAcks::kZones    ? "ZONES"
                                                                : "ALL";
  return enclosed(part, {"CLIENT", "WRITE-ACKS", level}, {"CLIENT", "WRITE-ACKS", "DEFAULT"});
}

ProxyPart with_script_user(const ProxyPart& part, const User& user) {
  return enclosed(part, {"CLIENT", "SCRIPT-USER", user.name(), user.rights_text()},
                  {"CLIENT", "SCRIPT-USER"});
}

std::string join_replies(const ProxyPlan& plan, std::vector<std::string> replies) {
  // What one of them refuses, all of it is: nobody could tell what of a joined reply is missing.
  for (const std::string& reply : replies) {
    if (reply.starts_with('-')) return reply;
  }
  switch (plan.join) {
    case Join::kOne:
      break;
    case Join::kSum:
      return sum(replies);
    case Join::kAllOk:
      return first_that_isnt_ok(replies);
    case Join::kPlaces:
      return in_their_places(plan, replies);
    case Join::kConcat:
      return concatenated(replies);
    case Join::kAny:
      return any_of(replies);
    case Join::kAllTrue:
      return true_in_all(replies);
    case Join::kScan:
      return scanned(plan, replies.front());
  }
  return std::move(replies.front());
}

}  // namespace syntropy
