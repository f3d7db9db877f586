#pragma once
// The console's changes to a cluster: records, topics and groups.

#include <atomic>
#include <optional>
#include <stdexcept>
#include <string>
#include <string_view>
#include <vector>

#include "ui/console.h"
#include "ui/json.h"

namespace klamm::tools::ui {

/// The cluster may have made the change, or a part of it, or may still make it.
class UnknownOutcome : public std::runtime_error {
 public:
  using std::runtime_error::runtime_error;
};

struct WriteContext {
  const ConsoleOptions& options;
  std::vector<std::string> liveBrokers;  ///< addresses; if there are none, the clients use bootstrap.servers
  const std::atomic<bool>& isStopped;    ///< ends the wait for the cluster
};

/// Blocks until the cluster has confirmed the write, also through a failover. Returns nullopt for an unknown name.
/// Any exception but UnknownOutcome means that nothing has changed.
[[nodiscard]] std::optional<Json> runWrite(std::string_view name, const Json& request, const WriteContext& context);

}  // namespace klamm::tools::ui
