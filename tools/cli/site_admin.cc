#include "tools/cli/site_admin.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <thread>

#include "server/protocol/resp/quoting.h"
#include "server/sites/group/invitation.h"
#include "tools/cli/progress.h"

namespace syntropy {
namespace {

constexpr double kLongCommandS = 86'400;  // a comparison, or emptying a store
constexpr uint64_t kNoLinkMs = 30'000;
constexpr uint64_t kRefusedMs =
    5000;  // a shard that has yet to hear of an invitation refuses it at first
constexpr std::chrono::milliseconds kSitePoll{100};

Result<RespReply> ask_site_node(const NodeAddress& node, const RespCommand& command,
                                bool is_long = false) {
  Result<NodeConnection> connection = NodeConnection::open(node);
  if (!connection.ok()) return connection.status();
  if (is_long) connection->set_timeout_s(kLongCommandS);
  Result<RespReply> reply = connection->ask(command);
  if (reply.ok()) return reply;
  return Status(reply.status().code(), node.text() + ": " + std::string(reply.status().message()));
}

Result<InfoFields> site_node_info(const NodeAddress& node, const char* section) {
  const Result<RespReply> text = ask_site_node(node, {"INFO", section});
  if (!text.ok()) return text.status();
  return parse_info(text->text);
}

std::string age_text(int64_t ms) {
  return ms < 10'000 ? fmt::format("{} ms", ms) : duration_text(static_cast<uint64_t>(ms) / 1000);
}

std::string size_field(const InfoFields& parts, const char* name) {
  return bytes_text(static_cast<uint64_t>(field_number(parts, name)));
}

RespCommand with_prefixes(RespCommand command, const KeyScope& scope) {
  for (const std::string& prefix : scope.reads) command.insert(command.end(), {"READ", prefix});
  for (const std::string& prefix : scope.writes) command.insert(command.end(), {"WRITE", prefix});
  return command;
}

void warn_of_wide_prefixes(const KeyScope& scope) {
  for (const auto* const prefixes : {&scope.reads, &scope.writes}) {
    for (const std::string& prefix : *prefixes) {
      if (KeyScope{{prefix}, {}}.read_slots().count() == 1) continue;
      std::string shown;
      append_quoted(&shown, prefix);
      fmt::print(stderr,
                 "The prefix {} has no whole hash tag. So the hub reads all its keys when the edge "
                 "links{}.\n",
                 shown,
                 prefixes == &scope.writes
                     ? ", and it purges no deleted keys while the edge is away"
                     : "");
    }
  }
}

// Returns the latest Unix time at which one of the primaries was seen to list the site.
Result<uint64_t> await_listed(const std::vector<NodeAddress>& primaries, const std::string& name) {
  const uint64_t deadline_ms = steady_ms() + kNoLinkMs;
  uint64_t heard_ms = 0;
  for (auto primary = primaries.begin(); primary != primaries.end();) {
    const Result<InfoFields> info = site_node_info(*primary, "everything");
    SiteView view;
    if (info.ok()) view.add_primary(primary->text(), *info);
    const auto listed = view.peers.find(name);
    if (listed != view.peers.end() && field_text(listed->second.parts, "state") == "invited" &&
        field_text(*info, "site_state") != "loading") {
      const auto date_ms = static_cast<uint64_t>(field_number(*info, "site_invitation_date_ms"));
      heard_ms = std::max(heard_ms, date_ms);
      ++primary;
    } else if (steady_ms() < deadline_ms) {
      std::this_thread::sleep_for(kSitePoll);
    } else {
      return Status::unavailable(fmt::format(
          "{} has not heard of the invitation: check that node, retire '{}', and invite it again",
          primary->text(), name));
    }
  }
  return heard_ms;
}

// Returns how many keys it has deleted.
Result<uint64_t> flush_database(NodeConnection& node, const std::string& db, uint64_t before,
                                Progress& progress) {
  if (const auto selected = node.ask({"SELECT", db}); !selected.ok()) return selected.status();
  uint64_t deleted = 0;
  std::string cursor = "0";
  do {
    const Result<std::vector<std::string>> found = node.call({"SCAN", cursor, "COUNT", "1000"});
    if (!found.ok()) return found.status();
    if (found->empty()) return Status::corruption("SCAN has returned no cursor");
    cursor = found->front();
    std::vector<RespCommand> deletions;
    for (size_t i = 1; i < found->size(); ++i) deletions.push_back({"UNLINK", (*found)[i]});
    const Result<std::vector<RespReply>> replies = node.pipeline(deletions);
    if (!replies.ok()) return replies.status();
    for (const RespReply& reply : *replies) {
      if (reply.is_error()) return Status::unavailable(reply.text);
      deleted += static_cast<uint64_t>(reply.integer);
    }
    progress.show("deleting", before + deleted, 0, with_separators(before + deleted) + " keys");
  } while (cursor != "0");
  return deleted;
}

}  // namespace

Result<SiteAdmin> SiteAdmin::open(const NodeAddress& entry) {
  Result<Topology> topology = TopologyFinder(entry).find();
  if (!topology.ok()) return topology.status();
  if (!topology->is_syntropy)
    return Status::invalid_argument(entry.text() + " is no Syntropy node");
  std::vector<NodeAddress> primaries;
  for (const ShardNodes& shard : topology->shards)
    primaries.insert(shard.slots.contains(uint16_t{0}) ? primaries.begin() : primaries.end(),
                     shard.primary);
  return SiteAdmin(std::move(primaries));
}

Result<std::string> SiteAdmin::change(const RespCommand& command) {
  const Result<RespReply> reply = ask_site_node(primaries_.front(), command, /*is_long=*/true);
  if (!reply.ok()) return reply.status();
  return reply->text;
}

Result<SiteView> SiteAdmin::view() {
  SiteView view;
  for (const NodeAddress& primary : primaries_) {
    const Result<InfoFields> info = site_node_info(primary, "sites");
    if (!info.ok()) return info.status();
    view.add_primary(primary.text(), *info);
  }
  return view;
}

Result<SiteView> SiteAdmin::linked_view() {
  Result<SiteView> seen = view();
  if (!seen.ok() || seen->are_all_linked) return seen;
  if (!seen->errors.empty()) return Status::unavailable(seen->errors.front());
  return Status::invalid_argument(primaries_.front().text() +
                                  " is no site: see 'syntropy site --help'");
}

Result<bool> SiteAdmin::await_site(bool until_loaded) {
  Progress progress;
  for (uint64_t linked_at_ms = steady_ms();; std::this_thread::sleep_for(kSitePoll)) {
    const Result<SiteView> seen = view();
    if (!seen.ok()) return seen.status();
    if (seen->are_all_linked &&
        (!until_loaded || (seen->state == "serving" && !seen->has_offline_work))) {
      progress.clear();
      fmt::print("This is the site '{}' now{}.\n", seen->name,
                 seen->state == "loading" ? ". It serves keys once it has copied a peer" : "");
      return true;
    }
    int64_t rows = 0;
    bool is_refused = seen->state == "retired";
    std::string reason = seen->errors.empty() ? "no peer has answered" : seen->errors.front();
    for (const auto& [name, peer] : seen->peers) {
      const std::string state = field_text(peer.parts, "state");
      rows += field_number(peer.parts, "merged_rows");
      if (state == "comparing" ||
          (state == "following" && seen->has_offline_work && seen->errors.empty()))
        linked_at_ms = steady_ms();
      if (!peer.error.empty() && !is_refused) reason = peer.error;
      is_refused = is_refused || state == "refused" || state == "clock";
    }
    if (steady_ms() - linked_at_ms > (is_refused ? kRefusedMs : kNoLinkMs)) {
      return Status::unavailable(fmt::format(
          "this site has not linked: {}. It keeps trying, and it can join with another invitation",
          reason));
    }
    progress.show("copying", 0, 0, with_separators(static_cast<uint64_t>(rows)) + " rows");
  }
}

Result<bool> SiteAdmin::create(const std::string& name) {
  const Result<std::string> done = change({"SITE", "CREATE", name});
  return done.ok() ? await_site(/*until_loaded=*/true) : done.status();
}

Result<bool> SiteAdmin::invite(const std::string& name, bool is_edge, const KeyScope& scope) {
  RespCommand command = {"SITE", "INVITE", name};
  if (is_edge) command.emplace_back("EDGE");
  Result<std::string> invitation = change(with_prefixes(command, scope));
  if (!invitation.ok()) return invitation.status();
  const Result<SiteList> given = read_invitation(*invitation);
  if (primaries_.size() > 1 && given.ok() && given->own().is_awaited_edge()) {
    const Result<uint64_t> heard_ms = await_listed(primaries_, name);
    if (!heard_ms.ok()) return heard_ms.status();
    invitation = postdate_invitation(*given, *heard_ms);
  }
  fmt::print("{}\n", *invitation);
  warn_of_wide_prefixes(scope);
  return true;
}

Result<bool> SiteAdmin::set_prefixes(const std::string& name, const KeyScope& scope) {
  if (scope == KeyScope())
    return Status::invalid_argument("give all prefixes of the edge, with --read and --write");
  const Result<std::string> done = change(with_prefixes({"SITE", "PREFIXES", name}, scope));
  if (!done.ok()) return done.status();
  fmt::print("The edge '{}' takes these prefixes when it links next.\n", name);
  warn_of_wide_prefixes(scope);
  return true;
}

Result<bool> SiteAdmin::begin_rotation(const std::string& secret) {
  const Result<std::string> done = change({"SITE", "ROTATE", "BEGIN", secret});
  if (!done.ok()) return done.status();
  fmt::print(
      "This site accepts the new secret. Give it to all core sites, and then run 'syntropy site "
      "rotate --finish' at each.\n");
  return true;
}

Result<bool> SiteAdmin::finish_rotation() {
  const Result<std::string> done = change({"SITE", "ROTATE", "FINISH"});
  if (!done.ok()) return done.status();
  fmt::print("This site accepts only the new secret now.\n");
  return true;
}

Result<bool> SiteAdmin::join(const std::string& invitation, bool waits) {
  // The first primary checks only its own shard.
  for (size_t i = 1; i < primaries_.size(); ++i) {
    const Result<InfoFields> databases = site_node_info(primaries_[i], "keyspace");
    if (!databases.ok()) return databases.status();
    if (!databases->empty())
      return Status::invalid_argument(primaries_[i].text() +
                                      " holds keys, and a site must be empty when it joins");
  }
  const Result<std::string> done = change({"SITE", "JOIN", invitation});
  return done.ok() ? await_site(waits) : done.status();
}

Result<bool> SiteAdmin::rejoin(const std::string& invitation, bool waits, bool brings_work) {
  RespCommand command = {"SITE", "REJOIN", invitation};
  if (!brings_work) command.emplace_back("DISCARD");
  const Result<std::string> saved = change(command);
  if (!saved.ok()) return saved.status();
  fmt::print("What the node held is saved in {}.\n", *saved);
  return await_site(waits);
}

Result<bool> SiteAdmin::unsent() {
  const Result<RespReply> reply =
      ask_site_node(primaries_.front(), {"SITE", "UNSENT"}, /*is_long=*/true);
  if (!reply.ok()) return reply.status();
  if (reply->elements.size() != 2) return Status::corruption("SITE UNSENT has returned no list");
  const auto count = static_cast<uint64_t>(reply->elements[0].integer);
  const std::vector<RespReply>& keys = reply->elements[1].elements;
  fmt::print("{} keys have changed here since another site last confirmed this one's writes{}\n",
             with_separators(count), count == 0 ? "." : ":");
  for (const RespReply& key : keys) {
    if (key.elements.size() != 3) return Status::corruption("SITE UNSENT has returned no list");
    fmt::print("  db{} {} {}\n", key.elements[0].integer, key.elements[2].text,
               quote_arg(key.elements[1].text));
  }
  if (count > keys.size()) fmt::print("  and {} more\n", with_separators(count - keys.size()));
  return count == 0;
}

Result<bool> SiteAdmin::leave(bool is_forced) {
  RespCommand command = {"SITE", "LEAVE"};
  if (is_forced) command.emplace_back("FORCE");
  if (const Result<std::string> done = change(command); !done.ok()) return done.status();
  fmt::print("This store has left its group, and keeps its keys.\n");
  return true;
}

Result<bool> SiteAdmin::use_tls() {
  if (const Result<std::string> done = change({"SITE", "TLS"}); !done.ok()) return done.status();
  fmt::print(
      "This site links with TLS now. Its links resume when the other sites have run 'syntropy site "
      "tls' too.\n");
  return true;
}

Result<bool> SiteAdmin::status() {
  const Result<SiteView> seen = linked_view();
  if (!seen.ok()) return seen.status();
  fmt::print("The site '{}' is {}. Deleted keys wait {} to be purged. Other sites hold back {}.\n",
             seen->name, seen->state, age_text(seen->watermark_age_ms),
             bytes_text(static_cast<uint64_t>(seen->held_bytes)));
  for (const std::string& error : seen->errors) fmt::print("{}\n", error);
  bool is_well = seen->state == "serving" && seen->errors.empty();
  constexpr std::string_view kLine = "{:16}  {:4}  {:9}  {:>9}  {:>9}  {:>10}  {:>10}  {:>9}\n";
  if (!seen->peers.empty())
    fmt::print(kLine, "site", "kind", "state", "lag", "last mark", "sent", "received", "conflicts");
  for (const auto& [name, peer] : seen->peers) {
    const InfoFields& parts = peer.parts;
    const std::string state = field_text(parts, "state");
    const int64_t mark_age_ms = field_number(parts, "mark_age_ms");
    fmt::print(kLine, name, field_text(parts, "kind"), state,
               age_text(field_number(parts, "lag_ms")),
               mark_age_ms == 0 ? "-" : age_text(mark_age_ms), size_field(parts, "sent_wire_bytes"),
               size_field(parts, "received_wire_bytes"), field_text(parts, "conflicts"));
    if (!peer.error.empty() && state != "retired") fmt::print("  {}\n", peer.error);
    is_well = is_well && !(is_behind_state(state) && field_text(parts, "kind") == "core");
  }
  return is_well;
}

Result<bool> SiteAdmin::pause(const std::string& name, bool is_paused) {
  RespCommand command = {"SITE", is_paused ? "PAUSE" : "RESUME"};
  if (!name.empty()) command.push_back(name);
  if (const Result<std::string> done = change(command); !done.ok()) return done.status();
  fmt::print("{} {}.\n", name.empty() ? "All links are" : "The link with '" + name + "' is",
             is_paused ? "paused" : "resumed");
  return true;
}

Result<bool> SiteAdmin::retire(const std::string& name, bool is_forced) {
  RespCommand command = {"SITE", "RETIRE", name};
  if (is_forced) command.emplace_back("FORCE");
  if (const Result<std::string> done = change(command); !done.ok()) return done.status();
  fmt::print("The site '{}' is retired.\n", name);
  return true;
}

Result<bool> SiteAdmin::compare(const std::string& name) {
  const Result<SiteView> seen = linked_view();
  if (!seen.ok()) return seen.status();
  if (!name.empty()) return compare_with(name);
  bool are_equal = true;
  Status outcome = Status::unavailable("no other site is linked");
  for (const auto& [other, peer] : seen->peers) {
    const std::string state = field_text(peer.parts, "state");
    if (state == "invited" || state == "retired") continue;
    const Result<bool> is_equal = compare_with(other);
    if (is_equal.ok()) {
      outcome = Status();
      are_equal = are_equal && *is_equal;
    } else if (field_text(peer.parts, "kind") == "edge" &&
               is_equal.status().message().find("there is no link") != std::string_view::npos) {
      fmt::print("{}: not compared, because the edge is away\n", other);
    } else {
      return is_equal.status();
    }
  }
  return outcome.ok() ? Result<bool>(are_equal) : outcome;
}

Result<bool> SiteAdmin::compare_with(const std::string& name) {
  int64_t rows = 0;
  for (const NodeAddress& primary : primaries_) {
    const Result<RespReply> reply =
        ask_site_node(primary, {"SITE", "COMPARE", name}, /*is_long=*/true);
    if (!reply.ok()) return reply.status();
    rows += reply->integer;
  }
  fmt::print("{}: {}\n", name,
             rows == 0 ? "equal" : fmt::format("{} rows differed, and are merged now", rows));
  return rows == 0;
}

Result<bool> SiteAdmin::flush() {
  if (const Result<SiteView> seen = linked_view(); !seen.ok()) return seen.status();
  Progress progress;
  uint64_t deleted = 0;
  for (const NodeAddress& primary : primaries_) {
    const Result<InfoFields> databases = site_node_info(primary, "keyspace");
    Result<NodeConnection> node =
        databases.ok() ? NodeConnection::open(primary) : databases.status();
    if (!node.ok()) return node.status();
    for (const auto& [db, counts] : *databases) {
      const Result<uint64_t> more = flush_database(*node, db.substr(2), deleted, progress);
      if (!more.ok()) {
        return Status::unavailable(fmt::format("{}: {}. Some keys are deleted, and some are not",
                                               primary.text(), more.status().message()));
      }
      deleted += *more;
    }
  }
  progress.clear();
  fmt::print("{} keys are deleted, here and at all linked sites.\n", with_separators(deleted));
  return true;
}

}  // namespace syntropy
