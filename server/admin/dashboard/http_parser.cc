// The only file that includes Beast, which is slow to compile.
#include "server/admin/dashboard/http_parser.h"

#include <boost/beast/http/parser.hpp>
#include <boost/beast/http/string_body.hpp>

#include "storage/base/text.h"

namespace syntropy {

namespace http = boost::beast::http;

struct HttpParser::Beast : http::request_parser<http::string_body> {};

HttpParser::HttpParser() : beast_(std::make_unique<Beast>()) {
  beast_->header_limit(kMostHeaderBytes);
  beast_->body_limit(kMostBodyBytes);
}

HttpParser::~HttpParser() = default;

HttpParser::State HttpParser::feed(std::string_view bytes) {
  unparsed_.append(bytes);
  fed_bytes_ += bytes.size();
  while (!unparsed_.empty()) {
    boost::beast::error_code error;
    unparsed_.erase(
        0, beast_->put(boost::asio::const_buffer(unparsed_.data(), unparsed_.size()), error));
    if (error == http::error::need_more) break;
    if (error == http::error::header_limit) return State::kLongHeader;
    if (error == http::error::body_limit) return State::kLongBody;
    if (error) return State::kMalformed;
    if (beast_->is_done()) return State::kComplete;
  }
  // Beast's limits don't cover the framing of chunks.
  return fed_bytes_ > kMostHeaderBytes + kMostBodyBytes ? State::kLongBody : State::kIncomplete;
}

HttpRequest HttpParser::request() const {
  const auto& message = beast_->get();
  HttpRequest request;
  request.method = std::string(message.method_string());
  request.path = std::string(message.target().substr(0, message.target().find('?')));
  request.body = message.body();
  for (const auto& field : message) {
    request.headers.emplace(to_lower(std::string(field.name_string())), std::string(field.value()));
  }
  return request;
}

std::string response_head(const HttpResponse& response) {
  const std::string reason(http::obsolete_reason(http::int_to_status(response.status)));
  return "HTTP/1.1 " + std::to_string(response.status) + " " + reason +
         "\r\nContent-Type: " + response.type +
         "\r\nContent-Length: " + std::to_string(response.body.size()) + "\r\n" + response.headers +
         "Connection: close\r\n"
         "Cache-Control: no-store\r\n"
         "Content-Security-Policy: default-src 'self'; base-uri 'none'; frame-ancestors 'none'\r\n"
         "Referrer-Policy: no-referrer\r\n"
         "X-Content-Type-Options: nosniff\r\n\r\n";
}

}  // namespace syntropy
