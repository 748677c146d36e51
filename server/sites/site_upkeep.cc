#include "server/sites/site_upkeep.h"

#include <algorithm>
#include <utility>

#include "server/system/logger.h"

namespace syntropy {
namespace {

constexpr TimeMs kRoundsPerPurge = 4;
constexpr uint64_t kNotesPerAbsence = 8;
// An edge has that long to link after this node has begun to lead. The date may be wrong.
constexpr TimeMs kMaxGraceMs = 3'600'000;

}  // namespace

SiteUpkeep::SiteUpkeep(const LinkContext& context, LinkTable& links)
    : context_(context),
      links_(links),
      purger_(context.keyspace(), context.trees, context.work,
              {.post =
                   [&context](std::function<void()> job) {
                     context.transport.post([&context, job = std::move(job)] {
                       job();
                       context.pump();
                     });
                   },
               .led_slots = [&context] { return context.store.home().slots().led; }}) {}

void SiteUpkeep::reset(TimeMs now) {
  calls_.cancel();
  context_.marks.reset();
  began_at_ = round_at_ = now;
  is_dropping_ = false;
  error_.clear();
}

HlcStamp SiteUpkeep::delivered(const SiteList& list) {
  for (const Site* const site : list.peers()) {
    if (site->is_edge() || !links_.is_linked_with(*site)) continue;
    HlcStamp least = UINT64_MAX;
    for (const SiteLink* const link : links_.links_with(site->id))
      least = std::min(least, link->sender().delivered());
    if (least != UINT64_MAX) delivered_ = std::max(delivered_, least);
  }
  return delivered_;
}

// Only the date of another site shows that this one's is right.
HlcStamp SiteUpkeep::max_promise(const SiteList& list) {
  std::optional<uint64_t> date_ms;
  for (const Site* const site : list.peers()) {
    if (!site->is_edge()) date_ms = std::max(date_ms.value_or(0), links_.peer(site->id).date_ms);
  }
  if (!date_ms) return UINT64_MAX;
  const TimeMs slack_ms = heartbeat_ms(context_.options, list.own().is_edge());
  return *date_ms == 0 ? 0 : hlc_stamp(*date_ms + slack_ms, 0);
}

void SiteUpkeep::drop_old_conflicts() {
  if (std::exchange(is_dropping_, true)) return;
  calls_.change([&store = context_.store] { return store.drop_old_conflicts(); },
                [this](const Status&) { is_dropping_ = false; });  // the next tick finds it again
}

TimeMs SiteUpkeep::pump_purger(TimeMs now) {
  if (links_.reign().slots.empty()) return UINT64_MAX;
  purger_.set_options({.interval_ms = context_.options.purge_ms});
  purger_.tick(now);
  return purger_.next_deadline();
}

TimeMs SiteUpkeep::next_deadline() const {
  return links_.reign().slots.empty() ? UINT64_MAX : round_at_;
}

void SiteUpkeep::tick(const SiteList& list, TimeMs now) {
  context_.store.home().announce(context_.options.address, now);
  if (context_.store.home().is_alone()) set_aside_.look();
  if (links_.reign().slots.empty()) return;
  Keyspace& keyspace = context_.keyspace();
  if (has_excess_conflicts(keyspace.set_aside(), keyspace.clock().wall_ms())) drop_old_conflicts();
  // A program may close its edge soon after the link. A mark from before that has promised nothing.
  const bool is_newly_linked =
      list.own().is_edge() && links_begun_ != links_.links_begun() && round_at_ != UINT64_MAX;
  if (now >= round_at_ || is_newly_linked) begin_round(list);
  if (now >= list_at_) tend_list(list, now);
}

void SiteUpkeep::begin_round(const SiteList& list) {
  round_at_ = UINT64_MAX;
  links_begun_ = links_.links_begun();
  const MarkBook::Round round = context_.marks.begin(list, links_.reign().slots);
  const auto job = [&store = context_.store, round, reign = links_.reign(), digest = list.digest(),
                    max_clock = max_promise(list),
                    held = context_.store.home().is_alone() ? delivered(list) : 0] {
    if (held != 0) (void)store.note_delivered(held);  // if the disk fails, so does the round
    const auto change = [&round](SiteMarks stored, const SlotRanges& owned) {
      return round.to_store(std::move(stored), owned);
    };
    return store.change_marks(reign, digest, change, max_clock);
  };
  calls_.change(job, [this, round](const Result<SiteStore::StoredMarks>& stored) {
    stored.ok() ? await_shard(round, *stored) : end_round(stored.status());
  });
}

void SiteUpkeep::await_shard(const MarkBook::Round& round, const SiteStore::StoredMarks& stored) {
  const auto finish = calls_.on_loop([this, round, stored](const Status& synced) {
    // The node may have followed another one meanwhile.
    const bool holds = synced.ok() && context_.store.reign() == links_.reign();
    if (holds) context_.marks.finish(round, stored.clock, stored.unloaded);
    end_round(synced);
  });
  context_.work.when_synced([&home = context_.store.home(), finish](const Status& synced) {
    synced.ok() ? home.await_shard_synced(finish) : finish(synced);
  });
}

void SiteUpkeep::end_round(const Status& status) {
  error_ = status.message();
  round_at_ = context_.transport.now() + context_.options.purge_ms / kRoundsPerPurge;
}

void SiteUpkeep::tend_list(const SiteList& list, TimeMs now) {
  const SiteOptions& options = context_.options;
  list_at_ = now + options.heartbeat_ms;
  const uint64_t wall_ms = context_.keyspace().clock().wall_ms();
  std::vector<Site> changed;
  for (const Site& site : list.sites) {
    const bool holds_back = site.hub == list.self && (site.is_active() || list.awaits(site));
    if (!holds_back || options.max_absence_ms == 0) continue;
    const uint64_t away_ms = wall_ms - std::min(wall_ms, site.seen_ms);
    if (!links_.links_with(site.id).empty()) {
      if (away_ms > options.max_absence_ms / kNotesPerAbsence)
        changed.emplace_back(site).seen_ms = wall_ms;
    } else if (away_ms > options.max_absence_ms && !site.is_paused &&
               now - began_at_ > std::min(options.max_absence_ms, kMaxGraceMs)) {
      logger().warn("the edge '{}' has been away for longer than 'site-max-absence': retired",
                    site.name);
      changed.emplace_back(site).standing = SiteStanding::kRetired;
    }
  }
  const Site& own = list.own();
  const SiteHome& home = context_.store.home();
  std::vector<std::string> addresses = home.addresses();
  if (home.is_alone() && !options.address.empty()) addresses = {options.address};
  if (!own.is_edge() && links_.reign().slots.contains(uint16_t{0}) &&
      !std::ranges::includes(own.addresses, addresses)) {
    changed.emplace_back(own).addresses = addresses;
    changed.back().addressed_ms = std::max(wall_ms, own.addressed_ms + 1);
  }
  if (changed.empty()) return;
  const auto join = [changed](SiteList* next) {
    for (const Site& site : changed) next->join(site, /*is_own_view=*/true);
    return Status();
  };
  calls_.change([&store = context_.store, join] { return store.change_list(join); },
                [](const Status&) {});  // what is not stored is found again
}

}  // namespace syntropy
