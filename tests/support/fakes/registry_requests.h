#pragma once
// Requests for the registry's pure core, without a socket.

#include <sstream>
#include <string>

#include "http_server/server.h"

namespace klamm::test {

/// Parses "METHOD /path?name=value&name=value BODY".
inline broker::http::Request requestOf(const std::string& line) {
  broker::http::Request request;
  std::istringstream words(line);
  std::getline(words >> request.method >> request.path >> std::ws, request.body);
  request.segments = broker::http::segmentsOf(request.path);
  std::istringstream query(request.path);
  std::getline(query, request.path, '?');
  for (std::string name; std::getline(query, name, '=');) std::getline(query, request.query[name], '&');
  return request;
}

}  // namespace klamm::test
