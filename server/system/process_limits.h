// What this process may use of its machine: less than all of it in a container, which is a control
// group (cgroups(7), version 1 or 2) with a limit of memory and a quota of processor time, or under
// taskset, cpusets and `ulimit -v` or `-d`. What is `auto` among the options goes by these.
//
// Thread safety: any thread.
#pragma once

#include <cstdint>
#include <string>

namespace syntropy {

struct ProcessLimits {
  uint64_t memory_bytes = 0;
  unsigned cores = 1;  // that may be busy at one time; a quota of 1.5 cores makes 2
  bool operator==(const ProcessLimits&) const = default;
};

/// As they were when this was first called.
const ProcessLimits& process_limits();

/// The least of `machine` and of what the control groups of this process allow, its own and all
/// above it. `root`: where /proc and the groups' file systems are looked for; empty is "/". What
/// isn't there, or can't be read, sets no limit.
ProcessLimits read_process_limits(const std::string& root, const ProcessLimits& machine);

/// Bytes that this process could still take without anything being swapped out or killed: what the
/// machine has (MemAvailable of proc(5)), or what the control groups leave where that is less. What
/// files take of a group counts as free, for the system drops it when it needs to. `root` as above.
/// UINT64_MAX: nobody says.
uint64_t read_available_memory(const std::string& root);

}  // namespace syntropy
