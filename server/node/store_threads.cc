#include "server/node/store_threads.h"

#include <chrono>
#include <utility>

#include "server/services/stats/latency.h"
#include "server/system/logger.h"
#include "storage/base/thread_role.h"

namespace syntropy {
namespace {

// A client's write waits for the appends on this lane. So its thread must not give way when it wakes.
JobThreads lane_of_changes() {
  return {1, [] { name_this_thread("replication"); }};
}

JobThreads lane_named(const char* name) {
  return {1, [name] {
            name_this_thread(name);
            give_way_on_wakeups();
          }};
}

}  // namespace

StoreThreads::StoreThreads(Durability& durability)
    : durability_(durability),
      changes_(lane_of_changes()),
      reads_(lane_named("rows")),
      own_(lane_named("own-records")) {}

StoreThreads::~StoreThreads() { stop(); }

// Writers wait for such a job: those of this node for the lock, and those of its primary for the copy.
void StoreThreads::change(std::function<void()> job) {
  changes_.post([job = std::move(job)] {
    const auto began = std::chrono::steady_clock::now();
    job();
    const auto took = std::chrono::steady_clock::now() - began;
    if (took < std::chrono::microseconds(LatencyMonitor::kMinStallUs)) return;
    logger().warn(
        "stall of {} ms (replication): Applying the primary's writes, storing copied rows or "
        "changing the role took long. INFO storage tells whether the disk is behind.",
        took / std::chrono::milliseconds(1));
  });
}

void StoreThreads::stop() {
  changes_.abandon();
  reads_.abandon();
  own_.abandon();
}

void StoreThreads::when_durable(std::function<void(const Status&)> done) {
  const Result<Durability::Point> point = durability_.end_tick(true);
  if (!point.ok()) return done(point.status());
  if (*point == 0) return done(Status());
  durability_.await(*point, 1, std::move(done));
}

}  // namespace syntropy
