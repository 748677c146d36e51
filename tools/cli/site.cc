// `syntropy site`: links stores that all take writes (docs/sites.md).
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "server/config/text_file.h"
#include "tools/cli/commands.h"
#include "tools/cli/guards/confirmation.h"
#include "tools/cli/site_admin.h"

namespace syntropy {
namespace {

constexpr size_t kMaxInvitationBytes = size_t{8} << 20;

constexpr char kSiteFooter[] =
    "A site is a node, a replica set or a cluster. All sites of a group take writes, and hold the "
    "same\n"
    "keys once they are linked. An edge holds only some prefixes, and may be offline for days.\n"
    "Name any node of the site that is to act. docs/conflicts.md has the rules for conflicts.\n\n"
    "Exit code: 0 done, 1 a core site doesn't follow (status), rows differed (compare) or keys "
    "are\nunsent, 2 "
    "failed.\n\n"
    "Examples:\n"
    "  syntropy site create eu -h eu1\n"
    "  syntropy site invite us -h eu1 > us.invitation\n"
    "  syntropy site join us.invitation -h us1\n"
    "  syntropy site invite shop7 --edge --write '{shop7}' --read '{prices}' -h eu1\n"
    "  syntropy site status -h eu1";

struct SiteArguments {
  NodeAddress address;
  std::string name;
  std::string file;
  bool is_edge = false;
  KeyScope scope;
  bool finishes = false;
  bool no_wait = false;
  bool is_forced = false;
  bool is_confirmed = false;
  bool is_dry_run = false;
  bool discards = false;
};

using SiteAction = std::function<Result<bool>(SiteAdmin&, const SiteArguments&)>;
using JoinAction =
    std::function<Result<bool>(SiteAdmin&, const std::string& invitation, const SiteArguments&)>;

// The node reads any encoding.
Result<std::string> read_site_file(const std::string& file) {
  Result<std::string> bytes =
      read_file_bytes(file == "-" ? "/dev/stdin" : file, kMaxInvitationBytes);
  if (bytes.ok()) return bytes;
  return Status::invalid_argument(file + ": " + std::string(bytes.status().message()));
}

class SiteCommands {
 public:
  SiteCommands(CLI::App& site, int* exit_code) : site_(site), exit_code_(exit_code) {}

  SiteArguments& arguments() const { return *arguments_; }

  CLI::App* add(const char* name, const char* what, const SiteAction& action) const {
    CLI::App* const command = site_.add_subcommand(name, what);
    add_address_options(*command, &arguments_->address);
    command->callback([action, arguments = arguments_, exit_code = exit_code_] {
      Result<SiteAdmin> admin = SiteAdmin::open(arguments->address);
      const Result<bool> is_well = admin.ok() ? action(*admin, *arguments) : admin.status();
      *exit_code = !is_well.ok() ? report_failure(is_well.status())
                   : *is_well    ? kExitOk
                                 : kExitUnhealthy;
    });
    return command;
  }

  CLI::App* add_join(const char* name, const char* what, const JoinAction& join) const {
    CLI::App* const command = add(name, what, [join](SiteAdmin& admin, const SiteArguments& given) {
      const Result<std::string> invitation = read_site_file(given.file);
      return invitation.ok() ? join(admin, *invitation, given) : invitation.status();
    });
    command
        ->add_option("file", arguments_->file, "What 'invite' has printed; - is the standard input")
        ->required();
    command->add_flag("--no-wait", arguments_->no_wait,
                      "Don't wait until the site has copied its peer");
    return command;
  }

  /// For a command that asks at a terminal.
  void accept_yes(CLI::App& command) const {
    command.add_flag("--yes", arguments_->is_confirmed, "Don't ask at a terminal");
  }

