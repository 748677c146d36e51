// Nodes that log in at each other on the port for clients, and others who would like to.
#include "rpc/node_login.h"

#include <gtest/gtest.h>

#include "storage/base/random.h"

namespace syntropy {
namespace {

NodeId id_number(uint64_t number) {
  SeededRandom random(number);
  return NodeId::random(random);
}

const NodeId kOne = id_number(1);
const NodeId kTwo = id_number(2);

constexpr uint64_t kConnection = 77;

class NodeLoginTest : public ::testing::Test {
 protected:
  /// Whether the node kTwo lets somebody in who says this.
  bool lets_in(const std::string& hello, const std::string& proof,
               uint64_t connection = kConnection) const {
    const Result<NodeLogin::Step> step = ours_.answer(kTwo, connection, hello, proof);
    return step.ok() && step->known;
  }
  /// The proof that `dialed` gives when it hears the challenge of kTwo.
  std::string prove(Handshake& dialed, const std::string& hello) const {
    const Result<NodeLogin::Step> challenge = ours_.answer(kTwo, kConnection, hello, {});
    EXPECT_TRUE(challenge.ok() && !challenge->known);
    const Result<NodeLogin::Step> proof = NodeLogin::hear(dialed, challenge->frame);
    EXPECT_TRUE(proof.ok() && !proof->known);
    return proof.ok() ? proof->frame : std::string();
  }

  const NodeLogin ours_{ClusterKey::derive("a secret")};
};

TEST_F(NodeLoginTest, ALoginSurvivesAChangeOfTheSecretBetweenItsSteps) {
  const ClusterKey next = ClusterKey::derive("the next secret");
  Handshake dials = ours_.with_keys(ClusterKey::derive("a secret"), next).dial(kOne, kTwo);
  const std::string hello = dials.take_output();
  const std::string proof = prove(dials, hello);
  const Result<NodeLogin::Step> welcome =
      ours_.with_keys(next, {}).answer(kTwo, kConnection, hello, proof);
  ASSERT_TRUE(welcome.ok() && welcome->known);
  EXPECT_EQ(welcome->peer, kOne);
  EXPECT_TRUE(NodeLogin::hear(dials, welcome->frame).ok());
}

TEST_F(NodeLoginTest, NodesWithTheSecretKnowEachOther) {
  Handshake dials = ours_.dial(kOne, kTwo);
  const std::string hello = dials.take_output();
  const std::string proof = prove(dials, hello);
  const Result<NodeLogin::Step> welcome = ours_.answer(kTwo, kConnection, hello, proof);
  ASSERT_TRUE(welcome.ok()) << welcome.status().message();
  EXPECT_TRUE(welcome->known);
  const Result<NodeLogin::Step> last = NodeLogin::hear(dials, welcome->frame);
  ASSERT_TRUE(last.ok()) << last.status().message();
  EXPECT_TRUE(last->known);
}

TEST_F(NodeLoginTest, WhoDoesNotKnowTheSecretIsNotLetIn) {
  Handshake dials = NodeLogin(ClusterKey::derive("another secret")).dial(kOne, kTwo);
  const std::string hello = dials.take_output();
  EXPECT_FALSE(lets_in(hello, prove(dials, hello)));
  for (const std::string& word : {std::string(), std::string("a secret"), hello}) {
    EXPECT_FALSE(lets_in(word, word));
    EXPECT_FALSE(lets_in(hello, word));
  }
}

TEST_F(NodeLoginTest, ARecordedProofIsWorthNothingOnAnotherConnection) {
  Handshake dials = ours_.dial(kOne, kTwo);
  const std::string hello = dials.take_output();
  const std::string proof = prove(dials, hello);
  EXPECT_TRUE(lets_in(hello, proof));
  EXPECT_FALSE(lets_in(hello, proof, kConnection + 1));
  const NodeLogin restarted(ClusterKey::derive("a secret"));
  EXPECT_FALSE(restarted.answer(kTwo, kConnection, hello, proof).ok());
}

// A node was lured into dialing somebody, who passes on what it says.
TEST_F(NodeLoginTest, AProofForOneNodeLetsNobodyInAtAnother) {
  Handshake dials = ours_.dial(kOne, id_number(3));
  const std::string hello = dials.take_output();
  EXPECT_FALSE(lets_in(hello, prove(dials, hello)));
}

TEST_F(NodeLoginTest, AHandshakeOfTheBusIsNone) {
  HandshakeConfig config;
  config.self = kOne;
  config.key = ClusterKey::derive("a secret");
  Handshake dials = Handshake::initiator(config, kTwo, kMessages, HandshakeNonce{});
  const std::string hello = dials.take_output();
  EXPECT_FALSE(lets_in(hello, prove(dials, hello)));
}

}  // namespace
}  // namespace syntropy
