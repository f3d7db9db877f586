// DeleteRecords, key 21.

#include "protocol/21_delete_records.h"

#include <chrono>
#include <thread>

#include "conformance/api/conformance.h"
#include "protocol/44_incremental_alter_configs.h"

namespace klamm::conformance {
namespace {

class DeleteRecords : public ::testing::Test {
 protected:
  DeleteRecords() { createTopic(client_, topic_, 1); }
  ~DeleteRecords() override { deleteTopic(client_, topic_); }

  void setCleanupPolicy(const std::string& policy) {
    protocol::IncrementalAlterConfigsRequest request;
    auto& resource = request.resources.emplace_back();
    resource.resourceType = 2;
    resource.resourceName = topic_;
    auto& config = resource.configs.emplace_back();
    config.name = "cleanup.policy";
    config.value = policy;
    EXPECT_EQ(client_.call(request, /*version=*/1).responses.at(0).errorCode, ErrorCode::None);
  }
  ErrorCode deleteRecords() {
    protocol::DeleteRecordsRequest request;
    request.timeoutMs = 1000;
    request.topics.emplace_back().name = topic_;
    request.topics[0].partitions.emplace_back().offset = 0;
    return client_.call(request, /*version=*/2).topics.at(0).partitions.at(0).errorCode;
  }
  /// Apache Kafka applies a changed setting to its partitions shortly after it responds.
  ErrorCode awaitOutcome(ErrorCode expected) {
    ErrorCode outcome = deleteRecords();
    for (int attempt = 0; attempt < 100 && outcome != expected; ++attempt) {
      std::this_thread::sleep_for(std::chrono::milliseconds(50));
      outcome = deleteRecords();
    }
    return outcome;
  }

  RawClient client_;
  const std::string topic_ = uniqueName("cleaned");
};

TEST_F(DeleteRecords, IsAPolicyViolationOnACompactOnlyTopic) {
  EXPECT_EQ(awaitOutcome(ErrorCode::None), ErrorCode::None);
  setCleanupPolicy("compact");
  EXPECT_EQ(awaitOutcome(ErrorCode::PolicyViolation), ErrorCode::PolicyViolation);
  setCleanupPolicy("compact,delete");
  EXPECT_EQ(awaitOutcome(ErrorCode::None), ErrorCode::None);
}

TEST_F(DeleteRecords, OnlyTheLastEntryOfARepeatedPartitionCounts) {
  ASSERT_EQ(awaitOutcome(ErrorCode::None), ErrorCode::None);
  const protocol::DeleteRecordsRequest::DeleteRecordsTopic valid{.name = topic_, .partitions = {{.offset = 0}}};
  const protocol::DeleteRecordsRequest::DeleteRecordsTopic pastTheEnd{.name = topic_, .partitions = {{.offset = 5}}};
  const auto response = client_.call(protocol::DeleteRecordsRequest{{valid, pastTheEnd}, 1000}, /*version=*/2);
  ASSERT_EQ(response.topics.size(), 1U);
  ASSERT_EQ(response.topics[0].partitions.size(), 1U);
  EXPECT_EQ(response.topics[0].partitions[0].errorCode, ErrorCode::OffsetOutOfRange);
}

}  // namespace
}  // namespace klamm::conformance
