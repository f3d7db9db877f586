#pragma once
// The options --user, --user-file, --acls and --tls of `klamm cluster start`. All functions throw ToolError or
// UsageError.

#include <filesystem>
#include <string>
#include <vector>

#include "cluster/directories.h"
#include "common/arguments.h"

namespace klamm::tools {

[[nodiscard]] bool asksForSecurity(const Arguments& arguments);
/// Writes the files of a new secured cluster and those of its clients, and formats the nodes with the users.
[[nodiscard]] std::vector<ClusterNode> makeSecuredFiles(const std::filesystem::path& directory,
                                                        const ClusterLayout& layout, const Arguments& arguments);
/// Returns the properties files for the clients of the cluster in `directory`, sorted.
[[nodiscard]] std::vector<std::string> clientFilesIn(const std::filesystem::path& directory);
/// Returns the path of that cluster's certificate. The file exists only with --tls.
[[nodiscard]] inline std::filesystem::path certificateIn(const std::filesystem::path& directory) {
  return directory / "certificate.pem";
}

}  // namespace klamm::tools
