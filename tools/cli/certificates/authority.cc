#include "tools/cli/certificates/authority.h"

#include <arpa/inet.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <array>
#include <cctype>
#include <set>
#include <string_view>
#include <utility>

#include "rpc/crypto.h"

namespace syntropy {
namespace {

using Extensions = std::vector<std::pair<int, std::string>>;
using OwnedBio = std::unique_ptr<BIO, decltype(&BIO_free)>;

constexpr uint32_t kAuthorityDays = 3650;
constexpr long kClockSlackS = 3600;  // a machine's clock may be behind
constexpr size_t kMaxSubjectBytes = 64;
constexpr size_t kMaxHostBytes = 253;

bool is_ip_address(const std::string& name) {
  in6_addr address{};
  return inet_pton(AF_INET, name.c_str(), &address) == 1 ||
         inet_pton(AF_INET6, name.c_str(), &address) == 1;
}

// `bytes` has 4 or 16.
std::string ip_address_text(const void* bytes, size_t size) {
  std::array<char, INET6_ADDRSTRLEN> text{};
  inet_ntop(size == sizeof(in_addr) ? AF_INET : AF_INET6, bytes, text.data(), text.size());
  return text.data();
}

OwnedBio text_reader(const std::string& text) {
  return {BIO_new_mem_buf(text.data(), static_cast<int>(text.size())), BIO_free};
}

int no_password(char* /*buffer*/, int /*size*/, int /*writes*/, void* /*context*/) { return -1; }

Status openssl_failure() {
  std::array<char, 256> text{};
  ERR_error_string_n(ERR_get_error(), text.data(), text.size());
  return Status::io_error(std::string("OpenSSL can't make a certificate: ") + text.data());
}

// Empty: `write` has failed.
template <class Write>
std::string pem_text(const Write& write) {
  const OwnedBio bio(BIO_new(BIO_s_mem()), BIO_free);
  if (!bio || write(bio.get()) != 1) return {};
  std::string text(BIO_ctrl_pending(bio.get()), '\0');
  return BIO_read(bio.get(), text.data(), static_cast<int>(text.size())) > 0 ? text : "";
}

bool describe(X509* certificate, const std::string& subject, uint32_t days) {
  BIGNUM* number = nullptr;
  if (BN_hex2bn(&number, ("1" + secure_random_hex(31)).c_str()) == 0) return false;
  const std::unique_ptr<BIGNUM, decltype(&BN_free)> serial(number, BN_free);
  const std::vector<unsigned char> name(subject.begin(), subject.end());
  return X509_set_version(certificate, X509_VERSION_3) == 1 &&
         BN_to_ASN1_INTEGER(number, X509_get_serialNumber(certificate)) != nullptr &&
         X509_gmtime_adj(X509_getm_notBefore(certificate), -kClockSlackS) != nullptr &&
         X509_time_adj_ex(X509_getm_notAfter(certificate), static_cast<int>(days), 0, nullptr) !=
             nullptr &&
         X509_NAME_add_entry_by_NID(
             X509_get_subject_name(certificate), NID_commonName, MBSTRING_ASC, name.data(),
             static_cast<int>(std::min(name.size(), kMaxSubjectBytes)), -1, 0) == 1;
}

// Without an `issuer`, the certificate signs itself.
Result<CertificateFiles> make_certificate(const std::string& subject, uint32_t days,
                                          const Extensions& extensions, X509* issuer,
                                          EVP_PKEY* issuer_key) {
  const std::unique_ptr<EVP_PKEY, decltype(&EVP_PKEY_free)> key(
      EVP_PKEY_Q_keygen(nullptr, nullptr, "EC", "P-256"), EVP_PKEY_free);
  const std::unique_ptr<X509, decltype(&X509_free)> owned(X509_new(), X509_free);
  X509* const made = owned.get();
  if (issuer == nullptr) std::tie(issuer, issuer_key) = std::pair(made, key.get());
  if (!key || !owned || !describe(made, subject, days) || X509_set_pubkey(made, key.get()) != 1 ||
      X509_set_issuer_name(made, X509_get_subject_name(issuer)) != 1)
    return openssl_failure();
  X509V3_CTX context{};
  X509V3_set_ctx(&context, issuer, made, nullptr, nullptr, 0);
  for (const auto& [nid, value] : extensions) {
    const std::unique_ptr<X509_EXTENSION, decltype(&X509_EXTENSION_free)> extension(
        X509V3_EXT_conf_nid(nullptr, &context, nid, value.c_str()), X509_EXTENSION_free);
    if (!extension || X509_add_ext(made, extension.get(), -1) != 1) return openssl_failure();
  }
  if (X509_sign(made, issuer_key, EVP_sha256()) <= 0) return openssl_failure();
  CertificateFiles files{
      pem_text([&](BIO* out) { return PEM_write_bio_X509(out, made); }), pem_text([&](BIO* out) {
        return PEM_write_bio_PrivateKey(out, key.get(), nullptr, nullptr, 0, nullptr, nullptr);
      })};
  if (files.certificate.empty() || files.key.empty()) return openssl_failure();
  return files;
}

}  // namespace

bool is_certifiable(const std::string& name) {
  const std::string_view host = std::string_view(name).substr(name.starts_with("*.") ? 2 : 0);
  const auto is_of_host = [](unsigned char c) {
    return std::isalnum(c) != 0 || c == '-' || c == '.';
  };
  return is_ip_address(name) ||
         (!host.empty() && host.size() <= kMaxHostBytes && host.front() != '.' &&
          host.front() != '-' && std::ranges::all_of(host, is_of_host));
}

std::string normal_host_name(const std::string& name) {
  in6_addr address{};
  if (inet_pton(AF_INET6, name.c_str(), &address) != 1) return name;
  return ip_address_text(&address, sizeof(address));
}

Result<CertificateTerms> read_certificate(const std::string& text) {
  const std::unique_ptr<X509, decltype(&X509_free)> certificate(
      PEM_read_bio_X509(text_reader(text).get(), nullptr, no_password, nullptr), X509_free);
  if (!certificate) return Status::invalid_argument("it is no certificate in PEM");
  int days = 0;
  int seconds = 0;  // the slack for clocks
  ASN1_TIME_diff(&days, &seconds, X509_get0_notBefore(certificate.get()),
                 X509_get0_notAfter(certificate.get()));
  CertificateTerms terms{{}, static_cast<uint32_t>(std::max(days, 1))};
  const std::unique_ptr<GENERAL_NAMES, decltype(&GENERAL_NAMES_free)> names(
      static_cast<GENERAL_NAMES*>(
          X509_get_ext_d2i(certificate.get(), NID_subject_alt_name, nullptr, nullptr)),
      GENERAL_NAMES_free);
  for (int i = 0; i < sk_GENERAL_NAME_num(names.get()); ++i) {
    int type = 0;
    const void* const value = GENERAL_NAME_get0_value(sk_GENERAL_NAME_value(names.get(), i), &type);
    if (type != GEN_DNS && type != GEN_IPADD) continue;
    const auto* const string = static_cast<const ASN1_STRING*>(value);
    const unsigned char* const bytes = ASN1_STRING_get0_data(string);
    const auto size = static_cast<size_t>(ASN1_STRING_length(string));
    const bool is_address =
        type == GEN_IPADD && (size == sizeof(in_addr) || size == sizeof(in6_addr));
    std::string name = is_address ? ip_address_text(bytes, size) : std::string(bytes, bytes + size);
    if (!is_certifiable(name))
      return Status::invalid_argument("it has a name that is no host name");
    terms.names.push_back(std::move(name));
  }
  return terms;
}

Result<CertificateFiles> Authority::create() {
  return make_certificate("Syntropy authority " + secure_random_hex(8), kAuthorityDays,
                          {{NID_basic_constraints, "critical,CA:TRUE,pathlen:0"},
                           {NID_key_usage, "critical,keyCertSign,cRLSign"},
                           {NID_subject_key_identifier, "hash"}},
                          nullptr, nullptr);
}

Result<Authority> Authority::load(const CertificateFiles& files) {
  Authority authority;
  authority.certificate_.reset(
      PEM_read_bio_X509(text_reader(files.certificate).get(), nullptr, no_password, nullptr),
      X509_free);
  authority.key_.reset(
      PEM_read_bio_PrivateKey(text_reader(files.key).get(), nullptr, no_password, nullptr),
      EVP_PKEY_free);
  if (!authority.certificate_) return Status::invalid_argument("ca.crt is no certificate in PEM");
  if (!authority.key_)
    return Status::invalid_argument("ca.key is no key in PEM, or has a password");
  if (X509_check_private_key(authority.certificate_.get(), authority.key_.get()) != 1)
    return Status::invalid_argument("ca.key is not the key of ca.crt");
  return authority;
}

Result<CertificateFiles> Authority::issue(const std::vector<std::string>& names,
                                          uint32_t days) const {
  int days_left = 0;
  int seconds = 0;
  ASN1_TIME_diff(&days_left, &seconds, nullptr, X509_get0_notAfter(certificate_.get()));
  if (days_left < static_cast<int>(days)) {
    return Status::invalid_argument(
        "the authority expires in " + std::to_string(days_left) +
        " days: give fewer --days, or make a new one in another folder");
  }
  std::string alternatives;
  for (const std::string& name : std::set(names.begin(), names.end()))
    alternatives += (is_ip_address(name) ? ",IP:" : ",DNS:") + name;
  return make_certificate(names.front(), days,
                          {{NID_basic_constraints, "critical,CA:FALSE"},
                           {NID_key_usage, "critical,digitalSignature"},
                           {NID_ext_key_usage, "serverAuth,clientAuth"},
                           {NID_subject_key_identifier, "hash"},
                           {NID_authority_key_identifier, "keyid,issuer"},
                           {NID_subject_alt_name, alternatives.substr(1)}},
                          certificate_.get(), key_.get());
}

}  // namespace syntropy
