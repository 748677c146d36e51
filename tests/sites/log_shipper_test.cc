// What a link makes of the patches in the log, and what its receiver makes of that.
#include "server/sites/log_shipper.h"

#include <gtest/gtest.h>

#include <deque>
#include <map>

#include "storage/row/sites/history_format.h"
#include "tests/sites/lone_store.h"
#include "tests/sites/row_text.h"
#include "tests/sites/stored_counters.h"
#include "tests/support/manual_clock.h"
#include "tests/support/soak.h"

namespace syntropy::testing {
namespace {

using What = ElementChange::What;

// The primary with that writer id belongs to the site with the same id.
Site core_site(WriterId writer) {
  return {.id = writer,
          .name = "s" + std::to_string(writer),
          .standing = SiteStanding::kActive,
          .databases = 1};
}

void add_peer(LoneStore& store, WriterId writer) {
  const auto add = [writer](SiteList* list) {
    list->join(core_site(writer), /*is_own_view=*/true);
    return Status();
  };
  ASSERT_TRUE(store.store->change_list(add).ok());
}

LinkTerms terms_with_primary(const LoneStore& store, SiteId site, WriterId writer) {
  LinkTerms terms = store.terms_with(core_site(site));
  terms.peer_writer = writer;
  return terms;
}

// The sending half of a link that begins at the end of the log.
struct Shipping {
  Shipping(LoneStore& from, SiteId site, WriterId writer)
      : log(from.log()),
        terms(terms_with_primary(from, site, writer)),
        shipper(log, log.offset(), from.store->echoes(), terms, 0) {}

  bool is_behind() const { return shipper.offset() < log.offset(); }
  std::vector<SiteRow> next(size_t bytes = SIZE_MAX) {
    return shipper.next(log.offset(), bytes)->rows;
  }

  SiteLog& log;
  const LinkTerms terms;
  LogShipper shipper;
};

class LogShipperTest : public ::testing::Test {
 protected:
  // Both sites begin with one long field.
  LogShipperTest() {
    put(eu_, "long", std::string(500, 'v'));
    EXPECT_TRUE(us_.merge(eu_.rows()).ok());
  }

  void put(LoneStore& store, std::string_view name, std::string_view value = "v") {
    change(store, {name, What::kPut, value});
  }
  void change(LoneStore& store, const ElementChange& element) {
    clock_.advance_ms(100);
    store.change(RowKind::kHash, element);
  }
  // `from` names a site and its primary.
  static void merge(LoneStore& store, WriterId from, const std::vector<SiteRow>& rows) {
    ASSERT_TRUE(store.store->merge(terms_with_primary(store, from, from), rows, {}).ok());
  }
  static std::set<std::string> names_in(const SiteRow& row) {
    std::set<std::string> names;
    ElementReader reader(encoded_elements(*decode_row(row.value)));
    for (ElementView element; reader.next(&element);) names.emplace(element.name);
    return names;
  }

