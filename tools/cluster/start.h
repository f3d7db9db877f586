#pragma once
// klamm cluster start and run: a local cluster with one process per node.

#include <string>
#include <vector>

namespace klamm::tools {

/// Starts the nodes and runs them until Ctrl-C. Prints a line as each node becomes ready, then all addresses. Returns
/// the exit code, which is 1 if a node exited unexpectedly.
int startCluster(const std::vector<std::string>& words, const std::string& calledAs);

/// Starts the nodes, runs the command after "--", and stops them. Returns the command's exit code.
int runWithCluster(const std::vector<std::string>& words, const std::string& calledAs);

}  // namespace klamm::tools
