#pragma once
// Fixture for tests that need a topic: writes to it and reads from it with raw requests.

#include <optional>
#include <string>
#include <vector>

#include "conformance/api/conformance.h"
#include "protocol/00_produce.h"
#include "protocol/01_fetch.h"
#include "protocol/02_list_offsets.h"
#include "protocol/03_metadata.h"
#include "protocol/21_delete_records.h"
#include "protocol/32_describe_configs.h"
#include "protocol/special_timestamps.h"
#include "record/batch.h"
#include "record/batch_builder.h"

namespace klamm::conformance {

inline constexpr std::int8_t kReadUncommitted = 0;
inline constexpr std::int8_t kReadCommitted = 1;
inline constexpr std::int8_t kTopicResource = 2;
inline constexpr std::int8_t kGroupResource = 32;
inline constexpr Uuid kUnknownId{.high = 1, .low = 2};

/// Returns a batch with one record.
[[nodiscard]] Buffer batch(const record::BatchFields& fields = {}, std::int64_t timestamp = nowMillis());
[[nodiscard]] std::vector<record::RecordBatchView> batchesOf(const protocol::FetchResponse::PartitionData& fetched);

/// Each test gets its own topic with two partitions.
class Topics : public ::testing::Test {
 protected:
  using ProduceResult = protocol::ProduceResponse::PartitionProduceResponse;
  using FetchResult = protocol::FetchResponse::PartitionData;
  using ListOffsetsResult = protocol::ListOffsetsResponse::ListOffsetsPartitionResponse;

  Topics();
  ~Topics() override { deleteTopic(client_, topic_); }

  protocol::ProduceRequest produceRequest(const Buffer& records, std::int32_t partition = 0) const;
  ProduceResult produce(const protocol::ProduceRequest& request, std::int16_t version = 12);
  /// Appends one plain record to partition 0.
  void append(std::int64_t timestamp = nowMillis());
  protocol::FetchRequest fetchRequest(std::int64_t offset, std::int8_t isolation = kReadUncommitted) const;
  FetchResult fetch(const protocol::FetchRequest& request, std::int16_t version = 12);
  protocol::ListOffsetsRequest listOffsetsRequest(std::int64_t timestamp,
                                                  std::int8_t isolation = kReadUncommitted) const;
  ListOffsetsResult listOffset(const protocol::ListOffsetsRequest& request, std::int16_t version = 9);
  protocol::DeleteRecordsResponse::DeleteRecordsPartitionResult deleteBefore(std::int64_t offset,
                                                                             std::int16_t version = 2);
  protocol::MetadataResponse::MetadataResponseTopic metadataOf(const std::string& topic);
  /// Returns the settings that override the broker's defaults, as sorted "key=value" strings.
  std::vector<std::string> overridesOf(const std::string& name, std::int8_t type = kTopicResource);

  RawClient client_;
  const std::string topic_ = uniqueName("conformance");
  const Uuid topicId_ = createTopic(client_, topic_);
};

}  // namespace klamm::conformance
