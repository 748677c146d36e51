// What a thread is for, told to the system: its name, which top and perf show, and how urgent it is.
//
// Thread safety: each concerns the thread that calls it.
#pragma once

#include <pthread.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cstdint>

namespace syntropy {

/// `name`: at most 15 characters.
inline void name_this_thread(const char* name) { ::pthread_setname_np(::pthread_self(), name); }

/// For work in bulk: it keeps its share of the processor, but a thread that wakes needn't wait for the end
/// of its time slice. Linux 6.12 and later prefer who has the shorter slice; others ignore this.
inline void give_way_on_wakeups() {
  struct {  // sched_setattr(2); the C library has no such type
    uint32_t size, policy;
    uint64_t flags;
    int32_t nice;
    uint32_t priority;
    uint64_t slice_ns, deadline_ns, period_ns;
  } attributes{};
  if (::syscall(SYS_sched_getattr, 0, &attributes, sizeof(attributes), 0) != 0) return;
  attributes.slice_ns = 10'000'000;
  (void)::syscall(SYS_sched_setattr, 0, &attributes, 0);
}

/// For work that nobody waits for: where there are too few cores, threads that serve clients go first.
inline void run_in_background() {
  constexpr int kNice = 5;
  // On Linux it is of the thread, not of the process.
  (void)::setpriority(PRIO_PROCESS, 0, kNice);
  give_way_on_wakeups();
}

}  // namespace syntropy
