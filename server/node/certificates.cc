#include "server/node/certificates.h"

namespace syntropy {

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
  return files;
}

}  // namespace syntropy
