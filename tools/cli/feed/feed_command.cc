// `syntropy feed tail`: prints the changes that a feed has recorded.
#include <csignal>
#include <memory>

#include "tools/cli/commands.h"
#include "tools/cli/feed/feed_tail.h"
#include "tools/cli/progress.h"

namespace syntropy {

void add_feed_command(CLI::App& app, int* exit_code) {
  CLI::App* const command = app.add_subcommand("feed", "Read a feed of changes from all shards");
  command->require_subcommand(1);
  CLI::App* const tail =
      command->add_subcommand("tail", "Print the entries of a feed as JSON lines");
  const auto options = std::make_shared<FeedTailOptions>();
  tail->add_option("name", options->feed, "The feed, as FEED CREATE has named it")->required();
  add_address_options(*tail, &options->address);
  tail->add_option("-n,--db", options->db, "The database of the feed")->capture_default_str();
  tail->add_option("--group", options->group, "The consumer group that keeps this reader's place")
      ->capture_default_str();
  tail->add_flag("--from-end", options->from_end, "A new group skips the entries that are there");
  tail->add_flag("--once", options->once,
                 "Stop when all entries are printed, and a snapshot has ended");
  tail->add_flag("--confirm", options->confirms,
                 "Store the place only after a line of input has answered a checkpoint");
  tail->add_option("--feed-id", options->feed_id,
                   "From the reader's last checkpoint: print a gap if this is another feed");
  tail->add_flag("--long-values", options->reads_long_values,
                 "Read values that are too long for an entry from their keys");
  tail->footer(
      "It goes on where the group has stopped, and follows failovers and slot moves. The changes "
      "of\n"
      "a key come in their order. A line with the event 'gap' says that the reader has missed "
      "changes.\n"
      "Give each reader its own group.\n\n"
      "Exit code: 0 stopped, 2 failed. With --once, 0 means that the end was reached.\n\n"
      "Examples:\n"
      "  redis-cli -p 7379 FEED CREATE changes PREFIX user: WITHVALUES SNAPSHOT MAXLEN 100000\n"
      "  syntropy feed tail changes -h db1 --group search");
  tail->callback([options, exit_code] {
    catch_stop_signals();
    (void)std::signal(SIGPIPE, SIG_IGN);  // a write then reports it
    const Status ended = FeedTail(*options).run();
    *exit_code = ended.ok() ? kExitOk : report_failure(ended);
  });
}

}  // namespace syntropy
