// The options of a subcommand that talks to two servers. Each side has its own user, password and TLS.
//
// A side uses TLS if it is a rediss:// URL, or has a TLS option of its own, such as --tls-b. The shared
// --tls is for the sides that are written as HOST:PORT, because the scheme of a URL speaks for itself.
// The shared --cacert, --cert, --key and --insecure hold for a side that has none of its own.
//
// Thread safety: one thread.
#pragma once

#include <CLI/CLI.hpp>
#include <string>
#include <utility>

#include "tools/cli/compare/endpoint.h"

namespace syntropy {

struct SideOptions {
  std::string text;      // as it was written; parse_endpoint() knows what it says
  std::string user;      // if not empty, it goes before that of a URL
  std::string password;  // if not empty, it goes before that of a URL
  TlsOptions tls;
};

/// Declares the options of the side `name`, such as "A": --user-a, --password-a, --tls-a and so on.
void add_side_options(CLI::App& command, const std::string& name, SideOptions* side);

/// The two sides, with the addresses by which to reach them. `shared` has the options without the
/// name of a side: the timeout, TLS, and a user and a password for a side that has no password.
/// Errors are those of parse_endpoint().
Result<std::pair<Endpoint, Endpoint>> resolve_sides(const SideOptions& first,
                                                    const SideOptions& second,
                                                    const NodeAddress& shared);

}  // namespace syntropy
