// Rules of a user, one on each line; and the changes of users that nodes exchange. What is accepted must mean the same when it has been written and read again.
#include <cassert>
#include <sstream>

#include "server/cluster/settings/setting_table.h"
#include "server/services/access/user.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace syntropy;
  const std::string input(reinterpret_cast<const char*>(data), size);
  for (const auto& table : {SettingTable::parse_user_lines(input), SettingTable::decode(input)}) {
    if (table.ok()) assert(*SettingTable::decode(table->encode()) == *table);
  }
  CommandCatalog catalog;
  catalog.add("get", "@read");
  catalog.add("set", "@write");
  catalog.add("config", "@slow");
  catalog.add("config|get", "@admin");
  User user("ann");
  std::istringstream lines(input);
  for (std::string rule; std::getline(lines, rule);) {
    if (const Result<User> next = user.with(std::vector<std::string_view>{rule}, catalog);
        next.ok())
      user = *next;
  }
  const Result<User> again = User("ann").with(split_words(user.text()), catalog);
  assert(again.ok() && again->text() == user.text());
  AccessRequest request;
  request.first_argument = "x";
  request.keys = {{"a", kReadsKey}};
  request.databases = {{1, "1"}};
  for (; request.command < catalog.names.size(); ++request.command)
    assert(user.check(request) == again->check(request));
  return 0;
}
