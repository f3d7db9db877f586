#include "conformance/api/topics.h"

#include <algorithm>

namespace klamm::conformance {

Buffer batch(const record::BatchFields& fields, std::int64_t timestamp) {
  record::BatchBuilder builder;
  EXPECT_TRUE(builder.append(timestamp, asBytes("key"), asBytes("value")));
  return builder.close(fields).value();
}

std::vector<record::RecordBatchView> batchesOf(const protocol::FetchResponse::PartitionData& fetched) {
  std::vector<record::RecordBatchView> batches;
  if (!fetched.records) return batches;
  for (const ChainPart& part : fetched.records->parts()) {
    record::BatchReader reader(std::get<Buffer>(part));
    while (const auto next = reader.next().value()) batches.push_back(*next);
  }
  return batches;
}

Topics::Topics() {
  // Apache Kafka lists a topic in its metadata before it has opened the partitions.
  for (const std::int32_t partition : {0, 1}) {
    auto request = listOffsetsRequest(protocol::kLatestTimestamp);
    request.topics[0].partitions[0].partitionIndex = partition;
    EXPECT_TRUE(eventually([&] { return listOffset(request).errorCode == ErrorCode::None; }));
  }
}

protocol::ProduceRequest Topics::produceRequest(const Buffer& records, std::int32_t partition) const {
  protocol::ProduceRequest request;
  request.acks = -1;
  request.timeoutMs = 10'000;
  auto& topic = request.topicData.emplace_back();
  topic.name = topic_;
  topic.topicId = topicId_;
  topic.partitionData.emplace_back().index = partition;
  topic.partitionData[0].records = BufferChain(records);
  return request;
}

Topics::ProduceResult Topics::produce(const protocol::ProduceRequest& request, std::int16_t version) {
  return client_.call(request, version).responses.at(0).partitionResponses.at(0);
}

void Topics::append(std::int64_t timestamp) {
  EXPECT_EQ(produce(produceRequest(batch({}, timestamp))).errorCode, ErrorCode::None);
}

protocol::FetchRequest Topics::fetchRequest(std::int64_t offset, std::int8_t isolation) const {
  protocol::FetchRequest request;
  request.isolationLevel = isolation;
  auto& topic = request.topics.emplace_back();
  topic.topic = topic_;
  topic.topicId = topicId_;
  topic.partitions.emplace_back().fetchOffset = offset;
  topic.partitions[0].partitionMaxBytes = 1 << 24;
  return request;
}

Topics::FetchResult Topics::fetch(const protocol::FetchRequest& request, std::int16_t version) {
  return client_.call(request, version).responses.at(0).partitions.at(0);
}

protocol::ListOffsetsRequest Topics::listOffsetsRequest(std::int64_t timestamp, std::int8_t isolation) const {
  protocol::ListOffsetsRequest request;
  request.replicaId = -1;
  request.isolationLevel = isolation;
  request.topics.emplace_back().name = topic_;
  request.topics[0].partitions.emplace_back().timestamp = timestamp;
  return request;
}

Topics::ListOffsetsResult Topics::listOffset(const protocol::ListOffsetsRequest& request, std::int16_t version) {
  return client_.call(request, version).topics.at(0).partitions.at(0);
}

protocol::DeleteRecordsResponse::DeleteRecordsPartitionResult Topics::deleteBefore(std::int64_t offset,
                                                                                   std::int16_t version) {
  protocol::DeleteRecordsRequest request;
  request.timeoutMs = 10'000;
  request.topics.emplace_back().name = topic_;
  request.topics[0].partitions.emplace_back().offset = offset;
  return client_.call(request, version).topics.at(0).partitions.at(0);
}

protocol::MetadataResponse::MetadataResponseTopic Topics::metadataOf(const std::string& topic) {
  protocol::MetadataRequest request;
  request.allowAutoTopicCreation = false;
  request.topics.emplace().emplace_back().name = topic;
  return client_.call(request, /*version=*/12).topics.at(0);
}

std::vector<std::string> Topics::overridesOf(const std::string& name, std::int8_t type) {
  protocol::DescribeConfigsRequest request;
  request.resources.emplace_back().resourceType = type;
  request.resources[0].resourceName = name;
  request.resources[0].configurationKeys.reset();
  const auto response = client_.call(request, /*version=*/4);
  std::vector<std::string> overrides;
  for (const auto& config : response.results.at(0).configs) {
    if (config.configSource == (type == kGroupResource ? 8 : 1))
      overrides.push_back(config.name + "=" + config.value.value_or(""));
  }
  std::sort(overrides.begin(), overrides.end());
  return overrides;
}

}  // namespace klamm::conformance
