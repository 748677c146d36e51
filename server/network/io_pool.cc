#include "server/network/io_pool.h"

#include "server/system/logger.h"
#include "server/system/process_limits.h"
#include "server/system/process_stats.h"

namespace syntropy {

IoPool::IoPool(size_t count, bool fixed, ServerContext& server, Durability& durability,
               Workers& workers, std::atomic<uint64_t>& stall_until_us)
    : clients_(server.clients), fixed_(fixed), balance_(count), active_(fixed ? count : 1) {
  for (size_t i = 0; i < count; ++i) {
    threads_.push_back(
        std::make_unique<IoThread>(i, *this, server, durability, workers, stall_until_us));
  }
}

void IoPool::start() {
  for (const auto& thread : threads_) thread->start();
}

void IoPool::stop(std::chrono::steady_clock::time_point deadline) {
  // All at once, so that the time for the last replies is spent once.
  for (const auto& thread : threads_) thread->begin_stop(deadline);
  for (const auto& thread : threads_) thread->stop();
}

IoThread& IoPool::next() {
  return *threads_[turn_.fetch_add(1, std::memory_order_relaxed) % active()];
}

void IoPool::serve_own(Descriptor socket, const std::shared_ptr<Client>& client, bool is_listed) {
  client->address = client->local_address = client->is_program ? "program:0" : "proxy:0";
  client->authenticated = true;
  next().adopt(std::move(socket), client);
  // It keeps its id. No limit counts it, and CLIENT KILL can't end it halfway through a request.
  if (!is_listed) clients_.remove(client->id);
}

// Marks come with each commit. A thread is woken only for the first of a lineage, and gets the last one
// with its next batch or the link's end. The marks of different threads may overtake each other.
void IoPool::on_mark(StreamId link, const LeaderMark& mark) {
  const std::lock_guard lock(hosts_mutex_);
  std::optional<LeaderMark>& known = hosts_[link].mark;
  if (known && known->lineage == mark.lineage) {
    known->reported = std::max(known->reported, mark.reported);
  } else if (!known || known->term() <= mark.term()) {
    known = mark;
    for (const auto& thread : threads_) {
      thread->post([&relay = thread->relay(), link, mark] { relay.on_mark(link, mark); });
    }
  }
}

void IoPool::on_batch(StreamId link, bool is_inbound, std::string batch) {
  const std::lock_guard lock(hosts_mutex_);
  Hosts& hosts = hosts_[link];
  uint16_t lane = 0;
  ByteReader(batch).read_fixed16_le(&lane);
  IoThread*& thread = hosts.by_lane[lane];
  if (thread == nullptr) thread = is_inbound ? &next() : threads_[lane % size()].get();
  thread->post([thread, link, is_inbound, mark = hosts.mark, batch = std::move(batch)] {
    if (is_inbound) return thread->relay().guests().on_batch(link, batch);
    if (mark) thread->relay().on_mark(link, *mark);
    thread->relay().on_batch(link, batch);
  });
}

RelayLinks::Events IoPool::relay_events() {
  const auto received = [this](StreamId link, bool is_inbound, std::string batch) {
    const std::optional<LeaderMark> mark = take_mark(&batch);
    if (!batch.empty()) on_batch(link, is_inbound, std::move(batch));
    if (mark) on_mark(link, *mark);
  };
  const auto closed = [this](StreamId link) {
    const std::lock_guard lock(hosts_mutex_);
    for (const auto& thread : threads_) {
      thread->post([&relay = thread->relay(), link, mark = hosts_[link].mark] {
        if (mark) relay.on_mark(link, *mark);
        relay.on_link_closed(link);
      });
    }
    hosts_.erase(link);
  };
  // The first thread is always in use.
  const auto watch = [&first = *threads_[0]](StreamId link, std::shared_ptr<DirectLink> direct) {
    first.post([&first, link, direct = std::move(direct)] { first.relay().watch(link, direct); });
  };
  return {received, closed, watch};
}

std::optional<IoPool::Sample> IoPool::sample() const {
  Sample now{std::chrono::steady_clock::now(), 0, 0};
  for (const auto& thread : threads_) now.io_threads += thread->cpu_seconds();
  const std::optional<double> idle = machine_idle_seconds();
  if (!idle) return std::nullopt;
  now.idle = *idle;
  return now;
}

void IoPool::rebalance() {
  if (!fixed_ && threads_.size() > 1) {
    const std::optional<Sample> now = sample();
    if (now && last_) {
      const double seconds = std::chrono::duration<double>(now->at - last_->at).count();
      const IoLoad load{.cores = static_cast<double>(process_limits().cores),
                        .idle = (now->idle - last_->idle) / seconds,
                        .io_threads = (now->io_threads - last_->io_threads) / seconds};
      const size_t before = active();
      const size_t after = balance_.step(load);
      active_.store(after, std::memory_order_relaxed);
      if (after != before) logger().debug("{} of {} I/O threads in use", after, threads_.size());
    }
    last_ = now;
  }
  share_connections();
}

void IoPool::share_connections() {
  size_t all = 0;
  for (const auto& thread : threads_) all += thread->connections();
  const size_t in_use = active();
  const size_t share = (all + in_use - 1) / in_use;
  for (size_t i = 0; i < threads_.size(); ++i) {
    const size_t held = threads_[i]->connections();
    const size_t due = i < in_use ? share : 0;
    threads_[i]->set_surplus(held > due ? held - due : 0);
  }
}

}  // namespace syntropy
