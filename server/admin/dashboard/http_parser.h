// HTTP/1.1 from and to bytes, by Boost.Beast. No I/O. A connection carries one request.
//
// Thread safety: none.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>

namespace syntropy {

struct HttpPeer {
  std::string host;      // its IP address
  uint64_t network = 0;  // as Client::network
  bool loopback = false;
  bool tls = false;
};

struct HttpRequest {
  HttpPeer peer;
  std::string method;
  std::string path;                            // without the query, not decoded
  std::map<std::string, std::string> headers;  // names in lower case
  std::string body;

  /// Empty if it is missing.
  std::string header(const std::string& name) const {
    const auto found = headers.find(name);
    return found == headers.end() ? std::string() : found->second;
  }
};

struct HttpResponse {
  unsigned status = 200;
  std::string body;
  std::string type = "text/plain; charset=utf-8";
  std::string headers = {};  // further lines, each with its CRLF
};

class HttpParser {
 public:
  static constexpr uint32_t kMostHeaderBytes = 16 << 10;
  static constexpr uint32_t kMostBodyBytes = 16 << 10;

  enum class State : uint8_t { kIncomplete, kComplete, kMalformed, kLongHeader, kLongBody };

  HttpParser();
  ~HttpParser();
  /// Takes the next bytes. Call it again only after kIncomplete.
  State feed(std::string_view bytes);
  /// After kComplete. The peer is left empty.
  HttpRequest request() const;

 private:
  struct Beast;
  std::unique_ptr<Beast> beast_;
  std::string unparsed_;
  size_t fed_bytes_ = 0;
};

/// All that precedes the body. It forbids caching, framing, inline scripts and other origins.
std::string response_head(const HttpResponse& response);

}  // namespace syntropy
