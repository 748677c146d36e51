// JSON documents that three sites change apart (docs/internals/json.md).
#include <gmock/gmock.h>

#include <deque>

#include "storage/json/json_printer.h"
#include "storage/merge/set_aside.h"
#include "tests/simulation/document_changes.h"
#include "tests/sites/lone_store.h"
#include "tests/support/manual_clock.h"
#include "tests/support/soak.h"

namespace syntropy::testing {
namespace {

class DocumentGroup {
 public:
  DocumentGroup(size_t max_row_elements, size_t max_text_bytes) {
    for (WriterId writer = 1; writer <= 3; ++writer)
      sites_.emplace_back(clock_, writer, max_row_elements, max_text_bytes);
  }

  void run(size_t site, const std::function<void(Tick&)>& command) {
    clock_.advance_ms(1);
    sites_[site].run(command);
  }

  /// Only the rows that `is_sent` takes, if it is given. A key's first row always goes.
  void send(size_t from, size_t to,
            const std::function<bool(std::string_view name)>& is_sent = {}) {
    clock_.advance_ms(1);
    std::vector<SiteRow> rows = sites_[from].rows();
    std::erase_if(rows, [&](const SiteRow& row) {
      const RowKeyView key = *decode_row_key(row.key);
      return is_sent && !key.subkey.empty() && !is_sent(name_of(key));
    });
    EXPECT_TRUE(sites_[to].merge(rows).ok());
  }

  /// How many entries the site has set aside.
  size_t count_losers(size_t site) {
    size_t count = 0;
    run(site, [&](Tick& tick) { count = list_set_aside(tick)->size(); });
    return count;
  }
  size_t count_losers() { return count_losers(0) + count_losers(1) + count_losers(2); }

  /// The values of the rows that the site has set aside, one after the other.
  std::string lost_bytes(size_t site) {
    std::string bytes;
    run(site, [&](Tick& tick) {
      const std::vector<SetAsideSummary> summaries = *list_set_aside(tick);
      for (const SetAsideSummary& summary : summaries) {
        const SetAsideEntry entry = *read_set_aside(tick, summary.id);
        for (const auto& [key, row] : entry.rows) bytes += row;
      }
    });
    return bytes;
  }

  /// Or the error.
  std::string text(size_t site) {
    std::string text;
    run(site, [&](Tick& tick) {
      const std::optional<JsonValue> root = read_document(tick, "key");
      text = !tick.error().ok() ? tick.error().message() : root ? json_text(*root) : "none";
    });
    return text;
  }

  /// The document, which all sites must have.
  std::string settle() {
    for (size_t step = 0; step < 18; ++step) send(step / 3 % 3, step % 3);
    clock_.advance_ms(1);
    for (LinkedStore& site : sites_) site.purge_all();
    EXPECT_THAT(text(0), ::testing::AnyOf(::testing::StartsWith("{"), "none"));
    EXPECT_EQ(text(0), text(1));
    EXPECT_EQ(text(0), text(2));
    return text(0);
  }

 private:
  ManualClock clock_;
  std::deque<LinkedStore> sites_;
};

TEST(DocumentSitesTest, AChangeDoesWhatItDoesOnATreeWhateverWasMergedAndAllSitesAgree) {
  for (uint64_t seed = 1; seed <= quick_share(600) && !HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    SeededRandom random(seed);
    const size_t max_row_elements = random.one_in(2) ? 2 : 100;
    DocumentGroup group(max_row_elements, random.one_in(3) ? 8192 : 40 + random.below(200));
    const bool sends_parts = random.one_in(3);
    bool has_whole_commits = true;
    for (int step = 0; step < 80 && !HasFailure(); ++step) {
      const size_t site = random.below(3);
      if (random.one_in(4)) group.send(random.below(3), site);
      if (sends_parts && random.one_in(10)) {
        group.send(random.below(3), site, [&](std::string_view) { return !random.one_in(4); });
        has_whole_commits = false;
      }
      if (random.one_in(40)) {
        group.settle();
        has_whole_commits = true;
      }
      group.run(site, [&](Tick& tick) {
        if (random.one_in(30)) return (void)tick.erase(0, "key");
        const std::string wrong = change_document_at_random(tick, "key", random);
        EXPECT_EQ(has_whole_commits ? wrong : "", "");
        EXPECT_FALSE(tick.error().is(StatusCode::kCorruption));
      });
    }
    group.settle();
  }
}

class DocumentConflictTest : public ::testing::Test {
 protected:
  DocumentConflictTest() {
    group_.run(0, [](Tick& tick) {
      put_document(tick, 0, "key", *parse_json(R"({"n":10,"log":[0],"x":1})"), 0);
      add_to_member(tick, "key", "n", 5);
    });
    group_.settle();
  }

