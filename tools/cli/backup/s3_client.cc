#include "tools/cli/backup/s3_client.h"

#include <curl/curl.h>
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <boost/property_tree/xml_parser.hpp>
#include <chrono>
#include <cstdlib>
#include <sstream>
#include <thread>

#include "server/services/access/user.h"

namespace syntropy {

struct S3Client::Request {
  const char* method;
  std::string key;
  std::string query = {};  // sorted and escaped, because libcurl before 8.3 signs it as it is
  std::string_view body = {};
  std::optional<Range> range = {};
};

struct S3Client::Response {
  long status = 0;  // of HTTP; 0: `error` says why there is none
  std::string body = {};
  std::string error = {};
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

// Headers end with an empty line. An interim response, such as 100 Continue, has headers of its own.
size_t note_header_line(char* bytes, size_t size, size_t count, void* has_all_headers) {
  const std::string_view line(bytes, size * count);
  bool& has_all = *static_cast<bool*>(has_all_headers);
  if (line.starts_with("HTTP/")) has_all = false;
  if (line == "\r\n" || line == "\n") has_all = true;
  return line.size();
}

// What a service says about a failure, as one line of plain text.
std::string service_error(long status, const std::string& body) {
  const XmlTree tree = parse_xml(body);
  std::string text = fmt::format("HTTP {} {}: {}", status, tree.get("Error.Code", ""),
                                 tree.get("Error.Message", "no reason given").substr(0, 300));
  std::ranges::replace_if(
      text, [](char c) { return c < ' ' || c > '~'; }, '?');
  return text;
}

}  // namespace

Result<S3Options> S3Options::from_environment(std::string bucket, std::string endpoint) {
  S3Options options{std::move(bucket), std::move(endpoint)};
  while (options.endpoint.ends_with('/')) options.endpoint.pop_back();
  if (!options.endpoint.empty() && !options.endpoint.starts_with("http://") &&
      !options.endpoint.starts_with("https://"))
    return Status::invalid_argument("--s3-endpoint must begin with http:// or https://");
  for (const char* const name : {"AWS_DEFAULT_REGION", "AWS_REGION"}) {
    if (std::string region = environment_text(name); !region.empty()) options.region = region;
  }
  options.access_key_id = environment_text("AWS_ACCESS_KEY_ID");
  options.secret_access_key = environment_text("AWS_SECRET_ACCESS_KEY");
  options.session_token = environment_text("AWS_SESSION_TOKEN");
  options.ca_bundle = environment_text("AWS_CA_BUNDLE");
  if (options.access_key_id.empty() || options.secret_access_key.empty())
    return Status::invalid_argument("for s3://, set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY");
  return options;
}

void S3Client::HandleCloser::operator()(void* handle) const { curl_easy_cleanup(handle); }

S3Client::S3Client(S3Options options) : options_(std::move(options)), handle_(curl_easy_init()) {}

std::string S3Client::url_of(std::string_view key) const {
  return fmt::format("s3://{}/{}", options_.bucket, key);
}

S3Client::Response S3Client::send(const Request& request) {
  CURL* const curl = handle_.get();
  if (curl == nullptr) return {.error = "libcurl can't be started"};
  curl_easy_reset(curl);
  std::string url = options_.endpoint.empty() ? fmt::format("https://{}.s3.{}.amazonaws.com",
                                                            options_.bucket, options_.region)
                                              : options_.endpoint + "/" + options_.bucket;
  url += "/" + url_escaped(request.key, "/") + (request.query.empty() ? "" : "?" + request.query);
  std::vector<std::string> lines = {"x-amz-content-sha256: " + sha256_hex(request.body)};
  if (!options_.session_token.empty())
    lines.push_back("x-amz-security-token: " + options_.session_token);
  if (request.range) {
    lines.push_back(fmt::format("Range: bytes={}-{}", request.range->offset,
                                request.range->offset + request.range->count - 1));
  }
  if (std::string_view(request.method) == "PUT") {
    lines.emplace_back("Content-Type: application/octet-stream");
    curl_easy_setopt(curl, CURLOPT_POSTFIELDSIZE_LARGE,
                     static_cast<curl_off_t>(request.body.size()));
    curl_easy_setopt(curl, CURLOPT_POSTFIELDS, request.body.empty() ? "" : request.body.data());
  }
  curl_slist* headers = nullptr;
  for (const std::string& line : lines) headers = curl_slist_append(headers, line.c_str());
  Response response;
  curl_easy_setopt(curl, CURLOPT_URL, url.c_str());
  curl_easy_setopt(curl, CURLOPT_CUSTOMREQUEST, request.method);
  curl_easy_setopt(curl, CURLOPT_HTTPHEADER, headers);
  curl_easy_setopt(curl, CURLOPT_AWS_SIGV4, ("aws:amz:" + options_.region + ":s3").c_str());
  curl_easy_setopt(curl, CURLOPT_USERNAME, options_.access_key_id.c_str());
  curl_easy_setopt(curl, CURLOPT_PASSWORD, options_.secret_access_key.c_str());
  if (!options_.ca_bundle.empty())
    curl_easy_setopt(curl, CURLOPT_CAINFO, options_.ca_bundle.c_str());
  curl_easy_setopt(curl, CURLOPT_CONNECTTIMEOUT, 10L);
  curl_easy_setopt(curl, CURLOPT_LOW_SPEED_LIMIT, 1L);
  curl_easy_setopt(curl, CURLOPT_LOW_SPEED_TIME, 20L);
  curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, take_response_bytes);
  curl_easy_setopt(curl, CURLOPT_WRITEDATA, &response.body);
  bool has_all_headers = false;
  curl_easy_setopt(curl, CURLOPT_HEADERFUNCTION, note_header_line);
  curl_easy_setopt(curl, CURLOPT_HEADERDATA, &has_all_headers);
  const CURLcode code = curl_easy_perform(curl);
  curl_slist_free_all(headers);
  if (code != CURLE_OK) return {.error = curl_easy_strerror(code)};
  curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &response.status);
  // libcurl 7.88 takes such a response for a whole one without a body.
  if (!has_all_headers || response.status / 100 == 1)
    return {.error = "the connection broke within the headers of the response"};
  return response;
}

