// till DIR [INVITATION]: a till that sells while it is offline. Its stock adds up with that of the other
// tills once it reaches its hub again. See docs/sites.md.
//
//   syntropy site invite till1 --edge --write '{shop}' --read '{prices}' > till1.invitation
//   till data till1.invitation
//
// It reads one command from each line: "sell ITEM COUNT", "stock ITEM" or "sync".
#include <syntropy/node.h>

#include <chrono>
#include <fstream>
#include <iostream>
#include <sstream>
#include <string>

namespace {

using syntropy::Node;
using syntropy::Result;
using syntropy::Status;

constexpr std::chrono::seconds kSyncTimeout{5};

// Only the first start needs the hub.
Status join(Node& node, const char* invitation_file) {
  const Result<syntropy::SiteStatus> site = node.site_status();
  if (!site.ok()) return site.status();
  if (site->name.empty()) {
    std::ostringstream invitation;
    invitation << std::ifstream(invitation_file).rdbuf();
    if (Status joined = node.join_site(invitation.str()); !joined.ok()) return joined;
  }
  return site->name.empty() || site->is_loading ? node.sync(kSyncTimeout) : Status();
}

// The stock and the receipt change together, here and at the hub. HINCRBY adds up with the other tills'.
Result<std::string> sell(Node& node, const std::string& item, int count) {
  const Result<std::optional<std::string>> price = node.get_field("{prices}", item);
  if (!price.ok()) return price.status();
  if (!*price || count <= 0) return Status::invalid_argument("there is no such item or count");
  const std::string receipt = std::to_string(count) + " " + item + " at " + **price;
  const Result<syntropy::CommandReply> sold =
      node.transact({{"HINCRBY", "{shop}stock", item, std::to_string(-count)},
                     {"RPUSH", "{shop}receipts", receipt}});
  if (!sold.ok()) return sold.status();
  return "sold " + receipt;
}

Result<std::string> run(Node& node, const std::string& line) {
  std::string command;
  std::string item;
  int count = 0;
  std::istringstream(line) >> command >> item >> count;
  if (command == "sell") return sell(node, item, count);
  if (command == "stock") {
    const Result<std::optional<std::string>> stock = node.get_field("{shop}stock", item);
    if (!stock.ok()) return stock.status();
    return stock->value_or("0") + " " + item;
  }
  if (command != "sync")
    return Status::invalid_argument("say 'sell ITEM COUNT', 'stock ITEM' or 'sync'");
  // The node also links by itself whenever it can. This only waits until it has caught up.
  const Status synced = node.sync(kSyncTimeout);
  if (!synced.ok()) return synced;
  return std::string("in sync");
}

}  // namespace

int main(int argc, char** argv) {
  if (argc < 2) {
    std::cerr << "usage: till DIR [INVITATION]\n";
    return 2;
  }
  syntropy::NodeOptions options;
  options.dir = argv[1];
  Result<Node> node = Node::open(options);
  const Status ready = node.ok() ? join(*node, argc > 2 ? argv[2] : "") : node.status();
  if (!ready.ok()) {
    std::cerr << "error: " << ready.message() << '\n';
    return 1;
  }
  for (std::string line; std::getline(std::cin, line);) {
    const Result<std::string> answer = run(*node, line);
    std::cout << "> "
              << (answer.ok() ? *answer : "error: " + std::string(answer.status().message()))
              << std::endl;
  }
  return node->close().ok() ? 0 : 1;
}
