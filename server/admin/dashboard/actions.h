// Actions: plans that wait for a yes, and those that run. The caller has checked the user's rights.
//
// Invariant: a plan runs at most once, as it was shown, for the user who saw it, and only if members, roles and slots are still the same.
//
// Thread safety: any thread. Each action runs on a thread of its own. Errors are for people.
#pragma once

#include <future>
#include <list>
#include <mutex>

#include "server/admin/dashboard/action_plan.h"
#include "server/admin/node_calls.h"

namespace syntropy {

class Actions {
 public:
  static constexpr size_t kMostOffers = 32;  // beyond that, the oldest expires
  static constexpr uint64_t kOfferMs = 300'000;
  static constexpr size_t kMostJobs = 8;  // running or remembered

  struct Offer {
    std::string id;
    const ActionKind* kind = nullptr;
    std::string user;
    ActionPlan plan;
    std::string layout;    // of the cluster
    uint64_t made_ms = 0;  // monotonic
  };
  struct Progress {
    Offer offer;
    size_t steps_done = 0;  // of those that have a text
    uint64_t ended_ms = 0;  // Unix time; 0: it runs
    Status outcome = {};
  };

  /// Both outlive this. Set `stopping` before the destructor, which waits for the threads.
  Actions(ServerContext& server, const std::atomic<bool>& stopping)
      : server_(server), stopping_(stopping) {}

  /// May wait for other nodes.
  Result<Offer> plan(const ActionKind& kind, const std::string& user, const InfoFields& fields);
  /// Starts the offer with the id in the field "plan". The field "confirm" has what the user typed.
  Status start(const ActionKind& kind, const std::string& user, const InfoFields& fields);
  /// The oldest first.
  std::vector<Progress> progress() const;

 private:
  struct Job {
    Progress progress;
    std::future<void> thread = {};
  };

  Status make_room(const ActionKind& kind);
  void run(Progress& progress);

  ServerContext& server_;
  const std::atomic<bool>& stopping_;
  mutable std::mutex mutex_;  // guards both lists
  std::list<Offer> offers_;
  std::list<Job> jobs_;
};

}  // namespace syntropy
