// `syntropy certificates`: an authority, and for each member a folder with all that it needs for TLS.
//
// The hosts' folders are all that a later run knows of an earlier one. So it reads them first.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <filesystem>
#include <map>
#include <memory>
#include <optional>
#include <ranges>
#include <set>

#include "rpc/crypto.h"
#include "server/config/rewrite.h"
#include "server/config/text_file.h"
#include "server/protocol/resp/quoting.h"
#include "storage/engine/private_files.h"
#include "tools/cli/certificates/authority.h"
#include "tools/cli/certificates/member_config.h"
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
    "Run it again to renew certificates or to add a host. It keeps what the folder has: the\n"
    "authority, the secrets, the names of --also, the days, and each member.conf with your edits. "
    "It\n"
    "changes only what its options ask for. A new member gets the options that the others share, "
    "and\n"
    "their seeds. A node reads a new certificate by itself.\n\n"
    "Exit code: 0 made, 2 failed.\n\n"
    "Examples:\n"
    "  syntropy certificates a.example,b.example,c.example --replica-set shop\n"
    "  syntropy certificates a.example --also shop.example --days 90";
constexpr size_t kMaxKeptFileBytes = size_t{1} << 20;
constexpr uint32_t kDefaultCertificateDays = 730;
constexpr int kDefaultTlsPort = 7443;
constexpr std::array kLoopbackNames = {"localhost", "127.0.0.1", "::1"};

using FileTexts = std::map<std::string, std::string>;  // by name

// What is unset stays as an earlier run has left it.
struct CertificatesRequest {
  std::vector<std::string> hosts;
  std::vector<std::string> shared_names;
  std::vector<std::string> dropped_names;
  std::string folder = "certificates";
  std::string set_name;
  std::optional<std::string> path;  // of a host's folder on that host; empty: the node starts in it
  std::optional<uint32_t> days;
  std::optional<int> port;
};

// What an earlier run has left in a host's folder.
struct HostFolder {
  std::set<std::string> shared_names;
  uint32_t days = 0;                   // 0: it has no certificate
  std::optional<MemberConfig> config;  // unset: it is no member of a set
};
using HostFolders = std::map<std::string, HostFolder>;  // by name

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

// An authority that has been used is never replaced, because running members trust it.
Result<CertificateFiles> kept_authority(const std::string& folder, bool has_hosts) {
  const Result<std::string> certificate = kept_file(folder, "ca.crt");
  const Result<std::string> key = kept_file(folder, "ca.key");
  if (certificate.ok() && key.ok()) return CertificateFiles{*certificate, *key};
  if (!certificate.status().is(StatusCode::kNotFound) || !key.status().is(StatusCode::kNotFound))
    return certificate.ok() ? key.status() : certificate.status();
  if (has_hosts) {
    return Status::not_found(folder +
                             " has hosts, but not their authority. Put ca.crt and ca.key back, or "
                             "give another --out for a new authority");
  }
  Result<CertificateFiles> made = Authority::create();
  const Status written =
      made.ok() ? write_files(folder, {{"ca.crt", made->certificate}, {"ca.key", made->key}})
                : made.status();
  return written.ok() ? made : written;
}

// Unset: there is no such file.
Result<std::optional<std::string>> optional_file(const std::string& folder, std::string_view name) {
  Result<std::string> text = kept_file(folder, name);
  if (text.ok()) return std::optional(std::move(*text));
  if (text.status().is(StatusCode::kNotFound)) return std::optional<std::string>();
  return text.status();
}

// Unset: `folder` isn't that of `host`, but perhaps a copy of another host's.
Result<std::optional<HostFolder>> read_host(const std::string& folder, const std::string& host) {
  const auto unreadable = [&](const char* name, const Status& why) {
    return Status::invalid_argument(
        fmt::format("cannot use {}/{}: {}. Mend or delete the file", folder, name, why.message()));
  };
  const auto certificate = optional_file(folder, "node.crt");
  const auto config = optional_file(folder, "member.conf");
  if (!certificate.ok() || !config.ok())
    return certificate.ok() ? config.status() : certificate.status();
  HostFolder known;
  if (*certificate) {
    const Result<CertificateTerms> terms = read_certificate(**certificate);
    if (!terms.ok()) return unreadable("node.crt", terms.status());
    known.days = terms->days;
    known.shared_names.insert(terms->names.begin(), terms->names.end());
    if (known.shared_names.erase(normal_host_name(host)) == 0) return std::optional<HostFolder>();
    for (const char* const name : kLoopbackNames) known.shared_names.erase(name);
  }
  if (*config) {
    Result<MemberConfig> parsed = MemberConfig::parse(**config);
    if (!parsed.ok()) return unreadable("member.conf", parsed.status());
    known.config = std::move(*parsed);
  }
  return *certificate || *config ? std::optional(std::move(known)) : std::nullopt;
}

