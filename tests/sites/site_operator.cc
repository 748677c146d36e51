#include "tests/sites/site_operator.h"

#include <algorithm>

#include "server/sites/group/edge_renewal.h"
#include "server/sites/group/invitation.h"
#include "storage/base/slot.h"
#include "tests/sites/site_values.h"

namespace syntropy::testing {
namespace {

uint64_t invitation_date_at(LinkedNode& hub) {
  return invitation_date_ms(hub.sim().keyspace().committed_clock_stamp(),
                            hub.sim().clock().wall_ms());
}

constexpr TimeMs kFormMs = 30'000;
constexpr TimeMs kTryAgainMs = 700;

bool knows_all(const SimSite& site, LinkedNode* node) {
  const MemberList& members = node->sim().membership().members();
  return members.size() == site.nodes.size() &&
         std::all_of(members.begin(), members.end(), [](const MemberRecordPtr& member) {
           return !member->value(EntryKey::kRole).empty();
         });
}

bool is_formed(LinkedNode* node) {
  SimNode& sim = node->sim();
  if (node->site().settings.is_standalone) return true;
  const Membership& membership = sim.membership();
  if (!membership.slots().complete() || !sim.cluster().settled() || !sim.is_member()) return false;
  if (membership.primary())
    return sim.cluster().replication().primary.state == ReplicationStatus::Link::State::kConnected;
  return sim.serves(membership.epochs().slots.ranges().front().first) &&
         membership.group().leadership().has_all;
}

SiteFacts facts_of(LinkedNode& node) {
  return {1, node.sim().clock().wall_ms(), node.site().hub == nullptr ? node.address() : "",
          node.site().settings.is_standalone};
}

}  // namespace

void SiteOperator::start_sites() {
  for (const auto& node : world_.nodes()) node->sim().start();
  for (const auto& site : world_.sites()) {
    if (!site->settings.is_standalone) form_cluster(*site);
  }
  const auto are_formed = [this] {
    return std::ranges::all_of(world_.nodes(),
                               [](const auto& node) { return is_formed(node.get()); });
  };
  if (!world_.run_until(are_formed, kFormMs)) world_.fail("the clusters don't form");
}

void SiteOperator::form_cluster(SimSite& site) {
  SimNode& first = site.nodes.front()->sim();
  for (size_t i = 1; i < site.nodes.size(); ++i)
    (void)first.membership().meet(site.nodes[i]->sim().host(), SimNode::kBusPort, first.now());
  first.cluster().obey_membership();
  const auto have_met = [&site] {
    return std::ranges::all_of(site.nodes, std::bind_front(knows_all, std::cref(site)));
  };
  if (!world_.run_until(have_met, kFormMs)) return world_.fail("the nodes don't meet");
  for (size_t i = 0; i < site.nodes.size(); ++i) {
    SimNode& node = site.nodes[i]->sim();
    const auto border = [&site](size_t shard) {
      return static_cast<uint16_t>(kSlotCount * shard / site.shards);
    };
    const Status done =
        i < site.shards
            ? node.membership().add_slots({{border(i), static_cast<uint16_t>(border(i + 1) - 1)}},
                                          node.now())
            : node.membership().replicate(site.nodes[i % site.shards]->sim().id(), node.now());
    if (!done.ok()) return world_.fail("set up: " + std::string(done.message()));
    node.cluster().obey_membership();
  }
}

void SiteOperator::change(const std::function<SimSite&()>& where, const Change& change,
                          const std::function<void()>& next) {
  ++steps_;
  const auto is_over = std::make_shared<bool>();
  const auto end = [this, is_over](const std::function<void()>& then) {
    if (std::exchange(*is_over, true)) return;
    --steps_;
    then();
  };
  world_.in(kTryAgainMs, [=, this] { end([&] { this->change(where, change, next); }); });
  LinkedNode* const node = where().leader_of(0);
  if (node == nullptr || !change(*node).ok()) return;
  node->store().home().await_copies([end, next](const Status& held) {
    if (held.ok()) end(next);
  });
}

SimSite& SiteOperator::any_core_member(const SimSite& but) {
  while (true) {
    SimSite& site = world_.any_site();
    if (site.hub == nullptr && site.is_member() && &site != &but) return site;
  }
}

// A site that only retired ones have known is in no list, so there is nothing to retire.
bool SiteOperator::may_be_known(const SimSite& site) const {
  const auto may_know = [&site](const auto& node) {
    if (!node->site().is_member()) return false;
    if (!node->sim().up()) return true;
    const std::shared_ptr<const SiteList> list = node->sim().keyspace().site().list();
    return list && list->find(site.id) != nullptr;
  };
  return world_.is_troubled() || std::ranges::any_of(world_.nodes(), may_know);
}

void SiteOperator::found(SimSite& site) {
  const auto create = [this](LinkedNode& node) {
    const Result<SiteList> list =
        found_group(node.site().name, "secret", facts_of(node), world_.random());
    node.site().id = list->self;
    return node.store().create(*list);
  };
  site.part = SimSite::Part::kMember;
  change([&site]() -> SimSite& { return site; }, create, [] {});
}

void SiteOperator::link(SimSite& site) {
  world_.trace(site.name + " is invited");
  const auto given = std::make_shared<SiteList>();
  const auto invite = [this, &site, given](LinkedNode& node) {
    const std::optional<KeyScope> scope =
        site.hub != nullptr ? std::optional(site.scope) : std::nullopt;
    return node.store().change_list([&](SiteList* list) {
      const std::string name = site.name + "-" + std::to_string(++invitations_);
      const SiteState& hub = node.sim().keyspace().site();
      const bool may_await = !hub.is_loading(/*slot=*/0);
      const Result<std::string> invitation =
          invite_site(list, name, scope, world_.random(), may_await ? invitation_date_at(node) : 0);
      if (invitation.ok()) *given = *read_invitation(*invitation);
      return invitation.status();
    });
  };
  const auto join = [this, given](LinkedNode& node) {
    if (node.sim().keyspace().site().is_linked()) return Status();
    if (given->own().nonce == 0) accept_invitation(given.get(), facts_of(node), world_.random());
    node.site().id = given->self;
    return node.store().join(*given);
  };
  const auto joined = [this, &site] {
    world_.trace(site.name + " has joined");
    site.part = SimSite::Part::kMember;
  };
  const auto join_there = [=, this, &site] {
    change([&site]() -> SimSite& { return site; }, join, joined);
  };
  change([this,
          &site]() -> SimSite& { return site.hub != nullptr ? *site.hub : any_core_member(site); },
         invite, [=, this, &site] { await_listed(site, given, join_there); });
}

// As `syntropy site invite` does.
void SiteOperator::await_listed(const SimSite& site, const std::shared_ptr<SiteList>& given,
                                const std::function<void()>& next) {
  if (!given->own().is_awaited_edge() || site.hub->shards == 1) return next();
  const auto postdate = [&hub = *site.hub, given](LinkedNode&) {
    uint64_t heard_ms = 0;
    for (const std::string& key : site_keys()) {
      LinkedNode* const leader = hub.leader_of(slot_of(key));
      const auto list = leader != nullptr ? leader->sim().keyspace().site().list() : nullptr;
      if (!list || list->find(given->self) == nullptr) return Status::unavailable("not listed");
      const SiteState& shard = leader->sim().keyspace().site();
      if (shard.is_loading(slot_of(key))) return Status::unavailable("loading");
      heard_ms = std::max(heard_ms, invitation_date_at(*leader));
    }
    *given = *read_invitation(postdate_invitation(*given, heard_ms));
    return Status();
  };
  change([&site]() -> SimSite& { return *site.hub; }, postdate, next);
}

bool SiteOperator::recover(LinkedNode& heir) {
  SimNode& sim = heir.sim();
  const Status begun = sim.membership().recover(/*lost=*/{}, sim.now());
  world_.trace(heir.name() + " recovers its shard: " + std::string(begun.message()));
  sim.cluster().obey_membership();
  return begun.ok();
}

// An invitation that was made twice leaves one that nobody uses. Its hub purges nothing meanwhile.
void SiteOperator::retire_unused_invitations() {
  for (const auto& hub : world_.sites()) {
    LinkedNode* const node = hub->is_member() && hub->hub == nullptr ? hub->leader_of(0) : nullptr;
    const auto list = node != nullptr ? node->sim().keyspace().site().list() : nullptr;
    if (!list) continue;
    for (const Site& entry : list->sites) {
      const auto is_used = [&entry](const auto& site) { return site->id == entry.id; };
      if (!list->awaits(entry) || std::ranges::any_of(world_.sites(), is_used)) continue;
      (void)node->store().change_list(
          [&entry](SiteList* own) { return retire_site(own, entry.name, /*is_loading=*/false); });
    }
  }
}

void SiteOperator::resume_links() {
  for (const auto& site : world_.sites()) {
    LinkedNode* const node = site->is_member() ? site->leader_of(0) : nullptr;
    const auto list = node != nullptr ? node->sim().keyspace().site().list() : nullptr;
    const auto is_paused = [](const Site& peer) { return peer.is_paused && !peer.is_retired(); };
    if (!list || std::ranges::none_of(list->sites, is_paused)) continue;
    (void)node->store().change_list([node](SiteList* own) {
      return pause_sites(own, std::nullopt, /*is_paused=*/false, node->sim().clock().wall_ms());
    });
  }
}

void SiteOperator::retire(SimSite& site) {
  world_.trace(site.name + " is retired");
  site.part = SimSite::Part::kLeaving;
  const auto retire_there = [this, &site](LinkedNode& node) {
    return node.store().change_list([&](SiteList* list) {
      // A site that only the retired one knows would be left behind, and refused as an old copy.
      const auto is_unknown = [&](const auto& other) {
        const Site* const entry = list->find(other->id);
        return other->hub == nullptr && other->part != SimSite::Part::kLeaving &&
               (entry == nullptr || !entry->is_active());
      };
      if (std::ranges::any_of(world_.sites(), is_unknown))
        return Status::unavailable("a site is unknown");
      const Site* const known = list->find(site.id);
      if (known != nullptr)
        return retire_site(list, std::string(known->name), node.store().is_site_loading());
      return may_be_known(site) ? Status::not_found("unknown") : Status();
    });
  };
  change([this,
          &site]() -> SimSite& { return site.hub != nullptr ? *site.hub : any_core_member(site); },
         retire_there, [] {});
}

void SiteOperator::rescope(SimSite& edge, const KeyScope& scope) {
  world_.trace(edge.name + " gets other prefixes");
  const auto set = [&edge, scope](LinkedNode& node) {
    return node.store().change_list([&](SiteList* list) {
      const Site* const known = list->find(edge.id);
      if (known == nullptr) return Status::not_found("unknown");
      if (known->is_retired()) return Status();
      return rescope_edge(list, std::string(known->name), scope, node.sim().clock().wall_ms());
    });
  };
  edge.scope = scope;
  change([&edge]() -> SimSite& { return *edge.hub; }, set, [] {});
}

void SiteOperator::rotate_secret() {
  world_.trace("the secret is rotated");
  rotate_at(0);
}

void SiteOperator::rotate_at(size_t step) {
  const size_t count = world_.sites().size();
  if (step == 2 * count) return;
  SimSite& site = *world_.sites()[step % count];
  if (site.hub != nullptr) return rotate_at(step + 1);
  const auto rotate = [this, begins = step < count](SiteList* list, uint64_t wall_ms) {
    // An invitation that was made twice leaves one that nobody uses.
    for (Site& entry : list->sites) {
      if (std::ranges::none_of(world_.sites(),
                               [&](const auto& other) { return other->id == entry.id; }))
        entry.standing = SiteStanding::kRetired;
    }
    // After a failover the first step may be needed again.
    const Status begun = begin_rotation(list, std::string(kMinSiteSecretBytes, 'n'), wall_ms);
    return begins || list->keys.size() == 1 ? begun : finish_rotation(list, wall_ms);
  };
  const auto at_node = [rotate](LinkedNode& node) {
    return node.store().change_list(
        [&](SiteList* list) { return rotate(list, node.sim().clock().wall_ms()); });
  };
  change([&site]() -> SimSite& { return site; }, at_node, [this, step] { rotate_at(step + 1); });
}

void SiteOperator::pause_for(SimSite& site, TimeMs ms) {
  world_.trace(site.name + " pauses its links");
  const auto set = [](bool is_paused) {
    return [is_paused](LinkedNode& node) {
      return node.store().change_list([&](SiteList* list) {
        return pause_sites(list, std::nullopt, is_paused, node.sim().clock().wall_ms());
      });
    };
  };
  const auto there = [&site]() -> SimSite& { return site; };
  change(there, set(true), [=, this] {
    ++steps_;
    world_.in(ms, [=, this] {
      --steps_;
      change(there, set(false), [] {});
    });
  });
}

}  // namespace syntropy::testing
