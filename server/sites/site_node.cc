#include "server/sites/site_node.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "server/config/glob.h"
#include "server/sites/group/invitation.h"
#include "storage/base/slot.h"
#include "storage/keyspace/cache/key_uses.h"

namespace syntropy {
namespace {

constexpr TimeMs kTicksPerRetry = 5;

PeerCondition condition_of_refusal(std::optional<RefusalKind> kind) {
  switch (kind.value_or(RefusalKind::kLater)) {
    case RefusalKind::kElsewhere:
    case RefusalKind::kLater:
    case RefusalKind::kOutdated:
      break;
    case RefusalKind::kPaused:
      return PeerCondition::kPaused;
    case RefusalKind::kClock:
      return PeerCondition::kClock;
    case RefusalKind::kOldCopy:
    case RefusalKind::kRetired:
    case RefusalKind::kInvalid:
      return PeerCondition::kRefused;
  }
  return PeerCondition::kDown;
}

std::set<std::string> peer_hosts(const SiteList& list) {
  std::set<std::string> hosts;
  for (const Site& site : list.sites) {
    if (site.id == list.self || site.is_retired()) continue;
    for (const std::string& text : site.addresses) {
      if (const auto address = parse_site_address(text)) hosts.insert(address->host);
    }
  }
  return hosts;
}

}  // namespace

SiteNode::SiteNode(const Parts& parts, SiteOptions options)
    : options_(std::move(options)),
      events_(parts.events),
      context_{parts.store, parts.trees, parts.work, parts.transport,
               marks_,      spill_,      options_,   [this] { wake(); }},
      spill_(context_, parts.log_files) {
  context_.events.published = std::bind_front(&SiteNode::receive, this);
  context_.events.lost = [this](const Site& peer, bool are_own, std::vector<SiteRow> rows) {
    if (events_.lost) events_.lost(peer, are_own, std::move(rows));
  };
}

SiteNode::~SiteNode() = default;

Status SiteNode::start() {
  Status started = context_.transport.start(*this);
  if (!started.ok()) return started;
  context_.transport.post([this] {
    started_at_ = context_.transport.now();
    pump();
  });
  context_.keyspace().between_commits([this] { context_.keyspace().listeners().add(this); });
  return {};
}

void SiteNode::stop() {
  context_.keyspace().between_commits([this] { context_.keyspace().listeners().remove(this); });
  context_.transport.stop();
  context_.keyspace().uses().set_listing(false);
  const HlcStamp delivered =
      list_ && context_.store.home().is_alone() ? upkeep_.delivered(*list_) : 0;
  if (delivered != 0) (void)context_.store.note_delivered(delivered);  // an older one is still true
  std::unique_lock lock(mutex_);
  is_stopped_ = true;
  const auto unbegun = std::exchange(new_waits_, {});
  lock.unlock();
  for (const auto& [timeout_ms, make] : unbegun) waits_.push_back(make());
  for (const Wait& wait : std::exchange(waits_, {})) wait.check(/*is_last=*/true);
}

void SiteNode::set_options(SiteOptions options) {
  context_.transport.post([this, options = std::move(options)] {
    options_ = options;
    tick_at_ = 0;
    pump();
  });
}

// --- Pub/Sub and uses ----------------------------------------------------------------------------

bool SiteNode::shares(std::string_view channel) const {
  return std::ranges::any_of(options_.channels, [channel](const std::string& pattern) {
    return glob_match(pattern, channel);
  });
}

// A message goes where a row of its channel's name would: from a core site only to edges.
void SiteNode::forward(const LinkPublish& publication, const Site& from) {
  const std::string& channel = publication.channel;
  const bool is_own = from.id == list_->self;
  if (from.is_edge() && !from.scope.may_write(channel)) return;
  for (SiteLink* const link : links_.all_links()) {
    const Site& peer = link->terms().peer;
    const bool wants = peer.is_edge() ? peer.scope.may_read(channel) : is_own || from.is_edge();
    if (wants && peer.id != from.id && link->terms().slots.contains(slot_of(channel)))
      link->offer(publication);
  }
}

void SiteNode::publish(LinkPublish publication) {
  constexpr size_t kMaxWaitingBytes = size_t{64} << 20;
  const size_t bytes = publication.channel.size() + publication.message.size();
  if (publishing_bytes_ > kMaxWaitingBytes) return;
  publishing_bytes_ += bytes;
  context_.transport.post([this, bytes, publication = std::move(publication)] {
    publishing_bytes_ -= bytes;
    if (!list_ || !shares(publication.channel)) return;
    forward(publication, list_->own());
    links_.wake_all();
    wake();
  });
}

void SiteNode::receive(const Site& from, const LinkPublish& publication) {
  if (!shares(publication.channel)) return;
  forward(publication, from);
  links_.wake_all();
  if (events_.published) events_.published(from, publication);
}

void SiteNode::share_uses() {
  std::vector<SiteLink*> links = links_.all_links();
  std::erase_if(links, [](const SiteLink* link) { return !link->peer_evicts(); });
  KeyUses& uses = context_.keyspace().uses();
  lists_uses_ = !links.empty();
  uses.set_listing(lists_uses_);
  LinkUses used;
  for (const uint64_t hash : uses.take_listed()) put_fixed64_le(&used.hashes, hash);
  if (used.hashes.empty()) return;
  for (SiteLink* const link : links) link->offer(used);
}

void SiteNode::leave() {
  context_.transport.post([this] {
    for (SiteLink* const link : links_.all_links()) {
      if (!link->terms().peer.is_edge()) link->offer(LinkLeave());
    }
    pump();
  });
}

Status SiteNode::on_message(const Remote&, uint8_t, std::string_view) {
  return Status::invalid_argument("sites talk only over streams");
}

void SiteNode::on_stream_open(StreamId stream, const Remote& remote, uint8_t purpose) {
  links_.on_open(stream, remote, purpose);
  wake();
}

Status SiteNode::on_stream_frame(StreamId stream, uint8_t type, std::string_view payload) {
  wake();
  return links_.on_frame(stream, type, payload);
}

void SiteNode::on_stream_closed(StreamId stream, const Status& why) {
  links_.on_closed(stream, why);
  wake();
}

// From any thread. No link ships more often than once a millisecond, so one commit in that time wakes the loop.
void SiteNode::log_moved() {
  if (!has_log_moved_.exchange(true)) wake();
}

// From any thread.
void SiteNode::wake() {
  if (is_woken_.exchange(true)) return;
  context_.transport.post([this] {
    is_woken_ = false;
    // One more tick and report follow the last event.
    busy_until_ = std::max({tick_at_, report_at_, context_.transport.now()}) + 1;
    pump();
  });
}

void SiteNode::tick(TimeMs now) {
  tick_at_ = now + options_.retry_ms / kTicksPerRetry;
  if (!list_) return;
  upkeep_.tick(*list_, now);
  hosts_.tend([this] { return peer_hosts(*list_); });
  share_uses();
}

// Whatever brings work also brings a pump. So a node that has had none for a while needs no tick until then.
TimeMs SiteNode::idle_until(TimeMs now) const {
  const bool is_busy = now < busy_until_ || lists_uses_ || !waits_.empty() || has_log_moved_;
  if (is_busy || !list_ || !context_.store.home().is_alone()) return 0;
  return std::min({now + heartbeat_ms(options_, list_->own().is_edge()), upkeep_.next_deadline(),
                   links_.next_dial()});
}

void SiteNode::pump() {
  const TimeMs now = context_.transport.now();
  if (now >= listen_at_) {
    listen_at_ = UINT64_MAX;
    has_log_moved_ = false;
  } else if (has_log_moved_) {
    listen_at_ = now + 1;
  }
  list_ = context_.keyspace().site().list();
  const bool is_new = links_.review(list_, list_ ? context_.store.reign() : Reign());
  if (is_new) upkeep_.reset(now);
  if (is_new || now >= tick_at_ || spill_.is_due()) spill_.pump(list_.get(), links_.reign());
  std::unique_lock lock(mutex_);
  const auto begun = std::exchange(new_waits_, {});
  lock.unlock();
  for (const auto& [timeout_ms, make] : begun) {
    waits_.push_back(make());
    waits_.back().deadline = timeout_ms == 0 ? UINT64_MAX : now + timeout_ms;
  }
  if (now >= tick_at_) tick(now);
  links_.pump(now);
  if (now >= report_at_) publish_report(now);
  std::erase_if(waits_, [now](const Wait& wait) { return wait.check(now >= wait.deadline); });
  TimeMs next = std::min({std::max(tick_at_, idle_until(now)), listen_at_, links_.next_deadline()});
  if (list_) next = std::min(next, upkeep_.pump_purger(now));
  for (const Wait& wait : waits_) next = std::min(next, wait.deadline);
  context_.transport.set_alarm(next);
}

// --- waits ---------------------------------------------------------------------------------------

// `make` runs on the loop, unless the node has stopped. Then nothing else uses the links.
void SiteNode::add_wait(uint64_t timeout_ms, std::function<Wait()> make) {
  std::unique_lock lock(mutex_);
  if (is_stopped_) return static_cast<void>(make().check(/*is_last=*/true));
  new_waits_.emplace_back(timeout_ms, std::move(make));
  lock.unlock();
  wake();
}

bool SiteNode::holds(const Site& site, uint64_t offset) const {
  const auto is_held = [offset](const SiteLink* link) { return link->sender().is_held(offset); };
  return !links_.reign().slots.empty() && links_.is_linked_with(site) &&
         std::ranges::all_of(links_.links_with(site.id), is_held);
}

void SiteNode::wait(uint64_t sites, uint64_t timeout_ms, std::function<void(uint64_t)> done) {
  const LogPoint position = context_.log().end();
  const auto check = [this, sites, position, done = std::move(done)](bool is_last) {
    const bool leads =
        list_ && position.lineage && context_.store.reign().lineage == position.lineage;
    uint64_t count = 0;
    for (const Site* const site : leads ? list_->peers() : std::vector<const Site*>())
      count += !site->is_edge() && holds(*site, position.offset) ? 1 : 0;
    if (count < sites && leads && !is_last) return false;
    done(count);
    return true;
  };
  add_wait(timeout_ms, [check] { return Wait{0, check}; });
}

void SiteNode::await(SiteId site, uint16_t slot, SiteMoment moment, uint64_t timeout_ms,
                     std::function<void(uint64_t)> done) {
  auto check = [this, site, slot, moment, done = std::move(done), poll_at = TimeMs{0},
                first_poll = UINT64_MAX](bool is_last) mutable {
    PeerState& peer = links_.peer(site);
    const auto is_fresh = [&](const SiteLink* link) {
      return link->terms().slots.contains(slot) && link->receiver().polled() >= first_poll;
    };
    const bool has =
        peer.progress.has(slot, moment, std::ranges::any_of(links_.links_with(site), is_fresh)) ||
        context_.keyspace().site().marks()->has.at(slot) >= moment.stamp;
    if (has || is_last) {
      done(has ? 1 : 0);
      return true;
    }
    if (const TimeMs now = context_.transport.now(); now >= poll_at) {
      poll_at = now + options_.retry_ms / kTicksPerRetry;
      first_poll = std::min(first_poll, ++peer.poll);
      wake();
    }
    return false;
  };
  add_wait(timeout_ms, [check] { return Wait{0, check}; });
}

Status SiteNode::check_synced(const Site& site, uint64_t offset, uint64_t poll) {
  const auto is_polled = [poll](const SiteLink* link) { return link->receiver().polled() >= poll; };
  if (holds(site, offset) && std::ranges::all_of(links_.links_with(site.id), is_polled)) return {};
  const std::string& error = links_.peer(site.id).error;
  const std::string why = site.is_paused                ? "the link is paused"
                          : links_.is_linked_with(site) ? "rows are still on their way"
                          : error.empty()               ? "it has not answered"
                                                        : error;
  return Status::unavailable("not in sync with the site '" + site.name + "': " + why);
}

void SiteNode::sync(uint64_t timeout_ms, std::function<void(const Status&)> done) {
  add_wait(timeout_ms, [this, offset = context_.log().offset(), done = std::move(done)] {
    // A shard that has yet to hear of an invitation refuses it once.
    constexpr uint64_t kMaxRefusals = 2;
    std::map<SiteId, std::pair<uint64_t, uint64_t>> began;  // the poll, and the refusals before
    for (const Site* const site : list_ ? list_->peers() : std::vector<const Site*>()) {
      if (site->is_edge()) continue;
      PeerState& peer = links_.peer(site->id);
      began[site->id] = {++peer.poll, peer.final_refusals};
      if (dials(list_->own(), *site)) links_.dial_now(site->id);
    }
    return Wait{
        0, [this, offset, began, done](bool is_last) {
          Status synced = list_ && !list_->own().is_retired()
                              ? Status()
                              : Status::unavailable("this site was retired: it must rejoin");
          is_last = is_last || !synced.ok();
          for (const auto& [id, counts] : began) {
            const Site* const site = synced.ok() ? list_->find(id) : nullptr;
            if (site == nullptr || !list_->is_peer(*site)) continue;
            synced = check_synced(*site, offset, counts.first);
            is_last = is_last || links_.peer(id).final_refusals >= counts.second + kMaxRefusals;
          }
          if (!synced.ok() && !is_last) return false;
          publish_report(context_.transport.now());
          done(synced);
          return true;
        }};
  });
}

void SiteNode::compare(SiteId site, std::function<void(const Result<uint64_t>&)> done) {
  add_wait(0, [this, site, done = std::move(done)] {
    const std::vector<SiteLink*> links = links_.links_with(site);
    for (SiteLink* const link : links) link->check();
    return Wait{0, [this, site, count = links.size(), done](bool is_last) {
                  const Site* const peer = list_ ? list_->find(site) : nullptr;
                  const std::vector<SiteLink*> present = links_.links_with(site);
                  const auto is_checked = [](const SiteLink* link) { return link->is_checked(); };
                  if (is_last || peer == nullptr || !links_.is_linked_with(*peer) ||
                      present.size() != count || !std::ranges::all_of(present, is_checked)) {
                    const std::string& error = links_.peer(site).error;
                    done(Status::unavailable("there is no link with that site" +
                                             (error.empty() ? "" : ": " + error)));
                    return true;
                  }
                  uint64_t rows = 0;
                  for (const SiteLink* const link : present) {
                    const std::optional<uint64_t> differences = link->differences();
                    if (!differences) return false;
                    rows += *differences;
                  }
                  done(rows);
                  return true;
                }};
  });
}

// --- the report ----------------------------------------------------------------------------------

PeerReport SiteNode::report_on(const Site& site, TimeMs now) {
  PeerState& peer = links_.peer(site.id);
  PeerReport report{.name = site.name,
                    .is_edge = site.is_edge(),
                    .clock_ahead_ms = peer.clock_ahead_ms,
                    .traffic = peer.traffic,
                    .sent_rows = peer.sent_rows,
                    .comparisons = peer.comparisons,
                    .round_trips = peer.round_trips,
                    .merged = peer.merged,
                    .error = peer.error};
  const SlotRanges& slots = links_.reign().slots;
  if (!list_->is_peer(site) || !slots.intersects(shared_slots(list_->own(), site))) {
    report.condition = site.is_retired()      ? PeerCondition::kRetired
                       : !site.is_active()    ? PeerCondition::kInvited
                       : list_->is_peer(site) ? PeerCondition::kUnshared
                                              : PeerCondition::kRefused;
    peer.followed_at = now;
    const uint64_t wall_ms = context_.keyspace().clock().wall_ms();
    if (list_->awaits(site) && slots.intersects(site.scope.write_slots()))
      report.mark_age_ms = wall_ms - std::min(wall_ms, site.seen_ms);
    return report;
  }
  const std::vector<SiteLink*> links = links_.links_with(site.id);
  report.condition = site.is_paused ? PeerCondition::kPaused : condition_of_refusal(peer.refusal);
  if (links_.is_linked_with(site)) {
    const bool follows = std::ranges::all_of(links, &SiteLink::is_following);
    report.condition = follows ? PeerCondition::kFollowing : PeerCondition::kComparing;
    if (follows) peer.followed_at = now;
    report.error.clear();
    const SiteLink* const oldest = std::ranges::min(links, {}, &SiteLink::peer_level);
    report.format_level = static_cast<uint32_t>(oldest->peer_level());
  }
  report.lag_ms = now - std::max(peer.followed_at, started_at_);
  for (const SiteLink* const link : links)
    report.lag_ms = std::max(report.lag_ms, link->sender().lag_ms(now));
  if (const HlcStamp sent = marks_.sent_by(*list_, site, slots); sent != UINT64_MAX) {
    // After a restart no mark is known, and the stored `has` tells how old the last one was.
    const HlcStamp last = std::max(sent, context_.keyspace().site().marks()->has.least(slots));
    const uint64_t since_ms = std::max(hlc_ms(last), list_->own().seen_ms);
    const uint64_t wall_ms = context_.keyspace().clock().wall_ms();
    report.mark_age_ms = std::max<uint64_t>(1, wall_ms - std::min(wall_ms, since_ms));
  }
  return report;
}

void SiteNode::publish_report(TimeMs now) {
  auto report = std::make_shared<SiteReport>();
  if (list_) {
    const Site& own = list_->own();
    const SlotRanges& slots = links_.reign().slots;
    const std::shared_ptr<const SiteMarks> marks = context_.keyspace().site().marks();
    const uint64_t wall_ms = context_.keyspace().clock().wall_ms();
    const uint64_t since_ms = std::max(hlc_ms(marks->watermark.least(slots)), own.seen_ms);
    *report = {own.name,         own.is_edge(),
               own.is_retired(), marks->unloaded().intersects(slots),
               slots.count(),    wall_ms - std::min(wall_ms, since_ms),
               upkeep_.error(),  {}};
    report->held_bytes = upkeep_.purger().held_bytes();
    report->purged_rows = upkeep_.purger().purged_rows();
    report->log_bytes = spill_.bytes();
    report->secrets = list_->keys.size();
    report->has_tls = !list_->authority.empty();
    report->delivered = context_.store.home().is_alone() ? upkeep_.delivered(*list_) : 0;
    const uint64_t latest_ms = hlc_ms(context_.keyspace().latest_stamp());
    if (latest_ms > wall_ms + options_.max_drift_ms) report->stamps_ahead_ms = latest_ms - wall_ms;
    for (const Site& site : list_->sites) {
      const bool is_replaced = site.is_retired() && list_->named(site.name) != &site;
      if (site.id != own.id && !is_replaced) report->peers.push_back(report_on(site, now));
    }
    std::ranges::sort(report->peers, {}, &PeerReport::name);
  }
  report_at_ = now + options_.retry_ms / kTicksPerRetry + report->peers.size();
  const std::lock_guard lock(mutex_);
  report_ = std::move(report);
}

std::shared_ptr<const SiteReport> SiteNode::report() const {
  const std::lock_guard lock(mutex_);
  return report_;
}

}  // namespace syntropy
