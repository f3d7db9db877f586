#include "controller/registration.h"

#include <gtest/gtest.h>

#include "image/image_builder.h"
#include "protocol/records/partition_record.h"
#include "protocol/records/topic_record.h"

namespace klamm::broker::controller {
namespace {

/// Two live brokers. Partition 0 is on both, and partition 1 only on broker 1.
class Registration : public testing::Test {
 protected:
  Registration() {
    for (const std::int32_t id : {1, 2}) {
      protocol::BrokerRegistrationRequest request;
      request.brokerId = id;
      request.incarnationId = Uuid{7, static_cast<std::uint64_t>(id)};
      apply(RegisterBrokerChange(context(), request).outcome.records);
      heartbeat(id);
    }
    RecordList records;
    protocol::TopicRecord topic;
    topic.name = "t";
    topic.topicId = Uuid{1, 1};
    EXPECT_TRUE(records.add(topic, /*version=*/0));
    for (std::int32_t p = 0; p < 2; ++p) {
      protocol::PartitionRecord partition;
      partition.partitionId = p;
      partition.topicId = topic.topicId;
      partition.replicas = p == 0 ? std::vector<std::int32_t>{1, 2} : std::vector<std::int32_t>{1};
      partition.isr = partition.replicas;
      partition.leader = 1;
      partition.directories.resize(partition.replicas.size());
      EXPECT_TRUE(records.add(partition, /*version=*/2));
    }
    apply(records);
  }
  [[nodiscard]] ControlContext context() {
    return {.image = *image_,
            .config = config_,
            .random = *random_,
            .log = log_,
            .brokerId = 1,
            .offlineDirectories = {},
            .nextOffset = image_->offset() + 1};
  }
  void apply(const RecordList& records) {
    image::ImageBuilder builder(image_);
    std::int64_t offset = image_->offset() + 1;
    for (const Buffer& value : records.values()) {
      ASSERT_TRUE(builder.replay(value, offset));
      ++offset;
    }
    image_ = builder.finish(1).image;
  }
  void heartbeat(std::int32_t broker, bool wantShutDown = false) {
    protocol::BrokerHeartbeatRequest request;
    request.brokerId = broker;
    request.brokerEpoch = image_->broker(broker)->epoch;
    request.currentMetadataOffset = image_->offset();
    request.wantShutDown = wantShutDown;
    apply(BrokerHeartbeatChange(context(), request).outcome.records);
  }
  [[nodiscard]] const image::PartitionImage& partition(std::int32_t p) const { return *image_->partition("t", p); }

  config::BrokerConfig config_;
  std::unique_ptr<Random> random_ = seededRandom(1);
  Log log_;
  std::shared_ptr<const image::ClusterImage> image_ = std::make_shared<image::ClusterImage>();
};

TEST_F(Registration, AnInSyncReplicaTakesOverAndStaysLeader) {
  heartbeat(1, /*wantShutDown=*/true);
  EXPECT_EQ(partition(0).leader, 2);
  EXPECT_EQ(partition(0).isr, std::vector<std::int32_t>{2});
  heartbeat(1);
  EXPECT_EQ(partition(0).leader, 2) << "broker 1 lacks the records written while it was away";
  EXPECT_EQ(partition(0).isr, std::vector<std::int32_t>{2});
}

TEST_F(Registration, APartitionWaitsForItsLastInSyncReplica) {
  apply(BrokerFencing(context(), {{{1, image_->broker(1)->epoch}}}).outcome.records);
  EXPECT_EQ(partition(1).leader, -1);
  EXPECT_EQ(partition(1).isr, std::vector<std::int32_t>{1});
  apply(BrokerFencing(context(), {{{2, image_->broker(2)->epoch}}}).outcome.records);
  heartbeat(1);
  EXPECT_EQ(partition(1).leader, 1);
  EXPECT_EQ(partition(0).leader, -1) << "only broker 2 has all records";
  heartbeat(2);
  EXPECT_EQ(partition(0).leader, 2);
}

TEST_F(Registration, ADeadFollowerIsNotElectedInPlaceOfALeaderThatDiedWithIt) {
  apply(BrokerFencing(context(), {{{1, image_->broker(1)->epoch}, {2, image_->broker(2)->epoch}}}).outcome.records);
  EXPECT_EQ(partition(0).leader, -1);
  EXPECT_EQ(partition(0).isr, std::vector<std::int32_t>{1});
}

TEST_F(Registration, ADuplicateWithTheSameAddressDoesNotEvictALiveBroker) {
  protocol::BrokerRegistrationRequest request{.brokerId = 3, .incarnationId = {8, 1}};
  request.listeners.push_back({"PLAINTEXT", "kafka", 9092});
  apply(RegisterBrokerChange(context(), request).outcome.records);
  heartbeat(3);
  request.incarnationId = {8, 2};
  EXPECT_EQ(RegisterBrokerChange(context(), request).outcome.response.errorCode,
            ErrorCode::DuplicateBrokerRegistration);
}

}  // namespace
}  // namespace klamm::broker::controller
