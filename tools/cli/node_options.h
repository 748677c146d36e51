// How the tool is told a password: on its command line, by the environment, by a file, or at the
// terminal.
//
// Thread safety: one thread.
#pragma once

#include <CLI/CLI.hpp>
#include <string>

namespace syntropy {

/// Declares -a, --password-file and --askpass, and reads SYNTROPY_PASSWORD. `side`, "A" or "B", is for
/// commands on two nodes, whose options end with its letter: --password-a, SYNTROPY_PASSWORD_A.
void add_password_options(CLI::App& command, std::string* password, const std::string& side = {});

/// Overwrites the passwords among the program's own arguments, where every user of the machine can
/// read them in the list of processes. Call it once the arguments have been copied.
void hide_passwords(int argc, char** argv);

}  // namespace syntropy
