#include "tests/server/follow/member_node.h"

#include <gtest/gtest.h>

#include <map>
#include <optional>
#include <utility>

#include "storage/feed/feed_recorder.h"
#include "storage/keyspace/spool/spool_applier.h"
#include "tests/support/engine_helpers.h"

#define ASSERT_IS_OK(expression)                    \
  do {                                              \
    const Status outcome = (expression);            \
    ASSERT_TRUE(outcome.ok()) << outcome.message(); \
  } while (false)

namespace syntropy::testing {
namespace {

std::unique_ptr<Keyspace> open_member_keyspace(Engine& engine, Clock& clock, PurgePolicy& purge,
                                               size_t row_cache_bytes, WriterId writer) {
  KeyspaceOptions options;
  options.new_writer_id = writer;
  options.row_cache_bytes = row_cache_bytes;
  PartLimits& limits = options.part_limits;
  limits.elements = limits.ordered_elements = 4;
  limits.wide_elements = 0;
  limits.tick_changes = 6;
  limits.chunk_changes = 3;
  limits.sort_bytes = 200;
  std::unique_ptr<Keyspace> keyspace = *Keyspace::open(engine, clock, purge, options);
  install_feed_recorder(*keyspace);
  return keyspace;
}

}  // namespace

void HeardChanges::committed(const CommitView& commit, bool /*written*/) {
  const KeyChanges& changes = commit.key_changes();
  for (const KeyEvent& event : changes.events)
    events.push_back(std::string(event.name) + " " + event.key);
  changed.insert(changes.changed.begin(), changes.changed.end());
  filled.insert(changes.filled.begin(), changes.filled.end());
  rearranged = rearranged || changes.rearranged;
}

// All that a kill takes.
struct MemberNode::Process {
  Process(TestServices& with, Engine& engine, PurgePolicy& purge, std::unique_ptr<Keyspace> opened)
      : keyspace(std::move(opened)),
        member(*MemberKeyspace::open(*keyspace)),
        context{.config = with.config,
                .keyspace = *keyspace,
                .engine = engine,
                .clock = with.clock,
                .clients = with.clients,
                .pubsub = with.pubsub,
                .stats = with.stats,
                .slowlog = with.slowlog,
                .latency = with.latency,
                .snapshots = with.snapshots,
                .pause = with.pause,
                .durability = with.durability,
                .purge = purge,
                .run_id = with.context.run_id,
                .config_file = {},
                .executable = {},
                .shutdown = {},
                .active_io_threads = with.context.active_io_threads,
                .stall = {}} {
    keyspace->listeners().add(&heard);
    connect();
  }

  void connect() {
    const auto client = std::make_shared<Client>();
    client->authenticated = true;
    context.clients.add(client);
    session = std::make_unique<Session>(client, RequestLimits());
  }

