// RunningCalls: the calls that are under way on one node of the C API, so that another thread can end
// their waits. Python needs that for Ctrl-C, and for its exit.
//
// Thread safety: any thread.
#pragma once

#include <pthread.h>

#include <condition_variable>
#include <list>
#include <mutex>
#include <optional>
#include <stop_token>

namespace syntropy {

class RunningCalls {
  struct Entry {
    pthread_t thread;
    std::stop_source stop;
  };

 public:
  /// One call of this thread, for as long as the object lives. It sets call_stop_token().
  class Call {
   public:
    explicit Call(RunningCalls& calls);
    ~Call();
    Call(const Call&) = delete;
    Call& operator=(const Call&) = delete;

    /// False after end(): the call must not use the node.
    bool is_admitted() const { return entry_.has_value(); }

   private:
    RunningCalls& calls_;
    std::optional<std::list<Entry>::iterator> entry_;
    std::stop_token outer_token_;  // a listener may make a call within a call
  };

  /// Ends the wait of the call that `thread` is in; nothing if it is in none.
  void interrupt(pthread_t thread) { request_stops(thread); }
  /// Admits no further call, ends all waits, and returns when no call is under way.
  void end();

 private:
  /// `thread` unset: of all threads.
  void request_stops(std::optional<pthread_t> thread);

  std::mutex mutex_;  // guards all below
  std::condition_variable idle_;
  std::list<Entry> entries_;
  bool has_ended_ = false;
};

}  // namespace syntropy
