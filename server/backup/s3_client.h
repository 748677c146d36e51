// S3Client: the four requests that backups need of an S3-compatible service. libcurl signs them.
//
// A request is sent again if its connection breaks, the service is busy, or it has collided with another
// request, for up to a minute. Errors name the object and are kIoError, unless a function says otherwise.
//
// The keys of a web identity are renewed after half of their life. If the token service fails then, the old keys
// serve until they expire. All clients of a process share them, so a new client needs no token service either.
//
// Thread safety: one thread.
// Sources: Amazon's "S3 API Reference": PutObject, GetObject, DeleteObject, ListObjectsV2; and its "Security
// Token Service API Reference": AssumeRoleWithWebIdentity.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "server/backup/backup_store.h"
#include "storage/base/status.h"

namespace syntropy {

/// Temporary keys come from a token service, in exchange for the token in a file.
struct WebIdentity {
  std::string token_file;  // read for each exchange, because its writer renews it
  std::string role;
  std::string session_name;
  std::string service_url;
};

struct S3Options {
  std::string bucket;
  std::string endpoint;  // such as "http://storage:9000"; empty: Amazon's for the region
  std::string region = "us-east-1";
  std::string access_key_id = {};
  std::string secret_access_key = {};
  std::string session_token = {};            // empty: the keys are permanent
  std::string ca_bundle = {};                // empty: the authorities that the system trusts
  std::optional<WebIdentity> identity = {};  // in place of the keys
  RequestWatch watch = {};                   // may be empty

  /// Takes the region and the credentials from the variables AWS_*. If `endpoint` is empty, it takes
  /// AWS_ENDPOINT_URL_S3, or else AWS_ENDPOINT_URL. kInvalidArgument: a variable is missing or malformed.
  static Result<S3Options> from_environment(std::string bucket, std::string endpoint);

  /// The HTTP address of the bucket, without a slash at its end.
  std::string bucket_url() const;
};

class S3Client {
 public:
  struct Object {
    std::string key;
    uint64_t size = 0;
  };
  struct Range {
    uint64_t offset = 0;
    uint64_t count = 0;  // not 0
  };
  /// What an object held when it was read.
  struct Content {
    std::string bytes;
    std::string etag;  // empty: the service has sent none
  };

  explicit S3Client(S3Options options);

  Status put(const std::string& key, std::string_view bytes);
  /// Writes the object only if it still has the content `seen`; nullopt: only if it is still missing. No
  /// other writer may write the same `bytes`. kUnavailable: another writer has come first.
  ///
  /// The object is read back. On a service without conditional writes, that notices most other writers.
  Status put_if(const std::string& key, std::string_view bytes, const std::optional<Content>& seen);
  /// kNotFound: there is no such object. A range comes short if the object ends within it.
  Result<std::string> get(const std::string& key, std::optional<Range> range = {});
  /// nullopt: there is no such object.
  Result<std::optional<Content>> find(const std::string& key);
  /// A missing object is no error.
  Status remove(const std::string& key);
  /// Removes the object if it still has the content `seen`. The request is not repeated, because a service
  /// that ignores the condition would then remove another writer's object. After an error, read it again.
  Status remove_if(const std::string& key, const Content& seen);
  /// The objects whose keys begin with `prefix`. `is_deep`: also those with a '/' behind that.
  /// kNotFound: the bucket doesn't exist.
  Result<std::vector<Object>> list(const std::string& prefix, bool is_deep);

  /// "s3://bucket/key".
  std::string url_of(std::string_view key) const;

 private:
  struct Request;
  struct Response;
  struct HandleCloser {
    void operator()(void* handle) const;
  };

  Response transfer(const std::string& url, const std::vector<std::string>& header_lines);
  std::optional<Response> renew_keys();
  std::optional<Response> exchange_token(bool has_valid_keys);
  Response send(const Request& request);
  Result<Content> perform(Request request);

  S3Options options_;
  const std::unique_ptr<void, HandleCloser> handle_;
  bool was_reached_ = false;
};

}  // namespace syntropy
