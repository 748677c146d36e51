#include "server/dispatch/unit_scope.h"

#include "server/dispatch/resolve.h"
#include "server/execution/key_positions.h"

namespace syntropy {

void UnitScope::begin(const Client& client, const Request& request) {
  Unit& unit = unit_.emplace(Unit{turn_.now_ms});
  for_each_command(request, client, [&](const CommandSpec& spec, const auto& args) {
    if ((spec.flags & (kAdmin | kNoAuth)) != 0) return;  // it may hold a password
    unit.requests.emplace_back(args.begin(), args.end());
  });
  if (request.is_exec()) {
    for (const WatchedKey& watched : client.transaction.contents().watched) {
      unit.note_key(watched.key, /*is_written=*/false);
    }
  }
  turn_.unit = this;
}

void UnitScope::note_command(const CommandSpec& spec, std::span<const std::string_view> args) {
  if (!unit_ || (spec.flags & (kReadOnly | kWrite)) == 0) return;
  const bool writes = (spec.flags & kWrite) != 0;
  may_have_written_ = may_have_written_ || writes;
  for_each_key(spec, args, [&](std::string_view key) { unit_->note_key(key, writes); });
}

void UnitScope::finish(std::string_view reply) {
  if (!may_have_written_ || !turn_.tick.touched_uncommitted()) return;
  unit_->reply = reply.substr(0, Unit::kMaxReplyBytes);
  turn_.tick.add_unit(*unit_);
}

}  // namespace syntropy
