#include "server/admin/dashboard/actions.h"

#include <spdlog/spdlog.h>

#include <algorithm>

#include "server/admin/dashboard/action_steps.h"
#include "server/admin/dashboard/logins.h"
#include "server/services/health/health_board.h"
#include "storage/base/clock.h"

namespace syntropy {
namespace {

std::string layout_of(const std::vector<ClusterMember>& members) {
  std::string layout;
  for (const ClusterMember& member : members) {
    if (!member.handshake)
      layout += fmt::format("{} {} {} {} {}\n", member.id, member.address(), member.failed,
                            member.primary, member.slots.text());
  }
  return sha256_hex(layout);
}

}  // namespace

Result<Actions::Offer> Actions::plan(const ActionKind& kind, const std::string& user,
                                     const InfoFields& fields) {
  NodeCalls calls(server_, stopping_);
  const auto members = calls.members();
  if (!members.ok()) return members.status();
  const AskMember ask = [&calls](const ClusterMember& node,
                                 const CommandWords& words) -> Result<std::vector<std::string>> {
    const Result<std::string> reply = calls.ask(node, words);
    if (!reply.ok()) return reply.status();
    return flatten_reply(*reply);
  };
  const Result<ActionPlan> plan = kind.plan({fields, *members, ask});
  if (!plan.ok()) return plan.status();
  const std::lock_guard lock(mutex_);
  if (offers_.size() == kMostOffers) offers_.pop_front();
  offers_.push_back({random_token(), &kind, user, *plan, layout_of(*members),
                     server_.clock.monotonic_us() / 1000});
  return offers_.back();
}

Status Actions::make_room(const ActionKind& kind) {
  for (const Job& job : jobs_) {
    const ActionKind& other = *job.progress.offer.kind;
    if (job.progress.ended_ms != 0 || !kind.exclusive || !other.exclusive) continue;
    return Status::unavailable(
        fmt::format("The action '{}' is still running. Wait until it ends.", other.name));
  }
  if (jobs_.size() < kMostJobs) return {};
  const auto ended = std::find_if(jobs_.begin(), jobs_.end(),
                                  [](const Job& job) { return job.progress.ended_ms != 0; });
  if (ended == jobs_.end())
    return Status::unavailable("Too many actions are running. Wait until one ends.");
  jobs_.erase(ended);
  return {};
}

Status Actions::start(const ActionKind& kind, const std::string& user, const InfoFields& fields) {
  const auto members = NodeCalls(server_, stopping_).members();
  if (!members.ok()) return members.status();
  const std::lock_guard lock(mutex_);
  const auto offer = std::find_if(offers_.begin(), offers_.end(), [&](const Offer& one) {
    return one.id == field_text(fields, "plan") && one.kind == &kind && one.user == user;
  });
  if (offer == offers_.end() || server_.clock.monotonic_us() / 1000 - offer->made_ms > kOfferMs) {
    return Status::not_found("This plan has expired or was used. Make a new one.");
  }
  if (offer->plan.steps.empty()) return Status::invalid_argument("There is nothing to do.");
  if (!offer->plan.confirm.empty() && field_text(fields, "confirm") != offer->plan.confirm) {
    return Status::invalid_argument("To confirm, type " + offer->plan.confirm);
  }
  if (offer->layout != layout_of(*members))
    return Status::unavailable("The cluster has changed since this plan was made. Make a new one.");
  if (const Status room = make_room(kind); !room.ok()) return room;
  std::list<Job> started;  // listed only once it has a thread
  Job& job = started.emplace_back(Job{{*offer}});
  job.thread = std::async(std::launch::async, [this, &job] { run(job.progress); });
  jobs_.splice(jobs_.end(), started);
  offers_.erase(offer);
  return {};
}

void Actions::run(Progress& progress) {
  const auto note = [&](Severity level, std::string_view what) {
    const std::string text =
        fmt::format("Action '{}' by {}: {}", progress.offer.kind->name, progress.offer.user, what);
    spdlog::warn("dashboard: {}", text);
    server_.health->note_event({server_.clock.wall_ms(), level, text});
  };
  NodeCalls calls(server_, stopping_);
  Status outcome;
  for (const ActionStep& step : progress.offer.plan.steps) {
    note(Severity::kNotice, step.text);
    outcome = run_action_step(calls, step);
    if (!outcome.ok()) break;
    const std::lock_guard lock(mutex_);
    ++progress.steps_done;
  }
  note(outcome.ok() ? Severity::kGood : Severity::kWarning,
       outcome.ok() ? "Done." : outcome.message());
  const std::lock_guard lock(mutex_);
  progress.outcome = outcome;
  progress.ended_ms = server_.clock.wall_ms();
}

std::vector<Actions::Progress> Actions::progress() const {
  const std::lock_guard lock(mutex_);
  std::vector<Progress> all;
  all.reserve(jobs_.size());
  for (const Job& job : jobs_) all.push_back(job.progress);
  return all;
}

}  // namespace syntropy
