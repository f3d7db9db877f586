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
      RegisterBrokerRecord{
          1, false, id, 7, {{"SSL", "host", 9092, 1}}, {{"f", 1, 2}}, "rack", false, true, {id}, std::vector{id}},
      RegisterControllerRecord{2, id, false, {{"C", "host", 9093, 1}}, {{"f", 1, 2}}}, TopicRecord{"orders", id},
      PartitionRecord{0, id, {1, 2, 3}, {1}, {2}, {3}, 1, 1, 4, 5, {id, id, id}, std::vector{2}, std::vector{3}},
      UserScramCredentialRecord{"ann", 2, bytes("salt"), bytes("stored"), bytes("server"), 5000},
      ConfigRecord{2, "orders", "retention.ms", "1"},
      ClientQuotaRecord{{{"client-id", std::nullopt}, {"user", "u"}}, "request_percentage", 0.5},
      ProducerIdsRecord{-1, -1, 3000}, AccessControlEntryRecord{id});
  ImageBuilder builder(std::make_shared<ClusterImage>());
  for (const Buffer& record : records) ASSERT_TRUE(builder.replay(record, 0));
  const std::vector<Buffer> written = recordsOf(*builder.finish(0).first).value();
  ASSERT_EQ(written.size(), records.size());
  for (std::size_t i = 0; i < records.size(); ++i) EXPECT_EQ(written[i].text(), records[i].text()) << i;
}

}  // namespace
}  // namespace klamm::broker::image
