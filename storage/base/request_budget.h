// RequestBudget: the memory and the work that one request of a client may use. A transaction is one
// request, and so is a script.
//
// A few bytes can ask for far more than a node has: one large value a million times, or a pattern that
// is tried at every place of a text. An honest large request differs from those in that its cost follows
// its *input*: its arguments and the stored data that it reads, each datum counted once. So:
//
//   memory   Limits::base_bytes, and kBytesPerInputByte more for each byte of input. But all requests
//            that run in the process at one time hold at most Limits::max_bytes together.
//   work     one step for each kBaseBytesPerStep of Limits::base_bytes, and one for each byte of input.
//
// A *step* is some tens of nanoseconds: to visit one value, or to pass over kBytesPerStep bytes.
//
// Code whose cost can exceed its input takes from current() before it spends, and stops early if it is
// refused. Its result may then be anything well-formed: whoever runs the request looks at
// is_exceeded(), rolls the request back, and replies with status().
//
// Invariant: after one refusal, the budget refuses everything.
//
// Thread safety: one thread. Each thread has its own current().
#pragma once

#include <cassert>
#include <cstdint>
#include <memory>
#include <utility>

#include "storage/base/status.h"

namespace syntropy {

class RequestBudget {
 public:
  static constexpr uint64_t kDefaultBaseBytes = uint64_t{128} << 20;
  static constexpr uint64_t kBytesPerInputByte = 4;
  static constexpr uint64_t kBaseBytesPerStep = 8;
  static constexpr uint64_t kBytesPerStep = 64;
  /// An argument, or an element of a large collection, is so much input beside its own bytes.
  static constexpr uint64_t kInputBytesPerItem = 64;
  /// Far above any real amount, and far below an overflow.
  static constexpr uint64_t kUnlimited = uint64_t{1} << 60;

  struct Limits {
    uint64_t base_bytes = kDefaultBaseBytes;  // at most kUnlimited
    uint64_t max_bytes = kUnlimited;
  };

  explicit RequestBudget(const Limits& limits)
      : limits_(limits), steps_left_(limits.base_bytes / kBaseBytesPerStep) {}
  RequestBudget(const RequestBudget&) = delete;
  RequestBudget& operator=(const RequestBudget&) = delete;
  ~RequestBudget() = default;

  /// The budget of the request that this thread runs. Outside of a request, one that refuses nothing.
  static RequestBudget& current() {
    return of_this_thread != nullptr ? *of_this_thread : unlimited();
  }

  /// While it lives, `budget` is current(). Null: there is no request.
  class Scope {
   public:
    explicit Scope(RequestBudget* budget) : outer_(std::exchange(of_this_thread, budget)) {}
    ~Scope() { of_this_thread = outer_; }
    Scope(const Scope&) = delete;
    Scope& operator=(const Scope&) = delete;

   private:
    RequestBudget* const outer_;
  };

  // --- work ------------------------------------------------------------------------------------

  /// False: the budget is exceeded.
  bool take_steps(uint64_t steps) {
    if (steps >= steps_left_) return refuse(Excess::kWork);
    steps_left_ -= steps;
    return true;
  }
  /// take_steps() for one pass over so many bytes.
  bool take_pass(uint64_t bytes) { return take_steps(1 + (bytes / kBytesPerStep)); }
  /// Forgets the steps that were taken. For a script between its commands: there it can be killed.
  void renew_steps() {
    if (!is_exceeded()) steps_left_ = (limits_.base_bytes / kBaseBytesPerStep) + input_bytes_;
  }

  // --- memory ----------------------------------------------------------------------------------

  /// Takes working memory, which comes back when the innermost Frame ends. Each command runs in a
  /// Frame. False: the budget is exceeded.
  bool take_bytes(uint64_t bytes) {
    if (!reserve(bytes)) return false;
    working_bytes_ += bytes;
    return true;
  }

