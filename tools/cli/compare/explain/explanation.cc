#include "tools/cli/compare/explain/explanation.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace syntropy {
namespace {

constexpr size_t kShownBytes = 80;
constexpr size_t kShownBytesBefore = 16;  // of the first byte that differs

void shorten(std::string* text, size_t from) {
  if (text->size() <= kShownBytes) return;
  from = std::min(from, text->size());
  *text =
      fmt::format("{}{}{} ({} bytes{})", from == 0 ? "" : "...", text->substr(from, kShownBytes),
                  from + kShownBytes < text->size() ? "..." : "", text->size(),
                  from == 0 ? "" : fmt::format(", from byte {}", from));
}

std::pair<SideValue, SideValue> shown(SideValue a, SideValue b) {
  const auto same = static_cast<size_t>(std::ranges::mismatch(a.text, b.text).in1 - a.text.begin());
  const size_t from = same < kShownBytes || a.text == b.text ? 0 : same - kShownBytesBefore;
  for (SideValue* const value : {&a, &b}) {
    shorten(&value->text, from);
    value->row.clear();
  }
  return {std::move(a), std::move(b)};
}

bool are_equal_elements(const SideValue& a, const SideValue& b) {
  if (!a.is_live() || !b.is_live()) return a.is_live() == b.is_live();
  return a.digest == b.digest && a.text == b.text && a.expires_at_ms == b.expires_at_ms;
}

}  // namespace

bool ValueListing::add(std::string identity, Element element) {
  if (is_full()) return false;
  bytes +=
      sizeof(Element) + 2 * identity.size() + element.value.text.size() + element.value.row.size();
  elements.insert_or_assign(std::move(identity), std::move(element));
  return true;
}

KeyExplanation explain(const ValueListing& a, const ValueListing& b, RepairStep step,
                       const ElementRule& rule, size_t max_elements) {
  auto [key_a, key_b] = shown(a.key, b.key);
  KeyExplanation result{a.type, b.type, std::move(key_a), std::move(key_b), step};
  result.is_too_large = a.is_full() || b.is_full();
  if (a.type != b.type || result.is_too_large) return result;
  const auto compare = [&](std::string name, const SideValue& at_a, const SideValue& at_b) {
    if (are_equal_elements(at_a, at_b)) return;
    ++(!at_b.is_live() ? result.only_in_a : !at_a.is_live() ? result.only_in_b : result.different);
    if (result.elements.size() >= max_elements) return;
    auto [shown_a, shown_b] = shown(at_a, at_b);
    shorten(&name, 0);
    result.elements.push_back(
        {std::move(name), std::move(shown_a), std::move(shown_b), rule(at_a, at_b)});
  };
  for (const auto& [identity, element] : a.elements) {
    const auto other = b.elements.find(identity);
    compare(element.name, element.value,
            other == b.elements.end() ? SideValue() : other->second.value);
  }
  for (const auto& [identity, element] : b.elements) {
    if (!a.elements.contains(identity)) compare(element.name, {}, element.value);
  }
  return result;
}

}  // namespace syntropy
