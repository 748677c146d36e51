#include "storage/types/algebra/sorted_set_algebra.h"

#include <algorithm>
#include <cmath>
#include <list>

#include "storage/keyspace/spool/element_sorter.h"
#include "storage/types/algebra/member_lookup.h"
#include "storage/types/algebra/name_table.h"
#include "storage/types/element_budget.h"
#include "storage/types/sorted_set.h"

namespace syntropy {
namespace {

using ScoreVisitor = std::function<void(std::string_view member, double score)>;

double or_zero(double number) { return std::isnan(number) ? 0 : number; }

double aggregate(Combination::Aggregate how, double a, double b) {
  switch (how) {
    case Combination::Aggregate::kMin:
      return std::min(a, b);
    case Combination::Aggregate::kMax:
      return std::max(a, b);
    case Combination::Aggregate::kSum:
    case Combination::Aggregate::kCount:
      break;
  }
  return or_zero(a + b);
}

// An input, with weighted scores.
class Operand {
 public:
  Operand(Tick& tick, const Combination::Input& input, Combination::Aggregate how)
      : weight_(input.weight), counts_(how == Combination::Aggregate::kCount) {
    if (!input.value) return;
    size_ = members_.emplace(tick, *input.value).size();
    if (has_scores(input.value->row.kind) && !counts_) sorted_.emplace(tick, *input.value);
  }

  uint64_t size() const { return size_; }

  /// Before score_of(). The arguments are those of MemberLookup.
  void prepare_lookups(uint64_t certain, uint64_t& budget_bytes) {
    if (members_) lookup_.emplace(*members_, certain, budget_bytes);
  }
  std::optional<double> score_of(std::string_view member) {
    const std::optional<double> score = lookup_ ? lookup_->score_of(member) : std::nullopt;
    return score ? std::optional(counts_ ? weight_ : weight_ * *score) : std::nullopt;
  }

  /// While `visit` returns true.
  void for_each(const std::function<bool(std::string_view member, double score)>& visit) const {
    if (!members_) return;
    if (!sorted_)
      return members_->for_each_name(
          [&](std::string_view member) { return visit(member, weight_); });
    sorted_->walk(sorted_->all(), false, [&](std::string_view member, std::string_view score) {
      return visit(member, or_zero(weight_ * decode_score(score)));
    });
  }

 private:
  double weight_;
  bool counts_;  // each score counts as 1
  uint64_t size_ = 0;
  std::optional<CollectionReader> members_;
  std::optional<OrderedReader> sorted_;  // if its scores count
  std::optional<MemberLookup> lookup_;
};

void unite(const std::list<Operand>& operands, Combination::Aggregate how,
           const ScoreVisitor& visit) {
  NameTable members;
  std::vector<double> scores;  // by the number of the member
  RequestBudget& budget = RequestBudget::current();
  for (const Operand& operand : operands) {
    operand.for_each([&](std::string_view member, double score) {
      constexpr uint64_t kLookupSteps = 3;
      constexpr uint64_t kTableBytes = 32;  // for each member, beside its name
      const auto [number, is_new] = members.add(member);
      if (is_new) {
        scores.push_back(score);
        budget.take_bytes(kTableBytes + member.size());
      } else {
        scores[number] = aggregate(how, scores[number], score);
      }
      return budget.take_steps(kLookupSteps) && budget.take_pass(member.size());
    });
  }
  for (size_t number = 0; number < scores.size(); ++number)
    visit(members.name(number), scores[number]);
}

// As unite(), in bounded memory.
void unite_by_sorting(Tick& tick, const std::list<Operand>& operands, Combination::Aggregate how,
                      const ScoreVisitor& visit) {
  ElementSorter sorter(tick);
  for (const Operand& operand : operands) {
    operand.for_each([&](std::string_view member, double score) {
      sorter.add(member, encode_score(score));
      return tick.error().ok();
    });
  }
  std::string last;
  std::optional<double> total;  // of `last`
  sorter.drain([&](std::string_view member, std::string_view score) {
    if (total && member == last) {
      total = aggregate(how, *total, decode_score(score));
      return;
    }
    if (total) visit(last, *total);
    last = member;
    total = decode_score(score);
  });
  if (total) visit(last, *total);
}

// The members of the first operand that all others have, or none of them.
void filter(std::list<Operand>& operands, const Combination& combination,
            const ScoreVisitor& visit) {
  const bool in_all = combination.operation == Combination::Operation::kIntersection;
  const auto second = std::next(operands.begin());
  uint64_t left = combination.most;
  uint64_t budget_bytes = MemberLookup::kBudgetBytes;
  for (auto other = second; other != operands.end(); ++other)
    other->prepare_lookups(other == second ? std::min(operands.front().size(), left) : 0,
                           budget_bytes);
  operands.front().for_each([&](std::string_view member, double score) {
    for (auto other = second; other != operands.end(); ++other) {
      const std::optional<double> its = other->score_of(member);
      if (its.has_value() != in_all) return true;
      if (its) score = aggregate(combination.aggregate, score, *its);
    }
    visit(member, score);
    return --left != 0;
  });
}

// Shows each member of the result once, in no order.
void visit_combination(Tick& tick, const Combination& combination, const ScoreVisitor& visit) {
  using Operation = Combination::Operation;
  std::list<Operand> operands;
  for (const Combination::Input& input : combination.inputs)
    operands.emplace_back(tick, input, combination.aggregate);
  // The smallest first. Sums depend on their order, and this is Redis'.
  if (combination.operation != Operation::kDifference)
    operands.sort([](const Operand& a, const Operand& b) { return a.size() < b.size(); });
  // The result of a union has all of these, and any other operation looks them up.
  const bool is_union = combination.operation == Operation::kUnion;
  if (!tick.long_command().allow_write((is_union ? operands.back() : operands.front()).size(), 0))
    return;
  if (!is_union) return filter(operands, combination, visit);
  if (tick.long_command().spool() == nullptr) return unite(operands, combination.aggregate, visit);
  unite_by_sorting(tick, operands, combination.aggregate, visit);
}

// Shows each member with its encoded score, in order.
void visit_in_order(Tick& tick, const Combination& combination,
                    const ElementSorter::Visitor& visit) {
  ElementSorter sorter(tick);
  std::string key;
  visit_combination(tick, combination, [&](std::string_view member, double score) {
    sorter.add(key.assign(encode_score(score)).append(member), {});
  });
  sorter.drain([&](std::string_view sorted, std::string_view) {
    visit(sorted.substr(kScoreBytes), sorted.substr(0, kScoreBytes));
  });
}

}  // namespace

uint64_t combination_size(Tick& tick, const Combination& combination) {
  uint64_t size = 0;
  visit_combination(tick, combination, [&](std::string_view, double) { ++size; });
  return size;
}

std::vector<NamedValue> combine(Tick& tick, const Combination& combination) {
  std::vector<NamedValue> members;
  visit_in_order(tick, combination, [&](std::string_view member, std::string_view score) {
    if (take_element_copy(member.size()))
      members.push_back({std::string(member), std::string(score)});
  });
  return members;
}

void combine_into(Tick& tick, const Combination& combination, ElementWriter& writer) {
  visit_in_order(tick, combination, [&](std::string_view member, std::string_view score) {
    writer.put(member, score);
  });
}

}  // namespace syntropy
