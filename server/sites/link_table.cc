#include "server/sites/link_table.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "server/sites/group/edge_renewal.h"
#include "server/sites/group/invitation.h"
#include "server/system/logger.h"

namespace syntropy {
namespace {

constexpr size_t kMaxEarlyMessages = 16;
// In SiteOptions::retry_ms.
constexpr TimeMs kRefusedPause = 4;
constexpr TimeMs kDialedSidePause = 20;

bool is_final(RefusalKind kind) {
  return kind == RefusalKind::kOldCopy || kind == RefusalKind::kRetired ||
         kind == RefusalKind::kInvalid;
}

}  // namespace

bool LinkTable::review(const std::shared_ptr<const SiteList>& list, const Reign& reign) {
  if (list == list_ && reign == reign_) return false;
  const bool is_new_reign = reign != reign_ || !list || !list_ || list->self != list_->self;
  const bool is_new_group = is_new_reign || list->digest() != list_->digest();
  const std::shared_ptr<const SiteList> before = std::exchange(list_, list);
  reign_ = reign;
  for (const auto& [stream, connection] : connections_) {
    if (is_new_reign) close(*connection, "the slots or the role of a node have changed");
    // Also one that has said hello with the old list.
    if (!is_new_reign && list->keys != before->keys) close(*connection, "the secret has changed");
    if (connection->link) review_link(*connection, is_new_group);
  }
  for (auto& [site, peer] : peers_) {
    if (is_new_reign) peer.progress = {};
    // An edge's log may have what it wrote under a new prefix while those keys were its own.
    const auto scope_in = [site = site](const SiteList& known) {
      return known.find(site) != nullptr ? known.find(site)->scope : KeyScope();
    };
    if (is_new_reign || (is_edge_id(site) ? scope_in(*list) != scope_in(*before) : is_new_group)) {
      peer.positions.clear();
      peer.surpluses.clear();
    }
  }
  return is_new_group;
}

void LinkTable::review_link(Connection& connection, bool is_new_group) {
  const Site* const site = list_->find(connection.site);
  if (site == nullptr || !list_->is_peer(*site) || site->is_paused) {
    close(connection, "the link was paused, or a site was retired");
  } else if (site->is_edge() ? site->scope != connection.link->terms().peer.scope : is_new_group) {
    close(connection, "the list of sites has changed");
  }
}

LinkTable::Connection& LinkTable::add(StreamId stream, SiteId site) {
  const bool has_edge = is_edge_id(site) || list_->own().is_edge();
  auto& connection = connections_[stream] = std::make_unique<Connection>(context_, site, has_edge);
  connection->stream = stream;
  connection->ends_at = context_.transport.now() + silence_ms(*connection);
  by_site_.emplace(site, connection.get());
  active_.insert(stream);
  return *connection;
}

TimeMs LinkTable::silence_ms(const Connection& connection) const {
  return SiteOptions::kSilentHeartbeats * heartbeat_ms(context_.options, connection.has_edge);
}

void LinkTable::dial(const Site& site, TimeMs now) {
  SiteDialer& dialer = dialers_[site.id];
  if (!dialer.has_waited() && !dials(list_->own(), site))
    dialer.wait_until(now + kDialedSidePause * context_.options.retry_ms);
  SlotRanges missing = reign_.slots.intersection(shared_slots(list_->own(), site));
  for (auto [at, end] = by_site_.equal_range(site.id); at != end; ++at)
    missing.remove(at->second->slots);
  if (missing.empty()) return;
  for (SlotAddress& to : dialer.take_dials(missing, site.addresses, now)) {
    const std::optional<PeerAddress> address = parse_site_address(to.address);
    if (!address) {
      dialer.note_failure(to.address);
      continue;
    }
    Connection& connection =
        add(context_.transport.open_stream({NodeId(), *address}, kSiteStream), site.id);
    connection.state = Connection::State::kDialing;
    connection.address = std::move(to.address);
    connection.slots = std::move(to.slots);
  }
}

LinkHello LinkTable::hello_for(const Site& site, const SlotRanges& slots) const {
  const Keyspace& keyspace = context_.keyspace();
  return {kLinkVersion,
          list_->self,
          site.id,
          keyspace.clock().wall_ms(),
          slots,
          keyspace.site().marks()->only(slots),
          list_for_peer(*list_, site),
          context_.store.home().owners()};
}

void LinkTable::on_open(StreamId stream, const Remote& remote, uint8_t purpose) {
  const auto at = connections_.find(stream);
  if (at == connections_.end()) {
    if (!list_ || remote.outbound || purpose != kSiteStream)
      return context_.transport.close_stream(stream);
    add(stream, site_of(remote.id));
    return;
  }
  Connection& connection = *at->second;
  connection.state = Connection::State::kGreeting;
  connection.ends_at = context_.transport.now() + silence_ms(connection);
  connection.channel.push(hello_for(*list_->find(connection.site), connection.slots));
}

Status LinkTable::on_frame(StreamId stream, uint8_t type, std::string_view payload) {
  const auto at = connections_.find(stream);
  if (at == connections_.end() || at->second->state == Connection::State::kClosing) return {};
  Connection& connection = *at->second;
  active_.insert(stream);
  connection.ends_at = context_.transport.now() + silence_ms(connection);
  Result<std::optional<LinkMessage>> message = connection.channel.receive(type, payload);
  if (!message.ok()) {
    refuse(connection, {RefusalKind::kInvalid, std::string(message.status().message())});
  } else if (std::optional<LinkMessage>& whole = *message) {
    receive(connection, std::move(*whole));
  }
  return {};
}

void LinkTable::receive(Connection& connection, LinkMessage message) {
  if (const auto* const refusal = std::get_if<LinkRefusal>(&message))
    return take_refusal(connection, *refusal);
  if (connection.link) return connection.link->receive(std::move(message));
  auto* const hello = std::get_if<LinkHello>(&message);
  if (connection.state == Connection::State::kGreeting && hello != nullptr) {
    connection.hello = std::move(*hello);
    connection.state = Connection::State::kAdmitting;
  } else if (connection.state != Connection::State::kGreeting &&
             connection.early.size() < kMaxEarlyMessages) {
    connection.early.push_back(std::move(message));
  } else {
    close(connection, "the peer has not said hello");
  }
}

void LinkTable::take_refusal(Connection& connection, const LinkRefusal& refusal) {
  if (!is_edge_id(connection.site)) {
    SiteDialer& dialer = dialers_[connection.site];
    dialer.note_owners(refusal.owners);
    if (refusal.kind == RefusalKind::kRetired) {
      const auto retire = [](SiteList* list) {
        list->find(list->self)->standing = SiteStanding::kRetired;
        return Status();
      };
      calls_.change([&store = context_.store, retire] { return store.change_list(retire); },
                    [](const Status&) {});  // the next refusal brings it again
    }
  }
  if (refusal.kind == RefusalKind::kOutdated && connection.site == list_->own().hub)
    return renew(connection, refusal.renewal);
  note_end(connection, refusal.kind, refusal.text);
  close(connection, {});
}

// The connection stays meanwhile, so that its slots are not dialed again.
void LinkTable::renew(Connection& connection, const std::string& renewal) {
  connection.state = Connection::State::kStoring;
  connection.calls.change(
      [&store = context_.store, renewal] { return store.renew(renewal); },
      [this, &connection](const Status& taken) {
        const bool is_refused = taken.is(StatusCode::kInvalidArgument);
        note_end(connection, is_refused ? RefusalKind::kInvalid : RefusalKind::kOutdated,
                 taken.ok() ? "the hub has renewed this edge" : taken.message());
        close(connection, {});
      });
}

void LinkTable::admit(Connection& connection) {
  const LinkHello& hello = connection.hello;
  const bool was_dialed = connection.address.empty();
  if (hello.from != connection.site)
    return refuse(connection, {RefusalKind::kInvalid, "the address leads to another site"});
  SiteList next = *list_;
  const uint64_t wall_ms = context_.keyspace().clock().wall_ms();
  if (auto refusal = admit_site(&next, hello, wall_ms, context_.options.max_drift_ms))
    return refuse(connection, std::move(*refusal));
  Site site = *next.find(connection.site);
  std::optional<LinkRefusal> renewal;
  if (site.is_edge()) {
    const Site claimed = decode_site_list(hello.list)->own();
    renewal = check_renewal(next, claimed);
    if (renewal) site.scope = claimed.scope;  // an old copy must be told by the slots that it had
  }
  if (!site.is_edge()) dialers_[site.id].note_owners(hello.owners);
  const SlotRanges slots =
      hello.slots.intersection(reign_.slots).intersection(shared_slots(next.own(), site));
  if (slots.empty() || (!was_dialed && slots != hello.slots))
    return refuse(connection,
                  {RefusalKind::kElsewhere, "no node that leads the slots has answered"});
  LinkTerms terms = make_link_terms(next.own(), site, hello, slots, reign_.lineage);
  terms.has_third_core = !terms.has_edge() && next.has_third_core();
  if (!terms.has_edge())
    context_.marks.note_unloaded(site.id, terms.peer_marks.unloaded().intersection(slots));
  std::optional<LinkRefusal> refusal =
      check_marks(terms, *list_, *context_.keyspace().site().marks());
  if (!refusal) refusal = std::move(renewal);
  if (refusal) return refuse(connection, std::move(*refusal));
  if (next != *list_) return store_list(connection);
  if (!next.is_peer(site)) return refuse(connection, {RefusalKind::kLater, "a site was retired"});
  if (!was_dialed && !terms.has_edge() && decode_site_list(hello.list)->digest() != list_->digest())
    return close(connection, "the list of sites has changed");
  refusal = check_sources(terms);
  if (refusal) return refuse(connection, std::move(*refusal));
  if (was_dialed) connection.channel.push(hello_for(site, slots));
  begin_link(connection, std::move(terms));
}

// Then admit() looks again.
void LinkTable::store_list(Connection& connection) {
  connection.state = Connection::State::kStoring;
  const auto job = [&store = context_.store, hello = connection.hello,
                    max_drift_ms = context_.options.max_drift_ms] {
    return store.change_list([&](SiteList* list) {
      (void)admit_site(list, hello, store.keyspace().clock().wall_ms(), max_drift_ms);
      return Status();
    });
  };
  connection.calls.change(job, [this, &connection](const Status& stored) {
    connection.state = Connection::State::kAdmitting;
    if (!stored.ok()) refuse(connection, {RefusalKind::kLater, std::string(stored.message())});
  });
}

std::optional<LinkRefusal> LinkTable::check_sources(const LinkTerms& terms) const {
  const SlotRanges wanted =
      context_.keyspace().site().marks()->unloaded().intersection(terms.slots);
  for (const auto& [stream, other] : connections_) {
    if (wanted.empty() || !other->link || other->site == terms.peer.id) continue;
    const LinkTerms& source = other->link->terms();
    if (source.peer.is_edge() ||
        !source.slots.difference(source.peer_marks.unloaded()).intersects(wanted))
      continue;
    return LinkRefusal{RefusalKind::kLater, "the site '" + terms.own.name + "' is still loading"};
  }
  return std::nullopt;
}

void LinkTable::begin_link(Connection& connection, LinkTerms terms) {
  for (auto [at, end] = by_site_.equal_range(connection.site); at != end; ++at) {
    if (at->second->link && at->second->slots.intersects(terms.slots))
      close(*at->second, "a newer link has replaced it");
  }
  context_.marks.limit(connection.site, terms.slots, terms.peer_marks.has);
  PeerState& peer = peers_[connection.site];
  ++links_begun_;
  peer.date_ms = connection.hello.wall_ms;
  peer.refusal.reset();
  peer.error.clear();
  peer.logged_refusal.clear();
  logger().log(terms.peer.is_edge() ? spdlog::level::debug : spdlog::level::info,
               "site '{}': linked for slots {}", terms.peer.name, terms.slots.text());
  connection.slots = terms.slots;
  connection.state = Connection::State::kLinked;
  connection.hello = {};
  connection.link =
      std::make_unique<SiteLink>(context_, std::move(terms), peer, connection.channel);
  for (LinkMessage& message : std::exchange(connection.early, {}))
    connection.link->receive(std::move(message));
}

void LinkTable::refuse(Connection& connection, LinkRefusal refusal) {
  note_end(connection, refusal.kind, refusal.text);
  if (refusal.kind == RefusalKind::kElsewhere) refusal.owners = context_.store.home().owners();
  connection.channel.push(std::move(refusal));
  connection.ends_at = context_.transport.now() + kRefusedPause * context_.options.retry_ms;
}

// The connection has no link from here on.
void LinkTable::note_end(Connection& connection, std::optional<RefusalKind> kind,
                         std::string_view why) {
  if (std::exchange(connection.state, Connection::State::kClosing) == Connection::State::kClosing)
    return;
  const bool was_linked = std::exchange(connection.link, nullptr) != nullptr;
  connection.calls.cancel();
  connection.slots.clear();
  const Site* const site = list_ ? list_->find(connection.site) : nullptr;
  if (site == nullptr) return;
  PeerState& peer = peers_[site->id];
  const std::string error = printable(why);
  const bool is_refused = kind && kind != RefusalKind::kElsewhere && kind != RefusalKind::kLater &&
                          kind != RefusalKind::kOutdated;
  if (is_refused ? std::exchange(peer.logged_refusal, error) != error
                 : was_linked && !site->is_edge())
    logger().warn("site '{}': {}", site->name, error);
  // A store that has reused an invitation says nothing about the site that is linked.
  const bool was_admitted = is_refused && kind != RefusalKind::kInvalid;
  if (was_linked || was_admitted || links_with(site->id).empty() || !connection.address.empty()) {
    peer.refusal = kind;
    peer.error = error;
    peer.final_refusals += kind && is_final(*kind) ? 1 : 0;
  }
  if (site->is_edge()) return;
  SiteDialer& dialer = dialers_[site->id];
  if (!was_linked && !kind) dialer.note_failure(connection.address);
  const TimeMs retry_ms = context_.options.retry_ms;
  TimeMs pause_ms = was_linked || kind == RefusalKind::kElsewhere ? retry_ms / 5 : retry_ms;
  if (is_refused) pause_ms = kRefusedPause * retry_ms;
  if (!dials(list_->own(), *site)) pause_ms = kDialedSidePause * retry_ms;
  dialer.wait_until(context_.transport.now() + pause_ms);
}

void LinkTable::close(Connection& connection, std::string_view why) {
  note_end(connection, std::nullopt, why);
  if (connection.stream != 0) context_.transport.close_stream(std::exchange(connection.stream, 0));
}

void LinkTable::on_closed(StreamId stream, const Status& why) {
  const auto at = connections_.find(stream);
  if (at == connections_.end()) return;
  Connection& connection = *at->second;
  connection.stream = 0;
  const bool lacks_address = connection.state == Connection::State::kDialing &&
                             !why.message().starts_with(connection.address);
  std::string error = (lacks_address ? connection.address + ": " : "") + std::string(why.message());
  const bool has_never_linked = list_ && context_.keyspace().site().is_loading();
  if (connection.state == Connection::State::kDialing && has_never_linked &&
      list_->authority.empty())
    error += " (a group without TLS links only within one machine: see 'syntropy site tls')";
  close(connection, error);
}

void LinkTable::pump(Connection& connection, TimeMs now) {
  if (connection.state == Connection::State::kAdmitting) admit(connection);
  if (connection.link) {
    if (!connection.link->refusal() && connection.link->status().ok()) connection.link->pump(now);
    if (std::optional<LinkRefusal> refusal = connection.link->refusal()) {
      refuse(connection, std::move(*refusal));
    } else if (const Status status = connection.link->status(); !status.ok()) {
      close(connection, status.message());
    }
  }
  if (now >= connection.ends_at) close(connection, "the peer is silent");
  if (connection.stream == 0 || connection.state == Connection::State::kDialing) return;
  const auto write = [&](uint8_t type, std::string_view payload) {
    return context_.transport.write(connection.stream, type, payload);
  };
  connection.channel.flush(write, context_.options.rate, now);
  if (connection.link) peers_[connection.site].traffic.add(connection.channel.take_traffic());
}

bool LinkTable::may_rest(const Connection& connection) {
  return is_edge_id(connection.site) && connection.link && connection.link->is_idle() &&
         connection.channel.is_flushed();
}

void LinkTable::remove(StreamId stream) {
  const auto removed = connections_.extract(stream);
  const Connection* const connection = removed.mapped().get();
  const auto [begin, end] = by_site_.equal_range(connection->site);
  by_site_.erase(std::find_if(
      begin, end, [connection](const auto& entry) { return entry.second == connection; }));
}

void LinkTable::pump(TimeMs now) {
  if (now >= sweep_at_) {
    sweep_at_ = now + context_.options.edge_pace_ms;
    for (const auto& [stream, connection] : connections_) active_.insert(active_.end(), stream);
  }
  for (auto at = active_.begin(); at != active_.end();) {
    Connection& connection = *connections_.at(*at);
    pump(connection, now);
    const bool is_closed = connection.stream == 0;
    if (is_closed) remove(*at);
    at = is_closed || may_rest(connection) ? active_.erase(at) : std::next(at);
  }
  if (!list_) return;
  for (const Site& site : list_->sites) {
    if (!site.is_edge() && !site.is_paused && list_->is_peer(site)) dial(site, now);
  }
}

// Dials and silence are left to the node's regular ticks.
TimeMs LinkTable::next_deadline() const {
  TimeMs next = active_.size() < connections_.size() ? sweep_at_ : UINT64_MAX;
  for (const StreamId stream : active_) {
    const Connection& connection = *connections_.at(stream);
    next = std::min(next, connection.channel.next_deadline());
    if (connection.link) next = std::min(next, connection.link->next_deadline());
  }
  return next;
}

TimeMs LinkTable::next_dial() const {
  TimeMs next = UINT64_MAX;
  for (const auto& [id, dialer] : dialers_) {
    const Site* const site = list_ ? list_->find(id) : nullptr;
    if (site != nullptr && list_->is_peer(*site) && !site->is_paused && !is_linked_with(*site))
      next = std::min(next, dialer.waits_until());
  }
  return next;
}

std::vector<SiteLink*> LinkTable::links_with(SiteId site) const {
  std::vector<SiteLink*> links;
  for (auto [at, end] = by_site_.equal_range(site); at != end; ++at) {
    if (at->second->link) links.push_back(at->second->link.get());
  }
  return links;
}

std::vector<SiteLink*> LinkTable::all_links() const {
  std::vector<SiteLink*> links;
  for (const auto& [site, connection] : by_site_) {
    if (connection->link) links.push_back(connection->link.get());
  }
  return links;
}

bool LinkTable::is_linked_with(const Site& site) const {
  SlotRanges missing = reign_.slots.intersection(shared_slots(list_->own(), site));
  for (const SiteLink* const link : links_with(site.id)) missing.remove(link->terms().slots);
  return missing.empty();
}

}  // namespace syntropy
