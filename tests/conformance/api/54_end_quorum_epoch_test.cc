// EndQuorumEpoch, key 54.

#include "protocol/54_end_quorum_epoch.h"

#include "conformance/api/controller.h"

namespace klamm::conformance {
namespace {

class EndQuorumEpoch : public Controller {};

TEST_F(EndQuorumEpoch, RejectsOldLeadersAndOtherClustersInEveryVersion) {
  for (std::int16_t version = 0; version <= 1; ++version) {
    SCOPED_TRACE(version);
    expectFencesOldLeader<protocol::EndQuorumEpochRequest>(version);
    expectRejectsOtherCluster<protocol::EndQuorumEpochRequest>(version);
  }
}

}  // namespace
}  // namespace klamm::conformance
