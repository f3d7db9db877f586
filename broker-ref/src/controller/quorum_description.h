#pragma once
// Describes the metadata quorum for DescribeQuorum.

#include <cstdint>

#include "base/clock.h"
#include "controller/controller_client.h"
#include "raft/quorum_core.h"

namespace klamm::broker::controller {

/// `self` and `logEnd` are the id and the log end offset of the node that runs `core`.
[[nodiscard]] QuorumDescription describe(const raft::QuorumCore& core, std::int32_t self, std::int64_t logEnd,
                                         const Clock& clock);

}  // namespace klamm::broker::controller
