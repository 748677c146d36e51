#include "tools/cli/node_options.h"

#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <cstring>
#include <string_view>
#include <utility>

#include "server/config/secrets.h"

namespace syntropy {
namespace {

void overwrite(char* begin, char* end) { std::fill(begin, end, '*'); }

/// Of redis://user:password@host what stands before the last '@'.
void hide_in_url(char* text) {
  char* const begin = std::strstr(text, "://");
  char* const end = std::strrchr(text, '@');
  if (begin != nullptr && end != nullptr && begin + 3 < end) overwrite(begin + 3, end);
}

}  // namespace

void add_password_options(CLI::App& command, std::string* password, const std::string& side) {
  std::string suffix;
  if (!side.empty()) suffix = "-" + CLI::detail::to_lower(side);
  const std::string variable = "SYNTROPY_PASSWORD" + (side.empty() ? "" : "_" + side);
  const std::string of = side.empty() ? "" : " of " + side;
  command
      .add_option((side.empty() ? "-a," : "") + ("--password" + suffix), *password,
                  "Password" + of + "; may be saved in the shell history")
      ->envname(variable);
  const std::string file = "--password-file" + suffix;
  command.add_option_function<std::string>(
      file,
      [password, file](const std::string& path) {
        Result<std::string> secret = read_secret_file(path);
        if (!secret.ok()) {
          throw CLI::ValidationError(file, path + ": " + std::string(secret.status().message()));
        }
        if (const std::optional<std::string> warning = secret_blank_warning(path, *secret))
          std::fprintf(stderr, "warning: %s\n", warning->c_str());
        *password = std::move(*secret);
      },
      "File that holds the password" + of);
  const std::string ask = "--askpass" + suffix;
  command.add_flag_callback(
      ask,
      [password, ask, of] {
        const char* const typed = ::getpass(("Password" + of + ": ").c_str());
        if (typed == nullptr)
          throw CLI::ValidationError(ask, "there is no terminal for the password prompt");
        *password = typed;
      },
      "Ask for the password" + of + " at the terminal");
}

void add_tls_options(CLI::App& command, TlsOptions* tls, const std::string& side) {
  const std::string suffix = side.empty() ? "" : "-" + CLI::detail::to_lower(side);
  const std::string label = side.empty() ? "TLS: " : "TLS to " + side + ": ";
  command.add_flag("--tls" + suffix, tls->enabled,
                   side.empty() ? "Connect with TLS" : "Connect to " + side + " with TLS");
  command.add_option("--cacert" + suffix, tls->ca_cert, label + "file of the authorities to trust")
      ->check(CLI::ExistingFile);
  CLI::Option* const cert =
      command.add_option("--cert" + suffix, tls->cert, label + "client certificate")
          ->check(CLI::ExistingFile);
  CLI::Option* const key =
      command
          .add_option("--key" + suffix, tls->key, label + "private key of the client certificate")
          ->check(CLI::ExistingFile);
  cert->needs(key);
  key->needs(cert);
  command.add_flag("--insecure" + suffix, tls->insecure,
                   label + "don't check the server's certificate");
}

void add_address_options(CLI::App& command, NodeAddress* address) {
  command.set_help_flag("--help", "Print help and exit");
  command.add_option("-h,--host", address->host, "Host of the node")->capture_default_str();
  command.add_option("-p,--port", address->port, "Port of the node")
      ->capture_default_str()
      ->check(CLI::Range(1, 65535));
  command.add_option("-s,--socket", address->socket, "Unix socket of the node, instead of a port");
  add_login_options(command, address);
}

void add_login_options(CLI::App& command, NodeAddress* address) {
  add_password_options(command, &address->password);
  add_tls_options(command, &address->tls);
  command.add_option("--user", address->user, "User to authenticate as");
  command.add_option("--timeout", address->timeout_s, "Seconds to wait for the node's answers")
      ->capture_default_str()
      ->check(CLI::Range(0.1, 86400.0));
}

void hide_passwords(int argc, char** argv) {
  for (int i = 1; i < argc; ++i) {
    char* const text = argv[i];
    const std::string_view argument(text);
    char* const end = text + argument.size();
    if (argument == "-a" || argument == "--password" || argument == "--password-a" ||
        argument == "--password-b" || argument == "--password-source" ||
        argument == "--password-target") {
      if (++i < argc) overwrite(argv[i], argv[i] + std::strlen(argv[i]));
    } else if (argument.starts_with("-a")) {
      overwrite(text + 2, end);
    } else if (argument.starts_with("--password") && !argument.starts_with("--password-file")) {
      if (char* const value = std::strchr(text, '='); value != nullptr) overwrite(value + 1, end);
    } else {
      hide_in_url(text);
    }
  }
}

}  // namespace syntropy
