#include "rpc/tls_context.h"

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <unistd.h>

#include <cstdlib>
#include <cstring>

namespace syntropy {
namespace {

// How an error names a file: the bus names the option.
struct FileNames {
  const char* what;
  const char* bus_option;
};
constexpr FileNames kCertificateFile{"certificate", "cluster-tls-cert-file"};
constexpr FileNames kKeyFile{"key", "cluster-tls-key-file"};
constexpr FileNames kAuthorityFile{"CA certificates of", "cluster-tls-ca-cert-file"};

Status unusable(const std::string& what, const std::string& name) {
  return Status::invalid_argument("cannot use the " + what + " '" + name + "': " + openssl_error());
}

Status unusable_file(const TlsContext& tls, const FileNames& names, const std::string& path) {
  if (tls.side() != TlsContext::Side::kBus) return unusable(names.what, path);
  return Status::invalid_argument(names.bus_option + (" " + path) + ": " + openssl_error());
}

Status choose_algorithms(SSL_CTX* context, const TlsSettings& settings) {
  const auto allows = [&](const char* name) {
    return settings.protocols.empty() || ::strcasestr(settings.protocols.c_str(), name) != nullptr;
  };
  if (!allows("TLSv1.2") && !allows("TLSv1.3"))
    return Status::invalid_argument("'tls-protocols' must name TLSv1.2 or TLSv1.3");
  SSL_CTX_set_min_proto_version(context, allows("TLSv1.2") ? TLS1_2_VERSION : TLS1_3_VERSION);
  SSL_CTX_set_max_proto_version(context, allows("TLSv1.3") ? TLS1_3_VERSION : TLS1_2_VERSION);
  if (!settings.ciphers.empty() && SSL_CTX_set_cipher_list(context, settings.ciphers.c_str()) != 1)
    return unusable("ciphers", settings.ciphers);
  if (!settings.ciphersuites.empty() &&
      SSL_CTX_set_ciphersuites(context, settings.ciphersuites.c_str()) != 1)
    return unusable("cipher suites", settings.ciphersuites);
  if (settings.prefer_server_ciphers) SSL_CTX_set_options(context, SSL_OP_CIPHER_SERVER_PREFERENCE);
  SSL_CTX_set_dh_auto(context, 1);
  return {};
}

Status load_authorities(const TlsContext& tls, const TlsSettings& settings) {
  SSL_CTX* const context = tls.native();
  if (settings.trusts_system) {
    SSL_CTX_set_default_verify_paths(context);
    if (const std::string file = system_authorities_file(); !file.empty())
      SSL_CTX_load_verify_file(context, file.c_str());
    ERR_clear_error();  // without that file, the other authorities still count
  }
  if (!settings.ca_cert_file.empty() &&
      SSL_CTX_load_verify_file(context, settings.ca_cert_file.c_str()) != 1)
    return unusable_file(tls, kAuthorityFile, settings.ca_cert_file);
  if (!settings.ca_cert_dir.empty() &&
      SSL_CTX_load_verify_dir(context, settings.ca_cert_dir.c_str()) != 1)
    return unusable_file(tls, kAuthorityFile, settings.ca_cert_dir);
  const int required = settings.check == PeerCheck::kYes ? SSL_VERIFY_FAIL_IF_NO_PEER_CERT : 0;
  SSL_CTX_set_verify(
      context, settings.check == PeerCheck::kNo ? SSL_VERIFY_NONE : SSL_VERIFY_PEER | required,
      nullptr);
  return {};
}

Status load_identity(const TlsContext& tls, TlsIdentity own) {
  SSL_CTX* const context = tls.native();
  if (SSL_CTX_use_certificate_chain_file(context, own.cert_file.c_str()) != 1)
    return unusable_file(tls, kCertificateFile, own.cert_file);
  SSL_CTX_set_default_passwd_cb_userdata(context, own.key_password.data());
  const bool fits =
      SSL_CTX_use_PrivateKey_file(context, own.key_file.c_str(), SSL_FILETYPE_PEM) == 1 &&
      SSL_CTX_check_private_key(context) == 1;
  SSL_CTX_set_default_passwd_cb_userdata(context, nullptr);
  return fits ? Status() : unusable_file(tls, kKeyFile, own.key_file);
}

// Every node is dialed, so its certificate must be one for servers. Both ends show and demand such
// a certificate. So an authority that issues certificates only for servers is enough, and a
// certificate that it issued to a client does not admit that client to the bus.
Status prepare_for_bus(SSL_CTX* context, const std::string& cert_file) {
  if (X509_check_purpose(SSL_CTX_get0_certificate(context), X509_PURPOSE_SSL_SERVER, 0) != 1) {
    return Status::invalid_argument(
        "cluster-tls-cert-file " + cert_file +
        ": the other nodes would refuse this certificate, as it isn't for servers: its "
        "extendedKeyUsage, if it has one, must include serverAuth, and its keyUsage "
        "digitalSignature");
  }
  if (SSL_CTX_set_purpose(context, X509_PURPOSE_SSL_SERVER) != 1 ||
      SSL_CTX_set_trust(context, X509_TRUST_SSL_SERVER) != 1)
    return Status::unavailable("TLS cannot be set up: OpenSSL has no check of servers");
  // Each connection proves itself in full.
  SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
  SSL_CTX_set_num_tickets(context, 0);
  return {};
}

void prepare_for_clients(SSL_CTX* context) {
  SSL_CTX_set_mode(context, SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER |
                                SSL_MODE_RELEASE_BUFFERS);
  SSL_CTX_set_options(context, SSL_OP_NO_RENEGOTIATION);
  SSL_CTX_set_read_ahead(context, 1);
  constexpr unsigned char kSessionContext[] = "syntropy";  // without one, resumption fails
  SSL_CTX_set_session_id_context(context, kSessionContext, sizeof(kSessionContext));
}

}  // namespace

std::string openssl_error() {
  const unsigned long code = ERR_get_error();
  ERR_clear_error();
  if (ERR_SYSTEM_ERROR(code)) return std::strerror(ERR_GET_REASON(code));
  const char* const reason = code == 0 ? nullptr : ERR_reason_error_string(code);
  return reason == nullptr ? "unknown TLS error" : reason;
}

std::string system_authorities_file() {
  if (const char* const chosen = std::getenv("SSL_CERT_FILE")) return chosen;
  for (const char* const file :
       {"/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt",
        "/etc/ssl/ca-bundle.pem", "/etc/ssl/cert.pem"}) {
    if (::access(file, R_OK) == 0) return file;
  }
  return {};
}

Result<TlsContext> TlsContext::load(const TlsSettings& settings, Side side) {
  SSL_CTX* const context = SSL_CTX_new(TLS_method());
  if (context == nullptr) return Status::unavailable(openssl_error());
  TlsContext made;
  made.context_.reset(context, SSL_CTX_free);
  made.side_ = side;
  if (side != Side::kBus) prepare_for_clients(context);
  Status loaded = choose_algorithms(context, settings);
  if (loaded.ok()) loaded = load_authorities(made, settings);
  if (loaded.ok() && (side != Side::kClient || settings.identity != TlsIdentity{}))
    loaded = load_identity(made, settings.identity);
  if (loaded.ok() && side == Side::kBus)
    loaded = prepare_for_bus(context, settings.identity.cert_file);
  if (!loaded.ok()) return loaded;
  return made;
}

}  // namespace syntropy
