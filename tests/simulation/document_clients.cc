#include "tests/simulation/document_clients.h"

#include <algorithm>

#include "storage/base/slot.h"
#include "tests/simulation/document_changes.h"

namespace syntropy::testing {

void DocumentClients::request() {
  const bool is_order = random_.one_in(2);
  const std::string key = is_order ? kBookKey : kChangedKey;
  const std::optional<Admitted> admitted = admit_anywhere(world_, key);
  // An older version runs the present code, but it would not know the commands.
  if (!admitted || admitted->node->formats() < FormatLevel::kDocuments) return;
  const int64_t order = ++orders_;
  const Status done = execute_admitted(*admitted, [&](Tick& tick) {
    if (is_order) {
      append_item(tick, key, "orders", {order});
      add_to_member(tick, key, "count", 1);
    } else if (std::string wrong = change_document_at_random(tick, key, random_); !wrong.empty()) {
      world_.fail(wrong);
    }
  });
  if (!done.ok() || !is_order) return;
  world_.observer().served(*admitted->node, slot_of(key), world_.past().forced);
  when_released(*admitted->node, /*wrote=*/true, admitted->guarantee,
                [this, order] { acknowledged_.insert(order); });
}

std::string DocumentClients::check(SimNode& owner, bool may_have_lost) const {
  Tick tick(owner.keyspace());
  tick.begin_command(0, ReadTier::kDisk);
  const JsonValue book = read_document(tick, kBookKey).value_or(JsonValue{JsonObject()});
  if (!tick.error().ok())
    return "the order book can't be read: " + std::string(tick.error().message());
  std::set<int64_t> orders;
  int64_t count = 0;
  for (const JsonMember& member : *book.as<JsonObject>()) {
    if (member.name == "count") count = *member.value.as<int64_t>();
    if (member.name != "orders") continue;
    for (const JsonValue& order : *member.value.as<JsonArray>()) {
      if (!orders.insert(*order.as<int64_t>()).second) return "the order book has an order twice";
    }
  }
  if (may_have_lost) return {};
  if (!std::ranges::includes(orders, acknowledged_)) return "the order book has lost an order";
  return count == std::ssize(orders) ? "" : "the order book has miscounted its orders";
}

}  // namespace syntropy::testing
