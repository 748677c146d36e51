// The frames of a replication stream, into a real Replica and a real Primary. Each frame is a byte for its type, one for
// its length, and so many bytes. Both stores have the first commit of the lineage "fuzzerstrict" with term 1.
//
// Properties: what is decoded survives encoding, and anything else is an error. No order of messages trips an
// assertion. The replica acknowledges only what it has synced, and the primary commits only that.

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "membership/shard/lineage_mark.h"
#include "server/cluster/shipping/follower_jobs.h"
#include "server/cluster/shipping/primary.h"
#include "server/cluster/shipping/replica.h"
#include "tests/fuzz/check.h"
#include "tests/support/memory_disk.h"

namespace syntropy::shipping {
namespace {

constexpr Term kTerm = 1;

// Sets no tail aside, and has no snapshot to give or take.
class BareStore final : public MemberStore, public SnapshotStore {
 public:
  BareStore() {
    const LineageId named = *LineageId::from_bytes("fuzzer" + std::string(14, '\0'));
    SYNTROPY_CHECK(log().lead(make_lineage(named, kTerm, false)).ok() && engine().sync().ok());
  }

  Engine& engine() const override { return disk_->engine(); }
  LogState state() const override { return log().state(); }
  Status lead(const LineageId& id, HlcStamp) override { return log().lead(id); }
  Status follow() override { return log().follow(); }
  Result<CommitLog::Applied> apply(uint64_t max_bytes) override { return log().apply(max_bytes); }
  Status truncate(uint64_t offset) override { return log().truncate(offset); }
  Result<std::unique_ptr<Tail>> open_tail(const History&, std::optional<uint64_t>) override {
    return std::unique_ptr<Tail>();
  }
  Status set_aside(std::string_view) override { return {}; }
  Fingerprint fingerprint() override { return {state().applied, 0}; }
  bool keeps_dead_rows() const override { return false; }

  Result<std::unique_ptr<SnapshotSource>> freeze() override { return Status::unavailable("none"); }
  std::unique_ptr<SnapshotInstaller> install(const LogPosition&, uint64_t) override {
    return std::make_unique<EndlessInstaller>();
  }
  std::unique_ptr<SnapshotInstaller> list_differences(const LogPosition& at, RowListener) override {
    return install(at, 0);
  }

 private:
  struct EndlessInstaller final : SnapshotInstaller {
    Result<Step> begin() override { return Step{.requests = {"more"}}; }
    Result<Step> receive(std::string_view) override { return begin(); }
    Result<Step> resume() override { return begin(); }
  };

  const std::unique_ptr<testing::MemoryDisk> disk_ =
      std::make_unique<testing::MemoryDisk>(1, nullptr, LoggedEngineOptions{.is_member = true});
};

std::vector<Message> decode_frames(std::string_view bytes) {
  std::vector<Message> messages;
  while (bytes.size() >= 2) {
    const std::string_view payload = bytes.substr(2, static_cast<uint8_t>(bytes[1]));
    const Result<Message> message = decode_message(static_cast<uint8_t>(bytes[0]), payload);
    bytes.remove_prefix(2 + payload.size());
    SYNTROPY_CHECK(message.ok() || message.status().is(StatusCode::kCorruption));
    if (!message.ok()) continue;
    const ReplicationFrame frame = encode_frame(*message);
    SYNTROPY_CHECK(*decode_message(frame.type, frame.payload) == *message);
    messages.push_back(*message);
  }
  return messages;
}

void check_replica(const std::vector<Message>& messages) {
  BareStore store;
  FollowerJobs jobs(store, store);
  SeededRandom random(1);
  const Options options{.check_interval_ms = 100};
  Replica replica(store, options, random, {kTerm, false});
  TimeMs now = 0;
  // A hostile commit point may lie within a commit, which no replay reaches. So the steps are counted.
  const auto settle = [&] {
    for (int steps = 0; steps < 8; ++steps) {
      const Replica::Ready ready = replica.take_ready(now += 10);
      if (ready.connect) replica.connected(now);
      for (const Message& sent : ready.send) {
        const auto* const ack = std::get_if<AppendAck>(&sent);
        SYNTROPY_CHECK(ack == nullptr || ack->synced <= store.state().synced);
      }
      if (!ready.job) continue;
      JobOutcome outcome = jobs.run(*ready.job);
      if (outcome.status.ok()) outcome.status = store.engine().sync();
      replica.finished(outcome, now);
    }
  };
  settle();
  for (const Message& message : messages) {
    replica.step(message, now);
    settle();
  }
}

void check_primary(const std::vector<Message>& messages) {
  BareStore store;
  SeededRandom random(1);
  const Options options;
  const NodeId self = NodeId::random(random);
  const NodeId other = NodeId::random(random);
  Primary primary(store.log(), options, random, {self, kTerm});
  TimeMs now = 1;
  primary.promoted(store.lead(*primary.take_ready(now).promote, 0), now);
  SYNTROPY_CHECK(store.engine().sync().ok());
  primary.set_leadership(
      {.term = kTerm, .config = {.members = {std::min(self, other), std::max(self, other)}}});
  LinkId link = 1;
  primary.connected(link, other, {}, now);
  for (const Message& message : messages) {
    primary.step(link, message, now);
    for (Primary::LinkReady& ready : primary.take_ready(now += 600).links) {
      if (ready.work.fingerprint) primary.fingerprinted(link, store.fingerprint(), now);
      if (!ready.work.job) continue;
      if (const auto* const answer = std::get_if<AnswerJob>(&*ready.work.job)) {
        primary.finished(link, answer->request, now);
      } else if (const auto* const read = std::get_if<ReadLogJob>(&*ready.work.job)) {
        primary.finished(link, *store.log().read(read->offset, read->max_bytes, ReadTier::kDisk),
                         now);
      } else {
        LogPosition frozen = store.log().position();
        frozen.offset = frozen.history.back().start;
        primary.finished(link, std::move(frozen), now);
      }
    }
    SYNTROPY_CHECK(primary.commit_point().majority <= store.state().synced);
    if (primary.followers().empty()) primary.connected(++link, other, {}, now);
  }
}

}  // namespace
}  // namespace syntropy::shipping

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::vector<syntropy::shipping::Message> messages =
      syntropy::shipping::decode_frames({reinterpret_cast<const char*>(data), size});
  if (messages.empty()) return 0;
  syntropy::shipping::check_replica(messages);
  syntropy::shipping::check_primary(messages);
  return 0;
}
