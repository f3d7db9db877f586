#pragma once
// Formats quorum messages for failure reports.

#include <string>

#include "raft/raft_driver.h"

namespace klamm::quorum_sim {

[[nodiscard]] std::string describe(const broker::raft::Request& request);
[[nodiscard]] std::string describe(const broker::raft::QuorumNetwork::Outcome& response);

}  // namespace klamm::quorum_sim
