#include "server/system/process_limits.h"

#include <sched.h>
#include <sys/resource.h>

#include <algorithm>
#include <fstream>
#include <limits>
#include <optional>
#include <sstream>
#include <string_view>
#include <thread>
#include <vector>

#include "server/system/process_stats.h"
#include "storage/base/text.h"

namespace syntropy {
namespace {

/// The directories of a process' control group and of all above it, for one controller.
struct GroupPath {
  std::string top;       // where the file system is mounted
  std::string below;     // from there to the group; empty or "/a/b"
  bool unified = false;  // version 2
};

bool lists(std::string_view names, std::string_view name) {
  while (!names.empty()) {
    const size_t end = std::min(names.find(','), names.size());
    if (names.substr(0, end) == name) return true;
    names.remove_prefix(std::min(end + 1, names.size()));
  }
  return false;
}

/// The path of this process' group in /proc/self/cgroup, whose lines are "number:controllers:path";
/// version 2 has no controllers there.
std::optional<std::string> group_of(const std::string& root, std::string_view controller) {
  std::ifstream file(root + "/proc/self/cgroup");
  for (std::string line; std::getline(file, line);) {
    const size_t first = line.find(':');
    const size_t second = line.find(':', first == line.npos ? first : first + 1);
    if (second == line.npos) continue;
    const std::string_view names = std::string_view(line).substr(first + 1, second - first - 1);
    if (controller.empty() ? names.empty() : lists(names, controller)) {
      return line.substr(second + 1);
    }
  }
  return std::nullopt;
}

/// Finds in /proc/self/mountinfo (proc(5)) where the file system is mounted that has the controller.
std::optional<GroupPath> find_group(const std::string& root, std::string_view controller) {
  std::optional<GroupPath> found;
  std::ifstream file(root + "/proc/self/mountinfo");
  for (std::string line; std::getline(file, line);) {
    const size_t separator = line.find(" - ");
    if (separator == line.npos) continue;
    std::istringstream before(line.substr(0, separator));
    std::istringstream behind(line.substr(separator + 3));
    std::string ignored;
    std::string mounted;  // which of its directories
    std::string place;
    std::string type;
    std::string options;
    before >> ignored >> ignored >> ignored >> mounted >> place;
    behind >> type >> ignored >> options;
    const bool unified = type == "cgroup2";
    if (!unified && (type != "cgroup" || !lists(options, controller))) continue;
    if (unified && found) continue;  // version 1 has the controller
    const auto group = group_of(root, unified ? std::string_view() : controller);
    if (!group) continue;
    // A container may see no more than its own group, mounted as if it were the top.
    std::string below = *group;
    if (mounted != "/") below = below.starts_with(mounted) ? below.substr(mounted.size()) : "";
    if (below == "/" || below.find("/..") != below.npos) below.clear();
    found = GroupPath{root + place, below, unified};
    if (!unified) break;
  }
  return found;
}

std::string first_word(const std::string& path) {
  std::ifstream file(path);
  std::string word;
  file >> word;
  return word;
}

/// nullopt for "max", -1, and what isn't there.
std::optional<uint64_t> to_limit(std::string_view text) { return parse_number<uint64_t>(text); }

std::optional<uint64_t> memory_limit(const std::string& group, bool unified) {
  return to_limit(first_word(group + (unified ? "/memory.max" : "/memory.limit_in_bytes")));
}

/// Cores, rounded up, from the time that may be used in each period.
std::optional<uint64_t> core_limit(const std::string& group, bool unified) {
  std::string quota;
  std::string period;
  if (unified) {
    std::ifstream file(group + "/cpu.max");
    file >> quota >> period;
  } else {
    quota = first_word(group + "/cpu.cfs_quota_us");
    period = first_word(group + "/cpu.cfs_period_us");
  }
  const auto used = to_limit(quota);
  const auto of = to_limit(period);
  if (!used || !of || *of == 0) return std::nullopt;
  return std::max<uint64_t>(1, *used / *of + (*used % *of != 0 ? 1 : 0));
}

/// The least that `limit_of` finds from the group up to the top.
template <class LimitOf>
uint64_t least(const std::string& root, std::string_view controller, uint64_t machine,
               const LimitOf& limit_of) {
  const std::optional<GroupPath> group = find_group(root, controller);
  if (!group) return machine;
  uint64_t limit = machine;
  for (std::string below = group->below;; below.resize(below.rfind('/'))) {
    limit = std::min(limit, limit_of(group->top + below, group->unified).value_or(limit));
    if (below.rfind('/') == below.npos) return limit;
  }
}

/// The number behind `name` in a file of lines "name number ..."; 0 when there is none.
uint64_t figure_of(const std::string& path, std::string_view name) {
  std::ifstream file(path);
  for (std::string line; std::getline(file, line);) {
    std::istringstream words(line);
    std::string word;
    uint64_t value = 0;
    if (words >> word >> value && word == name) return value;
  }
  return 0;
}

/// What the group may still take.
std::optional<uint64_t> memory_left(const std::string& group, bool unified) {
  const std::optional<uint64_t> limit = memory_limit(group, unified);
  const auto used =
      to_limit(first_word(group + (unified ? "/memory.current" : "/memory.usage_in_bytes")));
  if (!limit || !used) return std::nullopt;
  // Files in memory alone (tmpfs) are counted among the others, and can't be dropped.
  const std::string stat = group + "/memory.stat";
  const uint64_t files = figure_of(stat, unified ? "file" : "total_cache");
  const uint64_t kept = figure_of(stat, unified ? "shmem" : "total_shmem");
  const uint64_t held = *used - std::min(*used, files - std::min(files, kept));
  return *limit - std::min(*limit, held);
}

// These limits count addresses. Stacks, and buffers that double, reserve about twice what they use.
uint64_t memory_to_run_in() {
  uint64_t bytes = machine_memory();
  for (const auto resource : {RLIMIT_AS, RLIMIT_DATA}) {
    rlimit limit{};
    if (::getrlimit(resource, &limit) == 0) bytes = std::min<uint64_t>(bytes, limit.rlim_cur / 2);
  }
  return bytes;
}

unsigned cores_to_run_on() {
  cpu_set_t cores;
  CPU_ZERO(&cores);
  // It fails where there are more cores than the set has room for.
  if (::sched_getaffinity(0, sizeof(cores), &cores) != 0)
    return std::thread::hardware_concurrency();
  return static_cast<unsigned>(CPU_COUNT(&cores));
}

}  // namespace

ProcessLimits read_process_limits(const std::string& root, const ProcessLimits& machine) {
  ProcessLimits limits;
  limits.memory_bytes = least(root, "memory", machine.memory_bytes, memory_limit);
  limits.cores = static_cast<unsigned>(least(root, "cpu", machine.cores, core_limit));
  return limits;
}

uint64_t read_available_memory(const std::string& root) {
  const uint64_t kib = figure_of(root + "/proc/meminfo", "MemAvailable:");
  const uint64_t machine = kib == 0 ? std::numeric_limits<uint64_t>::max() : kib * 1024;
  return least(root, "memory", machine, memory_left);
}

const ProcessLimits& process_limits() {
  static const ProcessLimits kLimits =
      read_process_limits({}, {memory_to_run_in(), std::max(1U, cores_to_run_on())});
  return kLimits;
}

}  // namespace syntropy
