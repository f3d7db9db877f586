#pragma once
// A Fetcher with its subscription state and metadata, driven by hand.

#include <gtest/gtest.h>

#include <chrono>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "batches.h"
#include "consumer/fetch/fetcher.h"
#include "fetch_frame.h"

namespace klamm::consumer {

/// Node 1 leads partitions 0 and 2 of topic t, and node 2 leads 1 and 3. Threading: the test's thread.
class FetcherTest : public ::testing::Test {
 protected:
  FetcherTest() : subscriptions_(ResetPolicy{ResetPolicy::Kind::Earliest, {}}) {
    auto topic = std::make_shared<client::TopicMetadata>();
    topic->name = "t";
    topic->id = Uuid{1, 2};
    for (int i = 0; i < 4; ++i)
      topic->partitions.push_back({.partition = i, .leader = i % 2 + 1, .leaderEpoch = 3, .replicas = {1, 2, 3}});
    cluster_.topics["t"] = topic;
    cluster_.nodes = {{1, {.id = 1, .host = "one", .port = 1, .rack = {}}},
                      {2, {.id = 2, .host = "two", .port = 2, .rack = {}}},
                      {3, {.id = 3, .host = "three", .port = 3, .rack = {}}}};
    settings_.partitionMaxBytes = 1000;
    settings_.maxBytes = 10000;
  }
  void assign(const TopicPartitions& partitions) {
    ASSERT_TRUE(subscriptions_.assignByUser(partitions));
    for (const TopicPartition& partition : partitions)
      subscriptions_.startAt(state(partition.partition), {0, {}, 3}, /*validate=*/false);
  }
  PartitionState& state(std::int32_t partition) {
    return *subscriptions_.partitions().edit(TopicPartition{"t", partition});
  }
  Fetcher& fetcher() {
    if (!fetcher_) fetcher_.emplace(settings_);
    return *fetcher_;
  }
  std::vector<Fetcher::Request> plan() {
    subscriptions_.permit(FetchPermission::Records);
    return fetcher().plan(subscriptions_, cluster_, now_);
  }
  static protocol::FetchResponse::PartitionData data(std::int32_t partition, Buffer records = {},
                                                     ErrorCode error = ErrorCode::None) {
    protocol::FetchResponse::PartitionData result;
    result.partitionIndex = partition;
    result.errorCode = error;
    result.highWatermark = 100;
    result.records = BufferChain(std::move(records));
    return result;
  }
  static protocol::FetchResponse responseOf(std::vector<protocol::FetchResponse::PartitionData> partitions) {
    protocol::FetchResponse response;
    response.sessionId = 1;
    auto& topic = response.responses.emplace_back();
    topic.topicId = Uuid{1, 2};
    topic.partitions = std::move(partitions);
    return response;
  }
  bool respond(client::NodeId node, std::vector<protocol::FetchResponse::PartitionData> partitions) {
    return fetcher().apply(fetcher().validateResponse(node, responseOf(std::move(partitions)), now_), subscriptions_,
                           buffer_, now_);
  }
  /// Delivers only the headers of this response.
  bool begin(client::NodeId node, std::vector<protocol::FetchResponse::PartitionData> partitions) {
    FetchPreview preview(kFetchVersion);
    EXPECT_EQ(preview.scan(frameOf(responseOf(std::move(partitions)))), FetchPreview::Progress::Known);
    return fetcher().onPreview(node, preview);
  }
  static Buffer batch(std::int64_t offset, int count = 2) {
    return makeBatch({.baseOffset = offset, .count = count, .valueSize = 100});
  }
  /// Reads partition 0 up to offset 2 in a session, and leaves the next Fetch in flight.
  void startSession() {
    assign({{"t", 0}});
    ASSERT_EQ(plan().size(), 1U);
    respond(1, {data(0, batch(0))});
    consumeOldestBuffered();
    ASSERT_EQ(plan().size(), 1U);
  }
  std::vector<const FetchedPartition*> buffered() const {
    std::vector<const FetchedPartition*> entries;
    for (const FetchBuffer::Queue& queue : buffer_) {
      for (const auto& entry : queue) entries.push_back(entry.get());
    }
    return entries;
  }
  std::vector<std::int64_t> bufferedPositions() const {
    std::vector<std::int64_t> offsets;
    for (const FetchedPartition* entry : buffered()) offsets.push_back(entry->position());
    return offsets;
  }
  /// Consumes the oldest part of the buffer, as the application would.
  void consumeOldestBuffered() {
    FetchBuffer::Queue taken;
    buffer_.moveFront(buffer_.begin(), taken);
    PartitionState* owner = subscriptions_.partitions().edit(*taken.front()->source().partition);
    owner->position.offset = taken.front()->nextFetch();
    owner->bufferedBytes -= taken.front()->sizeInBytes();
  }

  FetchSettings settings_;
  SubscriptionState subscriptions_;
  client::ClusterSnapshot cluster_;
  std::optional<Fetcher> fetcher_;
  FetchBuffer buffer_;
  TimePoint now_ = TimePoint(std::chrono::hours(1));
};

}  // namespace klamm::consumer
