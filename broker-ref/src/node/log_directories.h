#pragma once
// Checks, locks and formats a node's directories at startup.

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "log/log_manager.h"
#include "log/storage.h"
#include "node/disk_failures.h"
#include "node/node.h"

namespace klamm::broker {

/// For a controller that has lost its metadata log, and whose settings name no other voter.
inline constexpr const char* kAdviceToRejoin =
    "If the cluster has other controllers, list them in controller.quorum.bootstrap.servers and unset "
    "controller.quorum.voters";

inline const TopicPartition kMetadataPartition{"__cluster_metadata", 0};

/// Threading: the thread that starts the node.
class LogDirectories {
 public:
  /// A sole voter may begin a new cluster in empty directories.
  LogDirectories(const Node::Options& options, std::int32_t nodeId, bool isSoleVoter, DiskFailures& failures)
      : options_(options), nodeId_(nodeId), isSoleVoter_(isSoleVoter), failures_(failures) {}

  /// Sets `logs` and `identity`.
  [[nodiscard]] Status open();

  std::unique_ptr<log::LogManager> logs;
  log::StorageIdentity identity;

 private:
  [[nodiscard]] Status open(std::vector<std::string> directories, const std::string& metadataPath);
  [[nodiscard]] bool omitFailed(std::vector<std::string>& directories, const std::string& metadataPath);
  [[nodiscard]] Status checkMetadataPlace() const;

  const Node::Options& options_;
  std::int32_t nodeId_;
  bool isSoleVoter_;
  DiskFailures& failures_;
};

}  // namespace klamm::broker