  HeardChanges heard;
  std::unique_ptr<Keyspace> keyspace;
  std::unique_ptr<MemberKeyspace> member;
  ServerContext context;
  Dispatcher dispatcher{context};
  Tick tick{*keyspace};
  std::unique_ptr<Session> session;
};

MemberNode::MemberNode(uint64_t seed, size_t row_cache_bytes)
    : random_(seed),
      row_cache_bytes_(row_cache_bytes),
      disk_(seed, &purge_,
            {.buffer_bytes = uint64_t{128} << 10,
             .is_member = true,
             .backlog_bytes = uint64_t{1} << 30}) {
  start();
}

MemberNode::~MemberNode() = default;

void MemberNode::start() {
  process_ = std::make_unique<Process>(
      services_, engine(), purge_,
      open_member_keyspace(engine(), clock(), purge_, row_cache_bytes_, random_.next() | 1));
}

Keyspace& MemberNode::keyspace() { return *process_->keyspace; }
MemberKeyspace& MemberNode::member() { return *process_->member; }
HeardChanges& MemberNode::heard() { return process_->heard; }

std::string MemberNode::exchange(Session& session, std::string_view bytes) {
  const std::shared_ptr<const Config> config = services_.config.current();
  const auto turn_of = [&](Tick& tick) {
    return Turn{tick,
                services_.stats.slot(0),
                *config,
                clock().wall_ms(),
                Turn::Clock::now(),
                TickBudget::kCommands};
  };
  while (true) {
    Turn turn = turn_of(process_->tick);
    process_->dispatcher.run(session, std::exchange(bytes, {}), turn);
    if (const Status committed = process_->tick.commit(); !committed.ok()) {
      session.output().clear();
      return "refused: " + std::string(committed.message());
    }
    if (session.wait() == Session::Wait::kFetch) {
      EXPECT_TRUE(keyspace().fetch(session.misses()).ok());
    } else if (session.wait() == Session::Wait::kWorker) {
      Tick tick(keyspace());
      Turn of_worker = turn_of(tick);
      if (const auto reply = process_->dispatcher.run_on_worker(session, of_worker)) {
        session.output() += *reply;
      } else {
        session.pipeline().repeat(Pipeline::encode(session.worker_request().args()));
      }
    } else if (session.wait() == Session::Wait::kNone && session.has_more()) {
      continue;
    } else if (session.wait() != Session::Wait::kPause || !step_spool()) {
      return TestNode::take_output(session);
    }
    session.resume();
  }
}

std::string MemberNode::ask(const std::vector<std::string>& words) {
  std::string reply = exchange(*process_->session, request(words));
  if (process_->session->wait() == Session::Wait::kNone) return reply;
  process_->connect();
  return "waits";
}

bool MemberNode::step_spool() {
  const Result<bool> more = SpoolApplier(keyspace()).step();
  EXPECT_TRUE(more.ok()) << more.status().message();
  return more.ok() && *more;
}

void MemberNode::compact() {
  // The first call may settle older marks, which have waited.
  for (int i = 0; i < 2; ++i) ASSERT_IS_OK(keyspace().settle_purge().status());
  ASSERT_IS_OK(engine().flush());
  ASSERT_IS_OK(engine().compact({}, {}));
}

void MemberNode::lead() { ASSERT_IS_OK(member().lead(LineageId::random(random_))); }

void MemberNode::receive(MemberNode& leader, uint64_t offset) {
  std::string commits;
  for (const uint64_t end = state().end; end + commits.size() < offset;) {
    const uint64_t from = end + commits.size();
    const Result<CommitLog::Piece> piece = leader.log().read(from, offset - from, ReadTier::kDisk);
    ASSERT_IS_OK(piece.status());
    ASSERT_FALSE(piece->bytes.empty());
    commits += piece->bytes;
  }
  if (!commits.empty()) ASSERT_IS_OK(log().append(commits));
  ASSERT_IS_OK(engine().sync());
}

void MemberNode::commit(uint64_t offset) {
  ASSERT_IS_OK(engine().sync());
  log().set_committed(offset);
  while (keyspace().is_follower()) {
    const Result<CommitLog::Applied> applied = member().apply(1 + random_.below(4000));
    ASSERT_IS_OK(applied.status());
    if (*applied == CommitLog::Applied::kAll) return;
    if (*applied == CommitLog::Applied::kNoRoom) ASSERT_IS_OK(engine().flush());
  }
}

void MemberNode::catch_up(MemberNode& leader) {
  const uint64_t end = leader.state().end;
  receive(leader, end);
  leader.commit(end);
  commit(end);
}

void MemberNode::copy_records(MemberNode& leader) {
  std::map<std::string, std::optional<std::string>> wanted;
  for (const auto& [key, value] : scan(engine())) wanted[key] = std::nullopt;
  for (const auto& [key, value] : scan(leader.engine())) wanted[key] = value;
  std::vector<TableRecord> records;
  for (const auto& [key, value] : wanted) {
    if (!is_engine_record(key)) records.push_back({key, value});
  }
  ASSERT_IS_OK(member().write_to_tables(records));
}

void MemberNode::restart(bool loses_power) {
  process_.reset();
  loses_power ? disk_.lose_power() : disk_.kill();
  purge_.forget_flush_stamps();
  purge_.limit_drained_watermark(0);
  purge_.set_suspended(false);
  ASSERT_IS_OK(disk_.open());
  start();
}

}  // namespace syntropy::testing

#undef ASSERT_IS_OK
