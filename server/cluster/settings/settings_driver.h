// SettingsDriver: runs a SettingsExchange on the bus, with what membership knows.
//
// Thread safety: the cluster's loop.
#pragma once

#include <optional>
#include <string_view>

#include "membership/membership.h"
#include "rpc/transport.h"
#include "server/cluster/settings/settings_exchange.h"

namespace syntropy {

class SettingsDriver {
 public:
  /// Both outlive this. Without `settings`, the node shares none and is always current.
  SettingsDriver(Transport& transport, SharedSettings* settings);

  /// Takes a message of kUsersType. kCorruption if it is ill-formed. Call review() afterwards.
  Status on_message(const Membership& membership, const NodeId& from, std::string_view payload);
  /// As in SettingsExchange; the node must have settings. Call review() afterwards.
  void await(SettingsGoal goal, SettingsExchange::Done done);
  /// After each event of the loop. Returns whether is_current() has changed.
  /// `needs_majority`: as in SettingsExchange::View.
  bool review(const Membership& membership, bool needs_majority, TimeMs node_timeout_ms);

  bool is_current() const { return !exchange_ || exchange_->is_current(); }
  TimeMs next_deadline() const { return exchange_ ? exchange_->next_deadline() : UINT64_MAX; }

 private:
  Transport& transport_;
  SharedSettings* const settings_;
  std::optional<SettingsExchange> exchange_;
  SettingsExchange::View view_;  // of the last tick
  uint64_t revision_ = 0;        // of the settings, at the last tick
  bool is_due_ = true;
};

}  // namespace syntropy