  ManualClock clock_;
  LinkedStore eu_{clock_, 1};
  LinkedStore us_{clock_, 2};
};

TEST_F(LogShipperTest, PatchesOfOneBatchBecomeOneDelta) {
  Shipping link(eu_, 2, 2);
  const uint64_t before = eu_.log().offset();
  for (const char* const name : {"a", "b", "a"}) put(eu_, name);
  EXPECT_LT(eu_.log().offset() - before, 500U);
  const std::vector<SiteRow> rows = link.next();
  ASSERT_EQ(rows.size(), 1U);
  EXPECT_EQ(names_in(rows[0]), (std::set<std::string>{"a", "b"}));
  const uint64_t before_merge = us_.log().offset();
  merge(us_, 1, rows);
  EXPECT_EQ(us_.rows(), eu_.rows());
  EXPECT_LT(us_.log().offset() - before_merge, 250U);
}

TEST_F(LogShipperTest, PeerDoesNotGetItsOwnElementsBack) {
  Shipping link(eu_, 2, 2);
  put(us_, "theirs");
  put(eu_, "ours");
  merge(eu_, 2, us_.rows());
  const std::vector<SiteRow> rows = link.next();
  ASSERT_EQ(rows.size(), 1U);
  EXPECT_EQ(names_in(rows[0]), std::set<std::string>{"ours"});
}

// A replaced primary may have sent rows that its successor lacks, as after a recovery.
TEST_F(LogShipperTest, PrimaryGetsWhatAnotherPrimaryOfItsSiteHasSent) {
  LinkedStore successor(clock_, 7);
  ASSERT_TRUE(successor.merge(us_.rows()).ok());
  Shipping link(eu_, 2, 7);
  put(us_, "of the replaced");
  merge(eu_, 2, us_.rows());
  put(eu_, "ours");
  put(successor, "of the successor");
  merge(successor, 1, link.next());
  EXPECT_EQ(successor.names(RowKind::kHash).size(), 4U);
}

// An edge that only reads holds back no watermark.
TEST_F(LogShipperTest, RemovalArrivesThoughItsTombstoneWasForgottenInTheSameBatch) {
  put(eu_, "gone");
  merge(us_, 1, eu_.rows());
  Shipping link(eu_, 2, 2);
  change(eu_, {"gone", What::kRemove, {}});
  clock_.advance_ms(100);
  eu_.purge_all();
  put(eu_, "new");
  merge(us_, 1, link.next());
  EXPECT_EQ(us_.rows(), eu_.rows());
}

TEST_F(LogShipperTest, MergeThatDropsALivingElementIsSentWhole) {
  put(eu_, "gone");
  merge(us_, 1, eu_.rows());
  Shipping link(eu_, 3, 3);
  change(us_, {"gone", What::kRemove, {}});
  clock_.advance_ms(100);
  us_.purge_all();
  put(us_, "theirs");
  put(eu_, "ours");
  merge(eu_, 2, us_.rows());
  EXPECT_EQ(link.next(), eu_.rows());
}

TEST_F(LogShipperTest, DeltaKeepsAFieldThatWasIncrementedAfterADeletion) {
  clock_.advance_ms(100);
  const SiteRow deletion = deletion_by_time({hlc_stamp(clock_.wall_ms(), 0), 5});
  LoneStore earlier(clock_, 7);
  change(earlier, {"n", What::kCount, {}, 0, 1});
  merge(eu_, 7, rows_with_sinces(earlier));
  put(eu_, "long", std::string(500, 'v'));
  merge(us_, 1, eu_.rows());
  Shipping link(us_, 1, 1);
  merge(us_, 5, {deletion});
  const std::vector<SiteRow> rows = link.next();
  ASSERT_EQ(rows.size(), 1U);
  EXPECT_EQ(names_in(rows[0]), std::set<std::string>{"n"});
  merge(eu_, 2, rows);
  EXPECT_EQ(eu_.names(RowKind::kHash), (std::set<std::string>{"long", "n"}));
}

TEST_F(LogShipperTest, LogBeginsWithTheGroup) {
  LoneStore lone(clock_, 5);
  put(lone, "before");
  EXPECT_EQ(lone.log().offset(), 0U);
  lone.link();
  Shipping link(lone, 2, 2);
  put(lone, "after");
  EXPECT_EQ(link.next().size(), 1U);
}

// Core sites that all write one hash, over links that lag by chance. Each site has a twin, which gets the
// same commands, but the whole row in place of each delta.
class TwinnedGroup {
 public:
  explicit TwinnedGroup(uint64_t seed) : random_(seed) {
    const WriterId count = 2 + seed % 3;
    const size_t max_row_elements = random_.one_in(5) ? 7 : 100;
    for (WriterId writer = 1; writer <= count; ++writer) {
      for (auto* const stores : {&sites_, &twins_}) {
        stores->emplace_back(clock_, writer, max_row_elements);
      }
    }
    for (WriterId from = 1; from <= count; ++from) {
      for (WriterId to = 1; to <= count; ++to) {
        if (from == to) continue;
        add_peer(sites_[from - 1], to);
        add_peer(twins_[from - 1], to);
        links_.emplace_back(sites_[from - 1], from, to);
      }
    }
  }

  void step() {
    clock_.advance_ms(10);
    if (random_.one_in(40)) return settle();
    if (random_.one_in(2)) return write(random_.below(sites_.size()));
    ship(links_[random_.below(links_.size())]);
  }

  /// Ships all, and lets the sites forget what is dead. They are then equal.
  void settle() {
    const auto is_behind = [](const Link& link) { return link.is_behind(); };
    while (std::ranges::any_of(links_, is_behind) && !::testing::Test::HasFailure()) {
      for (Link& link : links_) ship(link);
    }
    clock_.advance_ms(10);
    for (auto* const stores : {&sites_, &twins_}) {
      for (LinkedStore& store : *stores) store.purge_all();
    }
    for (LinkedStore& site : sites_)
      ASSERT_EQ(plain_rows(site), plain_rows(sites_[0])) << text_of(site) << text_of(sites_[0]);
  }

  size_t deltas() const { return deltas_; }
  size_t misfits() const { return misfits_; }

