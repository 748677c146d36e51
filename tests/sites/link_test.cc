// The parts of links that need no store.
#include <gtest/gtest.h>

#include <utility>

#include "server/sites/group/invitation.h"
#include "server/sites/link_channel.h"
#include "server/sites/link_terms.h"
#include "server/sites/mark_book.h"
#include "server/sites/write_progress.h"
#include "storage/base/slot.h"

namespace syntropy {
namespace {

SiteList group_of(SeededRandom& random) {
  return *found_group("eu", "secret", {.address = "h:1"}, random);
}

LinkRows rows_of(size_t bytes) {
  SeededRandom random(1);
  std::string value;
  while (value.size() < bytes) put_fixed64_le(&value, random.next());
  return {.round = 1, .rows = {{"key", value}}};
}

TEST(LinkChannelTest, ALongMessageArrivesInSeveralFrames) {
  LinkChannel sender(false);
  LinkChannel receiver(false);
  const LinkRows rows = rows_of(100'000);
  sender.push(rows);
  size_t frames = 0;
  std::optional<LinkMessage> last;
  const auto take = [&](uint8_t type, std::string_view payload) {
    EXPECT_LE(payload.size(), LinkChannel::kMaxFrameBytes);
    last = *receiver.receive(type, payload);
    ++frames;
    return true;
  };
  sender.flush(take, 0, 0);
  EXPECT_GT(frames, 6U);
  ASSERT_TRUE(last);
  EXPECT_EQ(std::get<LinkRows>(*last).rows[0].value, rows.rows[0].value);
}

TEST(LinkChannelTest, AMessageThatInflatesPastTheLimitIsRefused) {
  LinkChannel sender(false);
  LinkChannel receiver(false);
  sender.push(LinkRows{.rows = {{"key", std::string(LinkChannel::kMaxHelloBytes, 'x')}}});
  Status received;
  const auto take = [&](uint8_t type, std::string_view payload) {
    received = receiver.receive(type, payload).status();
    return received.ok();
  };
  sender.flush(take, 0, 0);
  EXPECT_TRUE(received.is(StatusCode::kCorruption));
}

TEST(LinkChannelTest, TheRateHoldsFramesBack) {
  constexpr uint64_t kRate = 100'000;
  LinkChannel sender(false);
  sender.push(rows_of(10 * kRate));
  size_t bytes = 0;
  const auto count = [&bytes](uint8_t, std::string_view payload) {
    return (bytes += payload.size()) != 0;
  };
  for (TimeMs now = 1000; now < 6000; now = sender.next_deadline()) sender.flush(count, kRate, now);
  EXPECT_NEAR(static_cast<double>(bytes), 5.0 * kRate, 0.5 * kRate);
}

TEST(LinkMessageTest, APingOfAVersionThatIsTooOldIsDecodedSoThatItCanBeRefused) {
  for (const std::string_view bytes :
       {"\x0B\x07\x01", "\x0B\x07\x01\x07", "\x0B\x07\x01\x08\x08\x01\x01"})
    EXPECT_LT(std::get<LinkPing>(*decode_link_message(bytes)).level, kMinSiteFormatLevel);
}

TEST(LinkMessageTest, APingHasTheFieldsOfLevel9) {
  const auto of_level_9 = std::get<LinkPing>(*decode_link_message("\x0B\x07\x01\x09\x09\x01\x01"));
  EXPECT_EQ(of_level_9.level, kMinSiteFormatLevel);
  EXPECT_TRUE(of_level_9.evicts);
  const char level = static_cast<char>(kFormatLevel);
  EXPECT_EQ(encode_link_message(LinkPing{7, 1}), std::string({11, 7, 1, level, level, 1, 0}));
}

TEST(InvitationTest, AnEdgeGetsNeitherTheSecretNorTheOtherSites) {
  SeededRandom random(1);
  SiteList list = group_of(random);
  ASSERT_TRUE(invite_site(&list, "us", std::nullopt, random).ok());
  const SiteList given =
      *read_invitation(*invite_site(&list, "shop", KeyScope{{}, {"{a}"}}, random));
  EXPECT_NE(given.keys, list.keys);
  EXPECT_EQ(given.sites.size(), 2U);
  EXPECT_TRUE(is_edge_id(given.self));
}

TEST(InvitationTest, AnyChangedDigitIsNoticed) {
  SeededRandom random(1);
  SiteList list = group_of(random);
  const std::string invitation = *invite_site(&list, "us", std::nullopt, random);
  for (size_t at = 0; at < invitation.size(); ++at) {
    std::string changed = invitation;
    changed[at] = changed[at] == '0' ? '1' : '0';
    EXPECT_TRUE(read_invitation(changed).status().is(StatusCode::kInvalidArgument)) << at;
  }
}

TEST(InvitationTest, AGroupHasSixteenCoreSitesWithDistinctStreamNumbers) {
  SeededRandom random(1);
  SiteList list = group_of(random);
  for (size_t i = 1; i < kMaxCoreSites; ++i)
    ASSERT_TRUE(invite_site(&list, std::to_string(i), std::nullopt, random).ok());
  EXPECT_FALSE(invite_site(&list, "more", std::nullopt, random).ok());
  EXPECT_FALSE(retire_site(&list, "5", /*is_loading=*/true).ok());
  ASSERT_TRUE(retire_site(&list, "5", /*is_loading=*/false).ok());
  ASSERT_TRUE(invite_site(&list, "more", std::nullopt, random).ok());
  EXPECT_EQ(list.named("more")->number % kMaxCoreSites, 5U);
}

// The copy is from before the first link, so nothing holds back its marks.
TEST(LinkTermsTest, AnOldCopyThatHasRunAheadAloneIsRefused) {
  SeededRandom random(1);
  SiteList list = group_of(random);
  ASSERT_TRUE(invite_site(&list, "us", std::nullopt, random).ok());
  LinkTerms terms = make_link_terms(list.own(), *list.named("us"), {}, SlotRanges::all(), {});
  const SiteMarks own{SlotStamps(900), SlotStamps(400)};
  EXPECT_FALSE(check_marks(terms, list, own)) << "a site that has yet to load is let in";
  terms.peer_marks = {SlotStamps(500), SlotStamps(300)};
  const std::optional<LinkRefusal> refusal = check_marks(terms, list, own);
  ASSERT_TRUE(refusal);
  EXPECT_TRUE(refusal->text.starts_with("the site 'eu' has come from an old copy"));
  list.find(terms.peer.id)->standing = SiteStanding::kActive;
  EXPECT_FALSE(check_marks(terms, list, own));
}

TEST(LinkTermsTest, ASiteThatOnlyARetiredOneKnewIsNamedAsTheOldCopy) {
  SeededRandom random(1);
  SiteList list = group_of(random);
  ASSERT_TRUE(invite_site(&list, "us", std::nullopt, random).ok());
  ASSERT_TRUE(retire_site(&list, "us", /*is_loading=*/false).ok());
  const Site unknown{.id = 2, .name = "asia", .number = 2};
  LinkTerms terms = make_link_terms(list.own(), unknown, {}, SlotRanges::all(), {});
  terms.peer_marks = {SlotStamps(500), SlotStamps(300)};
  const auto refusal = check_marks(terms, list, {SlotStamps(900), SlotStamps(400)});
  ASSERT_TRUE(refusal);
  EXPECT_TRUE(refusal->text.starts_with("the site 'asia' has come from an old copy"));
}

TEST(LinkTermsTest, TwoSitesThatHaveLoadedDifferentSlotsLinkLater) {
  SeededRandom random(1);
  SiteList list = group_of(random);
  ASSERT_TRUE(invite_site(&list, "us", std::nullopt, random).ok());
  list.find(list.named("us")->id)->standing = SiteStanding::kActive;
  LinkTerms terms = make_link_terms(list.own(), *list.named("us"), {}, SlotRanges::all(), {});
  const SiteMarks all{SlotStamps(SiteMarks::kLoaded), SlotStamps()};
  terms.peer_marks = all.only({{0, 99}});
  EXPECT_FALSE(check_marks(terms, list, all));
  const std::optional<LinkRefusal> refusal = check_marks(terms, list, all.only({{100, 199}}));
  ASSERT_TRUE(refusal);
  EXPECT_EQ(refusal->kind, RefusalKind::kLater);
}

TEST(GroupSecretTest, ARotationEndsOnlyWhenNoSiteWouldBeLockedOut) {
  SeededRandom random(1);
  SiteList list = group_of(random);
  ASSERT_TRUE(invite_site(&list, "us", std::nullopt, random).ok());
  const std::string secret(kMinSiteSecretBytes, 's');
  EXPECT_FALSE(finish_rotation(&list, 1).ok());
  EXPECT_FALSE(begin_rotation(&list, "short", 1).ok());
  ASSERT_TRUE(begin_rotation(&list, "\xEF\xBB\xBF" + secret + "\r\n", 1).ok());
  ASSERT_TRUE(invite_site(&list, "later", std::nullopt, random).ok());
  EXPECT_NE(finish_rotation(&list, 2).message().find("'us' doesn't have"), std::string::npos);
  ASSERT_TRUE(retire_site(&list, "us", /*is_loading=*/false).ok());
  ASSERT_TRUE(finish_rotation(&list, 2).ok());
  EXPECT_EQ(list.keys, std::vector{secret});
}

TEST(MarkBookTest, AnInvitationIsDatedByAClockThatIsAheadOfTheDate) {
  EXPECT_EQ(invitation_date_ms(hlc_stamp(2000, 3), 1000), 2000U);
  EXPECT_EQ(invitation_date_ms(hlc_stamp(2000, 3), 3000), 3000U);
}

TEST(MarkBookTest, AnAbsentEdgeHoldsBackOnlyTheSlotsThatItWrites) {
  SeededRandom random(1);
  SiteList list = group_of(random);
  ASSERT_TRUE(invite_site(&list, "shop", KeyScope{{"{read}"}, {"{own}"}}, random).ok());
  list.find(list.named("shop")->id)->standing = SiteStanding::kActive;
  MarkBook book;
  SiteMarks stored{SlotStamps(SiteMarks::kLoaded), SlotStamps()};
  for (HlcStamp clock = 100; clock <= 500; clock += 100) {
    const MarkBook::Round round = book.begin(list, SlotRanges::all());
    stored = round.to_store(stored, SlotRanges::all());
    book.finish(round, clock, {});
  }
  EXPECT_EQ(stored.watermark.at(slot_of("{read}")), 300U);
  EXPECT_EQ(stored.watermark.at(slot_of("{own}")), 0U);
}

TEST(MarkBookTest, TheWatermarkWaitsUntilThePeerHasTheWrites) {
  SeededRandom random(1);
  SiteList list = group_of(random);
  ASSERT_TRUE(invite_site(&list, "us", std::nullopt, random).ok());
  Site& peer = *list.find(list.named("us")->id);
  peer.standing = SiteStanding::kActive;
  MarkBook book;
  book.receive(peer.id, {SlotStamps(900), SlotStamps(900), SlotStamps(50)});
  SiteMarks stored{SlotStamps(SiteMarks::kLoaded), SlotStamps()};
  for (HlcStamp clock = 100; clock <= 500; clock += 100) {
    const MarkBook::Round round = book.begin(list, SlotRanges::all());
    stored = round.to_store(stored, SlotRanges::all());
    book.finish(round, clock, {});
  }
  EXPECT_EQ(stored.has, SlotStamps(400));
  EXPECT_EQ(stored.watermark, SlotStamps(50));
}

TEST(MarkBookTest, OnlyTheFounderBeginsSlotsEmptyAndOnlyThoseThatAllPeersLack) {
  SeededRandom random(1);
  SiteList list = group_of(random);
  for (const char* const name : {"us", "asia"}) {
    ASSERT_TRUE(invite_site(&list, name, std::nullopt, random).ok());
    list.find(list.named(name)->id)->standing = SiteStanding::kActive;
  }
  MarkBook book;
  const auto loaded = [&] {
    const SiteMarks marks = book.begin(list, SlotRanges::all()).to_store({}, SlotRanges::all());
    return SlotRanges::all().difference(marks.unloaded());
  };
  book.note_unloaded(list.named("us")->id, {{0, 199}});
  EXPECT_TRUE(loaded().empty());
  book.note_unloaded(list.named("asia")->id, {{100, 299}});
  EXPECT_EQ(loaded(), (SlotRanges{{100, 199}}));
  book.note_unloaded(std::exchange(list.self, list.named("us")->id), SlotRanges::all());
  EXPECT_TRUE(loaded().empty());
}

TEST(WriteProgressTest, TheClockOfAReplacedPrimarySaysNothingOfItsSuccessor) {
  WriteProgress progress;
  progress.note(SlotRanges::all(), {1, 900});
  EXPECT_FALSE(progress.has(7, {2, 500}, /*is_fresh=*/true));
  progress.note(SlotRanges{{0, 9}}, {2, 400});
  progress.note(SlotRanges::all(), {1, 950});
  EXPECT_TRUE(progress.has(7, {2, 400}, false) && progress.has(10, {1, 950}, false));
  EXPECT_FALSE(progress.has(7, {2, 401}, false) || progress.has(10, {1, 951}, false));
}

TEST(WriteProgressTest, TheClockOfANodeSaysNothingOfItsOldCopy) {
  WriteProgress progress;
  progress.note(SlotRanges::all(), {0, 900, /*writer=*/1});
  EXPECT_FALSE(progress.has(7, {0, 500, 2}, /*is_fresh=*/false));
  progress.note(SlotRanges::all(), {0, 400, 2});
  EXPECT_FALSE(progress.has(7, {0, 500, 2}, /*is_fresh=*/true));
  EXPECT_TRUE(progress.has(7, {0, 300, 1}, /*is_fresh=*/true));
}

}  // namespace
}  // namespace syntropy
