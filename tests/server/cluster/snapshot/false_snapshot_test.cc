// What is ill-formed or false ends an install with an error, and the next one ends well.
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "merkle/reconcile_message.h"
#include "server/cluster/snapshot/snapshot_message.h"
#include "storage/engine/wal/log_format.h"
#include "storage/row/local_keys.h"
#include "storage/row/part_records.h"
#include "tests/server/cluster/snapshot/snapshot_member.h"
#include "tests/support/soak.h"

namespace syntropy::testing {
namespace {

void garble(SeededRandom& random, std::string* bytes) {
  const size_t at = random.below(bytes->size());
  if (random.one_in(4)) {
    bytes->resize(at);
  } else {
    (*bytes)[at] = static_cast<char>((*bytes)[at] ^ (1 << random.below(8)));
  }
}

class FalseSnapshot : public ::testing::Test {
 protected:
  using Forgery = std::function<void(const InstallRequest& request, std::string* body)>;

  void SetUp() override {
    primary_.lead();
    primary_.write_randomly(150);
    ASSERT_TRUE(primary_.trees().make_ready().ok());
  }
  void TearDown() override {
    const SnapshotOutcome outcome = install_snapshot(primary_, follower_);
    ASSERT_TRUE(outcome.is_done) << outcome.status.message();
    expect_same_store(primary_, follower_);
  }

  /// The replies have the right checks.
  SnapshotOutcome install_forged(const Forgery& forge) {
    const auto tamper = [&](const std::string& request, std::string* reply) {
      std::string body = *unseal_snapshot_reply(*reply, check_of_request(request));
      forge(*decode_install_request(request), &body);
      *reply = seal_snapshot_reply(std::move(body), check_of_request(request));
    };
    return install_snapshot(primary_, follower_, {.tamper = tamper});
  }
  void expect_refused(const Forgery& forge) {
    const Status status = install_forged(forge).status;
    EXPECT_TRUE(status.is(StatusCode::kCorruption)) << status.message();
  }

  SnapshotMember primary_{11};
  SnapshotMember follower_{12};
};

TEST_F(FalseSnapshot, DamagedReplyIsRefusedBeforeTheLogIsGivenUp) {
  const SnapshotOutcome outcome = install_snapshot(
      primary_, follower_, {.tamper = [](const auto&, std::string* reply) { reply->back() ^= 1; }});
  EXPECT_TRUE(outcome.status.is(StatusCode::kCorruption));
  EXPECT_FALSE(follower_.log().state().is_installing);
}

TEST_F(FalseSnapshot, SourceOfAnotherPointIsRefused) {
  const std::unique_ptr<SnapshotSource> source = *primary_.snapshots().freeze();
  LogPosition position = source->position();
  ++position.offset;
  const SnapshotOutcome outcome = run_installer(*source, *follower_.snapshots().install(position));
  EXPECT_TRUE(outcome.status.is(StatusCode::kCorruption));
  EXPECT_FALSE(follower_.log().state().is_installing);
}

TEST_F(FalseSnapshot, IndexThatLacksRecordsIsRefused) {
  expect_refused([](const InstallRequest& request, std::string* body) {
    if (request.range.from == kPartRecordsBegin) *body = encode_page(request.range.end, {});
  });
}

TEST_F(FalseSnapshot, RecordsThatWereNotAskedForAreRefused) {
  for (const std::string& key : {checkpoint_record_key(), expiry_key(1, "k"), std::string("\1")}) {
    expect_refused([&](const InstallRequest& request, std::string* body) {
      if (request.range.from != meta_key({})) return;
      std::string records;
      add_to_page(key, "v", &records);
      *body = encode_page(request.range.end, records);
    });
  }
}

TEST_F(FalseSnapshot, PageThatDoesNotGetOnIsRefused) {
  expect_refused([](const InstallRequest& request, std::string* body) {
    if (request.kind == InstallRequest::Kind::kRecords) *body = encode_page(request.range.from, {});
  });
}

TEST_F(FalseSnapshot, ClaimThatTheRowsAreEqualIsRefused) {
  expect_refused([](const InstallRequest& request, std::string* body) {
    OpenReply equal;
    equal.equal = true;
    if (request.kind == InstallRequest::Kind::kRows) *body = encode_reply(equal);
  });
}

// The sums prove the rows and the index. Only the check of a reply guards the outline and the other records.
TEST_F(FalseSnapshot, GarbledRowsAndIndexesAreRefusedOrMadeUpFor) {
  SeededRandom random(5);
  uint64_t refusals = 0;
  for (uint64_t round = 0; round < soak_rounds(40) && !HasFailure(); ++round) {
    const SnapshotOutcome outcome =
        install_forged([&](const InstallRequest& request, std::string* body) {
          const bool is_proven =
              request.kind == InstallRequest::Kind::kRows || !request.slots.empty();
          if (is_proven && random.one_in(8)) garble(random, body);
        });
    refusals += outcome.is_done ? 0 : 1;
    if (outcome.is_done) expect_same_store(primary_, follower_);
    primary_.write_randomly(10);
    ASSERT_TRUE(primary_.trees().make_ready().ok());
  }
  EXPECT_GT(refusals, 10U);
}

TEST_F(FalseSnapshot, GarbledRequestsAndOutlinesAreRefusedOrAnswered) {
  std::vector<std::string> requests;
  std::string outline;
  install_forged([&](const InstallRequest& request, std::string* body) {
    requests.push_back(encode_install_request(request));
    if (request.kind == InstallRequest::Kind::kOutline) outline = *body;
  });
  const std::unique_ptr<SnapshotSource> source = *primary_.snapshots().freeze();
  SeededRandom random(6);
  uint64_t refusals = 0;
  for (uint64_t round = 0; round < soak_rounds(300); ++round) {
    std::string request = requests[random.below(requests.size())];
    garble(random, &request);
    const Result<std::string> reply = source->answer(request);
    refusals += reply.ok() ? 0 : 1;
    EXPECT_TRUE(reply.ok() ? unseal_snapshot_reply(*reply, check_of_request(request)).ok()
                           : reply.status().is(StatusCode::kCorruption));
    EXPECT_FALSE(decode_outline(std::string_view(outline).substr(0, round)).ok());
  }
  EXPECT_GT(refusals, 30U);
}

}  // namespace
}  // namespace syntropy::testing
