#pragma once
// The HTTP server of the fault endpoint, the metrics, the web console and the schema registry.

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace klamm::broker::http {

inline constexpr std::size_t kMaxConnections = 64;

using Fields = std::map<std::string, std::string, std::less<>>;

struct Request {
  std::string method = {};  ///< "GET" (also for HEAD), "POST", "PUT" or "DELETE"
  std::string path = {};
  Fields query = {};    ///< decoded
  Fields headers = {};  ///< with names in lower case
  std::string body = {};
  std::vector<std::string> segments = {};  ///< see segmentsOf()

  /// Returns an empty string for a missing header.
  [[nodiscard]] std::string header(std::string_view name) const {
    const auto found = headers.find(name);
    return found == headers.end() ? "" : found->second;
  }
};

/// Splits a URL's path at its slashes and then decodes it, so a segment may hold an escaped slash. Drops the query and
/// the slashes at both ends.
[[nodiscard]] std::vector<std::string> segmentsOf(std::string_view target);

struct Response {
  int status = 200;
  std::string body = {};
  std::string contentType = "text/plain; charset=utf-8";
  Fields headers = {};  ///< sent unchecked, so they must not hold a client's text
};

struct ServerOptions {
  std::string purpose = {};  ///< completes "cannot listen for ..."
  std::string host = "127.0.0.1";
  std::uint16_t port = 0;  ///< 0 picks a free port
  /// Names that the Host header may have, besides `host`, localhost and loopback addresses. Others get 403, because a
  /// web site can point its own name at this machine. If `host` is not a loopback address, any IP address is allowed.
  std::vector<std::string> allowedHosts = {};
  std::size_t threads = 8;  ///< handlers that may run at once
  std::size_t maxBodyBytes = 0;
  Fields headers = {};  ///< added to every response, also to errors
  /// Maximum time for each of these: to receive a request, to wait for a free thread, and to send the response.
  std::chrono::milliseconds timeout = std::chrono::seconds(30);
  bool allowsPutAndDelete = false;
};

/// Serves on background threads. The destructor waits for running handlers.
///
/// Headers may have 32 KiB, and 8 KiB per line. Range, Accept-Encoding and Cookie are ignored, and compressed bodies
/// are refused. With 64 connections open, a new one replaces the one that has waited longest for its client.
class Server {
 public:
  /// Runs on a thread that ends with the request. An exception gives status 500.
  using Handler = std::function<Response(const Request&)>;

  [[nodiscard]] static Result<std::unique_ptr<Server>> open(ServerOptions options, Handler handler);
  virtual ~Server() = default;
  /// Returns "http://HOST:PORT".
  [[nodiscard]] virtual std::string url() const = 0;
};

/// Posts plain text to `path`, which starts with a slash. Returns nothing if the server does not respond.
[[nodiscard]] std::optional<Response> post(const std::string& host, int port, std::string_view path,
                                           const std::string& body, std::chrono::seconds timeout);

}  // namespace klamm::broker::http
