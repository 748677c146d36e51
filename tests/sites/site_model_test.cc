// Random histories of two and three sites equal the model (site_model.h), after each step.
#include "tests/sites/site_model.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <cstdlib>
#include <deque>

#include "storage/row/collection.h"
#include "storage/row/score.h"
#include "storage/types/list.h"
#include "storage/types/sorted_set.h"
#include "storage/types/string_reader.h"
#include "tests/sites/lone_store.h"
#include "tests/sites/row_text.h"
#include "tests/support/manual_clock.h"

namespace syntropy::testing {
namespace {

using Write = SiteModel::Write;

constexpr uint64_t kFarAheadMs = 86'400'000;

struct ModelledSite : LoneStore {
  using LoneStore::LoneStore;

  SiteModel::Known known;
};

// Rows that are on their way. They may arrive late, twice, and out of order.
struct Parcel {
  std::vector<SiteRow> rows;
  SiteModel::Known known;
};

class RandomHistory {
 public:
  RandomHistory(RowKind kind, uint64_t seed)
      : kind_(kind), random_(seed), model_(kind == RowKind::kString) {
    const size_t max_row_elements = random_.one_in(2) ? 2 : 100;
    for (WriterId writer = 1; writer <= 2 + seed % 2; ++writer)
      sites_.emplace_back(clock_, writer, max_row_elements);
  }

  void run() {
    constexpr int kSteps = 40;
    // The founder has written these rows before the group began, so they have no histories.
    for (uint64_t left = random_.below(8); left > 0; --left) command(sites_.front());
    for (ModelledSite& site : sites_) site.link();
    exchange();
    for (int step = 0; step < kSteps && !::testing::Test::HasFailure(); ++step) {
      ModelledSite& site = sites_[random_.below(sites_.size())];
      const uint64_t choice = random_.below(6);
      if (choice == 0) {
        send(site);
      } else if (choice == 1 && !parcels_.empty()) {
        receive(site, parcels_.size() - 1 - random_.below(std::min<size_t>(3, parcels_.size())));
      } else if (choice == 2 && random_.one_in(8)) {
        settle();
      } else {
        command(site);
      }
    }
    exchange();
  }

 private:
  // The sites then forget all that they may.
  void settle() {
    exchange();
    clock_.advance_ms(1);
    for (ModelledSite& site : sites_) site.purge_all();
    parcels_.clear();
    log_ += "all purge\n";
  }

  void exchange() {
    for (int round = 0; round < 2; ++round) {
      for (ModelledSite& from : sites_) {
        send(from);
        for (ModelledSite& to : sites_) receive(to, parcels_.size() - 1);
      }
    }
  }

  void send(ModelledSite& site) {
    log_ += fmt::format("{} sends parcel {}\n", site.keyspace->stats().writer_id, parcels_.size());
    parcels_.push_back({site.rows(), site.known});
  }

  void receive(ModelledSite& site, size_t number) {
    if (::testing::Test::HasFailure()) return;
    clock_.advance_ms(1);
    log_ += fmt::format("{} receives parcel {}\n", site.keyspace->stats().writer_id, number);
    EXPECT_TRUE(site.merge(parcels_[number].rows).ok());
    site.known.insert(parcels_[number].known.begin(), parcels_[number].known.end());
    check(site);
  }

  void command(ModelledSite& site) {
    clock_.advance_ms(1);
    const SiteModel::Values values = model_.values(site.known);
    std::optional<Write> write;
    site.run([&](Tick& tick) { write = write_key(tick, values); });
    if (!write) return;
    log_ += fmt::format("{} writes {} {} {}\n", site.keyspace->stats().writer_id,
                        static_cast<int>(write->what), write->cell, write->number);
    model_.write(&site.known, *write);
    check(site);
  }

  std::optional<Write> write_key(Tick& tick, const SiteModel::Values& values) {
    const uint64_t choice = random_.below(8);
    if (choice == 0) {
      tick.erase(0, "key");
      return Write{Write::kRemoveAll};
    }
    if (choice == 1 && !values.empty()) {
      const uint64_t at_ms = clock_.wall_ms() + kFarAheadMs - random_.below(1000);
      tick.set_expiry(0, "key", at_ms);
      return Write{Write::kExpire, {}, static_cast<double>(at_ms)};
    }
    if (kind_ == RowKind::kList) return write_list(tick, values);
    const std::string cell =
        kind_ == RowKind::kString ? "" : std::string(1, static_cast<char>('a' + random_.below(4)));
    const auto present = values.find(cell);
    if (choice <= 3 && present != values.end() && !cell.empty()) {
      change(tick, {cell, ElementChange::What::kRemove, {}});
      return Write{Write::kRemove, cell};
    }
    if (kind_ == RowKind::kSet) {
      change(tick, {cell, ElementChange::What::kAdd, {}});
      return Write{Write::kAssign, cell};
    }
    const std::optional<double> before =
        present != values.end() ? std::optional(present->second) : std::nullopt;
    return kind_ == RowKind::kSortedSet ? write_score(tick, cell, before)
                                        : write_number(tick, cell, before.value_or(0));
  }

  // Quarters add up exactly in the model's doubles.
  double any_number() {
    return static_cast<double>(1 + random_.below(400)) / (random_.one_in(2) ? 4 : 1);
  }

