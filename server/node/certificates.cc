#include "server/node/certificates.h"

#include <fmt/format.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <sys/stat.h>

#include <ctime>
#include <memory>
#include <vector>

namespace syntropy {
namespace {

std::vector<TlsFiles> files_in_use(const Config& config) {
  std::vector<TlsFiles> files;
  const TlsConfig& tls = config.tls;
  if (config.cluster.has_peers()) files.push_back(bus_certificates(config));
  if (const ClusterTls& site = config.site.tls; site != ClusterTls())
    files.push_back({site.cert_file, site.key_file, site.ca_cert_file});
  if (tls.port == 0 && !tls.between_nodes() && !tls.to_upstream()) return files;
  for (const TlsIdentity& identity : {tls.server.identity, tls.client}) {
    files.push_back({identity.cert_file, identity.key_file, tls.server.ca_cert_file});
  }
  return files;
}

}  // namespace

Result<TlsContexts::Set> load_certificates(const TlsConfig& tls) {
  TlsContexts::Set set;
  if (tls.port == 0 && !tls.between_nodes() && !tls.to_upstream()) return set;
  TlsSettings settings = tls.server;
  const bool checks = settings.check != PeerCheck::kNo || tls.cluster || tls.replication;
  if (checks && settings.ca_cert_file.empty() && settings.ca_cert_dir.empty()) {
    return Status::invalid_argument(
        "set 'tls-ca-cert-file': 'tls-auth-clients', 'tls-cluster' and 'tls-replication' need it "
        "to check certificates");
  }
  if (tls.port != 0) {
    if (settings.identity.cert_file.empty() || settings.identity.key_file.empty())
      return Status::invalid_argument("'tls-port' needs 'tls-cert-file' and 'tls-key-file'");
    const Result<TlsContext> server = TlsContext::load(settings, TlsContext::Side::kServer);
    if (!server.ok()) return server.status();
    set.clients = *server;
  }
  settings.check = PeerCheck::kYes;
  if (!tls.client.cert_file.empty()) settings.identity = tls.client;
  const Result<TlsContext> client = TlsContext::load(settings, TlsContext::Side::kClient);
  if (!client.ok()) return client.status();
  if (tls.between_nodes()) set.nodes = *client;
  if (tls.to_upstream()) set.upstream = *client;
  return set;
}

TlsFiles bus_certificates(const Config& config) {
  const ClusterTls& own = config.cluster.tls;
  TlsFiles files{own.cert_file, own.key_file, own.ca_cert_file};
  if (own == ClusterTls{} && config.tls.between_nodes()) {
    const TlsIdentity& identity = config.tls.server.identity;
    files = {identity.cert_file, identity.key_file, config.tls.server.ca_cert_file,
             identity.key_password};
  }
  files.algorithms = config.tls.server;
  files.is_optional = config.cluster.tls_optional;
  return files;
}

std::string certificate_files_state(const Config& config) {
  std::string state;
  for (const TlsFiles& files : files_in_use(config)) {
    for (const std::string& path : {files.certificate, files.key, files.authority}) {
      struct stat file {};
      if (::stat(path.c_str(), &file) != 0) continue;
      state += fmt::format("{} {} {}.{};", file.st_ino, file.st_size, file.st_ctim.tv_sec,
                           file.st_ctim.tv_nsec);
    }
  }
  return state;
}

int64_t first_expiry_s(const Config& config) {
  int64_t first_s = 0;
  for (const TlsFiles& files : files_in_use(config)) {
    if (files.certificate.empty()) continue;
    const std::unique_ptr<BIO, decltype(&::BIO_free)> file(
        ::BIO_new_file(files.certificate.c_str(), "r"), &::BIO_free);
    while (X509* const read =
               file ? ::PEM_read_bio_X509(file.get(), nullptr, nullptr, nullptr) : nullptr) {
      const std::unique_ptr<X509, decltype(&::X509_free)> certificate(read, &::X509_free);
      std::tm end{};
      if (::ASN1_TIME_to_tm(::X509_get0_notAfter(read), &end) != 1) continue;
      if (const int64_t end_s = ::timegm(&end); first_s == 0 || end_s < first_s) first_s = end_s;
    }
    ::ERR_clear_error();  // the end of the file counts as one
  }
  return first_s;
}

}  // namespace syntropy
