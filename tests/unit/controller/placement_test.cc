#include "controller/placement.h"

#include "controller/registration.h"
#include "unit/controller/cluster_fixture.h"

namespace klamm::broker::controller {
namespace {

using Placed = std::vector<std::vector<std::int32_t>>;

class Placement : public ClusterTest {
 protected:
  Placement() : ClusterTest(0) {}
  void addBrokers(const std::vector<std::string>& racks) {
    for (std::int32_t id = 0; const std::string& rack : racks) {
      ++id;
      apply(registrationRecords({.id = id, .rack = rack}, image_->offset() + 1).value());
    }
  }
};

TEST_F(Placement, SpreadsReplicasAndLeadersOverRacks) {
  addBrokers({"a", "a", "b", "b"});
  EXPECT_EQ(placeReplicas(*image_, 4, 2, 0).value(), (Placed{{1, 3}, {3, 1}, {2, 4}, {4, 2}}));
}

TEST_F(Placement, PlacesRemainingReplicasInTheLargerRack) {
  addBrokers({"a", "b", "b", "b"});
  EXPECT_EQ(placeReplicas(*image_, 3, 4, 0).value(), (Placed{{1, 2, 3, 4}, {2, 1, 3, 4}, {1, 3, 4, 2}}));
}

TEST_F(Placement, UsesAFencedBrokerOnlyAsALastResort) {
  addBrokers({"a", "a", "a"});
  apply(BrokerFencing(context(), {{{1, image_->broker(1)->epoch}}}).outcome.records);
  EXPECT_EQ(placeReplicas(*image_, 2, 2, 0).value(), (Placed{{2, 3}, {3, 2}}));
  EXPECT_EQ(placeReplicas(*image_, 1, 3, 0).value(), (Placed{{2, 3, 1}}));
  EXPECT_FALSE(placeReplicas(*image_, 1, 4, 0));
  EXPECT_FALSE(checkReplicas(*image_, {1})) << "should reject replicas that could never provide a leader";
}

}  // namespace
}  // namespace klamm::broker::controller
