// BackupCipher: encrypts the blocks of a backup folder with AES-256-GCM (docs/internals/backup-format.md).
//
// Each file has a key of its own, derived from the secret, the folder's salt and the file's seed. A block
// is bound to its offset, so blocks can't be moved or exchanged.
//
// Thread safety: any thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "storage/base/status.h"

namespace syntropy {

class BackupCipher {
 public:
  /// By how much a block grows.
  static constexpr size_t kOverheadBytes = 28;
  static constexpr size_t kMinSecretBytes = 32;

  /// Where a block stands, and the size of its content.
  struct Context {
    uint64_t seed = 0;
    uint64_t offset = 0;
    uint32_t content_bytes = 0;
  };

  /// The content of a new folder's file `backup.encryption`. kIoError: there are no random numbers.
  static Result<std::string> new_header(std::string_view secret);
  /// kInvalidArgument: the header was made with another secret. kCorruption: it is no header.
  static Result<BackupCipher> open(std::string_view secret, std::string_view header);

  /// kIoError if the library fails.
  Result<std::string> encrypt(std::string_view plain, const Context& context) const;
  /// Nothing if the bytes are not what encrypt() gave for this context.
  std::optional<std::string> decrypt(std::string_view sealed, const Context& context) const;

 private:
  explicit BackupCipher(std::string key) : key_(std::move(key)) {}

  std::string key_;
};

}  // namespace syntropy
