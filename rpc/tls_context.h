// TlsContext: the one loader of certificates, keys and ciphers, for the bus and for clients.
// TLS 1.2 and 1.3, by OpenSSL.
//
// Thread safety: any thread.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "storage/base/status.h"

struct ssl_ctx_st;

namespace syntropy {

/// A certificate with its chain, and its key.
struct TlsIdentity {
  std::string cert_file;
  std::string key_file;
  std::string key_password;
  bool operator==(const TlsIdentity&) const = default;
};

/// Whether the peer must show a trusted certificate. kOptional: it may show none.
enum class PeerCheck : uint8_t { kNo, kYes, kOptional };

/// Files are PEM. An empty text means none, or OpenSSL's default.
struct TlsSettings {
  TlsIdentity identity;
  std::string ca_cert_file;
  std::string ca_cert_dir;
  bool trusts_system = false;  // its authorities count too
  PeerCheck check = PeerCheck::kYes;
  std::string protocols;     // "TLSv1.2", "TLSv1.3" or both
  std::string ciphers;       // of TLS 1.2
  std::string ciphersuites;  // of TLS 1.3
  bool prefer_server_ciphers = false;
  bool operator==(const TlsSettings&) const = default;
};

/// The file with the authorities that this system trusts: SSL_CERT_FILE, or where a distribution keeps it.
/// A portable build can't go by the place that its OpenSSL was built with. Empty: none was found.
std::string system_authorities_file();

/// Certificates as they were when they were loaded. Copies share them. The default context means
/// plain text.
class TlsContext {
 public:
  /// A context for the bus both dials and accepts. It takes only certificates for servers.
  enum class Side : uint8_t { kServer, kClient, kBus };

  /// kInvalidArgument names the file or setting that can't be used.
  static Result<TlsContext> load(const TlsSettings& settings, Side side);

  explicit operator bool() const { return context_ != nullptr; }
  ssl_ctx_st* native() const { return context_.get(); }
  Side side() const { return side_; }

 private:
  std::shared_ptr<ssl_ctx_st> context_;
  Side side_ = Side::kServer;
};

/// The oldest error that OpenSSL has noted on this thread. Forgets the others.
std::string openssl_error();

}  // namespace syntropy