  /// At its end, gives back all that take_bytes() has taken since its start.
  class Frame {
   public:
    explicit Frame(RequestBudget& budget) : budget_(budget), outer_bytes_(budget.working_bytes_) {}
    ~Frame() {
      budget_.bytes_left_ += std::exchange(budget_.working_bytes_, outer_bytes_) - outer_bytes_;
    }
    Frame(const Frame&) = delete;
    Frame& operator=(const Frame&) = delete;

   private:
    RequestBudget& budget_;
    const uint64_t outer_bytes_;
  };

  /// Memory that may outlast a Frame, such as a reply. It comes back when the Hold ends.
  class Hold {
   public:
    /// `budget` must outlive this. Null: nothing is counted or refused.
    explicit Hold(RequestBudget* budget) : budget_(budget) {}
    ~Hold() { resize(0); }
    Hold(const Hold&) = delete;
    Hold& operator=(const Hold&) = delete;

    RequestBudget* budget() const { return budget_; }
    uint64_t bytes() const { return bytes_; }
    /// False: the budget is exceeded, and the Hold is as it was.
    bool add(uint64_t bytes) {
      if (budget_ == nullptr) return true;
      if (!budget_->reserve(bytes)) return false;
      bytes_ += bytes;
      return true;
    }
    /// Grows as add() does, or shrinks, which never fails.
    bool resize(uint64_t bytes) {
      if (bytes > bytes_) return add(bytes - bytes_);
      if (budget_ != nullptr) budget_->bytes_left_ += std::exchange(bytes_, bytes) - bytes;
      return true;
    }

   private:
    RequestBudget* const budget_;
    uint64_t bytes_ = 0;
  };

  // --- input -----------------------------------------------------------------------------------

  /// The client has sent so many bytes.
  void add_input(uint64_t bytes) {
    input_bytes_ += bytes;
    if (!is_exceeded()) steps_left_ += bytes;
  }
  /// The request reads a stored datum of so many bytes. `hash` names the datum, and all its bits are
  /// well mixed. A datum that is read again adds nothing.
  void add_stored_input(uint64_t hash, uint64_t bytes) {
    if ((hash >> (64 - kSampleBits)) < bytes) sample(hash, bytes);
  }

  // --- the outcome -----------------------------------------------------------------------------

  bool is_exceeded() const { return excess_ != Excess::kNone; }
  /// Ok, or kInvalidArgument with the text for the client: what was exceeded, and what to do.
  Status status() const;

 private:
  /// What was refused first. It never changes again.
  enum class Excess : uint8_t { kNone, kWork, kMemory, kProcessMemory, kSharedMemory };
  /// What only a large request needs: its share of the process, and the data that it has read.
  struct Large;
  struct LargeDeleter {
    void operator()(Large* large) const;
  };

  /// Of data smaller than 2^kSampleBits bytes, only a sample is remembered.
  static constexpr int kSampleBits = 12;
  /// A request that stays below so many bytes, of memory and of stored input, allocates nothing here.
  static constexpr uint64_t kSmallBytes = uint64_t{1} << 20;

  static RequestBudget& unlimited();
  bool reserve(uint64_t bytes) {
    if ((bytes > bytes_left_ || is_exceeded()) && !extend(bytes)) return false;
    bytes_left_ -= bytes;
    return true;
  }
  bool extend(uint64_t bytes);
  bool refuse(Excess excess);
  void sample(uint64_t hash, uint64_t bytes);
  Large& large();

  static inline constinit thread_local RequestBudget* of_this_thread = nullptr;

  const Limits limits_;
  uint64_t steps_left_;                // 0 once the budget is exceeded
  uint64_t bytes_left_ = kSmallBytes;  // before extend() has to look at the limits again
  uint64_t working_bytes_ = 0;         // of take_bytes()
  uint64_t input_bytes_ = 0;
  uint64_t unsampled_bytes_ = 0;  // of stored input, up to kSmallBytes
  Excess excess_ = Excess::kNone;
  std::unique_ptr<Large, LargeDeleter> large_;
};

}  // namespace syntropy
