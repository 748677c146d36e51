// The options that say how to reach a node: its address, TLS, and a password. A password comes from
// the command line, the environment, a file or the terminal.
//
// Thread safety: one thread.
#pragma once

#include <CLI/CLI.hpp>
#include <string>

#include "server/protocol/client/node_connection.h"

namespace syntropy {

/// Declares --tls, --cacert, --cert, --key and --insecure. With a `side`, such as "A", their names end
/// with it: --tls-a.
void add_tls_options(CLI::App& command, TlsOptions* tls, const std::string& side = {});
/// Declares the options that name a node: -h, -p, -s, and those of add_login_options().
void add_address_options(CLI::App& command, NodeAddress* address);
/// Declares the options of a password and of TLS, --user and --timeout.
void add_login_options(CLI::App& command, NodeAddress* address);
/// Declares -a, --password-file and --askpass, and reads SYNTROPY_PASSWORD. `side`, such as "A", is for
/// commands on two nodes, whose options end with it: --password-a, SYNTROPY_PASSWORD_A.
void add_password_options(CLI::App& command, std::string* password, const std::string& side = {});

/// Overwrites the passwords among the program's own arguments, where every user of the machine can
/// read them in the list of processes. Call it once the arguments have been copied.
void hide_passwords(int argc, char** argv);

}  // namespace syntropy
