// UnitScope: logs a request whose writes must stay together over a failover (storage/row/unit.h).
//
// It lives while the request runs once. CommandRunner::call() notes the keys of each command in it, so
// those that a script doesn't declare count too. Where no other node could merge the writes, it does
// nothing.
//
// Thread safety: the thread of the turn.
#pragma once

#include <optional>
#include <span>
#include <string_view>

#include "server/dispatch/turn.h"
#include "server/execution/admission.h"
#include "storage/row/unit.h"

namespace syntropy {

class UnitScope {
 public:
  UnitScope(const Client& client, const Request& request, Turn& turn) : turn_(turn) {
    const bool is_unit = request.is_exec() || request.runs_scripts || request.keys.several();
    if (is_unit && request.may_write && turn.tick.wants_units()) begin(client, request);
  }
  ~UnitScope() {
    if (unit_) turn_.unit = nullptr;
  }
  UnitScope(const UnitScope&) = delete;
  UnitScope& operator=(const UnitScope&) = delete;

  void note_command(const CommandSpec& spec, std::span<const std::string_view> args);
  /// The request has run, and is not rolled back.
  void finish(std::string_view reply);

 private:
  void begin(const Client& client, const Request& request);

  Turn& turn_;
  std::optional<Unit> unit_;
  bool may_have_written_ = false;
};

}  // namespace syntropy
