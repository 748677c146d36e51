#include "tests/sites/site_simulation.h"

#include <fmt/format.h>

#include <algorithm>

#include "storage/base/slot.h"
#include "storage/keyspace/spool/spool_applier.h"
#include "storage/row/local_keys.h"
#include "tests/simulation/feed_clients.h"
#include "tests/sites/row_text.h"

namespace syntropy::testing {
namespace {

constexpr TimeMs kLinkMs = 20'000;
constexpr TimeMs kSitesRestMs = 40'000;
constexpr TimeMs kQuietMs = 500;

std::map<std::string, std::string> user_rows(Engine& engine) {
  std::map<std::string, std::string> rows;
  const auto at = engine.iterate({}, kRowKeysEnd, nullptr);
  for (at->seek({}); at->valid(); at->next()) {
    if (database_of_row(at->key()) == 0) rows.emplace(at->key(), at->value());
  }
  return rows;
}

}  // namespace

std::string SiteSimulation::run() {
  set_up();
  if (world_.violation().empty() && has_feeds_) create_feeds();
  if (world_.violation().empty()) {
    world_.set_troubled(true);
    clients_.begin();
    troubles_.begin();
    world_.run_until([] { return false; }, world_.options().trouble_ms);
    world_.set_troubled(false);
  }
  if (world_.violation().empty()) rest();
  if (world_.violation().empty()) clients_.check_all();
  if (world_.violation().empty() && has_feeds_) check_feeds();
  // The waits that end with a node call the clients.
  for (const auto& node : world_.nodes()) {
    node->sim().kill();
    figures_.spilled_bytes += node->log_files().appended_bytes();
  }
  figures_.excuses = world_.excuses();
  return world_.violation();
}

void SiteSimulation::set_up() {
  for (const auto& site : world_.sites()) {
    world_.trace(fmt::format("{}: {} shards, {} nodes{}", site->name, site->shards,
                             site->nodes.size(),
                             site->hub != nullptr ? ", edge of " + site->hub->name : ""));
  }
  SimSite& founder = *world_.sites().front();
  if (world_.options().was_standalone) clients_.write_standalone(*founder.nodes.front());
  operator_.start_sites();
  if (!world_.violation().empty()) return;
  if (!world_.options().trace_key.empty()) trace_rows();
  clients_.fill(founder);
  operator_.found(founder);
  const auto is_idle = [this] { return operator_.is_idle(); };
  for (const auto& site : world_.sites()) {
    world_.run_until(is_idle, kLinkMs);
    const bool is_late =
        world_.random().one_in(6) || (site->hub != nullptr && !site->hub->is_member());
    if (site.get() != &founder && !is_late) operator_.link(*site);
  }
  const auto is_linked = [this](const auto& node) {
    uint64_t rows = 0;
    return !node->site().is_member() || link_unrest(*node, &rows).empty();
  };
  if (!world_.run_until([&] { return is_idle() && std::ranges::all_of(world_.nodes(), is_linked); },
                        kLinkMs))
    world_.fail("the sites don't link: " + unrest());
}

// Each site that has joined by now gets feeds of its own.
void SiteSimulation::create_feeds() {
  for (const auto& node : world_.nodes()) {
    SimNode& sim = node->sim();
    if (!node->site().is_member() || !sim.is_writer()) continue;
    const Status created = sim.write(kSpoolGeneration, create_simulated_feeds);
    if (!created.ok()) world_.fail("the feeds can't be made: " + std::string(created.message()));
    // The trouble doesn't wait for this, so a failover may come before the commit.
    sim.work().when_synced([this, &writer = *node, mark = node->log_mark()](const Status& synced) {
      if (!synced.ok()) return;
      writer.store().home().await_copies([this, &writer, mark](const Status& held) {
        if (held.ok()) feed_creations_[&writer] = mark;
      });
    });
  }
}

size_t SiteSimulation::count_shards_due_feeds(const SimSite& site) {
  size_t count = 0;
  for (const auto& [node, mark] : feed_creations_) {
    if (&node->site() != &site) continue;
    if (troubles_.has_lost(*node, mark)) {
      world_.excuse(SiteExcuse::kLostWithOnlyCopy);
    } else {
      ++count;
    }
  }
  return count;
}

void SiteSimulation::check_feeds() {
  for (const auto& site : world_.sites()) {
    std::vector<LinkedNode*> writers;
    std::vector<std::vector<FeedItem>> streams;
    for (LinkedNode* const node : site->nodes) {
      if (!node->sim().up() || !node->sim().is_writer()) continue;
      if (!node->sim().keyspace().feeds().has_feeds()) continue;
      writers.push_back(node);
      streams.push_back(read_feed(node->sim().keyspace(), 0, kWholeFeed));
    }
    if (!site->is_member()) continue;
    if (writers.size() < count_shards_due_feeds(*site))
      world_.fail(site->name + " has lost feeds whose creation was acknowledged");
    // The site has joined later, or a shard has discarded the creation before its commit.
    if (writers.size() != site->shards) continue;
    FeedCopy copy;
    for (const FeedItem& entry : in_order_of_tail(streams)) {
      copy.apply(entry);
      if (field_of(entry, "key") != world_.options().trace_key || !world_.options().trace) continue;
      world_.trace(
          fmt::format("{}: {} {:.40}", site->name, entry.id.text(), fmt::join(entry.fields, " ")));
    }
    for (LinkedNode* const node : writers) {
      const std::string difference =
          copy.difference(node->sim().keyspace(), 0,
                          [node](std::string_view key) { return node->leads(slot_of(key)); });
      if (!difference.empty()) world_.fail("at " + node->name() + ", " + difference);
    }
  }
}

void SiteSimulation::trace_rows() {
  world_.in(1, [this] { trace_rows(); });
  const std::string& key = world_.options().trace_key;
  for (const auto& node : world_.nodes()) {
    if (!node->sim().up()) continue;
    std::string text;
    for (const auto& [row_key, value] : user_rows(node->sim().engine())) {
      if (decode_row_key(row_key)->key == key)
        text += "\n               " + shown_row(row_key, value);
    }
    const std::shared_ptr<const SiteMarks> marks = node->sim().keyspace().site().marks();
    text = fmt::format("    {} has {}, watermark {}{}", node->name(),
                       shown_stamp(marks->has.at(slot_of(key))),
                       shown_stamp(marks->watermark.at(slot_of(key))), text);
    if (std::exchange(traced_[node->sim().index()], text) != text) world_.trace(text);
  }
}

void SiteSimulation::rest() {
  world_.trace("the trouble ends");
  sent_at_ = world_.now();
  std::string last;
  const TimeMs began = world_.now();
  const auto is_at_rest = [&] {
    // Many links that compare every 1.5 s may never all follow at one moment.
    if (world_.now() > began + kSitesRestMs / 2)
      for (const auto& node : world_.nodes()) node->end_regular_comparisons();
    return (last = troubles_.mend() ? unrest() : "an operator is busy").empty();
  };
  if (!world_.run_until(is_at_rest, kSitesRestMs))
    world_.fail("the sites don't come to rest: " + last);
}

std::string SiteSimulation::link_unrest(LinkedNode& node, uint64_t* sent_rows) {
  if (node.links() == nullptr) return node.name() + " has no links";
  const std::shared_ptr<const SiteReport> report = node.links()->report();
  if (report->name.empty() || report->is_loading || report->is_retired)
    return node.name() + " is not serving";
  if (!node.site().settings.is_standalone && node.sim().clients_wait())
    return node.name() + " holds its clients for a failover";
  if (!report->shard_error.empty()) return node.name() + " makes no marks: " + report->shard_error;
  if (report->log_bytes != 0 || !node.log_files().list()->empty())
    return node.name() + " keeps its log on disk";
  if (report->secrets != 1) return node.name() + " accepts an old secret";
  if (node.site().hub != nullptr && node.site().own_scope() != node.site().scope)
    return node.name() + " has old prefixes";
  if (node.sim().keyspace().spools().pending_count() != 0) return node.name() + " has a spool";
  if (node.sim().is_writer()) {
    if (std::string listing = FeedClients::unrest(node.sim()); !listing.empty()) return listing;
  }
  // A member of a shard may have discarded rows since the report was made.
  const std::shared_ptr<const SiteList> list = node.sim().keyspace().site().list();
  for (const PeerReport& peer : report->peers) {
    const Site* const listed = list ? list->named(peer.name) : nullptr;
    if (listed == nullptr) return node.name() + " doesn't list " + peer.name;
    *sent_rows += peer.sent_rows;
    // An invitation that was made twice leaves an entry that is no site's.
    const SiteId id = listed->id;
    const bool is_member = std::ranges::any_of(
        world_.sites(), [id](const auto& site) { return site->id == id && site->is_member(); });
    const bool is_quiet = peer.condition == PeerCondition::kFollowing ||
                          peer.condition == PeerCondition::kInvited ||
                          peer.condition == PeerCondition::kUnshared;
    if (is_member ? is_quiet : peer.condition != PeerCondition::kFollowing) continue;
    return fmt::format("at {}, {} is {}: {}", node.name(), peer.name,
                       condition_name(peer.condition), peer.error);
  }
  return {};
}

std::string SiteSimulation::unrest() {
  uint64_t sent_rows = 0;
  for (const auto& node : world_.nodes()) {
    std::string unrest = node->site().is_member() ? link_unrest(*node, &sent_rows) : "";
    if (!unrest.empty()) return unrest;
  }
  if (!clients_.has_all_expired()) return "keys are still to expire";
  if (std::exchange(sent_rows_, sent_rows) != sent_rows) sent_at_ = world_.now();
  return world_.now() < sent_at_ + kQuietMs ? "links still send rows" : row_unrest();
}

std::string SiteSimulation::row_unrest() {
  std::map<LinkedNode*, Rows> held;
  std::map<std::string, std::pair<LinkedNode*, std::string>>
      all;  // with the first node that has the row
  for (const auto& node : world_.nodes()) {
    if (!node->site().is_member()) continue;
    for (const auto& [row_key, value] : held[node.get()] = user_rows(node->sim().engine())) {
      const std::string_view key = decode_row_key(row_key)->key;
      if (key == "own-" + node->site().name) continue;
      if (!node->site().reads(key) || key.starts_with("own-"))
        return fmt::format("{} has {}, which is outside its prefixes", node->name(), key);
      if (decode_row(value)->kind == RowKind::kTombstone)
        return node->name() + " keeps the tombstone " + shown_row(row_key, value);
      all.try_emplace(row_key, node.get(), value);
    }
  }
  for (const auto& [row_key, first] : all) {
    const RowKeyView key = *decode_row_key(row_key);
    for (const auto& site : world_.sites()) {
      if (!site->is_member() || !site->reads(key.key)) continue;
      LinkedNode* const leader = site->leader_of(key.slot);
      if (leader == nullptr)
        return fmt::format("no node of {} leads slot {}", site->name, key.slot);
      for (LinkedNode* const node : site->nodes) {
        const bool must_have =
            node == leader || node->sim().membership().primary() == leader->sim().id();
        const auto own = held[node].find(row_key);
        if (own == held[node].end() ? !must_have : must_have && own->second == first.second)
          continue;
        return fmt::format("{} has {}, and {} has {}", first.first->name(),
                           shown_row(row_key, first.second), node->name(),
                           own == held[node].end() ? "none" : shown_row(row_key, own->second));
      }
    }
  }
  return {};
}

}  // namespace syntropy::testing
