#include "storage/base/request_budget.h"

#include <algorithm>
#include <atomic>
#include <cmath>
#include <string>
#include <unordered_map>

namespace syntropy {
namespace {

// What the requests of all threads have been granted beyond kSmallBytes each.
std::atomic<uint64_t> granted_in_process{0};

std::string in_mebibytes(uint64_t bytes) { return std::to_string(bytes >> 20) + " MiB"; }

}  // namespace

// To count each datum once without remembering each, the budget keeps a threshold sample (Duffield, Lund
// and Thorup, 2005). A datum's priority is its size, divided by its hash as a fraction of one. A datum is
// in the sample if its priority is above the threshold, and then stands for at least that many bytes.
struct RequestBudget::Large {
  uint64_t granted_bytes = 0;  // its part of granted_in_process
  double threshold = 1 << kSampleBits;
  std::unordered_map<uint64_t, double> priorities;  // by hash
};

void RequestBudget::LargeDeleter::operator()(Large* large) const {
  granted_in_process -= large->granted_bytes;
  std::default_delete<Large>()(large);
}

RequestBudget::Large& RequestBudget::large() {
  if (!large_) large_.reset(std::make_unique<Large>().release());
  return *large_;
}

RequestBudget& RequestBudget::unlimited() {
  thread_local RequestBudget budget({.base_bytes = kUnlimited});
  // Nothing ends this budget, so it forgets what was taken.
  budget.steps_left_ = budget.bytes_left_ = kUnlimited;
  budget.input_bytes_ = 0;
  budget.excess_ = Excess::kNone;
  return budget;
}

bool RequestBudget::refuse(Excess excess) {
  if (!is_exceeded()) excess_ = excess;
  steps_left_ = 0;
  return false;
}

bool RequestBudget::extend(uint64_t bytes) {
  if (is_exceeded()) return false;
  Large& state = large();
  const uint64_t granted = kSmallBytes + state.granted_bytes;
  const uint64_t needed = granted - bytes_left_ + std::min(bytes, kUnlimited);
  const uint64_t allowed = limits_.base_bytes + (kBytesPerInputByte * input_bytes_);
  if (needed > std::min(allowed, limits_.max_bytes))
    return refuse(allowed < limits_.max_bytes ? Excess::kMemory : Excess::kProcessMemory);
  // A little more than is needed, so that threads seldom meet at the shared counter.
  const uint64_t more = std::min({needed + kSmallBytes, allowed, limits_.max_bytes}) - granted;
  if (granted_in_process.fetch_add(more) + more > limits_.max_bytes) {
    granted_in_process -= more;
    return refuse(Excess::kSharedMemory);
  }
  state.granted_bytes += more;
  bytes_left_ += more;
  assert(bytes <= bytes_left_);
  return true;
}

void RequestBudget::sample(uint64_t hash, uint64_t bytes) {
  constexpr size_t kMaxSamples = size_t{1} << 14;
  if (limits_.base_bytes == kUnlimited) return;
  if (unsampled_bytes_ < kSmallBytes) {
    unsampled_bytes_ += std::max(bytes, uint64_t{1} << kSampleBits);
    if (unsampled_bytes_ < kSmallBytes) return;
  }
  Large& state = large();
  const double priority =
      static_cast<double>(bytes) / std::ldexp(static_cast<double>(hash | 1), -64);
  if (priority <= state.threshold || !state.priorities.emplace(hash, priority).second) return;
  add_input(std::max(bytes, static_cast<uint64_t>(state.threshold)));
  if (state.priorities.size() < kMaxSamples) return;
  // A datum that leaves the sample never enters it again, so it isn't counted twice.
  state.threshold *= 2;
  std::erase_if(state.priorities,
                [&](const auto& entry) { return entry.second <= state.threshold; });
}

Status RequestBudget::status() const {
  const auto refusal = [](const std::string& what, const char* advice) {
    return Status::invalid_argument("the request exceeds its budget of " + what +
                                    ", so no data was changed. " + advice);
  };
  constexpr const char* kAskForLess = "Ask for less at a time, or raise 'request-budget'.";
  switch (excess_) {
    case Excess::kNone:
      break;
    case Excess::kWork:
      return refusal("work", kAskForLess);
    case Excess::kMemory:
      return refusal(
          "memory (" + in_mebibytes(limits_.base_bytes + (kBytesPerInputByte * input_bytes_)) + ")",
          kAskForLess);
    case Excess::kProcessMemory:
      return refusal("memory (" + in_mebibytes(limits_.max_bytes) + ")",
                     "Ask for less at a time, or give the node more memory.");
    case Excess::kSharedMemory:
      return refusal("memory (" + in_mebibytes(limits_.max_bytes) + " for all running requests)",
                     "Try again, or ask for less at a time.");
  }
  return {};
}

}  // namespace syntropy
