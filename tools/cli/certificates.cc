// `syntropy certificates`: an authority, and for each member a folder with all that it needs for TLS.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <filesystem>
#include <map>
#include <memory>

#include "rpc/crypto.h"
#include "server/config/rewrite.h"
#include "server/config/text_file.h"
#include "server/protocol/resp/quoting.h"
#include "storage/engine/private_files.h"
#include "tools/cli/certificates/authority.h"
#include "tools/cli/commands.h"

namespace syntropy {
namespace {

constexpr char kCertificatesFooter[] =
    "The folder gets the authority, ca.crt and ca.key, and a folder for each host with ca.crt,\n"
    "node.crt and node.key. Copy each host's folder to that host. Keep ca.key away from all of "
    "them.\n\n"
    "With --replica-set, each host's folder also gets the set's secret, a password for clients, "
    "and\n"
    "member.conf, with which the member starts.\n\n"
    "Run it again to renew certificates or to add a host. The authority, the secret and the "
    "password\n"
    "stay. A node reads a new certificate by itself.\n\n"
    "Exit code: 0 made, 2 failed.\n\n"
    "Examples:\n"
    "  syntropy certificates a.example,b.example,c.example --replica-set shop\n"
    "  syntropy certificates a.example --also shop.example --days 90";
constexpr size_t kMaxKeptFileBytes = size_t{1} << 20;

using FileTexts = std::map<std::string, std::string>;  // by name

struct CertificatesRequest {
  std::vector<std::string> hosts;
  std::vector<std::string> shared_names;
  std::string folder = "certificates";
  std::string set_name;
  std::string path;  // of a host's folder on that host; empty: the node is started in it
  uint32_t days = 730;
  int port = 7443;
};

Status write_files(const std::string& folder, const FileTexts& files) {
  if (const std::error_code error = create_private_folder(folder))
    return Status::io_error(fmt::format("cannot create {}: {}", folder, error.message()));
  for (const auto& [name, text] : files) {
    const std::string path = fmt::format("{}/{}", folder, name);
    if (const Status written = replace_file(path, text); !written.ok())
      return Status::io_error(fmt::format("cannot write {}: {}", path, written.message()));
  }
  return {};
}

// kNotFound: there is no such file.
Result<std::string> kept_file(const std::string& folder, std::string_view name) {
  const std::string path = fmt::format("{}/{}", folder, name);
  Result<std::string> text = read_file_bytes(path, kMaxKeptFileBytes);
  if (text.ok()) return text;
  return Status(text.status().code(),
                fmt::format("cannot read {}: {}", path, text.status().message()));
}

// Half of an authority is never replaced, because running members trust it.
Result<CertificateFiles> kept_authority(const std::string& folder) {
  const Result<std::string> certificate = kept_file(folder, "ca.crt");
  const Result<std::string> key = kept_file(folder, "ca.key");
  if (certificate.ok() && key.ok()) return CertificateFiles{*certificate, *key};
  if (!certificate.status().is(StatusCode::kNotFound) || !key.status().is(StatusCode::kNotFound))
    return certificate.ok() ? key.status() : certificate.status();
  Result<CertificateFiles> made = Authority::create();
  const Status written =
      made.ok() ? write_files(folder, {{"ca.crt", made->certificate}, {"ca.key", made->key}})
                : made.status();
  return written.ok() ? made : written;
}

Result<std::string> kept_secret(const std::string& folder, const std::string& name) {
  Result<std::string> kept = kept_file(folder, name);
  if (!kept.status().is(StatusCode::kNotFound)) return kept;
  const std::string secret = secure_random_hex(64) + "\n";
  const Status written = write_files(folder, {{name, secret}});
  return written.ok() ? Result<std::string>(secret) : written;
}

std::string member_config(const CertificatesRequest& request, const std::string& host) {
  const auto file = [&request](const char* name) {
    return quote_arg((std::filesystem::path(request.path) / name).string());
  };
  return fmt::format(
      "replica-set {}\nseeds {}\n# Clients check this name against the certificate.\n"
      "cluster-announce-ip {}\nbind * -::*\ncluster-secret-file {}\nrequirepass-file {}\n"
      "tls-only yes\ntls-port {}\ntls-cert-file {}\ntls-key-file {}\ntls-ca-cert-file {}\n"
      "# Clients log in with the password. Without this line they need a certificate too.\n"
      "tls-auth-clients no\n",
      quote_arg(request.set_name), fmt::join(request.hosts, ","), host, file("cluster.secret"),
      file("password"), request.port, file("node.crt"), file("node.key"), file("ca.crt"));
}

Status check_names(const CertificatesRequest& request) {
  for (const auto* const names : {&request.hosts, &request.shared_names}) {
    for (const std::string& name : *names) {
      if (is_certifiable(name) && (names != &request.hosts || !name.starts_with('*'))) continue;
      return Status::invalid_argument(
          quote_arg(name) +
          " is no host name or IP address. Leave out ports; give wildcards with --also");
    }
  }
  return {};
}

Status make_certificates(const CertificatesRequest& request) {
  if (Status named = check_names(request); !named.ok()) return named;
  const Result<CertificateFiles> own = kept_authority(request.folder);
  const Result<Authority> authority = own.ok() ? Authority::load(*own) : own.status();
  if (!authority.ok()) return authority.status();
  FileTexts files = {{"ca.crt", own->certificate}};
  for (const char* const name : {"cluster.secret", "password"}) {
    if (request.set_name.empty()) break;
    const Result<std::string> secret = kept_secret(request.folder, name);
    if (!secret.ok()) return secret.status();
    files[name] = *secret;
  }
  for (const std::string& host : request.hosts) {
    std::vector<std::string> names = {host, "localhost", "127.0.0.1", "::1"};
    names.insert(names.end(), request.shared_names.begin(), request.shared_names.end());
    const Result<CertificateFiles> issued = authority->issue(names, request.days);
    if (!issued.ok()) return issued.status();
    files["node.crt"] = issued->certificate;
    files["node.key"] = issued->key;
    if (!request.set_name.empty()) files["member.conf"] = member_config(request, host);
    const std::string folder = fmt::format("{}/{}", request.folder, host);
    if (Status written = write_files(folder, files); !written.ok()) return written;
    fmt::print("{}: copy it to {}; its certificate is valid for {} days\n", folder, host,
               request.days);
  }
  fmt::print("Keep {}/ca.key away from these hosts. Clients need ca.crt.\n", request.folder);
  return {};
}

}  // namespace

void add_certificates_command(CLI::App& app, int* exit_code) {
  const auto request = std::make_shared<CertificatesRequest>();
  CLI::App* const command =
      app.add_subcommand("certificates", "Make an authority, and the certificates of the members");
  command->set_help_flag("--help", "Print help and exit");
  command
      ->add_option("HOSTS", request->hosts,
                   "Names or addresses, with commas or blanks between them")
      ->required()
      ->delimiter(',');
  command->add_option("--out", request->folder, "Folder for the files")->capture_default_str();
  command
      ->add_option("--also", request->shared_names,
                   "Another name of all hosts, such as a load balancer's")
      ->delimiter(',')
      ->allow_extra_args(false);
  command->add_option("--days", request->days, "For how long the certificates are valid")
      ->capture_default_str()
      ->check(CLI::Range(1, 3600));
  CLI::Option* const set = command->add_option(
      "--replica-set", request->set_name, "Also write the configuration of a set with this name");
  command->add_option("--port", request->port, "TLS port of the set's members")
      ->capture_default_str()
      ->check(CLI::Range(1, 55'535))
      ->needs(set);
  command
      ->add_option("--path", request->path,
                   "Where a host will keep its files (default: where its node is started)")
      ->needs(set);
  command->footer(kCertificatesFooter);
  command->callback([request, exit_code] {
    const Status made = make_certificates(*request);
    *exit_code = made.ok() ? kExitOk : report_failure(made);
  });
}

}  // namespace syntropy
