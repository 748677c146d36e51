// The users that the configuration defines: by `aclfile` or `user` lines, and by `requirepass`.
//
// Thread safety: any thread.
#pragma once

#include "server/config/config.h"
#include "server/services/access/user.h"

namespace syntropy {

/// The result has "default". An error names the file and the line, or the user.
Result<Users> read_users(const Config& config, const CommandCatalog& catalog);

/// Whether a line like `user default on nopass ~* +@all` says nothing of channels, and so gives none.
bool has_default_without_channels(const SecurityConfig& security);
/// The User::text() that earlier releases made of such a line, with all channels; empty if there is no
/// such line. A node that finds this text among its notes knows that nobody has edited the line.
std::string default_rules_as_once_read(const Config& config, const CommandCatalog& catalog);

/// "user name rules", as in ACL LIST and `aclfile`.
std::string user_line(const User& user);

/// Changes `user` lines and `requirepass` so that read_users() gives these users.
void express_users(const Users& users, SecurityConfig* security);

}  // namespace syntropy
