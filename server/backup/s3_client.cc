#include "server/backup/s3_client.h"

#include <curl/curl.h>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <openssl/evp.h>

#include <algorithm>
#include <array>
#include <boost/algorithm/string/trim.hpp>
#include <boost/property_tree/xml_parser.hpp>
#include <chrono>
#include <cstdlib>
#include <map>
#include <mutex>
#include <sstream>
#include <thread>

#include "rpc/tls_context.h"
#include "server/backup/backup_catalog.h"
#include "server/config/secrets.h"
#include "server/services/access/user.h"
#include "server/system/steady_time.h"
#include "storage/base/clock.h"
#include "storage/base/text.h"

namespace syntropy {

struct S3Client::Request {
  const char* method;
  std::string key;
  std::string query = {};  // sorted and escaped, because libcurl before 8.3 signs it as it is
  std::string_view body = {};
  std::optional<Range> range = {};
  std::string condition = {};  // a header line, such as "If-None-Match: *"; empty: none
  bool may_repeat = true;
};

struct S3Client::Response {
  long status = 0;  // of HTTP; 0: `error` says why there is none
  std::string body = {};
  std::string error = {};
  std::string etag = {};
  std::string bucket_region = {};  // empty: the service has named none
  bool is_final = false;           // `error` won't pass
};

namespace {

using XmlTree = boost::property_tree::ptree;

constexpr size_t kMaxResponseBytes = size_t{1} << 30;

std::string environment_text(const char* name) {
  const char* const value = std::getenv(name);
  return value == nullptr ? "" : value;
}

std::string url_escaped(std::string_view text, std::string_view kept = {}) {
  std::string escaped;
  for (const char c : text) {
    const bool is_plain = std::isalnum(static_cast<unsigned char>(c)) != 0 ||
                          std::string_view("-._~").find(c) != text.npos ||
                          kept.find(c) != kept.npos;
    escaped += is_plain ? std::string(1, c) : fmt::format("%{:02X}", static_cast<uint8_t>(c));
  }
  return escaped;
}

// Empty if the text is no XML.
XmlTree parse_xml(const std::string& text) {
  XmlTree tree;
  std::istringstream in(text);
  try {
    boost::property_tree::read_xml(in, tree);
  } catch (const boost::property_tree::ptree_error&) {
    tree.clear();
  }
  return tree;
}

size_t take_response_bytes(char* bytes, size_t size, size_t count, void* response) {
  auto& body = *static_cast<std::string*>(response);
  if (body.size() > kMaxResponseBytes) return 0;
  body.append(bytes, size * count);
  return size * count;
}

size_t take_header_line(char* bytes, size_t size, size_t count, void* lines) {
  static_cast<std::vector<std::string>*>(lines)->emplace_back(bytes, size * count);
  return size * count;
}

// Empty: the line is another header.
std::string header_value(std::string_view line, std::string_view name) {
  const size_t colon = line.find(':');
  if (colon == line.npos || !equals_ignoring_case(line.substr(0, colon), name)) return {};
  return boost::algorithm::trim_copy(std::string(line.substr(colon + 1)));
}

// A bucket with Object Lock takes no object without a checksum. All services know this one. Empty: this
// machine's OpenSSL refuses MD5.
std::string md5_base64(std::string_view bytes) {
  std::array<unsigned char, EVP_MAX_MD_SIZE> digest{};
  unsigned int size = 0;
  if (EVP_Digest(bytes.data(), bytes.size(), digest.data(), &size, EVP_md5(), nullptr) != 1)
    return {};
  std::array<unsigned char, size_t{2} * EVP_MAX_MD_SIZE> text{};
  const int length = EVP_EncodeBlock(text.data(), digest.data(), static_cast<int>(size));
  return {text.begin(), text.begin() + length};
}

// What a service says about a failure.
struct ServiceError {
  ServiceError(long http_status, const std::string& body) : status(http_status) {
    const XmlTree tree = parse_xml(body);
    const XmlTree& root = tree.get_child("ErrorResponse", tree);  // that of the token service
    code = root.get("Error.Code", "");
    message = root.get("Error.Message", "no reason given").substr(0, 300);
  }

