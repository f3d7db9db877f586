#pragma once
// The files and data directories of a local cluster. All functions throw ToolError.

#include <filesystem>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "cluster/node_processes.h"

namespace klamm::tools {

/// Keeps a second `klamm cluster start` out of a directory, even while none of its nodes is running.
class ClusterLock {
 public:
  explicit ClusterLock(const std::string& directory);
  ~ClusterLock();
  ClusterLock(const ClusterLock&) = delete;
  ClusterLock& operator=(const ClusterLock&) = delete;

 private:
  int descriptor_;
};

/// The file to which all nodes append their logs. It replaces that of an earlier run.
class ClusterLog {
 public:
  explicit ClusterLog(const std::filesystem::path& directory);
  ~ClusterLog();
  ClusterLog(const ClusterLog&) = delete;
  ClusterLog& operator=(const ClusterLog&) = delete;

  [[nodiscard]] const std::string& path() const noexcept { return path_; }
  [[nodiscard]] int descriptor() const noexcept { return descriptor_; }
  /// Returns the last lines. They fit into a pipe that nobody reads.
  [[nodiscard]] std::string lastLines() const;

 private:
  std::string path_;
  int descriptor_;
};

/// The nodes of a new cluster and their addresses.
struct ClusterLayout {
  int nodes = 3;
  int firstPort = 0;            ///< for clients; 0 picks free ports
  std::string advertised = {};  ///< if set, the nodes accept clients on all interfaces and give them this host
  bool isTemporary = false;     ///< its directory is removed at exit
};

/// Returns the number of nodes in the directory, or 0 if it has none yet.
[[nodiscard]] int nodesIn(const std::filesystem::path& directory);
/// Writes a file for each node. Reuses existing files, so that a restarted cluster keeps its addresses.
/// `protocol` is the security protocol of all listeners, and `more` has further lines for each file.
[[nodiscard]] std::vector<ClusterNode> makeFiles(const std::filesystem::path& directory, const ClusterLayout& layout,
                                                 std::string_view protocol = "PLAINTEXT", std::string_view more = {});
/// Returns the address that a file of makeFiles() gives to clients.
[[nodiscard]] net::Endpoint advertisedAddress(const ClusterNode& node);
/// Writes a file that only its owner may read, since it may hold secrets.
void writePrivateFile(const std::filesystem::path& path, std::string_view text);
[[nodiscard]] std::vector<ClusterNode> givenFiles(const std::vector<std::string>& files);
/// Returns what the nodes will log about their settings, such as a misspelt key.
[[nodiscard]] std::set<std::string> warningsAbout(const std::vector<ClusterNode>& nodes);
/// Checks that the nodes can start, and returns the cluster's id. Formats the controllers of a new dynamic quorum.
[[nodiscard]] std::string prepareDirectories(const std::vector<ClusterNode>& nodes);

}  // namespace klamm::tools
