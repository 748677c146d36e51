// Where a request may run. The texts and their order of precedence are those of redis-server
// 7.0.15 with the same slots and flags.
#include "server/cluster/redirect.h"

#include <gtest/gtest.h>

#include <algorithm>

namespace syntropy {
namespace {

constexpr uint16_t kSlotOfB = 3300;   // "b", "{b}1"
constexpr std::string_view kDownForWrites =
    "CLUSTERDOWN The cluster is down and only accepts read commands";

NodeId node(char digit) { return *NodeId::parse(std::string(40, digit)); }

/// Slots up to 5000 are node 1's, up to 16000 node 2's, the rest nobody's; this is node 1.
Routing two_primaries() {
  Routing routing;
  routing.self = node('1');
  routing.covered = true;
  routing.nodes = {{node('1'), "10.0.0.1", 7001, false}, {node('2'), "10.0.0.2", 7002, false}};
  std::fill(routing.owner.begin(), routing.owner.end(), Routing::kNobody);
  std::fill_n(routing.owner.begin(), 5001, uint16_t{0});
  std::fill(routing.owner.begin() + 5001, routing.owner.begin() + 16001, uint16_t{1});
  return routing;
}

/// The same cluster, seen by a replica of node 1.
Routing replica_of_first() {
  Routing routing = two_primaries();
  routing.self = node('3');
  routing.primary = node('1');
  routing.nodes.push_back({node('3'), "10.0.0.3", 7003, false});
  return routing;
}

RequestKeys keys_of(std::initializer_list<std::string_view> keys) {
  RequestKeys request;
  for (const std::string_view key : keys) request.add(key);
  return request;
}

RequestTerms healthy() {
  RequestTerms terms;
  terms.may_serve = true;
  return terms;
}

RequestTerms write_terms() {
  RequestTerms terms = healthy();
  terms.writes = true;
  return terms;
}

std::string error_of(const Routing& routing, const RequestKeys& keys, const RequestTerms& terms) {
  return redirect(routing, keys, terms).text();
}

// --- keys ----------------------------------------------------------------------------------------

TEST(RequestKeys, KnowTheirSlotAndWhetherTheyCrossSlots) {
  EXPECT_TRUE(RequestKeys().empty());
  const RequestKeys one = keys_of({"b"});
  EXPECT_EQ(one.slot(), kSlotOfB);
  const RequestKeys twice = keys_of({"b", "b"});
  EXPECT_FALSE(twice.crosses_slots());
  const RequestKeys tagged = keys_of({"b", "{b}1"});
  EXPECT_FALSE(tagged.crosses_slots());
  const RequestKeys apart = keys_of({"b", "b", "a"});
  EXPECT_TRUE(apart.crosses_slots());
  EXPECT_EQ(apart.slot(), kSlotOfB);
}

// --- a cluster at rest ---------------------------------------------------------------------------

TEST(Redirect, ServesItsOwnSlots) {
  EXPECT_EQ(error_of(two_primaries(), keys_of({"b"}), healthy()), "");
  EXPECT_EQ(error_of(two_primaries(), keys_of({"b", "{b}1"}), write_terms()), "");
}

TEST(Redirect, SendsToTheOwnerOfTheSlot) {
  EXPECT_EQ(error_of(two_primaries(), keys_of({"a"}), healthy()), "MOVED 15495 10.0.0.2:7002");
}

TEST(Redirect, NamesNoHostWhenNoneIsKnown) {
  Routing routing = two_primaries();
  routing.nodes[1].host.clear();
  EXPECT_EQ(error_of(routing, keys_of({"a"}), healthy()), "MOVED 15495 :7002");
}

TEST(Redirect, RefusesKeysOfDifferentSlots) {
  EXPECT_EQ(error_of(two_primaries(), keys_of({"b", "a"}), healthy()),
            "CROSSSLOT Keys in request don't hash to the same slot");
}

TEST(Redirect, ASlotWithoutOwnerComesBeforeAnythingElse) {
  Routing routing = two_primaries();
  routing.owner[kSlotOfB] = Routing::kNobody;
  routing.covered = false;
  EXPECT_EQ(error_of(routing, keys_of({"b", "a"}), RequestTerms()),
            "CLUSTERDOWN Hash slot not served");
}

// --- a cluster that is down ----------------------------------------------------------------------

TEST(Redirect, ServesNothingWhenItMayHaveBeenReplaced) {
  RequestTerms terms;
  EXPECT_EQ(error_of(two_primaries(), keys_of({"b"}), terms), kClusterDown);
  EXPECT_EQ(error_of(two_primaries(), keys_of({"a"}), terms), kClusterDown);
  terms.writes = true;
  EXPECT_EQ(error_of(two_primaries(), keys_of({"b"}), terms), kClusterDown);
}

TEST(Redirect, ServesNothingWhenSlotsAreUncovered) {
  Routing routing = two_primaries();
  routing.covered = false;
  EXPECT_EQ(error_of(routing, keys_of({"b"}), healthy()), kClusterDown);
}

TEST(Redirect, KeysOfDifferentSlotsAreToldBeforeTheStateOfTheCluster) {
  Routing routing = two_primaries();
  routing.covered = false;
  EXPECT_TRUE(error_of(routing, keys_of({"b", "a"}), healthy()).starts_with("CROSSSLOT"));
}

TEST(Redirect, ReadsGoOnWhenDownWhereThatIsAllowed) {
  Routing routing = two_primaries();
  routing.covered = false;
  RequestTerms terms;
  terms.reads_when_down = true;
  EXPECT_EQ(error_of(routing, keys_of({"b"}), terms), "");
  EXPECT_TRUE(error_of(routing, keys_of({"a"}), terms).starts_with("MOVED"));
  terms.writes = true;
  EXPECT_EQ(error_of(routing, keys_of({"b"}), terms), kDownForWrites);
}

// --- replicas ------------------------------------------------------------------------------------

TEST(Redirect, AReplicaSendsToItsPrimary) {
  EXPECT_EQ(error_of(replica_of_first(), keys_of({"b"}), healthy()), "MOVED 3300 10.0.0.1:7001");
  EXPECT_EQ(error_of(replica_of_first(), keys_of({"b"}), write_terms()),
            "MOVED 3300 10.0.0.1:7001");
}

TEST(Redirect, AReplicaAnswersReadsOfItsPrimarysSlotsAfterReadonly) {
  RequestTerms terms = healthy();
  terms.readonly = true;
  EXPECT_EQ(error_of(replica_of_first(), keys_of({"b"}), terms), "");
  EXPECT_EQ(error_of(replica_of_first(), keys_of({"a"}), terms), "MOVED 15495 10.0.0.2:7002");
  terms.writes = true;
  EXPECT_EQ(error_of(replica_of_first(), keys_of({"b"}), terms), "MOVED 3300 10.0.0.1:7001");
}

TEST(Redirect, ReadonlyChangesNothingAtAPrimary) {
  RequestTerms terms = healthy();
  terms.readonly = true;
  EXPECT_EQ(error_of(two_primaries(), keys_of({"a"}), terms), "MOVED 15495 10.0.0.2:7002");
}

// --- requests without keys -----------------------------------------------------------------------

TEST(Redirect, ReadsWithoutKeysAreAnsweredAnywhere) {
  EXPECT_EQ(error_of(two_primaries(), RequestKeys(), RequestTerms()), "");
  EXPECT_EQ(error_of(replica_of_first(), RequestKeys(), RequestTerms()), "");
}

TEST(Redirect, WritesWithoutKeysNeedAPrimaryThatMayServe) {
  EXPECT_EQ(error_of(two_primaries(), RequestKeys(), write_terms()), "");
  EXPECT_EQ(error_of(replica_of_first(), RequestKeys(), write_terms()), kReadOnlyReplica);
  RequestTerms cut_off;
  cut_off.writes = true;
  EXPECT_EQ(error_of(two_primaries(), RequestKeys(), cut_off), kClusterDown);
  Routing uncovered = two_primaries();
  uncovered.covered = false;
  EXPECT_EQ(error_of(uncovered, RequestKeys(), write_terms()), "");
}

// --- slots on their way --------------------------------------------------------------------------

TEST(Redirect, RequestsWaitForASlotThatIsAboutToGo) {
  Routing routing = two_primaries();
  routing.held = {{kSlotOfB, kSlotOfB}};
  EXPECT_TRUE(redirect(routing, keys_of({"b"}), write_terms()).kind == Redirect::Kind::kSlotInTransit);
  EXPECT_TRUE(redirect(routing, keys_of({"b"}), healthy()).kind == Redirect::Kind::kSlotInTransit);
  EXPECT_EQ(error_of(routing, keys_of({"f"}), write_terms()), "") << "not those of other slots";
  EXPECT_TRUE(redirect(routing, RequestKeys(), write_terms()).kind == Redirect::Kind::kSlotInTransit) << "FLUSHALL";
  EXPECT_EQ(error_of(routing, RequestKeys(), healthy()), "");
}

TEST(Redirect, NothingIsServedOfASlotThatWasGivenAway) {
  Routing routing = two_primaries();
  routing.given = {{kSlotOfB, kSlotOfB}};
  EXPECT_TRUE(redirect(routing, keys_of({"b"}), write_terms()).kind == Redirect::Kind::kSlotInTransit);
  EXPECT_TRUE(redirect(routing, keys_of({"b"}), healthy()).kind == Redirect::Kind::kSlotInTransit);
}

}  // namespace
}  // namespace syntropy