 private:
  CLI::App& site_;
  int* const exit_code_;
  const std::shared_ptr<SiteArguments> arguments_ = std::make_shared<SiteArguments>();
};

std::vector<CLI::Option*> add_prefix_options(CLI::App& command, KeyScope* scope) {
  return {
      command
          .add_option("--read", scope->reads,
                      "A prefix of keys that the edge only reads; repeat it for more")
          ->allow_extra_args(false),
      command
          .add_option("--write", scope->writes, "A prefix of keys that the edge reads and writes")
          ->allow_extra_args(false)};
}

void add_invite_command(const SiteCommands& commands) {
  SiteArguments& arguments = commands.arguments();
  CLI::App* const invite =
      commands.add("invite", "Print the invitation for a new site; keep it secret",
                   [](SiteAdmin& admin, const auto& given) {
                     return admin.invite(given.name, given.is_edge, given.scope);
                   });
  invite->add_option("name", arguments.name, "Name of the new site")->required();
  CLI::Option* const edge = invite->add_flag(
      "--edge", arguments.is_edge, "It links only with this site, and holds some prefixes");
  for (CLI::Option* const option : add_prefix_options(*invite, &arguments.scope))
    option->needs(edge);
}

Result<bool> retire_site(SiteAdmin& admin, const SiteArguments& given) {
  const Status agreed = confirm_if_interactive(
      given.is_confirmed,
      "Remove the site '" + given.name +
          "' from the group for good, without its writes that have not arrived?");
  return agreed.ok() ? admin.retire(given.name, given.is_forced) : agreed;
}

Result<bool> leave_group(SiteAdmin& admin, const SiteArguments& given) {
  const Status agreed = confirm_if_interactive(
      given.is_confirmed,
      "Take this site out of its group? It can join again only when it is empty.");
  return agreed.ok() ? admin.leave(given.is_forced) : agreed;
}

void add_retire_command(const SiteCommands& commands) {
  CLI::App* const retire =
      commands.add("retire", "Remove another site from the group for good", retire_site);
  retire
      ->add_option("name", commands.arguments().name,
                   "The site; its writes that have not arrived stay there")
      ->required();
  retire->add_flag("--force", commands.arguments().is_forced,
                   "Also while this site is loading; keys that no remaining site has are lost");
  commands.accept_yes(*retire);
}

Result<bool> rejoin_site(SiteAdmin& admin, const std::string& invitation,
                         const SiteArguments& given) {
  // A node that can't list its work says why when it is asked to rejoin.
  const Result<bool> has_no_work = admin.unsent();
  if (given.is_dry_run) return has_no_work.ok() ? Result<bool>(true) : has_no_work;
  if (has_no_work.ok() && !*has_no_work) {
    // The standard input can't give both the invitation and the answer.
    const Status agreed = confirm_if_interactive(
        given.is_confirmed || given.file == "-",
        given.discards ? "Rejoin without these changes?"
                       : "Merge these changes into the group? --discard rejoins without them.");
    if (!agreed.ok()) return agreed;
  }
  return admin.rejoin(invitation, !given.no_wait, !given.discards);
}

void add_rejoin_command(const SiteCommands& commands) {
  SiteArguments& arguments = commands.arguments();
  CLI::App* const rejoin = commands.add_join(
      "rejoin", "Bring a retired node back, with what it has changed meanwhile", rejoin_site);
  rejoin->add_flag("--dry-run", arguments.is_dry_run, "Only list the changed keys");
  rejoin->add_flag("--discard", arguments.discards, "Leave those changes in the saved store");
  commands.accept_yes(*rejoin);
}

void add_leave_command(const SiteCommands& commands) {
  CLI::App* const leave =
      commands.add("leave", "Take this site out of its group; it keeps its keys", leave_group);
  leave->add_flag("--force", commands.arguments().is_forced,
                  "Also if a peer doesn't answer; then retire this site there");
  commands.accept_yes(*leave);
}

void add_prefixes_command(const SiteCommands& commands) {
  CLI::App* const prefixes =
      commands.add("prefixes", "Replace the prefixes of an edge; it keeps those that it writes",
                   [](SiteAdmin& admin, const auto& given) {
                     return admin.set_prefixes(given.name, given.scope);
                   });
  prefixes->add_option("name", commands.arguments().name, "An edge of this site")->required();
  add_prefix_options(*prefixes, &commands.arguments().scope);
}

void add_rotate_command(const SiteCommands& commands) {
  CLI::App* const rotate = commands.add(
      "rotate", "Change the group's secret: begin at all core sites, then finish at each",
      [](SiteAdmin& admin, const SiteArguments& given) -> Result<bool> {
        if (given.finishes) return admin.finish_rotation();
        if (given.file.empty())
          return Status::invalid_argument("give the file with the new secret, or --finish");
        const Result<std::string> secret = read_site_file(given.file);
        return secret.ok() ? admin.begin_rotation(*secret) : secret.status();
      });
  CLI::Option* const file =
      rotate->add_option("file", commands.arguments().file,
                         "The new secret, as from 'openssl rand -hex 32'; - is the standard input");
  rotate->add_flag("--finish", commands.arguments().finishes, "Stop accepting the old secret")
      ->excludes(file);
}

}  // namespace

void add_site_command(CLI::App& app, int* exit_code) {
  CLI::App* const site = app.add_subcommand("site", "Link stores far apart that all take writes");
  site->require_subcommand(1);
  site->footer(kSiteFooter);
  const SiteCommands commands(*site, exit_code);
  std::string& name = commands.arguments().name;
  commands
      .add("create", "Make a store the first site of a group; it keeps its keys",
           [](SiteAdmin& admin, const auto& given) { return admin.create(given.name); })
      ->add_option("name", name, "Name of this site")
      ->required();
  add_invite_command(commands);
  commands.add_join(
      "join", "Make a store the site that an invitation names; only an edge may hold keys",
      [](SiteAdmin& admin, const std::string& invitation, const SiteArguments& given) {
        return admin.join(invitation, !given.no_wait);
      });
  commands.add("status", "Show how this site stands with the others",
               [](SiteAdmin& admin, const auto&) { return admin.status(); });
  commands
      .add("compare", "Compare this site with others, and merge what differs",
           [](SiteAdmin& admin, const auto& given) { return admin.compare(given.name); })
      ->add_option("name", name, "The other site; without it, all that are linked");
  for (const bool is_paused : {true, false}) {
    commands
        .add(is_paused ? "pause" : "resume",
             is_paused ? "Stop links until 'resume'" : "End a pause",
             [is_paused](SiteAdmin& admin, const auto& given) {
               return admin.pause(given.name, is_paused);
             })
        ->add_option("name", name, "The other site; without it, all");
  }
  add_retire_command(commands);
  add_prefixes_command(commands);
  add_rotate_command(commands);
  commands.add("tls", "Turn on TLS for this site's links; run it at each site",
               [](SiteAdmin& admin, const auto&) { return admin.use_tls(); });
  commands.add("unsent", "List the keys whose changes no other site has confirmed",
               [](SiteAdmin& admin, const auto&) { return admin.unsent(); });
  add_rejoin_command(commands);
  add_leave_command(commands);
  commands
      .add("flush", "Delete all keys at all sites, one by one",
           [](SiteAdmin& admin, const auto&) { return admin.flush(); })
      ->add_flag("--yes", commands.arguments().is_confirmed, "Confirm that all keys are to go")
      ->required();
}

}  // namespace syntropy