  std::string text() const { return fmt::format("HTTP {} {}: {}", status, code, message); }
  bool is_not_implemented() const { return status == 501 || code == "NotImplemented"; }
  // Whether the same request may succeed later.
  bool may_pass() const {
    constexpr std::string_view kPassingCodes[] = {
        // It has collided with another request.
        "OperationAborted", "ConditionalRequestConflict",
        // It was delayed or damaged on its way.
        "RequestTimeout", "IncompleteBody", "BadDigest", "XAmzContentSHA256Mismatch",
        // The service, or the one that keeps its keys, is busy; or the bucket is new.
        "SlowDown", "ThrottlingException", "KMS.ThrottlingException", "TemporaryRedirect",
        // The token service can't check the token now.
        "IDPCommunicationError"};
    return status == 0 || status == 408 || status == 429 ||
           (status >= 500 && !is_not_implemented()) || std::ranges::count(kPassingCodes, code) != 0;
  }

  long status;  // of HTTP; 0: there was no response
  std::string code;
  std::string message;
};

std::string printable_line(std::string text) {
  std::ranges::replace_if(
      text, [](char c) { return c < ' ' || c > '~'; }, '?');
  return text;
}

int ask_watch(void* watch, curl_off_t, curl_off_t, curl_off_t, curl_off_t) {
  return (*static_cast<RequestWatch*>(watch))({}) ? 0 : 1;
}

// False: the watch has ended the request.
bool wait_to_repeat(const RequestWatch& watch, const std::string& why,
                    std::chrono::milliseconds pause) {
  constexpr std::chrono::milliseconds kStep(50);
  for (; pause.count() > 0; pause -= kStep) {
    if (watch && !watch(printable_line(why))) return false;
    std::this_thread::sleep_for(kStep);
  }
  return true;
}

std::string amazon_host(std::string_view service, const std::string& region) {
  return fmt::format("{}.{}.amazonaws.com{}", service, region,
                     region.starts_with("cn-") ? ".cn" : "");
}

// The temporary keys of one web identity. Times are steady.
struct SessionKeys {
  std::string access_key_id;
  std::string secret_access_key;
  std::string session_token;
  uint64_t renew_ms = 0;    // from then on, a request first asks for new keys
  uint64_t expires_ms = 0;  // 0: there are no keys
};

// The keys that this process has. Any thread may use it.
class SessionKeyCache {
 public:
  static SessionKeys get(const WebIdentity& identity) {
    const std::lock_guard lock(instance().mutex_);
    return instance().keys_[name_of(identity)];
  }
  static void put(const WebIdentity& identity, SessionKeys keys) {
    const std::lock_guard lock(instance().mutex_);
    instance().keys_[name_of(identity)] = std::move(keys);
  }
  static void set_renewal(const WebIdentity& identity, uint64_t renew_ms) {
    const std::lock_guard lock(instance().mutex_);
    instance().keys_[name_of(identity)].renew_ms = renew_ms;
  }

 private:
  static SessionKeyCache& instance() {
    static SessionKeyCache cache;
    return cache;
  }
  static std::string name_of(const WebIdentity& identity) {
    return fmt::format("{} {} {}", identity.service_url, identity.role, identity.token_file);
  }

