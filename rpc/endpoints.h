// The addresses that a Resolver (resolver.h) has found, as Asio dials them.
//
// Thread safety: a pure function.
#pragma once

#include <boost/asio/ip/tcp.hpp>
#include <string>
#include <vector>

namespace syntropy {

inline std::vector<boost::asio::ip::tcp::endpoint> endpoints_of(
    const std::vector<std::string>& hosts, uint16_t port) {
  std::vector<boost::asio::ip::tcp::endpoint> endpoints;
  for (const std::string& host : hosts) {
    boost::system::error_code error;
    const boost::asio::ip::address ip = boost::asio::ip::make_address(host, error);
    if (!error) endpoints.emplace_back(ip, port);
  }
  return endpoints;
}

}  // namespace syntropy
