#include "server/system/process_limits.h"

#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>
#include <string>

#include "tests/support/temp_dir.h"

namespace syntropy {
namespace {

using testing::TempDir;

constexpr uint64_t kMiB = uint64_t{1} << 20;
constexpr ProcessLimits kMachine{64 * 1024 * kMiB, 32};

/// A machine's /proc and control groups, as a folder.
class Machine {
 public:
  void file(const std::string& path, const std::string& text) const {
    const std::filesystem::path place(dir_.path() + "/" + path);
    std::filesystem::create_directories(place.parent_path());
    std::ofstream(place) << text;
  }
  ProcessLimits limits() const { return read_process_limits(dir_.path(), kMachine); }
  uint64_t available() const { return read_available_memory(dir_.path()); }

 private:
  TempDir dir_;
};

constexpr char kUnified[] =
    "23 20 0:21 / /proc rw - proc proc rw\n"
    "30 23 0:26 / /sys/fs/cgroup rw,nosuid - cgroup2 cgroup2 rw,nsdelegate\n";

TEST(ProcessLimits, MachineWithoutGroupsIsUsedWhole) { EXPECT_EQ(Machine().limits(), kMachine); }

TEST(ProcessLimits, ContainerOfVersion2SeesItsGroupAsTheTop) {
  const Machine machine;
  machine.file("proc/self/mountinfo", kUnified);
  machine.file("proc/self/cgroup", "0::/\n");
  machine.file("sys/fs/cgroup/memory.max", "536870912\n");
  machine.file("sys/fs/cgroup/cpu.max", "150000 100000\n");
  EXPECT_EQ(machine.limits(), (ProcessLimits{512 * kMiB, 2}));
}

TEST(ProcessLimits, LeastOfAllGroupsAboveCounts) {
  const Machine machine;
  machine.file("proc/self/mountinfo", kUnified);
  machine.file("proc/self/cgroup", "0::/system.slice/syntropy.service\n");
  machine.file("sys/fs/cgroup/system.slice/memory.max", "1073741824\n");
  machine.file("sys/fs/cgroup/system.slice/cpu.max", "max 100000\n");
  machine.file("sys/fs/cgroup/system.slice/syntropy.service/memory.max", "max\n");
  machine.file("sys/fs/cgroup/system.slice/syntropy.service/cpu.max", "50000 100000\n");
  EXPECT_EQ(machine.limits(), (ProcessLimits{1024 * kMiB, 1}));
}

TEST(ProcessLimits, Version1HasAFileSystemForEachController) {
  const Machine machine;
  machine.file("proc/self/mountinfo",
               "30 23 0:26 / /sys/fs/cgroup/unified rw - cgroup2 cgroup2 rw\n"
               "31 23 0:27 / /sys/fs/cgroup/memory rw - cgroup cgroup rw,memory\n"
               "32 23 0:28 / /sys/fs/cgroup/cpu,cpuacct rw - cgroup cgroup rw,cpu,cpuacct\n");
  machine.file("proc/self/cgroup", "3:cpu,cpuacct:/a/b\n2:memory:/a\n0::/\n");
  machine.file("sys/fs/cgroup/memory/memory.limit_in_bytes", "9223372036854771712\n");
  machine.file("sys/fs/cgroup/memory/a/memory.limit_in_bytes", "268435456\n");
  machine.file("sys/fs/cgroup/cpu,cpuacct/a/cpu.cfs_quota_us", "400000\n");
  machine.file("sys/fs/cgroup/cpu,cpuacct/a/cpu.cfs_period_us", "100000\n");
  machine.file("sys/fs/cgroup/cpu,cpuacct/a/b/cpu.cfs_quota_us", "-1\n");
  machine.file("sys/fs/cgroup/cpu,cpuacct/a/b/cpu.cfs_period_us", "100000\n");
  EXPECT_EQ(machine.limits(), (ProcessLimits{256 * kMiB, 4}));
}

TEST(ProcessLimits, ContainerOfVersion1HasItsGroupMountedAsTheTop) {
  const Machine machine;
  machine.file("proc/self/mountinfo",
               "31 23 0:27 /docker/1f2e /sys/fs/cgroup/memory ro - cgroup cgroup rw,memory\n");
  machine.file("proc/self/cgroup", "2:memory:/docker/1f2e\n");
  machine.file("sys/fs/cgroup/memory/memory.limit_in_bytes", "134217728\n");
  EXPECT_EQ(machine.limits(), (ProcessLimits{128 * kMiB, 32}));
}

TEST(ProcessLimits, NonsenseSetsNoLimit) {
  const Machine machine;
  machine.file("proc/self/mountinfo", std::string("- - -\n\n - cgroup2\n") + kUnified);
  machine.file("proc/self/cgroup", "\n:\n0::/../..\n");
  machine.file("sys/fs/cgroup/memory.max", "lots\n");
  machine.file("sys/fs/cgroup/cpu.max", "100000 0\n");
  EXPECT_EQ(machine.limits(), kMachine);
}

TEST(ProcessLimits, OfThisProcessAreWithinTheMachine) {
  EXPECT_GE(process_limits().cores, 1U);
  EXPECT_GT(process_limits().memory_bytes, kMiB);
}

TEST(AvailableMemory, IsWhatTheMachineHas) {
  const Machine machine;
  EXPECT_EQ(machine.available(), UINT64_MAX);
  machine.file("proc/meminfo", "MemTotal:       24000000 kB\nMemAvailable:   1024 kB\n");
  EXPECT_EQ(machine.available(), kMiB);
}

TEST(AvailableMemory, IsWhatTheGroupLeaves) {
  const Machine machine;
  machine.file("proc/meminfo", "MemAvailable:   1048576 kB\n");
  machine.file("proc/self/mountinfo", kUnified);
  machine.file("proc/self/cgroup", "0::/\n");
  machine.file("sys/fs/cgroup/memory.max", std::to_string(512 * kMiB));
  machine.file("sys/fs/cgroup/memory.current", std::to_string(500 * kMiB));
  // 300 MiB of files, 50 of which lie in memory alone.
  machine.file("sys/fs/cgroup/memory.stat", "anon " + std::to_string(200 * kMiB) + "\nfile " +
                                                std::to_string(300 * kMiB) + "\nshmem " +
                                                std::to_string(50 * kMiB) + "\n");
  EXPECT_EQ(machine.available(), (512 - 250) * kMiB);
  machine.file("sys/fs/cgroup/memory.max", "max\n");
  EXPECT_EQ(machine.available(), 1024 * kMiB);
}

}  // namespace
}  // namespace syntropy