  std::mutex mutex_;
  std::map<std::string, SessionKeys> keys_;
};

// `named_endpoint`: as an option gives it. The token of a bucket that is not Amazon's must not go to Amazon.
Result<WebIdentity> identity_from_environment(const S3Options& options,
                                              const std::string& named_endpoint) {
  WebIdentity identity{environment_text("AWS_WEB_IDENTITY_TOKEN_FILE"),
                       environment_text("AWS_ROLE_ARN"), environment_text("AWS_ROLE_SESSION_NAME"),
                       environment_text("AWS_ENDPOINT_URL_STS")};
  if (identity.token_file.empty() || identity.role.empty()) {
    return Status::invalid_argument(
        "for s3://, set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or "
        "AWS_WEB_IDENTITY_TOKEN_FILE and AWS_ROLE_ARN");
  }
  if (identity.session_name.empty()) identity.session_name = "syntropy";
  for (const std::string& url :
       {named_endpoint, environment_text("AWS_ENDPOINT_URL"), options.endpoint}) {
    if (identity.service_url.empty()) identity.service_url = url;
  }
  if (identity.service_url.empty())
    identity.service_url = "https://" + amazon_host("sts", options.region);
  return identity;
}

// Empty: the service has sent no ETag, so it has no such condition.
std::string condition_for(const std::optional<S3Client::Content>& seen) {
  if (!seen) return "If-None-Match: *";
  return seen->etag.empty() ? "" : "If-Match: " + seen->etag;
}

}  // namespace

Result<S3Options> S3Options::from_environment(std::string bucket, std::string endpoint) {
  const std::string named_endpoint = endpoint;
  S3Options options{std::move(bucket), std::move(endpoint)};
  for (const char* const name : {"AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL"}) {
    if (options.endpoint.empty()) options.endpoint = environment_text(name);
  }
  while (options.endpoint.ends_with('/')) options.endpoint.pop_back();
  if (!options.endpoint.empty() && !options.endpoint.starts_with("http://") &&
      !options.endpoint.starts_with("https://"))
    return Status::invalid_argument(
        "the S3 endpoint must begin with http:// or https://, but is '" +
        printable_line(options.endpoint) + "'");
  for (const char* const name : {"AWS_DEFAULT_REGION", "AWS_REGION"}) {
    if (std::string region = environment_text(name); !region.empty()) options.region = region;
  }
  if (options.endpoint.empty() && options.region.find_first_not_of(
                                      "abcdefghijklmnopqrstuvwxyz0123456789-") != std::string::npos)
    return Status::invalid_argument("AWS_REGION must be a region such as eu-west-1, not '" +
                                    printable_line(options.region) + "'");
  options.access_key_id = environment_text("AWS_ACCESS_KEY_ID");
  options.secret_access_key = environment_text("AWS_SECRET_ACCESS_KEY");
  options.session_token = environment_text("AWS_SESSION_TOKEN");
  options.ca_bundle = environment_text("AWS_CA_BUNDLE");
  if (options.ca_bundle.empty()) options.ca_bundle = system_authorities_file();
  if (!options.access_key_id.empty() && !options.secret_access_key.empty()) return options;
  Result<WebIdentity> identity = identity_from_environment(options, named_endpoint);
  if (!identity.ok()) return identity.status();
  options.identity = *std::move(identity);
  return options;
}

std::string S3Options::bucket_url() const {
  if (!endpoint.empty()) return endpoint + "/" + bucket;
  const std::string host = amazon_host("s3", region);
  // Amazon's certificate covers one more label before that host, and a label has no '_'.
  const bool is_one_label = bucket.find_first_of("._") == bucket.npos;
  return is_one_label ? fmt::format("https://{}.{}", bucket, host)
                      : fmt::format("https://{}/{}", host, bucket);
}

void S3Client::HandleCloser::operator()(void* handle) const { curl_easy_cleanup(handle); }

S3Client::S3Client(S3Options options) : options_(std::move(options)), handle_(curl_easy_init()) {}

std::string S3Client::url_of(std::string_view key) const {
  return fmt::format("s3://{}/{}", options_.bucket, key);
}

// The handle is reset, and has the request's method and body.
S3Client::Response S3Client::transfer(const std::string& url,
                                      const std::vector<std::string>& header_lines) {
  CURL* const curl = handle_.get();
  curl_slist* headers = nullptr;
  for (const std::string& line : header_lines) headers = curl_slist_append(headers, line.c_str());
  Response response;
  curl_easy_setopt(curl, CURLOPT_URL, url.c_str());
  curl_easy_setopt(curl, CURLOPT_HTTPHEADER, headers);
  if (!options_.ca_bundle.empty())
    curl_easy_setopt(curl, CURLOPT_CAINFO, options_.ca_bundle.c_str());
  if (options_.watch) {
    curl_easy_setopt(curl, CURLOPT_NOPROGRESS, 0L);
    curl_easy_setopt(curl, CURLOPT_XFERINFOFUNCTION, ask_watch);
    curl_easy_setopt(curl, CURLOPT_XFERINFODATA, &options_.watch);
  }
  curl_easy_setopt(curl, CURLOPT_NOSIGNAL, 1L);
  curl_easy_setopt(curl, CURLOPT_CONNECTTIMEOUT, 10L);
  curl_easy_setopt(curl, CURLOPT_LOW_SPEED_LIMIT, 1L);
  curl_easy_setopt(curl, CURLOPT_LOW_SPEED_TIME, 20L);
  curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, take_response_bytes);
  curl_easy_setopt(curl, CURLOPT_WRITEDATA, &response.body);
  std::vector<std::string> received;
  curl_easy_setopt(curl, CURLOPT_HEADERFUNCTION, take_header_line);
  curl_easy_setopt(curl, CURLOPT_HEADERDATA, &received);
  const CURLcode code = curl_easy_perform(curl);
  curl_slist_free_all(headers);
  if (code != CURLE_OK) return {.error = curl_easy_strerror(code)};
  curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &response.status);
  // Headers end with an empty line. An interim response, such as 100 Continue, has headers of its own.
  bool has_all_headers = false;
  for (const std::string& line : received) {
    if (line.starts_with("HTTP/")) has_all_headers = false;
    if (line == "\r\n" || line == "\n") has_all_headers = true;
    if (std::string etag = header_value(line, "etag"); !etag.empty()) response.etag = etag;
    if (std::string region = header_value(line, "x-amz-bucket-region"); !region.empty())
      response.bucket_region = region;
  }
  // libcurl 7.88 takes such a response for a whole one without a body.
  if (!has_all_headers || response.status / 100 == 1)
    return {.error = "the connection broke within the headers of the response"};
  return response;
}

