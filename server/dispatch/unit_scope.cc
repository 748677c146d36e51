#include "server/dispatch/unit_scope.h"

#include "server/commands/common/arguments.h"
#include "server/dispatch/resolve.h"
#include "server/execution/key_positions.h"
#include "storage/base/text.h"

namespace syntropy {
namespace {

// The argument of MOVE or COPY that names a second database. Empty: there is none.
std::string_view second_database(const CommandSpec& spec, std::span<const std::string_view> args) {
  if (spec.name == "move") return args[2];
  for (size_t i = args.size() - 1; spec.name == "copy" && i > 3; --i) {
    if (equals_ignoring_case(args[i - 1], "db")) return args[i];
  }
  return {};
}

}  // namespace

bool UnitScope::is_unit(const Request& request) {
  return request.is_exec() || request.runs_scripts || request.keys.several() ||
         !second_database(*request.spec, request.args).empty();
}

void UnitScope::note_key(uint16_t db, std::string_view key, bool is_written) {
  unit_->note_key({turn_.tick.physical_database(db), std::string(key)}, is_written);
}

void UnitScope::begin(const Client& client, const Request& request) {
  Unit& unit = unit_.emplace(Unit{turn_.now_ms, client.db});
  for_each_command(request, client, [&](const CommandSpec& spec, const auto& args) {
    if ((spec.flags & (kAdmin | kNoAuth)) != 0) return;  // it may hold a password
    unit.requests.emplace_back(args.begin(), args.end());
  });
  if (request.is_exec()) {
    for (const WatchedKey& watched : client.transaction.contents().watched) {
      note_key(watched.db, watched.key, /*is_written=*/false);
    }
  }
  turn_.unit = this;
}

void UnitScope::note_command(uint16_t db, const CommandSpec& spec,
                             std::span<const std::string_view> args) {
  if (!unit_ || (spec.flags & (kReadOnly | kWrite)) == 0) return;
  const bool writes = (spec.flags & kWrite) != 0;
  may_have_written_ = may_have_written_ || writes;
  const int64_t second = parse_int64(second_database(spec, args)).value_or(-1);
  const bool has_second = second >= 0 && second < turn_.config.general.databases;
  for_each_key(spec, args, [&](std::string_view key) {
    note_key(db, key, writes);
    if (has_second) note_key(static_cast<uint16_t>(second), key, writes);
  });
}

void UnitScope::finish(std::string_view reply) {
  if (!may_have_written_ || !turn_.tick.touched_uncommitted()) return;
  unit_->reply = reply.substr(0, Unit::kMaxReplyBytes);
  turn_.tick.add_unit(*unit_);
}

}  // namespace syntropy
