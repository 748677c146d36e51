#include "tests/server/cluster/shipping/sim_member.h"

#include <algorithm>
#include <cassert>
#include <utility>

namespace syntropy::shipping {

void SimWork::add(TimeMs* free_at, std::function<void()> job) {
  *free_at = std::max(*free_at, network_.now()) + network_.random().below(pace_.max_job_ms + 1);
  network_.at(*free_at, [this, alive = std::weak_ptr(alive_), job = std::move(job)] {
    if (alive.expired()) return;
    job();
    after_job_();
  });
}

void SimWork::when_synced(std::function<void(const Status&)> done) {
  add(&syncs_free_at_, [this, done = std::move(done)] {
    if (!pace_.holds_syncs) return done(engine_.sync());
    syncs_free_at_ = network_.now() + 1;
    when_synced(done);
  });
}

SimProcess::SimProcess(MemoryNetwork& network, Engine& engine, const DiskPace& pace, Setup setup)
    : transport_(
          MemoryTransport::make(network, setup.host,
                                {.self = setup.id,
                                 .key = {},
                                 .instance = network.random().next() | 1,
                                 .limits = {.stream_queue_bytes = 2 * setup.options.message_bytes,
                                            .handshake_ms = 200,
                                            .back_off_first_ms = 5,
                                            .back_off_most_ms = 50}})),
      work_(network, engine, pace, std::move(setup.after_job)),
      store_(engine),
      snapshots_(engine) {
  setup.events.pumped = [this] { set_alarm(); };
  driver_ = std::make_unique<Driver>(
      Driver::Parts{setup.store != nullptr ? *setup.store : store_,
                    setup.snapshots != nullptr ? *setup.snapshots : snapshots_, *transport_, work_,
                    network.random()},
      setup.options, std::move(setup.events));
  Status started = transport_->listen({setup.host, kPort});
  if (started.ok()) started = transport_->start(*this);
  assert(started.ok());
}

SimProcess::~SimProcess() { transport_->stop(); }

void SimProcess::drive(const std::function<void(Driver&)>& act) {
  act(*driver_);
  set_alarm();
}

// An alarm that comes too early does no harm, so a later deadline needs no new one.
void SimProcess::set_alarm() {
  if (const TimeMs deadline = driver_->next_deadline(); deadline < alarm_at_)
    transport_->set_alarm(alarm_at_ = deadline);
}

void SimProcess::on_alarm(TimeMs now) {
  alarm_at_ = kNever;
  drive([now](Driver& driver) {
    if (driver.next_deadline() > now) return;
    driver.tick();
    assert(driver.next_deadline() > now && "the loop would spin");
  });
}

void SimProcess::on_stream_open(StreamId stream, const Remote& remote, uint8_t purpose) {
  drive([&](Driver& driver) {
    if (!driver.on_open(stream, remote, purpose)) transport_->close_stream(stream);
  });
}

Status SimProcess::on_stream_frame(StreamId stream, uint8_t type, std::string_view payload) {
  Result<Message> message = decode_message(type, payload);
  assert(message.ok());
  ++received_[message->index()];
  auto* const append = std::get_if<Append>(&*message);
  if (append != nullptr && !append->bytes.empty() && std::exchange(damages_append_, false))
    append->bytes.back() ^= 1;
  Status taken;
  drive([&](Driver& driver) {
    taken = driver.on_frame(stream, type, encode_frame(*message).payload);
  });
  return taken;
}

void SimProcess::on_stream_writable(StreamId stream) {
  drive([&](Driver& driver) { driver.on_writable(stream); });
}

void SimProcess::on_stream_closed(StreamId stream, const Status& /*why*/) {
  drive([&](Driver& driver) { driver.on_closed(stream); });
}

}  // namespace syntropy::shipping