// Unset: the keys are good. Otherwise the response stands for that of the request which needed them.
std::optional<S3Client::Response> S3Client::renew_keys() {
  constexpr uint64_t kMaxRetryMs = 30'000;
  if (!options_.identity) return std::nullopt;
  const WebIdentity& identity = *options_.identity;
  SessionKeys keys = SessionKeyCache::get(identity);
  if (steady_ms() >= keys.renew_ms) {
    std::optional<Response> failed = exchange_token(steady_ms() < keys.expires_ms);
    keys = SessionKeyCache::get(identity);
    const uint64_t now_ms = steady_ms();
    if (failed && now_ms >= keys.expires_ms) return failed;
    // The old keys serve meanwhile.
    if (failed)
      SessionKeyCache::set_renewal(identity,
                                   now_ms + std::min((keys.expires_ms - now_ms) / 2, kMaxRetryMs));
  }
  options_.access_key_id = std::move(keys.access_key_id);
  options_.secret_access_key = std::move(keys.secret_access_key);
  options_.session_token = std::move(keys.session_token);
  return std::nullopt;
}

// Unset: the cache has new keys.
std::optional<S3Client::Response> S3Client::exchange_token(bool has_valid_keys) {
  constexpr long kEarlyTimeoutMs = 2000;
  const WebIdentity& identity = *options_.identity;
  const Result<std::string> token = read_secret_file(identity.token_file);
  if (!token.ok())
    return Response{.error = fmt::format("{}: {}", identity.token_file, token.status().message())};
  const std::string form = fmt::format(
      "Action=AssumeRoleWithWebIdentity&Version=2011-06-15&RoleArn={}&RoleSessionName={}"
      "&WebIdentityToken={}",
      url_escaped(identity.role), url_escaped(identity.session_name),
      url_escaped(boost::algorithm::trim_copy(*token)));
  curl_easy_reset(handle_.get());
  curl_easy_setopt(handle_.get(), CURLOPT_POSTFIELDS, form.c_str());
  // A token service that hangs must not hold up a request that needs no new keys.
  if (has_valid_keys) curl_easy_setopt(handle_.get(), CURLOPT_TIMEOUT_MS, kEarlyTimeoutMs);
  const Response response = transfer(identity.service_url, {});
  const XmlTree tree = parse_xml(response.body);
  const auto keys = tree.get_child_optional(
      "AssumeRoleWithWebIdentityResponse.AssumeRoleWithWebIdentityResult.Credentials");
  const Result<uint64_t> expires_ms = parse_moment(keys ? keys->get("Expiration", "") : "");
  if (response.status != 200 || !keys || !expires_ms.ok()) {
    const ServiceError error(response.status, response.body);
    const std::string why = error.status == 0 ? response.error : error.text();
    return Response{.error = fmt::format("{} gives no keys for the web identity: {}",
                                         identity.service_url, why),
                    .is_final = !error.may_pass()};
  }
  const uint64_t life_ms = *expires_ms - std::min(*expires_ms, SystemClock().wall_ms());
  SessionKeyCache::put(
      identity, {keys->get("AccessKeyId", ""), keys->get("SecretAccessKey", ""),
                 keys->get("SessionToken", ""), steady_ms() + life_ms / 2, steady_ms() + life_ms});
  return std::nullopt;
}

