#include "tests/sites/site_clients.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "storage/base/slot.h"
#include "storage/types/element_writer.h"
#include "storage/types/string_reader.h"
#include "tests/simulation/long_writes.h"
#include "tests/sites/row_text.h"

namespace syntropy::testing {
namespace {

constexpr uint64_t kWaitMs = 1500;
constexpr const char* kPair[] = {"{t0}pair-a", "{t0}pair-b"};

bool must_be_everywhere(const CellWrite& write) {
  return write.is_durable && write.node->site().is_member();
}

// A token and WAIT cover only what their own site has written. A removal writes nothing for a cell that a
// third site has removed before.
SiteLedger::IsDue only(const CellWrite& write) {
  return [&write](const CellWrite& other, const std::string& cell) {
    return &other == &write && (write.value || write.goes_by_time || write.seen.contains(cell));
  };
}

// Unset: the node isn't running.
std::optional<LineageId> lineage_of(LinkedNode& node) {
  return node.sim().running() ? std::optional(node.store().reign().lineage) : std::nullopt;
}

// It may not have heard of it yet.
bool is_replaced(LinkedNode& node, uint16_t slot) {
  if (node.site().past_epochs.at(slot) > node.store().home().slots().epoch) return true;
  return std::ranges::any_of(node.site().nodes, [&](LinkedNode* other) {
    if (other == &node) return !node.leads(slot);
    return other->sim().up() && other->sim().membership().epochs().slots.contains(slot) &&
           other->sim().membership().epochs().config_epoch >
               node.sim().membership().epochs().config_epoch;
  });
}

}  // namespace

void SiteFigures::add(const SiteFigures& other) {
  for (const auto count :
       {&SiteFigures::writes, &SiteFigures::durable, &SiteFigures::checked, &SiteFigures::awaited,
        &SiteFigures::troubles, &SiteFigures::failovers, &SiteFigures::moves, &SiteFigures::joins,
        &SiteFigures::retirements, &SiteFigures::old_copies, &SiteFigures::lost_disks,
        &SiteFigures::recoveries, &SiteFigures::rescopes, &SiteFigures::rotations,
        &SiteFigures::long_writes, &SiteFigures::spilled_bytes, &SiteFigures::early_writes})
    this->*count += other.*count;
  for (size_t i = 0; i < excuses.size(); ++i) excuses[i] += other.excuses[i];
}

void SiteClients::write_standalone(LinkedNode& node) {
  constexpr size_t kWritesPerKey = 10;
  node.sim().live_standalone([&](Tick& tick) {
    for (size_t i = 0; i < kWritesPerKey * site_keys().size(); ++i) {
      const std::string& key = site_keys()[world_.random().below(site_keys().size())];
      if (use_of(key) == KeyUse::kLongSet) continue;
      if (std::optional<CellWrite> made = values_.write(tick, key))
        note(node, std::move(*made), {}).is_durable = true;
    }
  });
}

void SiteClients::fill(SimSite& founder) {
  for (uint64_t left = world_.random().below(60); left > 0; --left) {
    const std::string& key = site_keys()[world_.random().below(site_keys().size())];
    if (LinkedNode* const node = founder.leader_of(slot_of(key))) write(*node, key);
  }
}

void SiteClients::begin() {
  write_some();
  write_pair();
  look();
}

void SiteClients::delete_for_good(const SimSite& site) {
  constexpr size_t kMostKeys = 12;
  for (int tries = 0; tries < 16 && deleted_for_good_.size() < kMostKeys; ++tries) {
    const std::string& key = site_keys()[world_.random().below(site_keys().size())];
    LinkedNode* const node = may_delete(key) && site.writes(key) ? server_of(site, key) : nullptr;
    if (node == nullptr || !deleted_for_good_.insert(key).second) continue;
    write(*node, key, [&key](Tick& tick) {
      (void)tick.erase(0, key);
      return CellWrite{key, std::nullopt, std::nullopt};
    });
  }
}

void SiteClients::forget_since(const LinkedNode& node, size_t write_number) {
  for (CellWrite& write : ledger_.writes()) {
    if (write.node != &node || write.number < write_number) continue;
    if (std::exchange(write.is_durable, false)) world_.excuse(SiteExcuse::kLostWithOldCopy);
  }
}

void SiteClients::forget_after(const LinkedNode& node, const LogMark& kept) {
  for (CellWrite& write : ledger_.writes()) {
    if (write.node != &node || write.logged <= kept) continue;
    if (std::exchange(write.is_durable, false)) world_.excuse(SiteExcuse::kLostWithOnlyCopy);
  }
}

// It may be a primary that has been replaced.
LinkedNode* SiteClients::server_of(const SimSite& site, const std::string& key) {
  const size_t first = world_.random().below(site.nodes.size());
  for (size_t i = 0; i < site.nodes.size(); ++i) {
    LinkedNode* const node = site.nodes[(first + i) % site.nodes.size()];
    if (node->serves(slot_of(key))) return node;
  }
  return nullptr;
}

// `durable` is called once the node has synced the write, and its shard has committed it.
bool SiteClients::execute(LinkedNode& node, const std::string& key,
                          const std::function<void(Tick&)>& command,
                          std::function<void()> durable) {
  SimNode& sim = node.sim();
  const auto await_sync = [&sim, durable = std::move(durable)] {
    sim.work().when_synced([durable](const Status& synced) {
      if (synced.ok()) durable();
    });
  };
  // Most writes wait for the next regular sync, so that a loss of power has something to lose.
  const auto later = [&sim, await_sync] {
    sim.process().in(sim.work().sync_point() == 0 ? 300 : 0, await_sync);
  };
  const bool is_long = use_of(key) == KeyUse::kLongSet;
  if (node.site().settings.is_standalone) {
    if (!sim.engine().health().ok()) return false;
    if (!(is_long ? write_through_spool(sim, UINT64_MAX, key, command)
                  : sim.write(UINT64_MAX, command))
             .ok())
      return false;
    later();
    return true;
  }
  const std::optional<Admitted> request = admit_at(sim, key);
  if (!request) return false;
  if (!(is_long ? write_through_spool(sim, request->routing->generation, key, command)
                : execute_admitted(*request, command))
           .ok())
    return false;
  when_released(sim, /*wrote=*/true, request->guarantee, later);
  return true;
}

CellWrite* SiteClients::write(LinkedNode& node, const std::string& key) {
  if (use_of(key) == KeyUse::kLongSet) {
    write_long(node, key);
    return nullptr;
  }
  return write(node, key, [&](Tick& tick) { return values_.write(tick, key); });
}

CellWrite* SiteClients::write(LinkedNode& node, const std::string& key, const Command& command) {
  std::optional<CellWrite> made;
  ViewBefore before;
  const auto entry = std::make_shared<CellWrite*>();
  const bool is_done = execute(
      node, key,
      [&](Tick& tick) {
        before = view_before(node, tick, key);
        made = command(tick);
      },
      [this, entry] {
        if (*entry == nullptr) return;
        (*entry)->is_durable = true;
        ++figures_.durable;
      });
  if (key == world_.options().trace_key && !made) world_.trace("a command at " + node.name());
  if (!is_done || !made) return nullptr;
  return *entry = &note(node, std::move(*made), before);
}

// Adds new members through a spool, at times in place of the old ones.
void SiteClients::write_long(LinkedNode& node, const std::string& key) {
  constexpr size_t kMembers = 10;
  if (!node.sim().keyspace().can_spool() || !world_.random().one_in(3)) return;
  const bool replaces = world_.random().one_in(2);
  std::vector<std::string> members;
  while (members.size() < kMembers)
    members.push_back(fmt::format("{}:{}", write_count(), members.size()));
  const auto command = [&](Tick& tick) {
    ElementWriter writer(tick, {0, key, RowKind::kSet, replaces});
    for (const std::string& member : members) writer.put(member);
    writer.finish();
  };
  Tick reader(node.sim().keyspace());
  reader.begin_command(node.sim().clock().wall_ms(), ReadTier::kDisk);
  const ViewBefore before = view_before(node, reader, key);
  if (!reader.commit().ok() || node.sim().keyspace().spools().pending_count() != 0) return;
  const auto entries = std::make_shared<std::vector<CellWrite*>>();
  const auto durable = [entries] {
    for (CellWrite* const entry : *entries) entry->is_durable = true;
  };
  if (!execute(node, key, command, durable)) return;
  ++figures_.long_writes;
  if (replaces) entries->push_back(&note(node, {key, std::nullopt, std::nullopt}, before));
  for (const std::string& member : members) entries->push_back(&note(node, {key, member, ""}, {}));
}

SiteClients::ViewBefore SiteClients::view_before(LinkedNode& node, Tick& tick,
                                                 const std::string& key) {
  const SiteState& site = node.sim().keyspace().site();
  const bool is_current = site.is_linked() && node.site().is_member() && !node.site().is_old_copy;
  return {site.is_linked(), values_.read(tick, key),
          is_current ? site.marks()->has.at(slot_of(key)) : 0};
}

CellWrite& SiteClients::note(LinkedNode& node, CellWrite write, const ViewBefore& before) {
  SimNode& sim = node.sim();
  write.goes_by_time = !before.is_linked || use_of(write.key) == KeyUse::kString;
  write.seen = before.cells;
  write.has = before.has;
  write.node = &node;
  write.life = sim.began();
  write.logged = node.log_mark();
  write.stamp = std::max(sim.keyspace().clock_stamp(), hlc_stamp(sim.clock().wall_ms(), 0));
  write.is_backdated = node.site().is_old_copy && write.stamp <= node.site().lost_clock;
  if (write.is_backdated) world_.excuse(SiteExcuse::kBackdatedWrite);
  CellWrite& entry = ledger_.add(std::move(write));
  ++figures_.writes;
  if (entry.key == world_.options().trace_key) world_.trace(describe(entry));
  if (node.site().is_member() && !entry.is_backdated &&
      entry.stamp <= watermarks_[slot_of(entry.key)])
    world_.fail(describe(entry) + " is below a watermark");
  return entry;
}

void SiteClients::write_some() {
  if (!world_.is_troubled()) return;
  SeededRandom& random = world_.random();
  world_.in(1 + random.below(16), [this] { write_some(); });
  const SimSite& site = world_.any_site();
  std::string key = site_keys()[random.below(site_keys().size())];
  for (int tries = 0; tries < 3 && !site.writes(key); ++tries)
    key = site_keys()[random.below(site_keys().size())];
  LinkedNode* node = server_of(site, key);
  if (node == nullptr && site.writes(key)) {
    node = site.leader_of(slot_of(key));
    const bool is_early = node != nullptr && site.settings.is_standalone &&
                          node->sim().keyspace().site().writes_before_loading();
    if (!is_early) return;
    ++figures_.early_writes;
  }
  if (node == nullptr || deleted_for_good_.contains(key)) return;
  if (!site.writes(key)) return write_forbidden(*node, key);
  const CellWrite* const made = write(*node, key);
  if (made == nullptr || !random.one_in(8) || node->links() == nullptr) return;
  random.one_in(2) ? await_elsewhere(*made) : wait_for_peer(*made);
}

// An edge may not write what it only reads. Its other keys are its own.
void SiteClients::write_forbidden(LinkedNode& node, const std::string& key) {
  const bool is_shared = node.site().reads(key);
  const std::string target = is_shared ? key : "own-" + node.site().name;
  const auto put = [&](Tick& tick) { tick.put(0, target, RowKind::kString, "forbidden", 0); };
  if (use_of(key) != KeyUse::kLongSet && execute(node, target, put, [] {}) && is_shared)
    world_.fail(node.name() + " has written " + key);
}

// Only the founder writes them, so no conflict parts the two.
void SiteClients::write_pair() {
  if (!world_.is_troubled()) return;
  world_.in(20 + world_.random().below(100), [this] { write_pair(); });
  LinkedNode* const node = server_of(*world_.sites().front(), kPair[0]);
  if (node == nullptr) return;
  const std::string value = std::to_string(++pairs_) + std::string(300, ' ');
  const auto put_both = [&](Tick& tick) {
    for (const char* const key : kPair) tick.put(0, key, RowKind::kString, value, 0);
  };
  execute(*node, kPair[0], put_both, [] {});
}

void SiteClients::check_pair(SimSite& site) {
  LinkedNode* const node = server_of(site, kPair[0]);
  if (node == nullptr) return;
  Tick tick(node->sim().keyspace());
  tick.begin_command(node->sim().clock().wall_ms(), ReadTier::kDisk);
  const std::string first(StringReader(tick, 0, kPair[0]).all());
  if (first == StringReader(tick, 0, kPair[1]).all() || !tick.error().ok()) return;
  if (world_.has_large_comparisons()) return world_.excuse(SiteExcuse::kLargeComparison);
  world_.fail(node->name() + " shows half a transaction");
}

std::string SiteClients::check(LinkedNode& node, const std::string& key,
                               const SiteLedger::IsDue& is_due, bool is_final) {
  Tick tick(node.sim().keyspace());
  tick.begin_command(node.sim().clock().wall_ms(), ReadTier::kDisk);
  const Cells found = values_.read(tick, key);
  // A site that is retired while it sends a long string leaves the others without some of its pieces.
  const auto is_orphan = [&key](const CellWrite& write) {
    return write.key == key && write.value && !write.node->site().is_member();
  };
  const bool may_lack_pieces = !tick.error().ok() && use_of(key) == KeyUse::kString &&
                               tick.error().message().starts_with("pieces of the string") &&
                               std::ranges::any_of(ledger_.writes(), is_orphan);
  if (may_lack_pieces) {
    world_.excuse(SiteExcuse::kRetiredPieces);
    return {};
  }
  if (!tick.error().ok())
    return is_final ? fmt::format("{} can't read {}: {}", node.name(), key, tick.error().message())
                    : "";
  const std::string wrong = ledger_.check(key, found, is_due, is_final);
  return wrong.empty() ? wrong : "at " + node.name() + ", " + wrong;
}

// A token covers the writes of a failed primary only if a majority had them.
void SiteClients::await_elsewhere(const CellWrite& write) {
  const SimSite& site = world_.any_site();
  const SimSite& source = write.node->site();
  const bool is_peer = &site != &source && (site.hub == &source || source.hub == &site ||
                                            (site.hub == nullptr && source.hub == nullptr));
  LinkedNode* const node = is_peer && site.reads(write.key) ? server_of(site, write.key) : nullptr;
  if (node == nullptr || node->links() == nullptr) return;
  const uint16_t slot = slot_of(write.key);
  const auto done = [=, this, &write, lineage = lineage_of(*write.node)](uint64_t has) {
    if (has == 0 || !node->serves(slot) || !node->site().reads(write.key)) return;
    if (!node->site().is_member() || !write.node->site().is_member()) return;
    ++figures_.awaited;
    const std::string wrong = check(*node, write.key, only(write));
    if (wrong.empty()) return;
    const bool may_be_discarded =
        lineage_of(*write.node) != lineage || is_replaced(*write.node, slot);
    if (may_be_discarded && !write.is_durable) return world_.excuse(SiteExcuse::kUncommittedToken);
    world_.fail("after AWAIT " + wrong);
  };
  const SiteMoment token{write.node->store().home().slots().epoch,
                         write.node->sim().keyspace().clock_stamp(), write.node->sim().writer()};
  node->links()->await(source.id, slot, token, kWaitMs, done);
}

void SiteClients::wait_for_peer(const CellWrite& write) {
  const TimeMs began = world_.now();
  write.node->links()->wait(1, kWaitMs, [this, &write, began](uint64_t sites) {
    if (sites == 0 || !write.node->leads(slot_of(write.key))) return;
    uint64_t holders = 0;
    for (const auto& site : world_.sites()) {
      if (site->hub != nullptr || site.get() == &write.node->site()) continue;
      const auto may_hold = [&](LinkedNode* node) {
        if (!node->sim().up() || node->sim().began() > began) return true;
        return check(*node, write.key, only(write)).empty();
      };
      holders += std::ranges::any_of(site->nodes, may_hold) ? 1 : 0;
    }
    ++figures_.awaited;
    if (holders < sites) world_.fail("after WAIT, too few sites hold " + describe(write));
  });
}

void SiteClients::check_marks(const std::string& key) {
  const uint16_t slot = slot_of(key);
  HlcStamp& watermark = watermarks_[slot];
  HlcStamp& highest_has = highest_has_[slot];
  for (const auto& site : world_.sites()) {
    LinkedNode* const node =
        site->is_member() && site->reads(key) ? server_of(*site, key) : nullptr;
    if (node == nullptr) continue;
    const std::shared_ptr<const SiteMarks> marks = node->sim().keyspace().site().marks();
    const HlcStamp has = marks->has.at(slot);
    watermark = std::max(watermark, marks->watermark.at(slot));
    highest_has = std::max(highest_has, has);
    ++figures_.checked;
    const bool is_waited_for = site->writes(key) && !site->is_old_copy && !is_replaced(*node, slot);
    if (is_waited_for && proven_marks(*marks).at(slot) < watermark) {
      return world_.fail(fmt::format("the watermark of {} is {}, and {} has only {}", key,
                                     shown_stamp(watermark), node->name(), shown_stamp(has)));
    }
    const HlcStamp due = is_waited_for ? highest_has : has;
    const std::string wrong = check(*node, key, [due](const CellWrite& write, const auto&) {
      return must_be_everywhere(write) && !write.is_backdated && write.stamp <= due;
    });
    if (!wrong.empty()) return world_.fail("a mark claims too much: " + wrong);
  }
}

void SiteClients::look() {
  if (!world_.is_troubled()) return;
  world_.in(1 + world_.random().below(30), [this] { look(); });
  check_marks(site_keys()[world_.random().below(site_keys().size())]);
  check_pair(world_.any_site());
}

void SiteClients::check_all() {
  const auto is_due = [this](const CellWrite& write, const auto&) {
    if (write.is_durable && !must_be_everywhere(write)) world_.excuse(SiteExcuse::kRetiredWrite);
    return must_be_everywhere(write);
  };
  for (const auto& site : world_.sites()) {
    for (const std::string& key : site_keys()) {
      if (!site->is_member() || !site->reads(key)) continue;
      LinkedNode* const node = server_of(*site, key);
      const std::string wrong = node == nullptr ? "no node of " + site->name + " serves " + key
                                                : check(*node, key, is_due, /*is_final=*/true);
      if (!wrong.empty()) return world_.fail(wrong);
    }
  }
}

}  // namespace syntropy::testing
