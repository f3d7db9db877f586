#include "image/image_writer.h"

#include <gtest/gtest.h>

#include "image/image_builder.h"
#include "protocol/records/access_control_entry_record.h"
#include "protocol/records/client_quota_record.h"
#include "protocol/records/config_record.h"
#include "protocol/records/feature_level_record.h"
#include "protocol/records/partition_record.h"
#include "protocol/records/producer_ids_record.h"
#include "protocol/records/register_broker_record.h"
#include "protocol/records/register_controller_record.h"
#include "protocol/records/topic_record.h"
#include "protocol/records/user_scram_credential_record.h"

namespace klamm::broker::image {
namespace {

using namespace protocol;

template <class... Records>
std::vector<Buffer> encoded(const Records&... records) {
  return {encodeMetadata(records, Records::kVersions.last).value()...};
}

TEST(ImageWriter, RoundTripsEveryReplayedField) {
  const Uuid id{1, 2};
  const auto bytes = [](std::string_view text) { return Buffer::copyOf(asBytes(text)); };
  const std::vector<Buffer> records = encoded(
      FeatureLevelRecord{"metadata.version", 33}, FeatureLevelRecord{"group.version", 1},
      RegisterBrokerRecord{.brokerId = 1,
                           .isMigratingZkBroker = false,
                           .incarnationId = id,
                           .brokerEpoch = 7,
                           .endPoints = {{.name = "SSL", .host = "host", .port = 9092, .securityProtocol = 1}},
                           .features = {{"f", 1, 2}},
                           .rack = "rack",
                           .fenced = false,
                           .inControlledShutdown = true,
                           .logDirs = {id},
                           .cordonedLogDirs = std::vector{id}},
      RegisterControllerRecord{.controllerId = 2,
                               .incarnationId = id,
                               .zkMigrationReady = false,
                               .endPoints = {{.name = "C", .host = "host", .port = 9093, .securityProtocol = 1}},
                               .features = {{"f", 1, 2}}},
      TopicRecord{"orders", id},
      PartitionRecord{.partitionId = 0,
                      .topicId = id,
                      .replicas = {1, 2, 3},
                      .isr = {1},
                      .removingReplicas = {2},
                      .addingReplicas = {3},
                      .leader = 1,
                      .leaderRecoveryState = 1,
                      .leaderEpoch = 4,
                      .partitionEpoch = 5,
                      .directories = {id, id, id},
                      .eligibleLeaderReplicas = std::vector{2},
                      .lastKnownElr = std::vector{3}},
      UserScramCredentialRecord{.name = "ann",
                                .mechanism = 2,
                                .salt = bytes("salt"),
                                .storedKey = bytes("stored"),
                                .serverKey = bytes("server"),
                                .iterations = 5000},
      ConfigRecord{.resourceType = 2, .resourceName = "orders", .name = "retention.ms", .value = "1"},
      ClientQuotaRecord{{{"client-id", std::nullopt}, {"user", "u"}}, "request_percentage", 0.5},
      ProducerIdsRecord{-1, -1, 3000}, AccessControlEntryRecord{id});
  ImageBuilder builder(std::make_shared<ClusterImage>());
  for (const Buffer& record : records) ASSERT_TRUE(builder.replay(record, 0));
  const std::vector<Buffer> written = recordsOf(*builder.finish(0).image).value();
  ASSERT_EQ(written.size(), records.size());
  for (std::size_t i = 0; i < records.size(); ++i) EXPECT_EQ(written[i].text(), records[i].text()) << i;
}

}  // namespace
}  // namespace klamm::broker::image
