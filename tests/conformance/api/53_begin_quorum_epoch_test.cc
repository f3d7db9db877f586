// BeginQuorumEpoch, key 53.

#include "protocol/53_begin_quorum_epoch.h"

#include "conformance/api/controller.h"

namespace klamm::conformance {
namespace {

class BeginQuorumEpoch : public Controller {};

TEST_F(BeginQuorumEpoch, RejectsOldLeadersAndOtherClustersInEveryVersion) {
  for (std::int16_t version = 0; version <= 1; ++version) {
    SCOPED_TRACE(version);
    expectFencesOldLeader<protocol::BeginQuorumEpochRequest>(version);
    expectRejectsOtherCluster<protocol::BeginQuorumEpochRequest>(version);
  }
}

}  // namespace
}  // namespace klamm::conformance