S3Client::Response S3Client::send(const Request& request) {
  CURL* const curl = handle_.get();
  if (curl == nullptr) return {.error = "libcurl can't be started"};
  if (std::optional<Response> failed = renew_keys()) return *std::move(failed);
  curl_easy_reset(curl);
  const std::string url = options_.bucket_url() + "/" + url_escaped(request.key, "/") +
                          (request.query.empty() ? "" : "?" + request.query);
  std::vector<std::string> lines = {"x-amz-content-sha256: " + sha256_hex(request.body)};
  if (!options_.session_token.empty())
    lines.push_back("x-amz-security-token: " + options_.session_token);
  if (!request.condition.empty()) lines.push_back(request.condition);
  if (request.range) {
    lines.push_back(fmt::format("Range: bytes={}-{}", request.range->offset,
                                request.range->offset + request.range->count - 1));
  }
  if (std::string_view(request.method) == "PUT") {
    lines.emplace_back("Content-Type: application/octet-stream");
    if (const std::string md5 = md5_base64(request.body); !md5.empty())
      lines.push_back("Content-MD5: " + md5);
    curl_easy_setopt(curl, CURLOPT_POSTFIELDSIZE_LARGE,
                     static_cast<curl_off_t>(request.body.size()));
    curl_easy_setopt(curl, CURLOPT_POSTFIELDS, request.body.empty() ? "" : request.body.data());
  }
  curl_easy_setopt(curl, CURLOPT_CUSTOMREQUEST, request.method);
  curl_easy_setopt(curl, CURLOPT_AWS_SIGV4, ("aws:amz:" + options_.region + ":s3").c_str());
  curl_easy_setopt(curl, CURLOPT_USERNAME, options_.access_key_id.c_str());
  curl_easy_setopt(curl, CURLOPT_PASSWORD, options_.secret_access_key.c_str());
  return transfer(url, lines);
}

// kNotFound: the object is missing. kUnavailable: the request's condition does not hold.
Result<S3Client::Content> S3Client::perform(Request request) {
  using std::chrono::milliseconds, std::chrono::steady_clock;
  const auto begun = steady_clock::now();
  for (milliseconds pause(50);; pause = std::min(2 * pause, milliseconds(5000))) {
    Response response = send(request);
    was_reached_ |= response.status != 0;
    if (response.status / 100 == 2)
      return Content{std::move(response.body), std::move(response.etag)};
    if (response.status == 416) return Content();  // the range begins behind the end
    if (response.status == 412) return Status::unavailable(url_of(request.key) + " has changed");
    const ServiceError error(response.status, response.body);
    if (error.status == 404 && error.code != "NoSuchBucket" && !request.key.empty())
      return Status::not_found(url_of(request.key) + " is missing");
    if (error.code == "NoSuchBucket" && request.key.empty())
      return Status::not_found(url_of({}) + " does not exist (NoSuchBucket)");
    if (error.is_not_implemented() && !std::exchange(request.condition, {}).empty()) continue;
    // The keys of a web identity may end early, or by another clock.
    const bool has_old_keys = options_.identity && error.code == "ExpiredToken";
    if (has_old_keys) SessionKeyCache::put(*options_.identity, {});
    std::string why = error.status == 0 ? response.error : error.text();
    // An endpoint that has never answered is more likely wrong than down.
    const bool has_time =
        steady_clock::now() - begun <= std::chrono::seconds(was_reached_ ? 60 : 3);
    const bool may_pass = has_old_keys || (error.may_pass() && !response.is_final);
    if (request.may_repeat && may_pass && has_time && wait_to_repeat(options_.watch, why, pause))
      continue;
    // The service may have withdrawn the keys.
    if (options_.identity && error.status == 403)
      SessionKeyCache::set_renewal(*options_.identity, 0);
    if (!response.bucket_region.empty() && response.bucket_region != options_.region)
      why += fmt::format(" (the bucket is in another region: set AWS_REGION={})",
                         response.bucket_region);
    return Status::io_error(fmt::format(
        "{} of {}{} failed: {}", request.method, url_of(request.key),
        options_.endpoint.empty() ? "" : " at " + options_.endpoint, printable_line(why)));
  }
}

