// TlsSettings: what a TlsContext (tls.h) is made from. Files are PEM. An empty text means none, or OpenSSL's default.
//
// Thread safety: a value.
#pragma once

#include <cstdint>
#include <string>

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

}  // namespace syntropy
