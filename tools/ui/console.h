#pragma once
// The web console: its pages, its API and /metrics.

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/result.h"
#include "common/client_config.h"
#include "ui/timeline.h"

namespace klamm::tools::ui {

/// A node of a cluster that this process started.
struct OwnNode {
  std::int32_t id = 0;
  std::string state = {};                  ///< "stopped", "starting", "running" or "paused"
  std::vector<std::int32_t> cutFrom = {};  ///< the nodes to or from which a link is cut
};

/// Controls a cluster that this process started. Any thread may call the functions.
struct OwnCluster {
  std::function<std::vector<OwnNode>()> nodes = {};
  std::function<Result<std::string>(std::string_view commands)> runFaults = {};
};

struct ConsoleOptions {
  /// The settings of its clients. With schema.registry.url, it decodes records. Only addresses reach the browser.
  PropertyMap client = {};
  Millis timeout{1000};  ///< for a request to one node
  std::string host = "127.0.0.1";
  std::uint16_t port = 0;
  std::vector<std::string> allowedHosts = {};
  std::string metricsToken = {};  ///< opens only /metrics; without it, `isMetricsOnly` needs no token
  bool allowsWrites = false;
  bool isMetricsOnly = false;
  std::optional<OwnCluster> own = {};
};

/// Serves on background threads until it is destroyed. The destructor waits for running fault commands.
class Console {
 public:
  /// Throws if it cannot listen, or if the client settings are invalid. The cluster need not be reachable.
  Console(ConsoleOptions options, Timeline& timeline);
  ~Console();

  [[nodiscard]] std::string url() const;
  [[nodiscard]] const std::string& token() const noexcept;
  /// Returns the address to open. The token is in its fragment, which browsers do not send.
  [[nodiscard]] std::string link() const;

 private:
  class Routes;
  std::unique_ptr<Routes> routes_;
};

}  // namespace klamm::tools::ui
