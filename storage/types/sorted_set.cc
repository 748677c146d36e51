#include "storage/types/sorted_set.h"

#include <boost/container/small_vector.hpp>
#include <cmath>
#include <map>

namespace syntropy {
namespace {

ElementChange::What change_under(const AddRules& rules) {
  if (rules.increments) return ElementChange::What::kSum;
  if (rules.only_higher) return ElementChange::What::kRaise;
  return rules.only_lower ? ElementChange::What::kLower : ElementChange::What::kPut;
}

}  // namespace

std::optional<double> SortedSet::score_of(std::string_view member) const {
  const std::optional<std::string_view> score = find(member);
  return score ? std::optional(decode_score(*score)) : std::nullopt;
}

std::optional<uint64_t> SortedSet::rank_of(std::string_view member) const {
  const std::optional<std::string_view> score = find(member);
  return score ? std::optional(rank(std::string(*score).append(member))) : std::nullopt;
}

uint64_t SortedSet::count_below(double score, bool or_equal) const {
  if (score == (or_equal ? HUGE_VAL : -HUGE_VAL)) return or_equal ? size() : 0;
  return rank(encode_score(or_equal ? std::nextafter(score, HUGE_VAL) : score));
}

uint64_t SortedSet::count_below(std::string_view member, bool or_equal) const {
  std::vector<NamedValue> first = copy(all().part(0, 1));
  return first.empty() ? 0 : rank(first[0].value.append(member).append(or_equal ? 1 : 0, '\0'));
}

Added SortedSet::add(std::span<const ScoredMember> members, const AddRules& rules) {
  Added added;
  std::map<std::string_view, double> pending;  // a member may be named twice
  boost::container::small_vector<ElementChange, 2> changes;
  std::string scores;
  scores.reserve(members.size() * kScoreBytes);
  for (const auto& [given, member] : members) {
    double score = given;
    const auto named = pending.find(member);
    const std::optional<double> old = named != pending.end() ? named->second : score_of(member);
    if (old ? rules.only_new : rules.only_present) continue;
    if (old && rules.increments) score += *old;
    if (std::isnan(score)) return {.score = score};
    if (old && ((rules.only_higher && score <= *old) || (rules.only_lower && score >= *old)))
      continue;
    added.score = score;
    if (old != score) ++(old ? added.rescored : added.members);
    if (members.size() > 1) pending[member] = score;
    if (tick().is_linked() && !tick().long_command().spool()) {
      scores.append(encode_score(score));
      changes.push_back({member, change_under(rules),
                         std::string_view(scores).substr(scores.size() - kScoreBytes)});
      continue;
    }
    scores.append(encode_score(score));
    // The same score is written again only if another site may have changed it.
    changes.push_back({member, old == score ? ElementChange::What::kAdd : ElementChange::What::kPut,
                       std::string_view(scores).substr(scores.size() - kScoreBytes)});
  }
  change({changes.data(), changes.size()});
  return added;
}

}  // namespace syntropy
