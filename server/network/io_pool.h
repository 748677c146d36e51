// IoPool: the I/O threads of a node, how many of them are in use (io_balance.h), and which
// connection lives where.
//
// A thread that has more connections than its share hands them on, each when it has nothing to do
// (IoThread::surplus). One that is out of use has a share of none.
//
// Thread safety: start, rebalance and stop from one thread; the others from any.
#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <vector>

#include "server/cluster/sets/relay_links.h"
#include "server/network/io_balance.h"
#include "server/network/io_thread.h"
#include "server/network/standstill.h"

namespace syntropy {

class IoPool {
 public:
  /// `fixed`: all `count` threads are always in use.
  IoPool(size_t count, bool fixed, ServerContext& server, Durability& durability, Workers& workers,
         std::atomic<uint64_t>& stall_until_us);

  size_t size() const { return threads_.size(); }
  size_t active() const { return active_.load(std::memory_order_relaxed); }
  /// `index` is below size().
  IoThread& thread(size_t index) { return *threads_[index]; }

  void start();
  /// Looks at the load since the last call, and moves connections where needed. Twice a second.
  void rebalance();
  /// Ends all threads; see IoThread::begin_stop.
  void stop(std::chrono::steady_clock::time_point deadline);

  /// The home of a new connection: the threads in use in turn.
  IoThread& next();
  /// Takes over a socket that doesn't block, from this node's proxy or the program that embeds the node.
  /// That client gets all rights, and is not among the registered clients.
  /// With `is_listed` it counts as a client, and so it can subscribe.
  void serve_own(Descriptor socket, const std::shared_ptr<Client>& client, bool is_listed = false);
  /// Holds each thread between two of its ticks.
  void hold(Standstill& standstill) {
    for (const auto& thread : threads_) thread->post(standstill.job());
  }
  /// They take the batches of a replica set to the threads.
  RelayLinks::Events relay_events();

 private:
  struct Sample {
    std::chrono::steady_clock::time_point at;
    double io_threads;  // seconds of processor time so far
    double idle;
  };

  /// The threads that a relay link's batches go to.
  struct Hosts {
    std::map<uint16_t, IoThread*> by_lane;
    std::optional<LeaderMark> mark;  // the last one that has come
  };

  void on_mark(StreamId link, const LeaderMark& mark);
  void on_batch(StreamId link, bool is_inbound, std::string batch);
  std::optional<Sample> sample() const;
  void share_connections();

  ClientRegistry& clients_;
  const bool fixed_;
  IoBalance balance_;
  std::vector<std::unique_ptr<IoThread>> threads_;
  std::atomic<size_t> active_;
  std::atomic<size_t> turn_{0};
  std::optional<Sample> last_;
  std::mutex hosts_mutex_;
  std::map<StreamId, Hosts> hosts_;
};

}  // namespace syntropy
