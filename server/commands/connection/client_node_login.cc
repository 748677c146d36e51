// CLIENT NODE-LOGIN: lets a node of the cluster in that knows its secret (rpc/node_login.h).
// CLIENT SCRIPT-USER: how that node tells whose scripts and blocking commands it forwards.
#include <algorithm>
#include <string>

#include "rpc/node_login.h"
#include "server/cluster/cluster.h"
#include "server/commands/common/arguments.h"
#include "server/commands/connection/client_commands.h"
#include "server/commands/table.h"
#include "server/execution/access_checks.h"
#include "server/execution/context.h"
#include "server/services/settings/settings_keeper.h"

namespace syntropy {
namespace {

bool may_run_scripts(const User& user) {
  return std::ranges::any_of(all_commands(), [&](const CommandSpec* spec) {
    return (spec->flags & kRunsScript) != 0 &&
           std::ranges::any_of(user.selectors(), [&](const Selector& selector) {
             return selector.may_allow(command_index(*spec));
           });
  });
}

}  // namespace

void client_node_login_command(Call& call) {
  if (call.argc() > 4) return reply_wrong_arity(call);
  const Cluster* const cluster = call.server.cluster;
  const bool serves_nodes = cluster != nullptr && !call.client.uses_set_port;
  auto login = serves_nodes ? cluster->node_login() : nullptr;
  if (serves_nodes && login == nullptr) login = call.server.settings->node_login();
  if (login == nullptr) {
    return call.reply.error("ERR CLIENT NODE-LOGIN is for nodes of a cluster with cluster-secret");
  }
  const Result<NodeLogin::Step> step =
      login->answer(cluster->gate().routing()->self, call.client.id, call.args[2],
                    call.argc() > 3 ? call.args[3] : std::string_view());
  if (!step.ok()) return call.reply.error(error_text(step.status()));
  if (step->known) {
    call.client.authenticated = true;
    call.client.user.reset();
    const std::lock_guard lock(call.client.shared.mutex);
    call.client.shared.node = step->peer.bytes();
  }
  call.reply.bulk(step->frame);
}

// It only takes rights away, so every user may send it.
void client_script_user_command(Call& call) {
  if (!call.client.authenticated) return call.reply.error("NOAUTH Authentication required.");
  if (call.argc() != 2 && call.argc() != 4) return reply_wrong_arity(call);
  UserPtr& limit = call.client.script_user;
  limit = nullptr;
  if (call.argc() == 2) return call.reply.ok();
  const User nobody(call.args[2].substr(0, User::kMostBytes));
  // The rules are read only for a user that could keep a thread busy with a script anyway.
  if (const User* const own = restricted_user(call.server, call.client);
      own != nullptr && !may_run_scripts(*own)) {
    limit = std::make_shared<User>(nobody);
    return call.reply.ok();
  }
  limit = call.server.access->find(call.args[2]);
  if (limit && limit->rights_text() == call.args[3]) return call.reply.ok();
  const Result<User> user = nobody.with(split_words(call.args[3].substr(0, User::kMostBytes + 1)),
                                        call.server.access->catalog());
  limit = std::make_shared<User>(user.ok() ? *user : nobody);
  reply_ok_or_error(call, error_text(user.status()));
}

}  // namespace syntropy
