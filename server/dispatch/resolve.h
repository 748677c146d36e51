// Gathers what admit() (server/execution/admission.h) has to know of a client's request and of the
// node, and asks it.
//
// Thread safety: the thread of the turn, to which the client belongs meanwhile.
#pragma once

#include <span>
#include <string>
#include <string_view>

#include "server/dispatch/turn.h"
#include "server/execution/execution.h"

namespace syntropy {

/// `args` must not be empty. The result points into them, and into the client's transaction.
/// Not for a command that a script calls.
Request resolve(const ServerContext& server, const Client& client,
                std::span<const std::string_view> args, Turn& turn);

/// admit() with the node's present state. With kForward, kRedirect and kRefuse, `error` gets the reply.
Admission admit_now(const ServerContext& server, Client& client, Request& request, Turn& turn,
                    std::string* error);

/// The same for a request that was admitted before, and is about to run on a worker or for a blocked
/// client. Such a request has had its room.
Admission admit_again(const ServerContext& server, Client& client, Request& request, Turn& turn,
                      std::string* error);

/// admit_again() on a worker that has spent some time. Moves the turn to the present.
bool is_still_admitted(const ServerContext& server, Client& client, const Request& request,
                       Turn& turn);

/// Whether a spool has locked one of the keys that the request names. EXEC names none.
bool names_locked_key(const ServerContext& server, const Request& request);

/// Calls `visit(spec, args)` with the request, or with each command that EXEC would run.
template <class Visit>
void for_each_command(const Request& request, const Client& client, const Visit& visit) {
  if (request.is_exec()) return client.transaction.for_each(visit);
  visit(*request.spec, request.args);
}

}  // namespace syntropy
