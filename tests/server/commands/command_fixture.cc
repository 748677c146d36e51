#include "tests/server/commands/command_fixture.h"

#include <cstdlib>
#include <utility>

#include "server/commands/common/key_events.h"
#include "server/commands/table.h"
#include "server/execution/command.h"
#include "server/protocol/resp/quoting.h"
#include "server/services/clients/key_watch.h"
#include "storage/keyspace/tick.h"
#include "storage/types/watched_rows.h"

namespace syntropy {
namespace {

// Of RESP2.
std::string take_shown_reply(std::string_view* replies) {
  const char type = replies->front();
  const std::string line(replies->substr(1, replies->find("\r\n") - 1));
  replies->remove_prefix(line.size() + 3);
  if (type != '$' && type != '*') return line;
  if (line == "-1") return "nil";
  const size_t size = std::stoul(line);
  std::string shown;
  if (type == '$') {
    shown = replies->substr(0, size);
    replies->remove_prefix(size + 2);
    return shown;
  }
  for (size_t i = 0; i < size; ++i) shown += (i == 0 ? "" : " ") + take_shown_reply(replies);
  return "[" + shown + "]";
}

}  // namespace

std::string integer(int64_t value) { return ":" + std::to_string(value) + "\r\n"; }

std::string bulk(std::string_view text) {
  return "$" + std::to_string(text.size()) + "\r\n" + std::string(text) + "\r\n";
}

std::string error(std::string_view text) { return "-" + std::string(text) + "\r\n"; }

std::string array(const std::vector<std::string>& elements) {
  std::string reply = "*" + std::to_string(elements.size()) + "\r\n";
  for (const std::string& element : elements) reply += element;
  return reply;
}

CommandFixture::Condition CommandFixture::condition_from_environment() {
  const char* const set = std::getenv("SYNTROPY_TEST_CONDITION");
  const std::string_view name = set == nullptr ? "" : set;
  if (name == "swapped") return Condition::kSwapped;
  if (name == "cold") return Condition::kCold;
  if (name == "listener") return Condition::kListener;
  if (name == "pipelined") return Condition::kPipelined;
  EXPECT_EQ(name, "") << "no such condition";
  return Condition::kPlain;
}

CommandFixture::CommandFixture() {
  if (condition_ == Condition::kListener) services_.context.watch->set_notifications(UINT32_MAX);
  if (condition_ == Condition::kSwapped) {
    client_.db = 1;
    Tick tick(*services_.keyspace);
    tick.begin_command(now_ms(), ReadTier::kMemory);
    tick.begin_write();
    tick.swap_dbs(1, 2);
    EXPECT_TRUE(tick.commit().ok());
  }
}

std::string CommandFixture::run(std::string_view line) {
  std::vector<std::string> args;
  EXPECT_TRUE(split_inline(line, &args)) << line;
  return run_args(args);
}

std::string CommandFixture::run_args(const std::vector<std::string>& args) {
  const std::vector<std::string_view> views(args.begin(), args.end());
  const CommandSpec* spec = find_command(views.at(0));
  if (spec == nullptr) return error("ERR unknown command");
  if (!spec->subcommands.empty() && views.size() > 1) {
    const CommandSpec* const subcommand = find_subcommand(*spec, views[1]);
    if (subcommand == nullptr && spec->handler == nullptr) return error("ERR unknown subcommand");
    if (subcommand != nullptr) spec = subcommand;
  }
  const int argc = static_cast<int>(views.size());
  if (spec->arity >= 0 ? argc != spec->arity : argc < -spec->arity) {
    const std::string name(full_name(*spec));
    return error("ERR wrong number of arguments for '" + name + "' command");
  }

  const bool shares_tick = (spec->flags & (kNoRows | kAsksLoop | kWorker)) == 0;
  if (!shares_tick) commit();
  if (!tick_) tick_.emplace(*services_.keyspace);
  std::string out;
  ReplyWriter reply(&out, client_.protocol);
  Call call{views, *spec, client_, *tick_, reply, services_.context, now_ms()};
  execute(call, &out);
  if (condition_ != Condition::kPipelined || !shares_tick) commit();
  return out;
}

void CommandFixture::execute(Call& call, std::string* out) {
  constexpr int kMaxFetches = 4;
  Tick& tick = call.tick;
  Keyspace& keyspace = *services_.keyspace;
  const bool is_cold = condition_ == Condition::kCold && (call.spec.flags & kWorker) == 0;
  if (is_cold && random_.one_in(2)) {
    keyspace.set_row_cache_bytes(0);
    keyspace.set_row_cache_bytes(testing::TestServices::kRowCacheBytes);
  }
  services_.engine.set_cold(is_cold);
  bool is_rehearsal = (call.spec.flags & (kNoRows | kAsksLoop)) == 0;
  ReadTier tier = ReadTier::kMemory;
  for (int fetches = 0;; tick.rollback_command()) {
    out->clear();
    tick.begin_command(now_ms(), tier);
    if ((call.spec.flags & kWrite) != 0) {
      tick.begin_write();
    } else if ((call.spec.flags & kManyRows) != 0) {
      tick.begin_shared();
    }
    condition_ == Condition::kListener ? call_handler(call) : call.spec.handler(call);
    tick.end_shared();
    if (tick.long_command().is_too_long() && std::exchange(tier, ReadTier::kDisk) == ReadTier::kMemory) continue;
    std::vector<std::string> misses = tick.misses();
    if (misses.empty()) tick.end_command();
    if (misses.empty() && !std::exchange(is_rehearsal, false)) break;
    if (misses.empty()) continue;
    ASSERT_TRUE(is_cold && tier == ReadTier::kMemory);
    misses.resize((misses.size() + 1) / 2);
    EXPECT_TRUE(keyspace.fetch(misses).ok());
    if (++fetches == kMaxFetches) tier = ReadTier::kDisk;
  }
  services_.engine.set_cold(false);
  EXPECT_TRUE(tick.error().ok()) << tick.error().message();
}

void CommandFixture::commit() {
  if (!tick_) return;
  const Status committed = tick_->commit();
  EXPECT_TRUE(committed.ok()) << committed.message();
  tick_.reset();
}

std::string CommandFixture::show(std::string_view line) {
  const std::string reply = run(line);
  std::string_view rest = reply;
  return take_shown_reply(&rest);
}

void CommandFixture::put_hash(std::string_view key) {
  EXPECT_EQ(run_args({"HSET", std::string(key), "field", "value"}), integer(1));
}

void CommandFixture::put_row(std::string_view key, RowKind kind, std::string_view payload) {
  commit();
  Tick tick(*services_.keyspace);
  tick.begin_command(now_ms(), ReadTier::kMemory);
  tick.begin_write();
  tick.put(client_.db, key, kind, payload, 0);
  EXPECT_TRUE(tick.commit().ok());
}

Status CommandFixture::read_error(std::string_view key) {
  commit();
  Tick tick(*services_.keyspace);
  tick.begin_command(now_ms(), ReadTier::kMemory);
  EXPECT_FALSE(tick.get(client_.db, key));
  return tick.error();
}

RowKind CommandFixture::kind_of(std::string_view key) {
  commit();
  Tick tick(*services_.keyspace);
  tick.begin_command(now_ms(), ReadTier::kMemory);
  const std::optional<RowView> row = tick.get(client_.db, key);
  return row ? row->kind : RowKind::kTombstone;
}

uint64_t CommandFixture::fingerprint(std::string_view key) {
  commit();
  Tick tick(*services_.keyspace);
  tick.begin_command(now_ms(), ReadTier::kMemory);
  return row_fingerprint(tick, client_.db, key, 0);
}

int64_t CommandFixture::ttl_ms(std::string_view key) {
  commit();
  Tick tick(*services_.keyspace);
  tick.begin_command(now_ms(), ReadTier::kMemory);
  const std::optional<RowView> row = tick.get(client_.db, key);
  if (!row) return -2;
  if (row->expires_at_ms == 0) return -1;
  return static_cast<int64_t>(row->expires_at_ms - now_ms());
}

void CommandFixture::set_config(const std::string& name, const std::string& value) {
  const Status status = services_.config.set({{name, value}});
  EXPECT_TRUE(status.ok()) << status.message();
}

}  // namespace syntropy
