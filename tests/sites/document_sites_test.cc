// JSON documents that three sites change apart (docs/internals/json.md).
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
  explicit DocumentGroup(size_t max_row_elements) {
    for (WriterId writer = 1; writer <= 3; ++writer)
      sites_.emplace_back(clock_, writer, max_row_elements);
  }

  void run(size_t site, const std::function<void(Tick&)>& command) {
    clock_.advance_ms(1);
    sites_[site].run(command);
  }

  void send(size_t from, size_t to) {
    clock_.advance_ms(1);
    EXPECT_TRUE(sites_[to].merge(sites_[from].rows()).ok());
  }

  /// How many entries the site has set aside.
  size_t count_losers(size_t site) {
    size_t count = 0;
    run(site, [&](Tick& tick) { count = list_set_aside(tick)->size(); });
    return count;
  }

  /// The document, which all sites must have.
  std::string settle() {
    for (size_t step = 0; step < 18; ++step) send(step / 3 % 3, step % 3);
    clock_.advance_ms(1);
    for (LinkedStore& site : sites_) site.purge_all();
    EXPECT_EQ(text(0), text(1));
    EXPECT_EQ(text(0), text(2));
    return text(0);
  }

 private:
  std::string text(size_t site) {
    std::optional<JsonValue> root;
    run(site, [&](Tick& tick) { root = read_document(tick, "key"); });
    return root ? json_text(*root) : "none";
  }

  ManualClock clock_;
  std::deque<LinkedStore> sites_;
};

TEST(DocumentSitesTest, AChangeDoesWhatItDoesOnATreeWhateverWasMergedAndAllSitesAgree) {
  for (uint64_t seed = 1; seed <= quick_share(600) && !HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    SeededRandom random(seed);
    DocumentGroup group(random.one_in(2) ? 2 : 100);
    for (int step = 0; step < 80 && !HasFailure(); ++step) {
      const size_t site = random.below(3);
      if (random.one_in(4)) group.send(random.below(3), site);
      if (random.one_in(40)) group.settle();
      group.run(site, [&](Tick& tick) {
        if (random.one_in(30)) return (void)tick.erase(0, "key");
        EXPECT_EQ(change_document_at_random(tick, "key", random), "");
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

  DocumentGroup group_{100};
};

TEST_F(DocumentConflictTest, MembersIncrementsAndItemsAllStay) {
  for (const int64_t site : {2, 0, 1}) {
    add(static_cast<size_t>(site), 100);
    append(static_cast<size_t>(site), site);
    set(static_cast<size_t>(site), "of" + std::to_string(site), {true});
  }
  set(0, "x", {});
  EXPECT_EQ(group_.settle(), R"({"n":315,"log":[0,2,0,1],"of2":true,"of0":true,"of1":true})");
  EXPECT_EQ(group_.count_losers(0) + group_.count_losers(1) + group_.count_losers(2), 0U);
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

}  // namespace
}  // namespace syntropy::testing