Result<HostFolders> read_hosts(const std::string& folder) {
  HostFolders hosts;
  std::error_code error;
  for (std::filesystem::directory_iterator entry(folder, error), end; !error && entry != end;
       entry.increment(error)) {
    const std::string host = entry->path().filename().string();
    std::error_code ignored;
    if (!is_certifiable(host) || !entry->is_directory(ignored)) continue;
    Result<std::optional<HostFolder>> known = read_host(entry->path().string(), host);
    if (!known.ok()) return known.status();
    if (*known) hosts.emplace(host, std::move(**known));
  }
  if (!error || error == std::errc::no_such_file_or_directory) return hosts;
  return Status::io_error(fmt::format("cannot read {}: {}", folder, error.message()));
}

// The folder and its members must agree on it, because nothing tells which of two is in use.
Result<std::string> kept_secret(const std::string& folder, const char* name,
                                const HostFolders& known) {
  std::vector<std::string> places = {folder};
  for (const auto& [host, facts] : known) places.push_back(fmt::format("{}/{}", folder, host));
  const auto only_line = [](std::string_view bytes) {
    const Result<std::string> text = decode_text(bytes);
    LineReader reader(text.ok() ? std::string_view(*text) : bytes);
    TextLine line;
    return std::string(reader.next(&line) ? line.text : "");
  };
  std::optional<std::string> secret;
  std::string source;
  for (const std::string& place : places) {
    const Result<std::optional<std::string>> text = optional_file(place, name);
    if (!text.ok()) return text.status();
    if (*text && !secret) std::tie(secret, source) = std::pair(*text, place);
    if (!*text || only_line(**text) == only_line(*secret)) continue;
    return Status::invalid_argument(
        fmt::format("{0}/{2} and {1}/{2} differ. Put the one that the set uses into both", source,
                    place, name));
  }
  if (secret) return *secret;
  if (std::ranges::none_of(known, [](const auto& host) { return host.second.config.has_value(); }))
    return secure_random_hex(64) + "\n";
  return Status::not_found(
      fmt::format("{}/{} is missing. Copy it back from a member of the set", folder, name));
}

// A member that has another name, port or seeds than its set would found a second set.
Status check_same_set(const CertificatesRequest& request, const HostFolders& known) {
  bool has_members = false;
  for (const auto& [host, facts] : known) {
    if (!facts.config) continue;
    has_members = true;
    const std::string file = fmt::format("{}/{}/member.conf", request.folder, host);
    if (facts.config->value("replica-set") != request.set_name) {
      return Status::invalid_argument(
          fmt::format("{} is of the set {}. Give that name, or another --out for another set", file,
                      quote_arg(facts.config->value("replica-set"))));
    }
    if (facts.config->seeds().empty())
      return Status::invalid_argument(file + " has no line 'seeds'. Add the seeds of the set");
    const bool keeps_its_port = !std::ranges::contains(request.hosts, host);
    if (request.port && keeps_its_port &&
        facts.config->value("tls-port") != std::to_string(*request.port)) {
      return Status::invalid_argument(
          file + " has another port. Leave out --port, or name all members to change it");
    }
  }
  const auto has = [&](const char* name) { return kept_file(request.folder, name).ok(); };
  const bool has_made_a_set = has("ca.crt") && has("cluster.secret") && has("password");
  if (has_members || !has_made_a_set) return {};
  return Status::invalid_argument(fmt::format(
      "{} is the folder of a set, but has no member.conf from which to take the seeds. Copy a "
      "member's folder back, or give another --out for another set",
      request.folder));
}

// By host; a member.conf only if it is new or has changed. `secrets` gets those of the set.
Result<std::map<std::string, FileTexts>> member_files(const CertificatesRequest& request,
                                                      const HostFolders& known,
                                                      FileTexts* secrets) {
  if (Status same = check_same_set(request, known); !same.ok()) return same;
  for (const char* const name : {"cluster.secret", "password"}) {
    Result<std::string> secret = kept_secret(request.folder, name, known);
    if (!secret.ok()) return secret.status();
    (*secrets)[name] = std::move(*secret);
  }
  std::map<std::string, MemberConfig> members;
  for (const auto& [host, facts] : known) {
    if (facts.config) members.emplace(host, *facts.config);
  }
  const auto configs = members | std::views::values | std::ranges::to<std::vector>();
  // A member that the user has taken out of the seeds stays out.
  std::vector<std::string> added = request.hosts;
  std::erase_if(added, [&](const std::string& host) { return members.contains(host); });
  std::map<std::string, FileTexts> files;
  for (const std::string& host : request.hosts) {
    const bool is_member = members.contains(host);
    MemberConfig config = is_member ? members.at(host)
                          : !members.empty()
                              ? MemberConfig::like(configs, host)
                              : MemberConfig::create(request.set_name, host, kDefaultTlsPort);
    config.add_seeds(added);
    if (request.port) config.set_port(*request.port);
    if (request.path) config.set_folder(*request.path);
    files[host] = *secrets;
    if (!is_member || config.text() != members.at(host).text())
      files[host]["member.conf"] = config.text();
  }
  return files;
}