Status S3Client::put(const std::string& key, std::string_view bytes) {
  const Status done = perform({.method = "PUT", .key = key, .body = bytes}).status();
  return done.is(StatusCode::kNotFound) ? Status::io_error(url_of({}) + " does not exist") : done;
}

Status S3Client::put_if(const std::string& key, std::string_view bytes,
                        const std::optional<Content>& seen) {
  const Status sent =
      perform({.method = "PUT", .key = key, .body = bytes, .condition = condition_for(seen)})
          .status();
  if (sent.is(StatusCode::kIoError)) return sent;
  if (sent.is(StatusCode::kNotFound) && !seen)
    return Status::io_error(url_of({}) + " does not exist");
  // A refusal doesn't decide: if the first response was lost, the repeated request meets its own write.
  const Result<std::optional<Content>> stored = find(key);
  if (!stored.ok()) return stored.status();
  if (stored->has_value() && (*stored)->bytes == bytes) return {};
  return Status::unavailable("another writer has written " + url_of(key));
}

Result<std::string> S3Client::get(const std::string& key, std::optional<Range> range) {
  Result<Content> content = perform({.method = "GET", .key = key, .range = range});
  if (!content.ok()) return content.status();
  return std::move(content->bytes);
}

Result<std::optional<S3Client::Content>> S3Client::find(const std::string& key) {
  Result<Content> content = perform({.method = "GET", .key = key});
  if (content.status().is(StatusCode::kNotFound)) return std::optional<Content>();
  if (!content.ok()) return content.status();
  return std::optional(*std::move(content));
}

Status S3Client::remove_if(const std::string& key, const Content& seen) {
  return perform({.method = "DELETE",
                  .key = key,
                  .condition = condition_for(seen),
                  .may_repeat = false})
      .status();
}

Status S3Client::remove(const std::string& key) {
  const Status done = perform({.method = "DELETE", .key = key}).status();
  return done.is(StatusCode::kNotFound) ? Status() : done;
}

Result<std::vector<S3Client::Object>> S3Client::list(const std::string& prefix, bool is_deep) {
  std::vector<Object> objects;
  for (std::string token;;) {
    const std::string query =
        fmt::format("{}{}list-type=2&prefix={}",
                    token.empty() ? "" : "continuation-token=" + url_escaped(token) + "&",
                    is_deep ? "" : "delimiter=%2F&", url_escaped(prefix));
    const Result<Content> body = perform({.method = "GET", .key = {}, .query = query});
    if (!body.ok()) return body.status();
    const XmlTree tree = parse_xml(body->bytes);
    const auto page = tree.get_child_optional("ListBucketResult");
    const std::string next = page ? page->get("NextContinuationToken", "") : "";
    const bool has_more = page && page->get("IsTruncated", "") == "true";
    if (!page || (has_more && (next.empty() || next == token)))
      return Status::io_error("the listing of " + url_of(prefix) + " is malformed");
    for (const auto& [name, item] : *page) {
      if (name == "Contents")
        objects.push_back({item.get("Key", ""), item.get("Size", uint64_t{0})});
    }
    if (!has_more) return objects;
    token = next;
  }
}

}  // namespace syntropy
