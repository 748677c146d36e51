#include "server/backup/backup_cipher.h"

#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/rand.h>

#include <algorithm>
#include <climits>
#include <memory>

#include "storage/base/coding.h"

namespace syntropy {
namespace {

constexpr char kCipherFormat = 1;
constexpr size_t kCipherKeyBytes = 32;
constexpr size_t kNonceBytes = 12;
constexpr size_t kTagBytes = 16;
static_assert(kNonceBytes + kTagBytes == BackupCipher::kOverheadBytes);

const unsigned char* octets(std::string_view text) {
  return reinterpret_cast<const unsigned char*>(text.data());
}
unsigned char* octets_at(std::string& text, size_t offset) {
  return reinterpret_cast<unsigned char*>(text.data()) + offset;
}

std::string derived_key(std::string_view key, std::string_view label) {
  std::string derived(kCipherKeyBytes, '\0');
  HMAC(EVP_sha256(), key.data(), static_cast<int>(key.size()), octets(label), label.size(),
       octets_at(derived, 0), nullptr);
  return derived;
}

// Encrypts or decrypts `in` into `out`, and gives or checks `tag`.
bool run_gcm(std::string_view folder_key, const BackupCipher::Context& context, bool encrypts,
             std::string_view nonce, std::string_view in, unsigned char* out, unsigned char* tag) {
  std::string label = "file";
  put_fixed64_le(&label, context.seed);
  std::string bound;
  put_fixed64_le(&bound, context.offset);
  put_fixed64_le(&bound, context.content_bytes);
  const std::unique_ptr<EVP_CIPHER_CTX, decltype(&EVP_CIPHER_CTX_free)> owned(EVP_CIPHER_CTX_new(),
                                                                              EVP_CIPHER_CTX_free);
  EVP_CIPHER_CTX* const gcm = owned.get();
  int size = 0;
  bool ok =
      gcm != nullptr &&
      EVP_CipherInit_ex(gcm, EVP_aes_256_gcm(), nullptr, octets(derived_key(folder_key, label)),
                        octets(nonce), encrypts ? 1 : 0) == 1 &&
      EVP_CipherUpdate(gcm, nullptr, &size, octets(bound), static_cast<int>(bound.size())) == 1;
  while (ok && !in.empty()) {
    const size_t count = std::min<size_t>(in.size(), INT_MAX / 2);
    ok = EVP_CipherUpdate(gcm, out, &size, octets(in), static_cast<int>(count)) == 1;
    out += count;
    in.remove_prefix(count);
  }
  return ok && (encrypts || EVP_CIPHER_CTX_ctrl(gcm, EVP_CTRL_GCM_SET_TAG, kTagBytes, tag) == 1) &&
         EVP_CipherFinal_ex(gcm, out, &size) == 1 &&
         (!encrypts || EVP_CIPHER_CTX_ctrl(gcm, EVP_CTRL_GCM_GET_TAG, kTagBytes, tag) == 1);
}

}  // namespace

Result<std::string> BackupCipher::new_header(std::string_view secret) {
  std::string salt(kCipherKeyBytes, '\0');
  if (RAND_bytes(octets_at(salt, 0), kCipherKeyBytes) != 1)
    return Status::io_error("the system gives no random numbers");
  return kCipherFormat + salt + derived_key(derived_key(salt, secret), "check");
}

Result<BackupCipher> BackupCipher::open(std::string_view secret, std::string_view header) {
  if (header.size() != 1 + 2 * kCipherKeyBytes || header.front() != kCipherFormat)
    return Status::corruption("it is damaged, or needs a newer version of syntropy");
  std::string key = derived_key(header.substr(1, kCipherKeyBytes), secret);
  if (derived_key(key, "check") != header.substr(1 + kCipherKeyBytes))
    return Status::invalid_argument("the folder is encrypted with another key");
  return BackupCipher(std::move(key));
}

Result<std::string> BackupCipher::encrypt(std::string_view plain, const Context& context) const {
  std::string sealed(plain.size() + kOverheadBytes, '\0');
  if (RAND_bytes(octets_at(sealed, 0), kNonceBytes) != 1 ||
      !run_gcm(key_, context, true, {sealed.data(), kNonceBytes}, plain,
               octets_at(sealed, kNonceBytes), octets_at(sealed, sealed.size() - kTagBytes)))
    return Status::io_error("a block can't be encrypted");
  return sealed;
}

std::optional<std::string> BackupCipher::decrypt(std::string_view sealed,
                                                 const Context& context) const {
  if (sealed.size() < kOverheadBytes) return std::nullopt;
  std::string plain(sealed.size() - kOverheadBytes, '\0');
  std::string tag(sealed.substr(sealed.size() - kTagBytes));
  if (!run_gcm(key_, context, false, sealed.substr(0, kNonceBytes),
               sealed.substr(kNonceBytes, plain.size()), octets_at(plain, 0), octets_at(tag, 0)))
    return std::nullopt;
  return plain;
}

}  // namespace syntropy