  void set(size_t site, const std::string& name, const JsonValue& value) {
    group_.run(site, [&](Tick& tick) { set_member(tick, "key", name, value); });
  }
  void add(size_t site, int64_t delta) {
    group_.run(site, [&](Tick& tick) { add_to_member(tick, "key", "n", delta); });
  }
  void append(size_t site, int64_t item) {
    group_.run(site, [&](Tick& tick) { append_item(tick, "key", "log", {item}); });
  }

  DocumentGroup group_{100, 8192};
};

TEST_F(DocumentConflictTest, MembersIncrementsAndItemsAllStay) {
  for (const int64_t site : {2, 0, 1}) {
    add(static_cast<size_t>(site), 100);
    append(static_cast<size_t>(site), site);
    set(static_cast<size_t>(site), "of" + std::to_string(site), {true});
  }
  set(0, "x", {});
  EXPECT_EQ(group_.settle(), R"({"n":315,"log":[0,2,0,1],"of2":true,"of0":true,"of1":true})");
  EXPECT_EQ(group_.count_losers(), 0U);
}

TEST_F(DocumentConflictTest, ASetOrADeletionTakesOnlyWhatItHasSeen) {
  add(0, 3);
  append(0, 1);
  set(0, "x", {int64_t{2}});
  set(1, "n", {int64_t{100}});
  set(1, "log", {});
  set(1, "x", {});
  EXPECT_EQ(group_.settle(), R"({"n":103,"log":[1],"x":2})");
}

TEST_F(DocumentConflictTest, OfTwoTypesTheLaterOneShowsAndTheOtherIsSetAside) {
  add(0, 3);
  set(1, "n", {std::string("text")});
  set(1, "log", {std::string("text")});
  append(0, 1);
  EXPECT_EQ(group_.settle(), R"({"n":"text","log":[1],"x":1})");
  EXPECT_EQ(group_.count_losers(0), 1U) << "the text, which has lost against the item";
  EXPECT_EQ(group_.count_losers(1), 1U) << "the increment";
}

TEST_F(DocumentConflictTest, ADocumentThatOutlivesItsDeletionGoesOnMerging) {
  append(0, 1);
  group_.run(1, [](Tick& tick) { tick.erase(0, "key"); });
  EXPECT_EQ(group_.settle(), R"({"log":[1]})");
  append(0, 2);
  append(1, 3);
  EXPECT_EQ(group_.settle(), R"({"log":[1,2,3]})");
  set(2, "log", {});
  EXPECT_EQ(group_.settle(), "{}");
}

TEST_F(DocumentConflictTest, IncrementsStopAtTheEndOf64Bits) {
  for (size_t site = 0; site < 3; ++site) add(site, kMaxJsonSum - 100);
  EXPECT_EQ(group_.settle(), R"({"n":9223372036854775807,"log":[0],"x":1})");
  add(0, -7);
  EXPECT_EQ(group_.settle(), R"({"n":9223372036854775800,"log":[0],"x":1})");
}

// The parameter is the most bytes of a text without runs.
class DocumentItemsTest : public ::testing::TestWithParam<size_t> {
 protected:
  DocumentItemsTest() {
    put(0, R"({"items":[{"n":1,"name":"first"},{"n":2,"name":"second"},{"n":3,"name":"third"}]})");
    group_.settle();
  }

  void put(size_t site, const std::string& text) {
    group_.run(site, [&](Tick& tick) { put_document(tick, 0, "key", *parse_json(text), 0); });
  }
  // An empty text deletes the value.
  void set(size_t site, std::string_view path, std::string_view text) {
    const JsonValue value = text.empty() ? JsonValue() : *parse_json(text);
    group_.run(site, [&](Tick& tick) { set_at_path(tick, "key", path, value); });
  }
  void grow(size_t site, std::string_view path, int64_t number,
            std::optional<uint64_t> index = {}) {
    group_.run(site, [&](Tick& tick) { grow_at_path(tick, "key", path, number, index); });
  }

