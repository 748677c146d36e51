// Authority: a private certificate authority, over OpenSSL. All keys are P-256, and all texts are PEM.
//
// Thread safety: one thread at a time.
#pragma once

#include <openssl/types.h>

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "storage/base/status.h"

namespace syntropy {

struct CertificateFiles {
  std::string certificate;
  std::string key;
};

/// Whether a certificate can name it: a host name, one with a leading "*.", or an IP address.
bool is_certifiable(const std::string& name);

/// `name` as read_certificate() gives it back: an IP address has several spellings.
std::string normal_host_name(const std::string& name);

/// What Authority::issue() was asked for.
struct CertificateTerms {
  std::vector<std::string> names;
  uint32_t days = 0;
};

/// kInvalidArgument: the text is no certificate.
Result<CertificateTerms> read_certificate(const std::string& text);

class Authority {
 public:
  /// A new authority, for ten years. kIoError: OpenSSL has failed.
  static Result<CertificateFiles> create();
  /// kInvalidArgument: the texts are no certificate and key, or don't belong together.
  static Result<Authority> load(const CertificateFiles& files);

  /// For a server and a client. `names` are is_certifiable(), and the first is the subject. kInvalidArgument:
  /// the authority expires first. kIoError: OpenSSL has failed.
  Result<CertificateFiles> issue(const std::vector<std::string>& names, uint32_t days) const;

 private:
  std::shared_ptr<X509> certificate_;
  std::shared_ptr<EVP_PKEY> key_;
};

}  // namespace syntropy
