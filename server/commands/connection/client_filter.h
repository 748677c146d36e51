// ClientFilter: the conditions by which CLIENT LIST and CLIENT KILL choose connections. They are those
// of Valkey 9, which include those of Redis. A connection must meet all of them.
//
// Thread safety: a value, which may outlive the call.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string_view>
#include <vector>

#include "server/execution/command.h"

namespace syntropy {

class ClientFilter {
 public:
  using Condition = std::function<bool(Client&)>;

  /// Reads the arguments behind the subcommand. `skips_caller` holds unless SKIPME is given. Nothing
  /// after replying with an error.
  static std::optional<ClientFilter> parse(Call& call, bool skips_caller);

  /// For the old form of CLIENT KILL.
  static ClientFilter of_address(std::string_view address);

  bool matches(Client& client) const;
  /// In the order in which ID names them, or else in that of their ids.
  std::vector<std::shared_ptr<Client>> choose(const ClientRegistry& clients) const;

 private:
  std::vector<Condition> conditions_;
  std::map<uint64_t, size_t> id_positions_;  // among the arguments
};

}  // namespace syntropy