Result<std::string> S3Client::perform(const Request& request) {
  using std::chrono::milliseconds, std::chrono::steady_clock;
  // An endpoint that has never answered is more likely wrong than down.
  const auto begun = steady_clock::now();
  for (milliseconds pause(50);; pause = std::min(2 * pause, milliseconds(5000))) {
    Response response = send(request);
    was_reached_ |= response.status != 0;
    if (response.status / 100 == 2) return std::move(response.body);
    if (response.status == 416) return std::string();  // the range begins behind the end
    const std::string why =
        response.status == 0 ? response.error : service_error(response.status, response.body);
    if (response.status == 404 && why.find("NoSuchBucket") == why.npos && !request.key.empty())
      return Status::not_found(url_of(request.key) + " is missing");
    const bool may_pass = response.status == 0 || response.status >= 500 ||
                          response.status == 429 || response.status == 408 ||
                          why.find("RequestTimeout") != why.npos;
    if (!may_pass || steady_clock::now() - begun > std::chrono::seconds(was_reached_ ? 60 : 3)) {
      return Status::io_error(
          fmt::format("{} of {}{} failed: {}", request.method, url_of(request.key),
                      options_.endpoint.empty() ? "" : " at " + options_.endpoint, why));
    }
    std::this_thread::sleep_for(pause);
  }
}

Status S3Client::put(const std::string& key, std::string_view bytes) {
  const Status done = perform({.method = "PUT", .key = key, .body = bytes}).status();
  return done.is(StatusCode::kNotFound) ? Status::io_error(url_of({}) + " does not exist") : done;
}

Result<std::string> S3Client::get(const std::string& key, std::optional<Range> range) {
  return perform({.method = "GET", .key = key, .range = range});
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
    const Result<std::string> body = perform({.method = "GET", .key = {}, .query = query});
    if (!body.ok()) return body.status();
    const XmlTree tree = parse_xml(*body);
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
