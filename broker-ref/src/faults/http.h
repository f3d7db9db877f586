#pragma once
// Fault commands over HTTP: POST runs the scenario in the body, and GET lists the commands. Every user of the machine
// can reach the port, so the URL's path is a random secret.

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "base/result.h"

namespace klamm::broker::faults {

class Injector;

/// Serves on background threads. The destructor waits for running commands, so cancel the injector first.
class HttpEndpoint {
 public:
  /// Listens on 127.0.0.1. Port 0 picks a free port.
  [[nodiscard]] static Result<std::unique_ptr<HttpEndpoint>> open(Injector& injector, std::uint16_t port);
  virtual ~HttpEndpoint() = default;
  [[nodiscard]] virtual std::string url() const = 0;
};

/// Runs a scenario through the endpoint at `url` and returns its output.
[[nodiscard]] Result<std::string> post(const std::string& url, std::string_view scenario);

}  // namespace klamm::broker::faults
