#include "tests/simulation/document_clients.h"

#include <set>

#include "storage/base/slot.h"
#include "tests/simulation/document_changes.h"

namespace syntropy::testing {

void DocumentClients::request() {
  const bool is_order = random_.one_in(2);
  const std::string key = is_order ? kBookKey : kChangedKey;
  const std::optional<Admitted> admitted = admit_anywhere(world_, key);
  if (!admitted) return;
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
  world_.observer().served(*admitted->node, slot_of(key));
  when_released(*admitted->node, /*wrote=*/true, admitted->guarantee,
                [this, order, at = world_.now()] { acknowledged_[order] = at; });
}

void DocumentClients::check() {
  const uint16_t slot = slot_of(kBookKey);
  const Loss of_any_order{slot, 0, world_.now()};
  Tick tick(world_.owner_of(slot).keyspace());
  tick.begin_command(0, ReadTier::kDisk);
  const JsonValue book = read_document(tick, kBookKey).value_or(JsonValue{JsonObject()});
  if (!tick.error().ok())
    return world_.fail("the order book can't be read: " + std::string(tick.error().message()));
  std::set<int64_t> orders;
  int64_t count = 0;
  for (const JsonMember& member : *book.as<JsonObject>()) {
    if (member.name == "count") count = *member.value.as<int64_t>();
    if (member.name != "orders") continue;
    for (const JsonValue& order : *member.value.as<JsonArray>()) {
      if (!orders.insert(*order.as<int64_t>()).second)
        world_.fail("the order book has an order twice");
    }
  }
  for (const auto& [order, at] : acknowledged_) {
    if (!orders.contains(order))
      world_.report_loss(kBookKey, at, "the order book has lost an order");
  }
  if (count != std::ssize(orders))
    world_.fail_unless_rolled_back(of_any_order, "the order book has miscounted its orders");
}

}  // namespace syntropy::testing
