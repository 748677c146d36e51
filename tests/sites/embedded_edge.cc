// An embedded edge as a process, which tests/e2e/sites_test.py stops and kills: embedded_edge DIR
//
// It answers each line of its input with one line, and closes the node at the end of the input.
//
//   join INVITATION | sync | put COUNT | erase COUNT    "ok", or the error
//   count                                               the number of keys
//   state                                               that of the link with the hub
#include <spdlog/spdlog.h>

#include <chrono>
#include <iostream>
#include <string>

#include "syntropy/node.h"

namespace {

using syntropy::Node;
using syntropy::Status;

Status change_keys(Node& node, int count, bool erases) {
  syntropy::WriteBatch batch;
  for (int i = 0; i < count; ++i) {
    const std::string key = "{till}" + std::to_string(i);
    if (erases) {
      batch.erase(key);
    } else {
      batch.put(key, "v");
    }
  }
  return node.write(batch);
}

std::string answer(Node& node, const std::string& word, const std::string& rest) {
  Status done = Status::invalid_argument("unknown word: " + word);
  if (word == "join") done = node.join_site(rest);
  if (word == "sync") done = node.sync(std::chrono::seconds(60));
  if (word == "put" || word == "erase") done = change_keys(node, std::stoi(rest), word == "erase");
  if (word == "count") {
    const auto reply = node.execute({"DBSIZE"});
    if (reply.ok()) return std::to_string(reply->integer);
    done = reply.status();
  }
  if (word == "state") {
    const auto status = node.site_status();
    return status.ok() && !status->peers.empty() ? status->peers.front().state : "none";
  }
  return done.ok() ? "ok" : std::string(done.message());
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 2) return 2;
  spdlog::set_level(spdlog::level::off);  // the log would go to the answers
  syntropy::Result<Node> node = Node::open({argv[1], {}});
  if (!node.ok()) {
    std::cerr << node.status().message() << '\n';
    return 1;
  }
  for (std::string word, rest; std::cin >> word && std::getline(std::cin, rest);)
    std::cout << answer(*node, word, rest.empty() ? rest : rest.substr(1)) << '\n' << std::flush;
  return node->close().ok() ? 0 : 1;
}
