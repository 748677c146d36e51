#include "tools/cli/compare/explain/key_explanation.h"

#include <algorithm>
#include <utility>

namespace syntropy {
namespace {

RepairStep step_of(Mending mending) {
  switch (mending) {
    case Mending::kLeave:
      break;
    case Mending::kCopyToA:
      return RepairStep::kCopyToA;
    case Mending::kCopyToB:
      return RepairStep::kCopyToB;
    case Mending::kEraseAtA:
      return RepairStep::kDeleteAtA;
    case Mending::kEraseAtB:
      return RepairStep::kDeleteAtB;
  }
  return RepairStep::kNone;
}

Result<ValueListing> list_key(KeyServer& server, const std::string& key, const KeyOutline& state,
                              bool lists_elements) {
  ValueListing listing;
  if (state.form == KeyOutline::Form::kAbsent) return listing;
  listing.key.state = SideValue::State::kLive;
  listing.key.expires_at_ms = static_cast<uint64_t>(std::max<int64_t>(state.expires_at_ms, 0));
  listing.type = state.form == KeyOutline::Form::kString ? "string" : state.type;
  if (state.form == KeyOutline::Form::kString) {
    Result<std::vector<std::optional<std::string>>> values = server.values({&key, 1});
    if (!values.ok()) return values.status();
    listing.key.text = std::move(values->front()).value_or("");
    return listing;
  }
  if (!lists_elements) return listing;
  const Status listed = server.elements(key, state, [&](ListedElement element) {
    SideValue value{SideValue::State::kLive, std::move(element.value), element.expires_at_ms};
    return listing.add(std::move(element.identity), {std::move(element.name), std::move(value)});
  });
  // A type that no command reads has no elements to show.
  if (!listed.ok() && !listed.is(StatusCode::kInvalidArgument)) return listed;
  return listing;
}

}  // namespace

Result<KeyExplanation> explain_key(KeyServer& a, KeyServer& b, const std::string& key,
                                   Mending mending, size_t max_elements) {
  const Result<std::vector<KeyOutline>> at_a = a.look({&key, 1});
  const Result<std::vector<KeyOutline>> at_b = at_a.ok() ? b.look({&key, 1}) : at_a;
  if (!at_b.ok()) return at_b.status();
  const bool is_one_type = at_a->front().type == at_b->front().type;
  const Result<ValueListing> of_a = list_key(a, key, at_a->front(), is_one_type);
  if (!of_a.ok()) return of_a.status();
  const Result<ValueListing> of_b = list_key(b, key, at_b->front(), is_one_type);
  if (!of_b.ok()) return of_b.status();
  const RepairStep step = step_of(mending);
  const auto rule = [step](const SideValue& in_a, const SideValue& in_b) {
    if (step == RepairStep::kCopyToB && !in_a.is_live()) return RepairStep::kDeleteAtB;
    return step == RepairStep::kCopyToA && !in_b.is_live() ? RepairStep::kDeleteAtA : step;
  };
  return explain(*of_a, *of_b, step, rule, max_elements);
}

}  // namespace syntropy