// A host keeps the terms of its last certificate. A new host takes those of the others.
CertificateTerms terms_for(const CertificatesRequest& request, const HostFolders& known,
                           const std::string& host) {
  const bool is_renewal = known.contains(host) && known.at(host).days != 0;
  std::set<std::string> shared;
  uint32_t days = 0;
  for (const auto& [name, facts] : known) {
    if (is_renewal && name != host) continue;
    shared.insert_range(facts.shared_names);
    days = std::max(days, facts.days);
  }
  for (const std::string& name : request.shared_names) shared.insert(normal_host_name(name));
  for (const std::string& name : request.dropped_names) shared.erase(normal_host_name(name));
  CertificateTerms terms{{host}, request.days.value_or(days != 0 ? days : kDefaultCertificateDays)};
  terms.names.append_range(shared);
  return terms;
}

Status check_names(const CertificatesRequest& request) {
  for (const auto* const names : {&request.hosts, &request.shared_names, &request.dropped_names}) {
    for (const std::string& name : *names) {
      if (is_certifiable(name) && (names != &request.hosts || !name.starts_with('*'))) continue;
      return Status::invalid_argument(
          quote_arg(name) +
          " is no host name or IP address. Leave out ports; give wildcards with --also");
    }
  }
  return {};
}

// Adds what TLS needs to `files`, and returns a line for the user.
Result<std::string> add_certificate(const Authority& authority, const std::string& trusted,
                                    const std::string& folder, const CertificateTerms& terms,
                                    FileTexts* files) {
  std::vector<std::string> names = terms.names;
  names.append_range(kLoopbackNames);
  const Result<CertificateFiles> issued = authority.issue(names, terms.days);
  if (!issued.ok()) return issued.status();
  (*files)["node.crt"] = issued->certificate;
  (*files)["node.key"] = issued->key;
  // The user may have added further authorities.
  const Result<std::string> present = kept_file(folder, "ca.crt");
  if (!present.ok() || !present->contains(trusted)) (*files)["ca.crt"] = trusted;
  return fmt::format("{}: copy it to {}; its certificate is valid for {} days, for {}\n", folder,
                     terms.names.front(), terms.days, fmt::join(terms.names, ", "));
}

// Whatever can be refused is refused before a host's folder changes.
Status make_certificates(const CertificatesRequest& request) {
  if (Status named = check_names(request); !named.ok()) return named;
  const Result<HostFolders> known = read_hosts(request.folder);
  if (!known.ok()) return known.status();
  FileTexts secrets;
  Result<std::map<std::string, FileTexts>> files = std::map<std::string, FileTexts>();
  if (!request.set_name.empty()) files = member_files(request, *known, &secrets);
  if (!files.ok()) return files.status();
  const Result<CertificateFiles> own = kept_authority(request.folder, !known->empty());
  const Result<Authority> authority = own.ok() ? Authority::load(*own) : own.status();
  if (!authority.ok()) return authority.status();
  const auto folder_of = [&](const std::string& host) { return request.folder + "/" + host; };
  std::string report;
  for (const std::string& host : request.hosts) {
    const Result<std::string> line =
        add_certificate(*authority, own->certificate, folder_of(host),
                        terms_for(request, *known, host), &(*files)[host]);
    if (!line.ok()) return line.status();
    report += *line;
  }
  for (const auto& [host, texts] : *files) {
    if (Status written = write_files(folder_of(host), texts); !written.ok()) return written;
  }
  if (Status written = write_files(request.folder, secrets); !written.ok()) return written;
  const bool is_of_set =
      std::ranges::any_of(*known, [](const auto& host) { return host.second.config.has_value(); });
  for (const std::string& host : request.hosts) {
    if (is_of_set && request.set_name.empty() && !known->contains(host))
      report += host + " is no member of the set. To make it one, give --replica-set.\n";
  }
  fmt::print("{}Keep {}/ca.key away from these hosts. Clients need ca.crt.\n", report,
             request.folder);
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
  command->add_option("--drop", request->dropped_names, "A name of an earlier --also to leave out")
      ->delimiter(',')
      ->allow_extra_args(false);
  command->add_option("--days", request->days, "For how long the certificates are valid")
      ->default_str(std::to_string(kDefaultCertificateDays))
      ->check(CLI::Range(1, 3600));
  CLI::Option* const set = command->add_option(
      "--replica-set", request->set_name, "Also write the configuration of a set with this name");
  command->add_option("--port", request->port, "TLS port of the set's members")
      ->default_str(std::to_string(kDefaultTlsPort))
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