  DocumentGroup group_{2, GetParam()};
};

INSTANTIATE_TEST_SUITE_P(InOneTextAndInRuns, DocumentItemsTest, ::testing::Values(8192, 40));

TEST_P(DocumentItemsTest, IncrementsOfDifferentItemsBothStay) {
  grow(0, "$.items[0].n", 5);
  grow(1, "$.items[1].n", 7);
  grow(2, "$.items[1].n", 100);
  EXPECT_EQ(
      group_.settle(),
      R"({"items":[{"n":6,"name":"first"},{"n":109,"name":"second"},{"n":3,"name":"third"}]})");
  EXPECT_EQ(group_.count_losers(), 0U);
}

TEST_P(DocumentItemsTest, AChangeFindsItsItemWhateverIsInsertedOrRemovedBeforeIt) {
  set(0, "$.items[0]", "");
  grow(1, "$.items", 9, 2);
  grow(1, "$.items", 8, 0);
  set(2, "$.items[2].name", R"("last")");
  EXPECT_EQ(group_.settle(), R"({"items":[8,{"n":2,"name":"second"},9,{"n":3,"name":"last"}]})");
  EXPECT_EQ(group_.count_losers(), 0U);
}

TEST_P(DocumentItemsTest, ChangesWithinAnAppendedItemMerge) {
  set(0, "$.items", "[]");
  group_.run(
      0, [](Tick& tick) { append_item(tick, "key", "items", *parse_json(R"({"n":1,"m":2})")); });
  group_.settle();
  grow(0, "$.items[0].n", 5);
  grow(1, "$.items[0].m", 7);
  EXPECT_EQ(group_.settle(), R"({"items":[{"n":6,"m":9}]})");
  set(0, "$.items[0]", "");
  set(1, "$.items[0].m", "0");
  EXPECT_EQ(group_.settle(), R"({"items":[{"m":0}]})") << "n was deleted, and stays so";
  EXPECT_EQ(group_.count_losers(), 0U);
}

TEST_P(DocumentItemsTest, ARemovalTakesOnlyWhatItHasSeen) {
  set(0, "$.items[1]", "");
  set(1, "$.items[1].name", R"("kept")");
  EXPECT_EQ(group_.settle(),
            R"({"items":[{"n":1,"name":"first"},{"name":"kept"},{"n":3,"name":"third"}]})");
}

TEST_P(DocumentItemsTest, AChangeNeverLandsInAnItemOfAnotherArray) {
  grow(0, "$.items[0].n", 5);
  put(1, R"({"items":[{"n":30}]})");
  EXPECT_THAT(group_.settle(), ::testing::AnyOf(R"({"items":[{"n":30},{"n":5}]})",
                                                R"({"items":[{"n":5},{"n":30}]})"));
}

TEST_P(DocumentItemsTest, AChangeStaysInItsItemIfTheSameArrayIsSetAgain) {
  grow(0, "$.items[0].n", 5);
  put(1,
      R"({"items":[{"n":1,"name":"first"},{"n":2,"name":"second"},{"n":3,"name":"third"}],"x":1})");
  EXPECT_EQ(
      group_.settle(),
      R"({"items":[{"n":6,"name":"first"},{"n":2,"name":"second"},{"n":3,"name":"third"}],"x":1})");
  EXPECT_EQ(group_.count_losers(), 0U);
}

TEST_P(DocumentItemsTest, OfTwoSetsTheLaterOneShowsAndTheOtherIsSetAsideWhole) {
  const std::string loser =
      R"({"list":["a long text that loses",{"and":"a long member that loses too"},3,4]})";
  const std::string winner = R"({"list":["a long text that wins, and has more than forty bytes"]})";
  put(0, loser);
  put(1, winner);
  group_.send(0, 1);
  EXPECT_THAT(group_.lost_bytes(1), ::testing::HasSubstr(loser));
  EXPECT_EQ(group_.count_losers(1), 1U);
  EXPECT_EQ(group_.settle(), winner);
}

class DocumentRunsTest : public DocumentItemsTest {
 protected:
  static bool is_run(std::string_view name) { return form_of_element(name) == ElementForm::kRun; }
  static bool is_no_run(std::string_view name) { return !is_run(name); }

  const std::string long_ = R"({"list":["a text that is long enough","to be stored in runs"]})";
};

INSTANTIATE_TEST_SUITE_P(InRuns, DocumentRunsTest, ::testing::Values(40));

TEST_P(DocumentRunsTest, AValueIsNotReadUntilAllItsRunsHaveCome) {
  put(0, long_);
  group_.send(0, 1, is_no_run);
  EXPECT_THAT(group_.text(1), ::testing::HasSubstr("have not reached this node yet"));
  group_.send(0, 1);
  EXPECT_EQ(group_.text(1), long_);
}

TEST_P(DocumentRunsTest, RunsThatComeAfterTheirSetHasLostAreSetAside) {
  put(0, long_);
  put(1, "{}");
  group_.send(0, 1, is_no_run);
  group_.send(0, 1, is_run);
  EXPECT_THAT(group_.lost_bytes(1), ::testing::HasSubstr("to be stored in runs"));
  EXPECT_EQ(group_.settle(), "{}");
}

TEST_P(DocumentRunsTest, AValueWhoseRunsWereDeletedOnTheirWayIsEmptyInTheEnd) {
  set(0, "$.more", long_);
  group_.send(0, 1, is_run);
  group_.run(1, [](Tick& tick) { tick.erase(0, "key"); });
  EXPECT_EQ(group_.settle(), R"({"more":{}})");
}

}  // namespace
}  // namespace syntropy::testing
