#include "server/admin/dashboard/actions.h"

#include <algorithm>
#include <thread>

#include "server/admin/dashboard/logins.h"
#include "server/admin/step_runner.h"
#include "server/services/health/health_board.h"
#include "server/system/logger.h"
#include "storage/base/clock.h"

namespace syntropy {
namespace {

Status dashboard_words(const StepOutcome& outcome) {
  const std::string reason(outcome.reason.message());
  switch (outcome.end) {
    case StepOutcome::End::kDone:
    case StepOutcome::End::kFailed:
      break;
    case StepOutcome::End::kTimedOut:
      return Status::unavailable(fmt::format("Timed out after {} s: {}", kStepTimeoutS, reason));
    case StepOutcome::End::kMoveFailed:
      return Status::unavailable("The move failed: " + reason);
    case StepOutcome::End::kMoveCanceled:
      return Status::unavailable("The move was canceled.");
    case StepOutcome::End::kStopped:
      return Status::unavailable("This node is shutting down.");
  }
  return outcome.reason;
}

}  // namespace

Result<Actions::Offer> Actions::plan(const ActionKind& kind, const std::string& user,
                                     const InfoFields& fields) {
  NodeCalls calls(server_, stopping_);
  const auto members = calls.members();
  if (!members.ok()) return members.status();
  const Result<ActionPlan> plan = kind.plan({fields, *members, calls});
  if (!plan.ok()) return plan.status();
  const std::lock_guard lock(mutex_);
  if (offers_.size() == kMostOffers) offers_.pop_front();
  offers_.push_back({random_token(), &kind, user, *plan, sha256_hex(layout_of(*members)),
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
  if (offer->layout != sha256_hex(layout_of(*members)))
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
    logger().warn("dashboard: {}", text);
    server_.health->note_event({server_.clock.wall_ms(), level, text});
  };
  NodeCalls calls(server_, stopping_);
  const StepPause pause = [this](const Status&) {
    std::this_thread::sleep_for(kStepPoll);
    return !stopping_;
  };
  const OperationSteps& steps = progress.offer.plan.steps;
  Status outcome;
  for (size_t i = 0; i < steps.size() && outcome.ok(); ++i) {
    if (!steps[i].text.empty()) note(Severity::kNotice, steps[i].text);
    outcome = dashboard_words(stopping_ ? StepOutcome{StepOutcome::End::kStopped}
                                        : run_step(steps[i], calls, server_.clock, pause));
    const bool ends_sentence = i + 1 == steps.size() || !steps[i + 1].text.empty();
    const std::lock_guard lock(mutex_);
    if (outcome.ok() && ends_sentence) ++progress.steps_done;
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
