// LinkTable: a node's connections with other sites, from the dial to their end.
//
//   dialing ──> greeting ──> admitting ──> linked ──> closing
//               both say     the list has     SiteLink     a refusal is on its way
//               hello        the peer
//
// Of two core sites the later one dials. The other does so too if it stays without a link, because it
// may have been retired, or have moved.
//
// A hub has a link for each edge, and most of them are idle. Such a link rests: pump() leaves it out until
// a frame comes, or until the next sweep of all connections, every SiteOptions::edge_pace_ms.
//
// Invariants
//   1. Each slot has at most one link with each site. So a peer's rows and marks come in one order.
//   2. All links began in the present reign, and those with core sites under the present digest.
//   3. A slot that is not loaded is copied from one site at a time.
//
// Thread safety: the loop of the bus between sites.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "server/sites/site_dialer.h"
#include "server/sites/site_link.h"

namespace syntropy {

class LinkTable {
 public:
  /// `context` outlives this.
  explicit LinkTable(const LinkContext& context) : context_(context) {}

  /// Ends the links that these no longer allow. `list` is null if the store isn't linked.
  /// Returns true if positions and marks no longer hold.
  bool review(const std::shared_ptr<const SiteList>& list, const Reign& reign);
  const Reign& reign() const { return reign_; }

  // As in TransportHandler.
  void on_open(StreamId stream, const Remote& remote, uint8_t purpose);
  Status on_frame(StreamId stream, uint8_t type, std::string_view payload);
  void on_closed(StreamId stream, const Status& why);

  /// Dials, and has the links do what is due. review() comes first.
  void pump(TimeMs now);
  TimeMs next_deadline() const;
  /// When a site that has no connection may be dialed. UINT64_MAX: each has one.
  TimeMs next_dial() const;
  /// The next pump() leaves no link out.
  void wake_all() { sweep_at_ = 0; }
  /// The next pump() dials that site without a pause.
  void dial_now(SiteId site) { dialers_[site].wait_until(0); }

  /// The links with that site. They are valid until the next call of a function that isn't const.
  std::vector<SiteLink*> links_with(SiteId site) const;
  /// The same with all sites.
  std::vector<SiteLink*> all_links() const;
  /// Whether those links have all slots that this node shares with the site.
  bool is_linked_with(const Site& site) const;
  PeerState& peer(SiteId site) { return peers_[site]; }
  /// Grows with each link that begins.
  uint64_t links_begun() const { return links_begun_; }

 private:
  struct Connection {
    enum class State : uint8_t { kDialing, kGreeting, kAdmitting, kStoring, kLinked, kClosing };

    Connection(const LinkContext& context, SiteId of_site, bool is_of_edge)
        : site(of_site), has_edge(is_of_edge), channel(is_of_edge), calls(context) {}

    const SiteId site;
    const bool has_edge;
    StreamId stream = 0;
    std::string address;  // that was dialed; empty: the peer has dialed
    SlotRanges slots;     // that it was dialed for, or has linked
    State state = State::kGreeting;
    TimeMs ends_at = 0;              // unless a frame comes
    LinkHello hello;                 // the peer's
    std::vector<LinkMessage> early;  // that came while the list was stored
    LinkChannel channel;
    LoopCalls calls;
    std::unique_ptr<SiteLink> link;
  };

  void review_link(Connection& connection, bool is_new_group);
  Connection& add(StreamId stream, SiteId site);
  void dial(const Site& site, TimeMs now);
  LinkHello hello_for(const Site& site, const SlotRanges& slots) const;
  void receive(Connection& connection, LinkMessage message);
  void take_refusal(Connection& connection, const LinkRefusal& refusal);
  void renew(Connection& connection, const std::string& renewal);
  void admit(Connection& connection);
  void store_list(Connection& connection);
  std::optional<LinkRefusal> check_sources(const LinkTerms& terms) const;
  void begin_link(Connection& connection, LinkTerms terms);
  void refuse(Connection& connection, LinkRefusal refusal);
  void note_end(Connection& connection, std::optional<RefusalKind> kind, std::string_view why);
  void close(Connection& connection, std::string_view why);
  void pump(Connection& connection, TimeMs now);
  static bool may_rest(const Connection& connection);
  void remove(StreamId stream);
  TimeMs silence_ms(const Connection& connection) const;

  const LinkContext& context_;
  LoopCalls calls_{context_};
  std::shared_ptr<const SiteList> list_;
  Reign reign_;
  std::map<SiteId, PeerState> peers_;
  std::map<SiteId, SiteDialer> dialers_;
  std::map<StreamId, std::unique_ptr<Connection>> connections_;  // a closed one has no stream
  std::multimap<SiteId, Connection*> by_site_;
  std::set<StreamId> active_;  // the connections that don't rest
  TimeMs sweep_at_ = 0;
  uint64_t links_begun_ = 0;
};

}  // namespace syntropy
