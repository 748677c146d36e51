#include "server/execution/unknown_command.h"

#include <algorithm>
#include <array>

#include "storage/base/text.h"

namespace syntropy {
namespace {

constexpr size_t kMaxShownBytes = 128;  // of the command and of the arguments
constexpr size_t kLongestName = 64;     // more than any command's with its subcommand

struct Lack {
  std::string_view what;
  std::string_view commands;  // with a blank around each; "ft." stands for all that begin so
};

constexpr std::array kLacks = {

    Lack{"no commands that debug HyperLogLogs", " pfdebug pfselftest "},

    Lack{"no commands that crash it; use SHUTDOWN or a signal",
         " debug|assert debug|crash-and-recover debug|leak debug|oom debug|panic debug|restart "
         "debug|segfault "},
    Lack{"other internals than Redis",
         " debug|aof-flush-sleep debug|change-repl-id debug|client-eviction debug|clusterlink "
         "debug|config-rewrite-force-all debug|drop-cluster-packet-filter debug|htstats "
         "debug|htstats-key debug|listpack debug|loadaof debug|mallctl debug|mallctl-str "
         "debug|pause-cron debug|quicklist debug|quicklist-packed-threshold debug|replicate "
         "debug|replybuffer debug|sdslen debug|set-disable-deny-scripts "
         "debug|set-skip-checksum-validation debug|stringmatch-test debug|structsize "},
    Lack{"'syntropy compare' instead", " debug|digest "},
    Lack{"no generator of keys; use redis-benchmark or a script", " debug|populate "},
    Lack{"no modules", " module|load module|loadex module|unload "},
    Lack{"no search engine", " ft. "},
    Lack{"no Bloom filters or other sketches, except HyperLogLogs",
         " bf. cf. cms. tdigest. topk. "},
    Lack{"no time series", " ts. "},
    Lack{"no arrays",
         " arcount ardel ardelrange arget argetrange argrep arinfo arinsert arlastitems arlen "
         "armget armset arnext arop arring arscan arseek arset "},
    Lack{"no vector sets",
         " vadd vcard vdim vemb vgetattr vinfo vismember vlinks vrandmember vrange vrem vsetattr "
         "vsim "},
    Lack{"CLUSTER MIGRATESLOTS instead",
         " cluster|flushslot cluster|migration cluster|syncslots trimslots "},
    Lack{"no import mode; use 'syntropy follow' or REPLICAOF", " client|import-source "},
};

// What an error quotes ends at a NUL, as in Redis.
std::string_view quotable(std::string_view text, size_t most) {
  return text.substr(0, std::min(most, text.find('\0')));
}

std::string with_lack(std::string error, std::string_view name) {
  const std::string_view lack = lacking(name);
  if (lack.empty()) return error;
  if (error.back() != ' ') error += ' ';
  return error.append("(Syntropy has ").append(lack).append(")");
}

}  // namespace

std::string_view lacking(std::string_view name) {
  if (name.size() > kLongestName || name.find(' ') != std::string_view::npos) return {};
  const std::string word = " " + to_lower(name) + " ";
  const size_t dot = word.find('.');
  const std::string family = dot == std::string::npos ? word : word.substr(0, dot + 1) + " ";
  const auto* const found = std::find_if(kLacks.begin(), kLacks.end(), [&](const Lack& lack) {
    return lack.commands.find(word) != std::string_view::npos ||
           lack.commands.find(family) != std::string_view::npos;
  });
  return found == kLacks.end() ? std::string_view() : found->what;
}

std::string unknown_command(std::span<const std::string_view> args) {
  std::string error = "ERR unknown command '";
  error.append(quotable(args[0], kMaxShownBytes)).append("', with args beginning with: ");
  size_t shown = 0;
  for (size_t i = 1; i < args.size() && shown < kMaxShownBytes; ++i) {
    const std::string_view part = quotable(args[i], kMaxShownBytes - shown);
    error.append("'").append(part).append("' ");
    shown += part.size() + 3;
  }
  return with_lack(std::move(error), args[0]);
}

std::string unknown_subcommand(std::string_view command, std::string_view subcommand) {
  std::string error = "ERR unknown subcommand '";
  error.append(quotable(subcommand, kMaxShownBytes)).append("'. Try ");
  error.append(to_upper(command)).append(" HELP.");
  return with_lack(std::move(error), std::string(command) + "|" + std::string(subcommand));
}

}  // namespace syntropy
