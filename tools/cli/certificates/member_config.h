// MemberConfig: the file member.conf, which `syntropy certificates` writes once, and a user may edit.
// A change touches only the lines of its option.
//
// Thread safety: a value.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "storage/base/status.h"

namespace syntropy {

class MemberConfig {
 public:
  /// For a member of a new set, without seeds.
  static MemberConfig create(const std::string& set_name, const std::string& host, int port);
  /// For one more member of the set of `members`, which must not be empty. It gets the options that
  /// they share. An edit that only some of them have, such as an address or a zone, is theirs alone.
  static MemberConfig like(const std::vector<MemberConfig>& members, const std::string& host);
  /// kInvalidArgument: the encoding is unknown, or a line has an open quote.
  static Result<MemberConfig> parse(std::string_view bytes);

  /// The arguments of the option's last line, with blanks between them. Empty: it has no line.
  std::string value(std::string_view option) const;
  std::vector<std::string> seeds() const;

  void set_port(int port) { set("tls-port", std::to_string(port)); }
  /// Says in which folder the member finds its certificates and secrets. Empty: where it is started.
  void set_folder(const std::string& folder);
  /// Adds those of `seeds` whose host is no seed yet.
  void add_seeds(const std::vector<std::string>& seeds);

  std::string text() const;

 private:
  struct Line {
    std::string text;
    std::string end;
    std::string option = {};  // in lower case; empty: a comment or a blank line
    std::string value = {};
  };

  void set(std::string_view option, const std::string& value);

  std::vector<Line> lines_;
};

}  // namespace syntropy
