// The public API (server/public/syntropy/node.h) over a Server whose loop has a thread of its own.
#include <algorithm>
#include <thread>
#include <tuple>

#include "server/config/load.h"
#include "server/execution/execution.h"
#include "server/node/embedded/log_listener.h"
#include "server/node/embedded/peer_calls.h"
#include "server/node/embedded/site_calls.h"
#include "server/node/embedded_state.h"
#include "server/node/server.h"
#include "server/protocol/resp/reply.h"
#include "server/public/syntropy/node.h"
#include "server/system/process_limits.h"
#include "storage/keyspace/tick.h"
#include "storage/types/cardinality.h"
#include "storage/types/collection_reader.h"
#include "storage/types/list.h"
#include "storage/types/sorted_set.h"
#include "storage/types/string_reader.h"

namespace syntropy {
namespace {

using embedded::closed;
using embedded::kDatabase;
using embedded::other_type;

constexpr uint64_t kScanRows = 256;  // per tick of a scan
constexpr uint64_t kDrainKeys = 1000;

Result<Config> config_of(const NodeOptions& options) {
  if (options.dir.empty()) return Status::invalid_argument("NodeOptions: 'dir' is empty");
  std::vector<std::string> arguments;
  const auto add = [&](const std::string& name, const std::string& value) {
    arguments.push_back("--" + name);
    arguments.push_back(value);
  };
  add("port", "0");
  const auto is_of_memory = [](const auto& option) {
    return option.first == "maxmemory" || option.first == "block-cache-size";
  };
  if (std::none_of(options.config.begin(), options.config.end(), is_of_memory)) {
    // The rest is for the program around it.
    add("maxmemory", std::to_string(std::min(512 * kMiB, process_limits().memory_bytes / 4)));
  }
  for (const auto& [name, value] : options.config) add(name, value);
  add("dir", options.dir);
  std::istream no_input(nullptr);
  Result<Invocation> invocation = load_config(arguments, no_input);
  if (!invocation.ok()) return invocation.status();
  if (invocation->config.monitor.dashboard_port != 0) {
    return Status::invalid_argument("an embedded node has no dashboard: remove 'dashboard-port'");
  }
  if (!invocation->config.backup.to.empty()) {
    return Status::invalid_argument(
        "an embedded node can't archive by itself: remove 'backup-to', give the node a 'port', and "
        "run 'syntropy backup archive' beside it");
  }
  if (invocation->config.machine.is_part())
    return Status::invalid_argument("an embedded node can't be a machine: remove 'machine'");
  return std::move(invocation->config);
}

CommandWords set_command(std::string_view key, std::string_view value,
                         std::chrono::milliseconds ttl) {
  constexpr int64_t kMaxTtlMs = INT64_MAX / 2;  // SET refuses a time that overflows
  CommandWords command = {"SET", std::string(key), std::string(value)};
  if (ttl.count() == 0) return command;
  command.insert(command.end(), {"PX", std::to_string(std::min<int64_t>(ttl.count(), kMaxTtlMs))});
  return command;
}

/// The value of a field.
std::string string_of(const RowView& row) {
  DigitsBuffer digits;
  return std::string(string_value(row, &digits));
}

/// `value` nullopt: removes it.
Status change_element(Tick& tick, RowKind kind, std::string_view key, std::string_view element,
                      const std::optional<std::string>& value) {
  const std::optional<RowView> present = tick.get(kDatabase, key);
  if (present && present->kind != kind) return other_type(kind);
  ElementChange change;
  change.name = element;
  change.what = !value                  ? ElementChange::What::kRemove
                : kind == RowKind::kSet ? ElementChange::What::kAdd
                                        : ElementChange::What::kPut;
  if (value) change.value = *value;
  tick.change_elements(kDatabase, key, kind, {&change, 1});
  return Status();
}

}  // namespace

void WriteBatch::put(std::string_view key, std::string_view value, std::chrono::milliseconds ttl) {
  changes_.push_back({std::string(key), std::string(value), ttl});
}

void WriteBatch::erase(std::string_view key) {
  changes_.push_back({std::string(key), std::nullopt, {}});
}

void WriteBatch::put_field(std::string_view key, std::string_view field, std::string_view value) {
  changes_.push_back({std::string(key), std::string(value), {}, Of::kField, std::string(field)});
}

void WriteBatch::erase_field(std::string_view key, std::string_view field) {
  changes_.push_back({std::string(key), std::nullopt, {}, Of::kField, std::string(field)});
}

void WriteBatch::add_member(std::string_view key, std::string_view member) {
  changes_.push_back({std::string(key), std::string(), {}, Of::kMember, std::string(member)});
}

void WriteBatch::erase_member(std::string_view key, std::string_view member) {
  changes_.push_back({std::string(key), std::nullopt, {}, Of::kMember, std::string(member)});
}

void WriteBatch::put_score(std::string_view key, std::string_view member, double score) {
  changes_.push_back({std::string(key), encode_score(score), {}, Of::kScore, std::string(member)});
}

void WriteBatch::erase_score(std::string_view key, std::string_view member) {
  changes_.push_back({std::string(key), std::nullopt, {}, Of::kScore, std::string(member)});
}

void WriteBatch::push_front(std::string_view key, std::string_view value) {
  changes_.push_back({std::string(key), std::string(value), {}, Of::kFront});
}

void WriteBatch::push_back(std::string_view key, std::string_view value) {
  changes_.push_back({std::string(key), std::string(value), {}, Of::kBack});
}

ForwardedCalls::Step Node::State::step_of(const WriteBatch::Change& change) {
  const auto& [key, value, ttl, of, element] = change;
  DoubleText digits;
  switch (of) {
    case WriteBatch::Of::kField:
      if (!value) return {"hash", false, {"HDEL", key, element}};
      return {"hash", true, {"HSET", key, element, *value}};
    case WriteBatch::Of::kMember:
      return {"set", value.has_value(), {value ? "SADD" : "SREM", key, element}};
    case WriteBatch::Of::kScore:
      if (!value) return {"zset", false, {"ZREM", key, element}};
      return {"zset", true,
              {"ZADD", key, std::string(format_double(decode_score(*value), &digits)), element}};
    case WriteBatch::Of::kFront:
      return {"list", true, {"LPUSH", key, *value}};
    case WriteBatch::Of::kBack:
      return {"list", true, {"RPUSH", key, *value}};
    case WriteBatch::Of::kKey:
      break;
  }
  if (!value) return {"", false, {"DEL", key}};
  return {"", true, set_command(key, *value, ttl)};
}

Node::Node(std::unique_ptr<State> state) : state_(std::move(state)) {}
Node::Node(Node&&) noexcept = default;

Node& Node::operator=(Node&& other) noexcept {
  const Node replaced(std::exchange(state_, std::move(other.state_)));
  return *this;
}

Node::~Node() {
  // To close the node would write to the parent's store, and wait for the parent's threads.
  if (is_forked_child()) std::ignore = state_.release();
}

bool Node::is_open() const { return state_ != nullptr && !is_forked_child(); }

Result<Node> Node::open(const NodeOptions& options) {
  if (is_forked_child()) return forked_child_error();
  Result<Config> config = config_of(options);
  if (!config.ok()) return config.status();
  auto state = std::make_unique<State>(options);
  keep_log_off_stdout();
  Result<std::unique_ptr<Server>> server = Server::open(*config, {});
  if (!server.ok()) return server.status();
  ForkGuard::guard_exit();
  // When the node ends is for the program to say, not for its clients.
  (*server)->context().shutdown = nullptr;
  const Status listening = (*server)->listen();
  if (!listening.ok()) return listening;
  state->server = std::move(*server);
  state->loop = std::thread([server = state->server.get()] { (void)server->run(); });
  return Node(std::move(state));
}

Result<std::optional<std::string>> Node::get(std::string_view key) {
  if (!is_open()) return closed();
  if (state_->forwards_read(key)) return state_->commands.text({"GET", key});
  std::optional<std::string> value;
  const Status done = state_->read(key, [&](Tick& tick) {
    StringReader string(tick, kDatabase, key);
    if (string.is_other_type()) return Status::invalid_argument("the key does not hold a string");
    if (string.exists()) value = string.all();
    return Status();
  });
  if (!done.ok()) return done;
  return value;
}

Status Node::put(std::string_view key, std::string_view value, std::chrono::milliseconds ttl) {
  WriteBatch batch;
  batch.put(key, value, ttl);
  return write(batch);
}

Result<bool> Node::erase(std::string_view key) {
  if (!is_open()) return closed();
  if (state_->forwards_write(key)) return state_->commands.flag({"DEL", key});
  bool erased = false;
  const Status done = state_->commit(std::array{key}, [&](Tick& tick) {
    erased = tick.erase(kDatabase, key);
    return Status();
  });
  if (!done.ok()) return done;
  return erased;
}

Status Node::write(const WriteBatch& batch) {
  if (!is_open()) return closed();
  const bool negative = std::any_of(batch.changes_.begin(), batch.changes_.end(),
                                    [](const auto& change) { return change.ttl.count() < 0; });
  if (negative) return Status::invalid_argument("the time to live is negative");
  std::vector<std::string_view> keys;
  uint64_t added_bytes = 0;
  for (const WriteBatch::Change& change : batch.changes_) {
    if (change.value)
      added_bytes += 1 + change.key.size() + change.element.size() + change.value->size();
    if (change.of == WriteBatch::Of::kScore && change.value && !is_score(*change.value))
      return Status::invalid_argument("a score is NaN");
    keys.push_back(change.key);
  }
  if (!keys.empty() && state_->forwards_write(keys.front())) {
    std::vector<ForwardedCalls::Step> steps;
    for (const WriteBatch::Change& change : batch.changes_) steps.push_back(State::step_of(change));
    return state_->commands.write(steps);
  }
  const auto apply = [&](Tick& tick) {
    for (const WriteBatch::Change& change : batch.changes_) {
      using Of = WriteBatch::Of;
      if (change.of == Of::kFront || change.of == Of::kBack) {
        List list(tick, kDatabase, change.key);
        if (list.is_other_type()) return other_type(RowKind::kList);
        const std::string_view value = *change.value;
        list.push(change.of == Of::kFront ? ListEnd::kLeft : ListEnd::kRight, {&value, 1});
      } else if (change.of != Of::kKey) {
        const RowKind kind = change.of == Of::kField    ? RowKind::kHash
                             : change.of == Of::kMember ? RowKind::kSet
                                                        : RowKind::kSortedSet;
        const Status changed = change_element(tick, kind, change.key, change.element, change.value);
        if (!changed.ok()) return changed;
      } else if (change.value) {
        tick.put(kDatabase, change.key, RowKind::kString, *change.value,
                 state_->expiry_of(change.ttl));
      } else {
        tick.erase(kDatabase, change.key);
      }
    }
    return Status();
  };
  return state_->commit(keys, apply, added_bytes);
}

template <class Read>
Status Node::read_elements(std::string_view key, bool of_hash, const Read& read) {
  const RowKind kind = of_hash ? RowKind::kHash : RowKind::kSet;
  return state_->read(key, [&](Tick& tick) {
    const CollectionReader elements(tick, kDatabase, key, kind);
    if (elements.is_other_type()) return other_type(kind);
    read(elements);
    return Status();
  });
}

Result<std::optional<std::string>> Node::get_field(std::string_view key, std::string_view field) {
  if (!is_open()) return closed();
  if (state_->forwards_read(key)) return state_->commands.text({"HGET", key, field});
  std::optional<std::string> value;
  const Status done = read_elements(key, /*of_hash=*/true, [&](const CollectionReader& fields) {
    if (const std::optional<RowView> row = fields.find(field)) value = string_of(*row);
  });
  if (!done.ok()) return done;
  return value;
}

Result<std::vector<std::pair<std::string, std::string>>> Node::fields(std::string_view key) {
  if (!is_open()) return closed();
  if (state_->forwards_read(key)) return state_->commands.fields({"HGETALL", key});
  std::vector<std::pair<std::string, std::string>> all;
  const Status done = read_elements(key, /*of_hash=*/true, [&](const CollectionReader& fields) {
    fields.for_each(
        [&](std::string_view name, const RowView& row) { all.emplace_back(name, string_of(row)); });
  });
  if (!done.ok()) return done;
  std::sort(all.begin(), all.end());
  return all;
}

Result<bool> Node::has_member(std::string_view key, std::string_view member) {
  if (!is_open()) return closed();
  if (state_->forwards_read(key)) return state_->commands.flag({"SISMEMBER", key, member});
  bool found = false;
  const Status done = read_elements(key, /*of_hash=*/false, [&](const CollectionReader& members) {
    found = members.contains(member);
  });
  if (!done.ok()) return done;
  return found;
}

Result<std::vector<std::string>> Node::members(std::string_view key) {
  if (!is_open()) return closed();
  if (state_->forwards_read(key)) return state_->commands.texts({"SMEMBERS", key}, /*sorts=*/true);
  std::vector<std::string> all;
  const Status done = read_elements(key, /*of_hash=*/false, [&](const CollectionReader& members) {
    members.for_each([&](std::string_view name, const RowView&) { all.emplace_back(name); });
  });
  if (!done.ok()) return done;
  std::sort(all.begin(), all.end());
  return all;
}

Result<std::optional<double>> Node::get_score(std::string_view key, std::string_view member) {
  if (!is_open()) return closed();
  if (state_->forwards_read(key)) return state_->commands.score({"ZSCORE", key, member});
  std::optional<double> score;
  const Status done = state_->read(key, [&](Tick& tick) {
    const SortedSet set(tick, kDatabase, key);
    score = set.score_of(member);
    return set.is_other_type() ? other_type(RowKind::kSortedSet) : Status();
  });
  if (!done.ok()) return done;
  return score;
}

Result<std::vector<std::pair<std::string, double>>> Node::scores(std::string_view key,
                                                                 int64_t start, int64_t stop) {
  if (!is_open()) return closed();
  if (state_->forwards_read(key)) {
    return state_->commands.scores(
        {"ZRANGE", key, std::to_string(start), std::to_string(stop), "WITHSCORES"});
  }
  Result<std::vector<NamedValue>> range = state_->range(key, RowKind::kSortedSet, start, stop);
  if (!range.ok()) return range.status();
  std::vector<std::pair<std::string, double>> members;
  for (auto& [member, score] : *range) members.emplace_back(std::move(member), decode_score(score));
  return members;
}

Result<std::vector<std::string>> Node::elements(std::string_view key, int64_t start, int64_t stop) {
  if (!is_open()) return closed();
  if (state_->forwards_read(key)) {
    return state_->commands.texts({"LRANGE", key, std::to_string(start), std::to_string(stop)},
                                  /*sorts=*/false);
  }
  Result<std::vector<NamedValue>> range = state_->range(key, RowKind::kList, start, stop);
  if (!range.ok()) return range.status();
  std::vector<std::string> values;
  for (NamedValue& element : *range) values.push_back(std::move(element.value));
  return values;
}

Result<std::optional<std::string>> Node::pop(std::string_view key, bool from_end) {
  if (!is_open()) return closed();
  if (state_->forwards_write(key)) return state_->commands.text({from_end ? "RPOP" : "LPOP", key});
  std::optional<std::string> value;
  const Status done = state_->commit(std::array{key}, [&](Tick& tick) {
    List list(tick, kDatabase, key);
    if (list.is_other_type()) return other_type(RowKind::kList);
    for (NamedValue& element : list.pop(1, from_end)) value = std::move(element.value);
    return Status();
  });
  if (!done.ok()) return done;
  return value;
}

Result<bool> Node::observe(std::string_view key, std::string_view element) {
  if (!is_open()) return closed();
  if (state_->forwards_write(key)) return state_->commands.flag({"PFADD", key, element});
  Result<bool> changed = false;
  const auto add = [&](Tick& tick) {
    if (StringReader(tick, kDatabase, key).is_other_type()) return other_type(RowKind::kString);
    changed = observe_elements(tick, kDatabase, key, {&element, 1});
    return changed.status();
  };
  const Status done = state_->commit(std::array{key}, add, 1 + key.size());
  return done.ok() ? changed : done;
}

Result<uint64_t> Node::count_observed(std::string_view key) {
  if (!is_open()) return closed();
  if (state_->forwards_read(key)) return state_->commands.count({"PFCOUNT", key});
  HyperLogLog registers;
  const Status done = state_->read(key, [&](Tick& tick) {
    if (StringReader(tick, kDatabase, key).is_other_type()) return other_type(RowKind::kString);
    return read_registers(tick, kDatabase, key, &registers);
  });
  if (!done.ok()) return done;
  return registers.estimate();
}

Result<CommandReply> Node::execute(const CommandWords& command) {
  return is_open() ? state_->sessions.execute(command) : closed();
}

Result<CommandReply> Node::transact(const std::vector<CommandWords>& commands) {
  return is_open() ? state_->sessions.transact(commands) : closed();
}

Result<NodeSession> Node::session() { return is_open() ? state_->sessions.open() : closed(); }

Result<int64_t> Node::increment(std::string_view key, int64_t delta) {
  return is_open() ? state_->commands.integer({"INCRBY", key, std::to_string(delta)}) : closed();
}

Result<int64_t> Node::increment_field(std::string_view key, std::string_view field, int64_t delta) {
  if (!is_open()) return closed();
  return state_->commands.integer({"HINCRBY", key, field, std::to_string(delta)});
}

Result<bool> Node::put_if(std::string_view key, std::optional<std::string_view> expected,
                          std::string_view value, std::chrono::milliseconds ttl) {
  CommandWords command = set_command(key, value, ttl);
  command.emplace_back(expected ? "IFEQ" : "NX");
  if (expected) command.emplace_back(*expected);
  const Result<CommandReply> reply = execute(command);
  if (!reply.ok()) return reply.status();
  return reply->type != CommandReply::Type::kNil;
}

Result<bool> Node::erase_if(std::string_view key, std::string_view expected) {
  return is_open() ? state_->commands.flag({"DELIFEQ", key, expected}) : closed();
}

Status Node::on_change(ChangeListener listener) {
  if (!is_open()) return closed();
  state_->notifier.set_listener(state_->server->keyspace(), std::move(listener));
  return Status();
}

Status Node::scan(std::string_view prefix, const Visitor& visit) {
  if (!is_open()) return closed();
  std::optional<ScanPosition> position = ScanPosition{};
  bool go_on = true;
  while (position && go_on) {
    if (!is_open()) return closed();  // `visit` may have forked
    std::vector<std::pair<std::string, std::string>> found;
    std::vector<std::string> long_keys;
    const auto collect = [&](std::string_view key, const RowView& row) {
      if (!key.starts_with(prefix)) return true;
      if (row.kind == RowKind::kLongString) {
        long_keys.emplace_back(key);
      } else if (is_string(row)) {
        found.emplace_back(key, string_of(row));
      }
      return true;
    };
    const ServerContext& context = state_->server->context();
    const Status done = run_alone(context, {.now_ms = context.clock.wall_ms()}, [&](Tick& tick) {
      const auto next = tick.scan(kDatabase, *position, kScanRows, collect);
      if (next.ok()) position = *next;
      for (const std::string& key : long_keys) {
        StringReader string(tick, kDatabase, key);
        if (string.exists()) found.emplace_back(key, string.all());
      }
      return next.status();
    });
    if (!done.ok()) return done;
    for (const auto& [key, value] : found) {
      if (!(go_on = visit(key, value))) break;
    }
  }
  return Status();
}

Result<uint64_t> Node::count() {
  if (!is_open()) return closed();
  uint64_t count = 0;
  const ServerContext& context = state_->server->context();
  for (uint64_t drained = kDrainKeys; drained == kDrainKeys;) {
    const Status done = state_->commit(std::initializer_list<std::string_view>{}, [&](Tick& tick) {
      // As for clients, nothing leaves the counts while these are paused.
      const bool paused = context.pause.holds(context.clock.wall_ms(), /*is_write=*/true);
      drained = paused ? 0 : tick.drain_expired(kDrainKeys);
      count = tick.key_count(kDatabase);
      return Status();
    });
    if (!done.ok()) return done;
  }
  return count;
}

Status Node::flush() {
  if (!is_open()) return closed();
  return state_->server->durability().sync_now();
}

Result<std::string> Node::snapshot() {
  if (!is_open()) return closed();
  const ServerContext& context = state_->server->context();
  if (const Status saved = context.snapshots.save(); !saved.ok()) return saved;
  const std::vector<std::string> names = context.snapshots.list();
  if (names.empty()) return Status::io_error("the snapshot was made, and can't be found");
  return context.config.current()->storage.dir + "/snapshots/" + names.back();
}

Result<KeyDifferences> Node::compare(Node& other) {
  if (!is_open() || !other.is_open()) return closed();
  return compare_nodes(state_->sessions, other.state_->sessions);
}

Result<KeyDifferences> Node::compare(const ServerAddress& other) {
  return is_open() ? compare_nodes(state_->sessions, other) : closed();
}

uint16_t Node::port() const { return is_open() ? state_->server->port() : 0; }

uint16_t Node::bus_port() const { return is_open() ? state_->server->bus_port() : 0; }

Status Node::join(const ServerAddress& member, std::chrono::milliseconds timeout) {
  if (!is_open()) return closed();
  Cluster* const cluster = state_->server->context().cluster;
  if (cluster == nullptr) {
    return Status::unavailable(
        "this node isn't part of a cluster: open it with cluster-enabled yes");
  }
  const Result<uint16_t> bus = prepare_join(state_->sessions, member);
  return bus.ok() ? meet_node(*cluster, member.host, *bus, timeout) : bus.status();
}

Status Node::join_site(std::string_view invitation) {
  return execute({"SITE", "JOIN", std::string(invitation)}).status();
}

Result<std::string> Node::rejoin(std::string_view invitation) {
  Result<CommandReply> saved = execute({"SITE", "REJOIN", std::string(invitation)});
  if (!saved.ok()) return saved.status();
  return std::move(saved->text);
}

Status Node::sync(std::chrono::milliseconds timeout) {
  return is_open() ? sync_site(*state_->server->context().sites, timeout) : closed();
}

Result<SiteStatus> Node::site_status() {
  if (!is_open()) return closed();
  return status_of_site(*state_->server->context().sites);
}

Result<UnsentChanges> Node::unsent(size_t max_keys) {
  return is_open() ? unsent_of_site(*state_->server->context().sites, max_keys) : closed();
}

Status Node::on_conflict(ConflictListener listener) {
  if (!is_open()) return closed();
  ChangeNotifier& notifier = state_->notifier;
  notifier.set_conflict_listener(std::move(listener));
  state_->server->sites().set_conflict_listener(
      [&notifier](const Site& peer, bool are_own, const std::vector<SiteRow>& rows) {
        notifier.note_conflicts(conflicts_of(peer, are_own, rows));
      });
  return {};
}

void Node::on_log(LogListener listener) {
  // A thread of the parent may have held the log's lock at the fork.
  if (!is_forked_child()) set_log_listener(std::move(listener));
}

Result<int> Node::connect() { return is_open() ? state_->sessions.connect() : closed(); }

Status Node::close() {
  if (!is_open()) return closed();
  const Status ended = state_->stop();
  state_.reset();
  return ended;
}

}  // namespace syntropy
