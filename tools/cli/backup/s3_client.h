// S3Client: the four requests that backups need of an S3-compatible service. libcurl signs them.
//
// A request is sent again if its connection breaks or the service is busy, for up to a minute. Each
// request is safe to repeat. Errors name the object and are kIoError, unless a function says otherwise.
//
// Thread safety: one thread.
// Source: Amazon's "S3 API Reference": PutObject, GetObject, DeleteObject, ListObjectsV2.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "storage/base/status.h"

namespace syntropy {

struct S3Options {
  std::string bucket;
  std::string endpoint;  // such as "http://storage:9000"; empty: Amazon's for the region
  std::string region = "us-east-1";
  std::string access_key_id = {};
  std::string secret_access_key = {};
  std::string session_token = {};  // empty: the keys are permanent
  std::string ca_bundle = {};      // empty: the authorities that the system trusts

  /// Takes the region and the credentials from the variables AWS_*. kInvalidArgument: it has no keys.
  static Result<S3Options> from_environment(std::string bucket, std::string endpoint);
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

  explicit S3Client(S3Options options);

  Status put(const std::string& key, std::string_view bytes);
  /// kNotFound: there is no such object. A range comes short if the object ends within it.
  Result<std::string> get(const std::string& key, std::optional<Range> range = {});
  /// A missing object is no error.
  Status remove(const std::string& key);
  /// The objects whose keys begin with `prefix`. `is_deep`: also those with a '/' behind that.
  Result<std::vector<Object>> list(const std::string& prefix, bool is_deep);

  /// "s3://bucket/key".
  std::string url_of(std::string_view key) const;

 private:
  struct Request;
  struct Response;
  struct HandleCloser {
    void operator()(void* handle) const;
  };

  Response send(const Request& request);
  Result<std::string> perform(const Request& request);

  const S3Options options_;
  const std::unique_ptr<void, HandleCloser> handle_;
  bool was_reached_ = false;
};

}  // namespace syntropy
