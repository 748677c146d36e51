#include "storage/types/sorted_set_algebra.h"

#include <algorithm>
#include <cmath>
#include <list>
#include <tuple>
#include <unordered_map>

#include "storage/types/sorted_set.h"

namespace syntropy {
namespace {

using Scores = std::unordered_map<std::string, double>;

double or_zero(double number) { return std::isnan(number) ? 0 : number; }

double aggregate(Combination::Aggregate how, double a, double b) {
  if (how == Combination::Aggregate::kSum) return or_zero(a + b);
  return how == Combination::Aggregate::kMin ? std::min(a, b) : std::max(a, b);
}

// An input, with weighted scores.
class Operand {
 public:
  Operand(Tick& tick, const Combination::Input& input) : weight_(input.weight) {
    if (!input.value) return;
    if (input.value->row.kind == RowKind::kSet) {
      size_ = set_.emplace(tick, *input.value).size();
    } else {
      size_ = sorted_.emplace(tick, *input.value).size();
    }
  }

  uint64_t size() const { return size_; }

  std::optional<double> score_of(std::string_view member) const {
    if (set_ && set_->contains(member)) return weight_;
    const std::optional<std::string_view> score = sorted_ ? sorted_->find(member) : std::nullopt;
    return score ? std::optional(weight_ * decode_score(*score)) : std::nullopt;
  }

  /// While `visit` returns true.
  void for_each(const std::function<bool(std::string_view member, double score)>& visit) const {
    bool more = true;
    if (set_)
      set_->for_each(
          [&](std::string_view member, const RowView&) { more = more && visit(member, weight_); });
    if (!sorted_) return;
    sorted_->walk(sorted_->all(), false, [&](std::string_view member, std::string_view score) {
      return visit(member, or_zero(weight_ * decode_score(score)));
    });
  }

 private:
  double weight_;
  uint64_t size_ = 0;
  std::optional<CollectionReader> set_;
  std::optional<OrderedReader> sorted_;
};

Scores unite(const std::list<Operand>& operands, Combination::Aggregate how) {
  Scores scores;
  for (const Operand& operand : operands) {
    operand.for_each([&](std::string_view member, double score) {
      const auto [at, is_new] = scores.emplace(member, score);
      if (!is_new) at->second = aggregate(how, at->second, score);
      return true;
    });
  }
  return scores;
}

// The members of the first operand that all others have, or none of them.
Scores filter(const std::list<Operand>& operands, const Combination& combination) {
  const bool in_all = combination.operation == Combination::Operation::kIntersection;
  Scores scores;
  operands.front().for_each([&](std::string_view member, double score) {
    for (auto other = std::next(operands.begin()); other != operands.end(); ++other) {
      const std::optional<double> its = other->score_of(member);
      if (its.has_value() != in_all) return true;
      if (its) score = aggregate(combination.aggregate, score, *its);
    }
    scores.emplace(member, score);
    return scores.size() < combination.most;
  });
  return scores;
}

}  // namespace

std::vector<NamedValue> combine(Tick& tick, const Combination& combination) {
  using Operation = Combination::Operation;
  std::list<Operand> operands;
  for (const Combination::Input& input : combination.inputs) operands.emplace_back(tick, input);
  // The smallest first. Sums depend on their order, and this is Redis'.
  if (combination.operation != Operation::kDifference)
    operands.sort([](const Operand& a, const Operand& b) { return a.size() < b.size(); });
  const Scores scores = combination.operation == Operation::kUnion
                            ? unite(operands, combination.aggregate)
                            : filter(operands, combination);
  std::vector<NamedValue> members;
  members.reserve(scores.size());
  for (const auto& [member, score] : scores) members.push_back({member, encode_score(score)});
  std::sort(members.begin(), members.end(), [](const NamedValue& a, const NamedValue& b) {
    return std::tie(a.value, a.name) < std::tie(b.value, b.name);
  });
  return members;
}

}  // namespace syntropy