 private:
  struct Link : Shipping {
    Link(LoneStore& sender, WriterId from_writer, WriterId to_writer)
        : Shipping(sender, to_writer, to_writer), from(from_writer), to(to_writer) {}

    const WriterId from;
    const WriterId to;
  };

  std::function<void(Tick&)> draw_command() {
    const uint64_t soon_ms = clock_.wall_ms() + 20 + random_.below(400);
    if (random_.one_in(40)) return [](Tick& tick) { tick.erase(0, "key"); };
    if (random_.one_in(30)) return [soon_ms](Tick& tick) { tick.set_expiry(0, "key", soon_ms); };
    constexpr std::string_view kFields[] = {"a", "b", "c", "d", "e", "f"};
    constexpr std::string_view kCounters[] = {"m", "n"};
    const bool is_counter = random_.one_in(3);
    ElementChange change{is_counter ? kCounters[random_.below(2)] : kFields[random_.below(6)],
                         is_counter ? What::kCount : What::kPut, "a value of some length", 0, 1};
    if (random_.one_in(5)) change.what = What::kRemove;
    if (random_.one_in(12)) change = {change.name, What::kExpire, {}, soon_ms};
    return [change](Tick& tick) {
      ElementChange copy = change;
      tick.change_elements(0, "key", RowKind::kHash, {&copy, 1});
    };
  }

  void write(size_t site) {
    const std::function<void(Tick&)> command = draw_command();
    sites_[site].run(command);
    twins_[site].run(command);
    note_rows(sites_[site]);
  }

  void ship(Link& link) {
    clock_.advance_ms(1);
    const std::vector<SiteRow> rows = link.next(random_.one_in(2) ? 64 : 4096);
    std::vector<SiteRow> wholes = rows;
    for (SiteRow& row : wholes) {
      if (row.whole_hash == 0) continue;
      row = rows_by_hash_.at(row.whole_hash);
      ++deltas_;
    }
    LoneStore& site = sites_[link.to - 1];
    LoneStore& twin = twins_[link.to - 1];
    SCOPED_TRACE("stored:" + text_of(site) + "sent:" + text_of(rows) + "whole:" + text_of(wholes));
    const LinkTerms terms = terms_with_primary(site, link.from, link.from);
    Status merged = site.store->merge(terms, rows, {}).status();
    // A link would now compare.
    if (!merged.ok()) {
      ++misfits_;
      merged = site.store->merge(terms, wholes, {}).status();
    }
    ASSERT_TRUE(merged.ok()) << merged.message();
    ASSERT_TRUE(twin.store->merge(terms_with_primary(twin, link.from, link.from), wholes, {}).ok());
    ASSERT_EQ(plain_rows(site), plain_rows(twin)) << text_of(site) << text_of(twin);
    note_rows(site);
  }

  // A whole row may tell a history of writes that the collection's floor has long taken, and a delta doesn't.
  static std::vector<SiteRow> plain_rows(LoneStore& site) {
    std::vector<SiteRow> rows = site.rows();
    for (SiteRow& row : rows)
      row.value = without_histories(*decode_row(row.value)).value_or(row.value);
    return rows;
  }

  static std::string text_of(LoneStore& site) { return text_of(site.rows()); }
  static std::string text_of(const std::vector<SiteRow>& rows) {
    std::string text = "\n";
    for (const SiteRow& row : rows) text += shown_row(row.key, row.value) + "\n";
    return text;
  }

  void note_rows(LoneStore& site) {
    for (const SiteRow& row : site.rows()) rows_by_hash_[hash_of_row(row.key, row.value)] = row;
  }

  SeededRandom random_;
  ManualClock clock_;
  std::deque<LinkedStore> sites_;
  std::deque<LinkedStore> twins_;
  std::deque<Link> links_;
  std::map<uint64_t, SiteRow> rows_by_hash_;
  size_t deltas_ = 0;
  size_t misfits_ = 0;
};

TEST(LogShipperProperty, MergingADeltaEqualsMergingItsWholeRow) {
  const uint64_t seeds = quick_share(300);
  size_t deltas = 0;
  size_t misfits = 0;
  for (uint64_t seed = 1; seed <= seeds && !HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    TwinnedGroup group(seed);
    for (int i = 0; i < 200 && !HasFailure(); ++i) group.step();
    if (!HasFailure()) group.settle();
    deltas += group.deltas();
    misfits += group.misfits();
  }
  EXPECT_GT(deltas, 20 * seeds);
  EXPECT_LE(misfits, deltas / 1000);
}

}  // namespace
}  // namespace syntropy::testing
