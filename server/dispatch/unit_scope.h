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
    if (request.may_write && turn.tick.wants_units() && is_unit(request)) begin(client, request);
  }
  ~UnitScope() {
    if (unit_) turn_.unit = nullptr;
  }
  UnitScope(const UnitScope&) = delete;
  UnitScope& operator=(const UnitScope&) = delete;

  /// `db` is selected when the command runs.
  void note_command(uint16_t db, const CommandSpec& spec, std::span<const std::string_view> args);
  /// The request has run, and is not rolled back.
  void finish(std::string_view reply);

 private:
  static bool is_unit(const Request& request);
  void note_key(uint16_t db, std::string_view key, bool is_written);
  void begin(const Client& client, const Request& request);

  Turn& turn_;
  std::optional<Unit> unit_;
  bool may_have_written_ = false;
};

}  // namespace syntropy
