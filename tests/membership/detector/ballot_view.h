// View: a BallotBox with a roster, a ring of observers and a witness, as tests want them.
#pragma once

#include <algorithm>
#include <initializer_list>
#include <map>
#include <vector>

#include "membership/base/member_list.h"
#include "membership/detector/failure_ballot.h"
#include "tests/membership/detector/detector_roster.h"

namespace syntropy {

struct FakeWitness final : Witness {
  Sight sight(const NodeId& id) const override {
    const auto at = sights.find(id);
    return at == sights.end() ? Sight::kNone : at->second;
  }
  double loss() const override { return lost; }

  std::map<NodeId, Sight> sights;
  double lost = 0;
};

/// One view: this node is the first member and, unless said otherwise, the first so many vote.
struct View {
  explicit View(size_t size = 20, size_t voters = 9)
      : roster(size, voters),
        box({3, 20, 4'000}, roster.id(0), roster, ring, witness, random, events) {
    box.start();
    look_at(std::min<size_t>(15, size - 1));
  }

  void look_at(size_t member) {
    subject = roster.id(member);
    observers = ring.observers(roster, {}, subject);
    std::erase(observers, roster.id(0));
  }

  /// The first `count` observers of the subject, this node apart, publish that they suspect it.
  void publish(size_t count, uint64_t incarnation = 0) {
    const std::vector<Suspect> list{{subject, incarnation}};
    for (size_t i = 0; i < count; ++i) box.set_published(observers[i], list, now);
  }
  void withdraw(size_t index) { box.set_published(observers[index], {}, now); }

  Ballot ballot(size_t accusers, std::initializer_list<size_t> voters, uint32_t age = 0) {
    Ballot b;
    b.subject = subject;
    b.age_ms = age;
    for (size_t i = 0; i < accusers; ++i) b.accusers.push_back(digest_id(observers[i]));
    std::sort(b.accusers.begin(), b.accusers.end());
    if (voters.size() > 0) b.roster_hash = roster_hash();
    for (const size_t voter : voters) b.votes.add(voter);
    return b;
  }
  /// As another box with this roster gives it, once it has voted on something.
  uint64_t roster_hash() {
    BallotBox::Events sent;
    BallotBox other({3, 20, 4'000}, roster.id(0), roster, ring, witness, random, sent);
    other.start();
    const NodeId& suspect = roster.id(15);
    const std::vector<Suspect> list{{suspect, roster.incarnation(15)}};
    for (const NodeId& observer : ring.observers(roster, {}, suspect)) {
      other.set_published(observer, list, now);
    }
    other.tick(now);
    for (const auto& out : sent.send) {
      const Ballot& b = std::get<BallotNews>(out.message).ballots[0];
      if (b.roster_hash != 0) return b.roster_hash;
    }
    return 0;
  }
  void receive(const Ballot& b) { box.receive(roster.id(3), BallotNews{{b}}, now); }
  void tick_to(TimeMs time) {
    for (; now < time; ++now) {
      if (now >= box.next_deadline()) box.tick(now);
    }
  }
  bool voted() {
    // What it sends next says so.
    events.send.clear();
    tick_to(now + 1'200);
    for (const auto& out : events.send) {
      const auto& news = std::get<BallotNews>(out.message);
      for (const Ballot& b : news.ballots) {
        if (b.subject == subject && (b.decided || b.votes.contains(0))) return true;
      }
    }
    return false;
  }

  TestRoster roster;
  ObserverRing ring{1, 8};
  FakeWitness witness;
  SeededRandom random{1};
  BallotBox::Events events;
  BallotBox box;
  NodeId subject;
  std::vector<NodeId> observers;
  TimeMs now = 1'000'000;
};

}  // namespace syntropy
