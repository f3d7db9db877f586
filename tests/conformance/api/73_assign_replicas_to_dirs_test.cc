// AssignReplicasToDirs, key 73.

#include "protocol/73_assign_replicas_to_dirs.h"

#include "conformance/api/controller.h"

namespace klamm::conformance {
namespace {

class AssignReplicasToDirs : public Controller {};

TEST_F(AssignReplicasToDirs, NeedsTheCurrentBrokerEpochAndAKnownTopic) {
  const auto broker = registration();
  protocol::AssignReplicasToDirsRequest request{kAbsentBroker, client_.call(broker, /*version=*/4).brokerEpoch};
  request.directories.push_back({broker.logDirs[0], {{Uuid{5, 5}, {{0}}}}});
  const auto response = client_.call(request, /*version=*/0);
  EXPECT_EQ(response.errorCode, ErrorCode::None);
  EXPECT_EQ(response.directories.at(0).topics.at(0).partitions.at(0).errorCode, ErrorCode::UnknownTopicId);
  --request.brokerEpoch;
  EXPECT_EQ(client_.call(request, /*version=*/0).errorCode, ErrorCode::StaleBrokerEpoch);
}

}  // namespace
}  // namespace klamm::conformance