  Write write_number(Tick& tick, const std::string& cell, double before) {
    const double number = any_number();
    if (random_.one_in(3)) {
      const std::string text = fmt::format("{}", number);
      cell.empty() ? tick.put(0, "key", RowKind::kString, text, 0)
                   : change(tick, {cell, ElementChange::What::kPut, text});
      return {Write::kAssign, cell, number};
    }
    const auto whole = static_cast<int64_t>(number);
    const bool are_whole = static_cast<double>(whole) == number &&
                           static_cast<double>(static_cast<int64_t>(before)) == before;
    const std::string sum = fmt::format("{}", before + number);
    if (!cell.empty()) {
      change(tick, are_whole ? ElementChange{cell, ElementChange::What::kCount, {}, 0, whole}
                             : ElementChange{cell, ElementChange::What::kSum, sum});
    } else if (are_whole) {
      (void)tick.increment(0, "key", whole);
    } else {
      tick.put_sum(0, "key", sum);
    }
    return {Write::kAdd, cell, number};
  }

  std::optional<Write> write_score(Tick& tick, const std::string& cell,
                                   std::optional<double> before) {
    const auto what = static_cast<Write::What>(random_.below(Write::kAdd + 1));
    const ScoredMember member{any_number(), cell};
    const bool changes_nothing = before && ((what == Write::kRaise && member.score <= *before) ||
                                            (what == Write::kLower && member.score >= *before));
    SortedSet(tick, 0, "key")
        .add({&member, 1}, {.only_higher = what == Write::kRaise,
                            .only_lower = what == Write::kLower,
                            .increments = what == Write::kAdd});
    return changes_nothing ? std::nullopt : std::optional(Write{what, cell, member.score});
  }

  Write write_list(Tick& tick, const SiteModel::Values& values) {
    List list(tick, 0, "key");
    if (!values.empty() && random_.one_in(3))
      return {Write::kRemove, list.pop(1, random_.one_in(2)).at(0).value};
    const std::string value = std::to_string(++pushes_);
    const std::string_view pushed = value;
    list.push(random_.one_in(4) ? ListEnd::kLeft : ListEnd::kRight, {&pushed, 1});
    return {Write::kAssign, value};
  }

  void change(Tick& tick, ElementChange element) const {
    tick.change_elements(0, "key", kind_, {&element, 1});
  }

  SiteModel::Values read(Tick& tick) const {
    SiteModel::Values values;
    if (kind_ == RowKind::kString) {
      if (StringReader string(tick, 0, "key"); string.exists())
        values[""] = std::stod(std::string(string.all()));
      return values;
    }
    if (kind_ == RowKind::kList) {
      const List list(tick, 0, "key");
      for (const NamedValue& element : list.copy(list.all())) values[element.value];
      return values;
    }
    CollectionReader(tick, 0, "key", kind_)
        .for_each([&](std::string_view name, const RowView& row) {
          DigitsBuffer digits;
          double& value = values[std::string(name)];
          if (kind_ == RowKind::kHash) value = std::stod(std::string(string_value(row, &digits)));
          if (kind_ == RowKind::kSortedSet) value = decode_score(row.payload);
        });
    return values;
  }

  void check(ModelledSite& site) {
    SiteModel::Values found;
    double expiry = 0;
    site.run([&](Tick& tick) {
      found = read(tick);
      if (const std::optional<RowView> row = tick.get(0, "key"))
        expiry = static_cast<double>(key_expiry(*row));
    });
    const SiteModel::Values due = model_.values(site.known);
    const double due_expiry = due.empty() ? 0 : model_.expiry(site.known);
    if (found == due && expiry == due_expiry &&
        site.keyspace->key_count(0) == (due.empty() ? 0U : 1U))
      return;
    for (const SiteRow& row : site.rows()) log_ += shown_row(row.key, row.value) + "\n";
    ADD_FAILURE() << fmt::format("{}found {} until {}, and the model has {} until {}", log_, found,
                                 expiry, due, due_expiry);
  }

  const RowKind kind_;
  SeededRandom random_;
  ManualClock clock_;
  SiteModel model_;
  std::deque<ModelledSite> sites_;
  std::vector<Parcel> parcels_;
  uint64_t pushes_ = 0;
  std::string log_;
};

void run_histories(RowKind kind) {
  const char* const asked =
      std::getenv("SYNTROPY_SITE_HISTORIES");  // NOLINT(concurrency-mt-unsafe)
  const uint64_t seeds = asked != nullptr ? std::stoull(asked) : 200;
  for (uint64_t seed = 1; seed <= seeds && !::testing::Test::HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    RandomHistory(kind, seed).run();
  }
}

TEST(SiteModelTest, Strings) { run_histories(RowKind::kString); }
TEST(SiteModelTest, Hashes) { run_histories(RowKind::kHash); }
TEST(SiteModelTest, Sets) { run_histories(RowKind::kSet); }
TEST(SiteModelTest, SortedSets) { run_histories(RowKind::kSortedSet); }
TEST(SiteModelTest, Lists) { run_histories(RowKind::kList); }

}  // namespace
}  // namespace syntropy::testing
