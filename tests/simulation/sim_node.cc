#include "tests/simulation/sim_node.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "server/cluster/announce_disk.h"
#include "server/cluster/opening/open_store.h"
#include "storage/engine/commit_log.h"
#include "storage/feed/feed_listing.h"
#include "storage/keyspace/spool/spool_applier.h"
#include "storage/row/local_keys.h"
#include "storage/row/row.h"
#include "storage/upkeep/active_expiry.h"
#include "storage/upkeep/derived_records.h"

namespace syntropy::testing {
namespace {

constexpr TimeMs kExpireMs = 100;  // hz 10
constexpr uint64_t kExpireStep = 20;
constexpr int kSweepSteps = 8;
constexpr TimeMs kSettlePurgeMs = 1000;
constexpr TimeMs kMaxCompactionPauseMs = 4000;
// A header, and the attachment that names the lineage: its tag, its size and its bytes.
constexpr uint64_t kFirstCommitBytes = CommitHeader::kBytes + 2 + LineageId::kBytes;

std::string first_host(size_t index) { return "10.0.0." + std::to_string(index + 1); }
std::string host_name(size_t index) { return "node" + std::to_string(index) + ".example"; }

}  // namespace

void SimSettings::declare(const DeclaredShape& shape, size_t seeds) {
  formation.shape = shape;
  formation.seeds.clear();
  for (size_t i = 0; i < seeds; ++i) {
    formation.seeds.push_back(
        {dns != nullptr ? host_name(i) : first_host(i), SimNode::kPort, SimNode::kBusPort});
  }
}

SimNode::SimNode(size_t index, MemoryNetwork& network, const SimSettings& settings, uint64_t seed,
                 const Watch& watch)
    : index_(index),
      host_(first_host(index)),
      network_(network),
      settings_(settings),
      random_(seed),
      watch_(watch),
      clock_(network),
      purge_(std::make_unique<PurgePolicy>(PurgePolicy::Mode::kNever)),
      disk_random_(~seed) {
  new_disk();
}

SimNode::~SimNode() { end(); }

std::string SimNode::announced_host() const {
  return settings_.dns != nullptr ? host_name(index_) : host_;
}

PlaceFact SimNode::place() const {
  return settings_.places.contains(index_) ? settings_.places.at(index_) : PlaceFact();
}

bool SimNode::Filter::may_drop(std::string_view key, std::string_view value) const {
  const bool follows = node.keyspace_ != nullptr && node.keyspace_->is_follower();
  if (node.purge_->may_drop(key, value)) {
    has_dropped_as_follower = has_dropped_as_follower || follows;
    return true;
  }
  if (!follows || !node.settings_.replicas_purge_early || !is_row_key(key)) return false;
  const Result<RowView> row = decode_row(value);
  return row.ok() && row->expires_at_ms != 0;
}

// The sizes are tiny, so that commits are cut in pieces, windows fill, and a replay lags.
shipping::Options SimNode::shipping_options() {
  shipping::Options options;
  options.window_bytes = 8 * 1024;
  options.message_bytes = 2 * 1024;
  options.hold_bytes = 16 * settings_.backlog_bytes;
  options.buffer_bytes = disk_->options().buffer_bytes;
  options.round_bytes = 1024;
  options.replay_bytes = 4 * 1024;
  options.max_replay_lag_bytes = 32 * 1024;
  options.heartbeat_ms = 300;
  options.timeout_ms = settings_.replication_timeout_ms != 0 ? settings_.replication_timeout_ms
                                                             : 4 * settings_.node_timeout;
  options.check_interval_ms = settings_.node_timeout;
  options.backoff_min_ms = 50;
  options.backoff_max_ms = 500;
  return options;
}

ClusterNodeOptions SimNode::cluster_options() {
  ClusterNodeOptions options;
  options.membership.detector.node_timeout = settings_.node_timeout;
  options.membership.software = "simulation";
  options.membership.require_full_coverage = false;
  options.membership.place = place();
  options.membership.election.replica_no_failover = is_witness() || place().priority == 0;
  options.formation = settings_.formation;
  options.formation.node_timeout_ms = settings_.node_timeout;
  if (settings_.no_linger) options.membership.linger_ms = 0;
  options.replication = shipping_options();
  options.write_acks_timeout_ms = kWriteAcksTimeoutMs;
  if (settings_.dns != nullptr) options.address.host = announced_host();
  options.address.port = kPort;
  options.address.bus_port = kBusPort;
  options.pause_clients = [this](TimeMs span) { clients_wait_until_ = network_.now() + span; };
  options.resume_clients = [this] { clients_wait_until_ = 0; };
  if (tenant_ != nullptr) options.listeners.receive_sites = std::bind_front(&Tenant::receive_sites, tenant_);
  if (frontend_ != nullptr) options.relay = frontend_->relay_events();
  if (shared_settings_) options.settings = &shared_settings_->table();
  SlotExportOptions& moves = options.mover.exports;
  moves.batches = {.max_rows = 8, .max_bytes = 4 * 1024, .max_changes = 32};
  moves.frame_bytes = 2 * 1024;
  moves.few_rows = 3;
  moves.short_ms = 1;
  moves.pause_ms = 200;
  moves.retry_ms = 100;
  moves.silence_ms = 4 * settings_.node_timeout;
  moves.rate.percent = 25;
  moves.patience_ms = 20 * settings_.node_timeout;
  options.mover.sweep_ms = 200;
  options.mover.strays_ms = settings_.node_timeout / 4;
  options.mover.rows_per_step = 10;
  options.mover.log_length = 5;
  if (amend_) amend_(&options);
  return options;
}

void SimNode::configure() {
  if (up()) cluster_->set_options(cluster_options());
}

void SimNode::change_address() {
  host_ = "10.0." + std::to_string(addresses_++) + "." + std::to_string(index_ + 1);
}

Status SimNode::open_engine(bool as_member) {
  disk_->kill();
  disk_->options().is_member = as_member;
  disk_->options().backlog_bytes = as_member ? settings_.backlog_bytes : 0;
  if (settings_.syncs_lie) disk_->let_syncs_lie();
  return disk_->open();
}

Status SimNode::open_keyspace() {
  KeyspaceOptions options;
  options.databases = 1;
  options.row_cache_bytes = settings_.row_cache_bytes;
  options.new_writer_id = random_.next() | 1;
  options.is_site = settings_.is_site;
  options.part_limits = settings_.part_limits;
  options.log.backlog_bytes = settings_.backlog_bytes;
  options.log.min_patch_saving = settings_.min_patch_saving;
  options.log.reader_bytes = 4 * settings_.backlog_bytes;
  const auto open = [this](bool as_member) -> Result<Engine*> {
    if (Status opened = open_engine(as_member); !opened.ok()) return opened;
    (void)disk_->tables().compact({}, {});  // as RocksDB may at a start
    return &engine();
  };
  const bool is_member = !settings_.is_standalone;
  Result<std::unique_ptr<Keyspace>> keyspace =
      open_store(open, clock_, *purge_, options,
                 {.is_member = is_member, .may_have_identity = is_member}, random_);
  if (!keyspace.ok()) return keyspace.status();
  keyspace_ = std::move(*keyspace);
  return {};
}

void SimNode::start() {
  process_ = std::make_unique<Process>(network_);
  began_ = network_.now();
  if (const Status opened = open_keyspace(); !opened.ok()) {
    return watch_.violation(name() + " can't open its disk: " + std::string(opened.message()));
  }
  Result<StateStore::Stored> identity = ClusterNode::identity(engine(), random_);
  if (!identity.ok()) return watch_.violation(name() + " can't read its disk");
  RowTreesOptions trees;
  trees.background = false;
  Result<std::unique_ptr<RowTrees>> opened = RowTrees::open(*keyspace_, trees);
  if (!opened.ok()) return watch_.violation(name() + " can't open its trees");
  trees_ = std::move(*opened);
  sweeper_ = std::make_unique<PartSweeper>(*keyspace_);
  id_ = identity->membership.id;
  work_ = std::make_unique<VirtualWork>(*process_, engine(), settings_.sync, random_);
  const Status started = settings_.is_standalone ? Status() : start_cluster(*identity);
  if (!started.ok()) watch_.violation(name() + " can't start: " + std::string(started.message()));
  process_->in(random_.below(kExpireMs), [this] { expire(); });
  process_->in(disk_random_.below(kMaxCompactionPauseMs), [this] { compact(); });
  process_->in(disk_random_.below(kSettlePurgeMs), [this] { settle_purge(); });
  if (settings_.spool_step_ms != 0) apply_spools();
  if (tenant_ != nullptr) tenant_->begin_life();
  if (frontend_ != nullptr && started.ok()) frontend_->begin_life();
}

void SimNode::set_sync_delay(TimeMs delay_ms) {
  sync_delay_ms_ = delay_ms;
  if (work_) work_->set_sync_delay(delay_ms);
}

void SimNode::hang_disk(DiskHang hang) {
  disk_hang_ = hang;
  if (!work_) return;
  work_->set_hang(hang);
  if (hang == DiskHang::kNone) process_->unblock();
}

// A call can't wait in virtual time. So it takes effect, and nothing follows until it would have returned.
void SimNode::on_disk_call(MemorySegments::Call call) {
  if (!process_ || !transport_ || !work_) return;
  if (call == MemorySegments::Call::kAppend) {
    work_->note_commit();
    if (!keyspace_->is_follower()) note_own_commit();
  }
  const bool is_sync = call == MemorySegments::Call::kSync;
  if (is_sync && !transport_->is_on_loop()) work_->note_direct_sync();
  if (!transport_->is_on_loop() || process_->is_blocked()) return;
  if (is_frozen() || (is_sync && disk_hang_ != DiskHang::kNone)) return process_->block();
  if (is_sync) work_->note_sync(sync_delay_ms_);
  if (!is_sync || sync_delay_ms_ == 0) return;
  process_->block();
  process_->meanwhile_in(sync_delay_ms_, [this] {
    if (disk_hang_ == DiskHang::kNone) process_->unblock();
  });
}

void SimNode::note_own_commit() {
  const uint64_t date_ms = clock_.wall_ms();
  while (!written_dates_.empty() && written_dates_.rbegin()->second <= date_ms)
    written_dates_.erase(std::prev(written_dates_.end()));
  written_dates_.try_emplace(network_.now(), date_ms);
}

uint64_t SimNode::written_date_since(TimeMs moment) const {
  const auto first = written_dates_.lower_bound(moment);
  return first == written_dates_.end() ? 0 : first->second;
}

void SimNode::live_standalone(const std::function<void(Tick&)>& write) {
  KeyspaceOptions options;
  options.databases = 1;
  options.row_cache_bytes = size_t{256} << 20;  // a small cache allows no wide rows
  options.new_writer_id = random_.next() | 1;
  options.part_limits = settings_.part_limits;
  Status done = open_engine(/*as_member=*/false);
  if (done.ok()) {
    keyspace_ = std::move(*Keyspace::open(engine(), clock_, *purge_, options));
    done = this->write(0, write);
  }
  if (done.ok()) done = engine().sync();
  if (!done.ok()) watch_.violation(name() + " can't write alone: " + std::string(done.message()));
  kill();
}

Status SimNode::start_cluster(const StateStore::Stored& identity) {
  Result<std::unique_ptr<MemberKeyspace>> member = MemberKeyspace::open(*keyspace_);
  if (!member.ok()) return member.status();
  member_ = *std::move(member);
  BusOptions bus;
  bus.self = id_;
  bus.limits.unacknowledged_ms = 4 * settings_.node_timeout;
  bus.limits.back_off_most_ms = 500;
  const FaultyTransport::Watch watch{
      [this](const NodeId& to, uint8_t type, std::string_view payload) {
        watch_.sent(*this, to, type, payload);
      },
      [this](const Status& why) {
        watch_.violation(name() + " doesn't understand: " + std::string(why.message()));
      },
      [this] { watch_.violation(name() + " wants to be woken again and again, at one moment"); },
      [this] { return work_ ? work_->busy_ms() : 0; }};
  transport_ = std::make_unique<FaultyTransport>(
      *process_, host_, bus, [this] { return now(); }, settings_.messages, random_, watch);
  if (settings_.dns != nullptr) {
    settings_.dns->set(announced_host(), host_);
    transport_->use_dns(*settings_.dns);
  }
  work_->set_sync_delay(sync_delay_ms_);
  if (settings_.jobs_take_spool_steps)
    work_->charge_for_spools(keyspace_->spools(), settings_.spool_step_ms);
  disk_->log().watch(std::bind_front(&SimNode::on_disk_call, this));
  if (settings_.formation.shape.is_set()) share_settings();
  cluster_ = std::make_unique<ClusterNode>(
      ClusterNode::Parts{*transport_, *keyspace_, *member_, *trees_, *work_, clock_, random_},
      cluster_options(), identity);
  const Status listening = transport_->listen({host_, kBusPort});
  return listening.ok() ? cluster_->start() : listening;
}

void SimNode::share_settings() {
  const auto disk = [this] {
    using Disk = SimSettingsKeeper::Disk;
    if (disk_hang_ != DiskHang::kNone) return Disk::kHung;
    return engine().health().ok() ? Disk::kSound : Disk::kFailing;
  };
  shared_settings_ = std::make_unique<SimSettingsKeeper>(*process_, stored_settings_, disk, [this] {
    cluster_->post([this] { cluster_->obey_membership(); });
  });
  change_setting();
}

// So members return, and are elected, with changes that they have missed.
void SimNode::change_setting() {
  process_->in((5 + index_) * settings_.node_timeout, [this] {
    shared_settings_->change("option of " + name(), network_.now());
    change_setting();
  });
}

// As the server's workers do.
void SimNode::apply_spools() {
  process_->in(settings_.spool_step_ms, [this] { apply_spools(); });
  if (is_frozen()) return;
  if (!SpoolApplier(*keyspace_).step().ok() && engine().health().ok())
    watch_.violation(name() + " can't apply a spool");
}

// As the server's timer does, whatever the node's role.
void SimNode::expire() {
  process_->in(kExpireMs, [this] { expire(); });
  if (cluster_) announce_disk(*cluster_, is_at_reserve_);
  work_->change([this] {
    const Result<uint64_t> drained = expire_due(*keyspace_, clock_.wall_ms(), kExpireStep);
    if (!drained.ok() && engine().health().ok()) watch_.violation(name() + " can't expire keys");
    if (!list_feed_keys(*keyspace_, clock_.wall_ms()).ok() && engine().health().ok())
      watch_.violation(name() + " can't list keys for a feed");
    sweep_parts();
  });
}

void SimNode::sweep_parts() {
  // A pending spool may overwrite the dead parts.
  if (keyspace_->spools().pending_count() != 0 || !sweeper_->has_work()) return;
  Result<bool> more = true;
  for (int step = 0; step < kSweepSteps && more.ok() && *more; ++step) more = sweeper_->step();
  const Status swept = more.status();
  // kUnavailable: the node has stopped writing meanwhile.
  if (!swept.ok() && !swept.is(StatusCode::kUnavailable) && engine().health().ok())
    watch_.violation(name() + " can't sweep dead parts");
}

// As the server's timer does. Only then may a compaction drop what was flushed or drained.
void SimNode::settle_purge() {
  process_->in(kSettlePurgeMs, [this] { settle_purge(); });
  // It syncs by itself, and a call can't wait in virtual time.
  if (disk_hang_ != DiskHang::kNone || sync_delay_ms_ != 0 || !engine().health().ok()) return;
  if (!keyspace_->settle_purge().ok() && engine().health().ok())
    watch_.violation(name() + " can't let its compaction drop dead rows");
}

// As RocksDB does, at moments that no other member knows.
void SimNode::compact() {
  process_->in(disk_random_.below(kMaxCompactionPauseMs), [this] { compact(); });
  if (disk_hang_ == DiskHang::kNone && !disk_->log().is_full())
    (void)disk_->tables().compact({}, {});
}

void SimNode::stop() {
  constexpr Halt kHalts[] = {Halt::kStopped, Halt::kSuspended, Halt::kFrozen};
  clock_.halt(kHalts[random_.below(std::size(kHalts))]);
  process_->stop();
}

void SimNode::resume() {
  if (!process_->is_halted()) return;
  clock_.go_on();
  process_->resume([this] {
    if (watch_.goes_on) watch_.goes_on(*this);
  });
}

void SimNode::end() {
  clock_.go_on();
  if (cluster_) cluster_->stop();
  const std::unique_ptr<Process> ended = std::move(process_);
  if (ended && tenant_ != nullptr) tenant_->end_life();
  work_.reset();
  cluster_.reset();
  shared_settings_.reset();
  transport_.reset();
  if (ended && frontend_ != nullptr) frontend_->end_life();
  sweeper_.reset();
  member_.reset();
  trees_.reset();
  keyspace_.reset();
  // A new process knows of no dead rows, and may have another disk.
  purge_ = std::make_unique<PurgePolicy>(PurgePolicy::Mode::kNever);
  clients_wait_until_ = 0;
}

void SimNode::kill() {
  end();
  disk_->kill();
}

void SimNode::lose_power() {
  end();
  disk_->lose_power();
}

// The members of a shard have unequal buffers.
void SimNode::new_disk() {
  const uint64_t buffer_bytes = uint64_t{4096} << disk_random_.below(4);
  disk_ = std::make_unique<MemoryDisk>(
      disk_random_.next(), &filter_,
      LoggedEngineOptions{.buffer_bytes = buffer_bytes, .is_member = true});
  disk_->kill();
  stored_settings_ = {};
}

void SimNode::empty_disk() {
  MembershipState state;
  state.id = id_;
  while (state.store == 0) state.store = random_.next();
  new_disk();
  Status done = open_engine(/*as_member=*/true);
  if (done.ok()) done = StateStore(engine()).save(state, StateStore::Keep::kLog);
  if (!done.ok()) watch_.violation(name() + " can't store its id: " + std::string(done.message()));
  disk_->kill();
}

void SimNode::lose_rows(uint16_t first_slot, uint16_t last_slot, MemoryDisk* older,
                        bool own_too) {
  const auto replace = [&](const std::string& from, const std::string& to) {
    const std::unique_ptr<EngineBatch> batch = engine().new_batch();
    const std::unique_ptr<EngineIterator> at = engine().iterate(from, to, nullptr);
    for (at->seek(from); at->valid(); at->next()) {
      if (!is_engine_record(at->key())) batch->erase(at->key());
    }
    if (older != nullptr) {
      const std::unique_ptr<EngineIterator> old = older->engine().iterate(from, to, nullptr);
      for (old->seek(from); old->valid(); old->next()) {
        if (!is_engine_record(old->key())) batch->put(old->key(), old->value());
      }
    }
    (void)engine().write(*batch);
  };
  const bool has_older_records = own_too && older != nullptr;
  if (has_older_records) disk_->log().own_file().content() = older->log().own_file().content();
  Status done = open_for_salvage();
  std::string from, to;
  encode_row_position(first_slot, 0, 0, &from);
  encode_row_position(last_slot + 1, 0, 0, &to);
  replace(from, to);
  if (has_older_records) replace(kLocalKeysBegin, std::string(1, kExpiryPrefix));
  finish_salvage(std::move(done));
}

void SimNode::salvage() { finish_salvage(open_for_salvage()); }

Status SimNode::open_for_salvage() {
  const LogDamagePolicy usual =
      std::exchange(disk_->options().on_damage, LogDamagePolicy::kKeepAll);
  Status opened = open_engine(/*as_member=*/false);
  disk_->options().on_damage = usual;
  return opened;
}

void SimNode::finish_salvage(Status done) {
  if (done.ok()) done = make_derived_records(engine(), clock_.wall_ms(), 60'000, {}).status();
  if (done.ok()) done = StateStore(engine()).lose_rows(random_).status();
  if (done.ok()) done = engine().sync();
  if (!done.ok()) watch_.violation(name() + " can't be salvaged: " + std::string(done.message()));
  disk_->kill();
}

uint64_t SimNode::last_write_end() {
  const uint64_t end = log_end();
  const uint64_t segment = log().segment_of(end).value_or(end);
  return end - segment == kFirstCommitBytes ? segment : end;
}

bool SimNode::is_level_with(SimNode& primary) {
  const auto shows_all = [](SimNode& node) {
    const LogState state = node.log().state();
    return !state.is_installing && state.applied == state.end;
  };
  const LogPosition own = log().position();
  const LogPosition theirs = primary.log().position();
  return shows_all(*this) && shows_all(primary) && own.offset == theirs.offset &&
         own.lineage() == theirs.lineage();
}

bool SimNode::clients_wait() const { return network_.now() < clients_wait_until_; }

bool SimNode::is_member() const {
  if (!up()) return true;
  const ShardState& state = cluster_->membership().group().state();
  return !state.recovering && !state.config.is_joint() &&
         std::ranges::binary_search(state.config.members, id_);
}

bool SimNode::with_majority() const {
  return running() && cluster_->membership().health(now()) != ClusterHealth::kCutOff;
}

bool SimNode::serves(uint16_t slot) const {
  if (!running() || clients_wait()) return false;
  const std::shared_ptr<const Routing> routing = cluster_->gate().routing();
  if (!may_serve() || !routing->covered) return false;
  const Routing::Node* owner = routing->owner_of(slot);
  return !routing->primary && owner != nullptr && owner->id == routing->self &&
         !routing->given.contains(slot) && !routing->held.contains(slot);
}

Status SimNode::write(uint64_t generation, const std::function<void(Tick&)>& write) {
  Tick tick(*keyspace_);
  tick.set_routing_generation(generation);
  tick.begin_command(clock_.wall_ms(), ReadTier::kDisk);
  tick.begin_write();
  write(tick);
  if (tick.error().ok()) tick.end_command();
  if (!tick.error().ok()) return tick.error();
  (void)tick.bury_expired_keys();
  return tick.commit();
}

std::vector<SetAsideEntry> SimNode::set_aside() {
  Tick tick(keyspace());
  tick.begin_command(0, ReadTier::kDisk);
  const Result<std::vector<SetAsideSummary>> list = list_set_aside(tick);
  std::vector<SetAsideEntry> entries;
  for (const SetAsideSummary& one : *list) entries.push_back(*read_set_aside(tick, one.id));
  return entries;
}

std::set<std::string> SimNode::keys_set_aside() {
  std::set<std::string> keys;
  for (const SetAsideEntry& entry : set_aside()) {
    for (const EncodedRow& row : entry.rows) keys.emplace(decode_row_key(row.first)->key);
  }
  return keys;
}

LogMark SimNode::witnessed(const NodeId& shard) { return cluster_->witness_marks().mark_of(shard); }

}  // namespace syntropy::testing
