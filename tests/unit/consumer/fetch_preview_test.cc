#include "consumer/fetch/fetch_preview.h"

#include <gtest/gtest.h>

#include <functional>

#include "batches.h"
#include "fetch_frame.h"

namespace klamm::consumer {
namespace {

using Progress = FetchPreview::Progress;
using protocol::FetchResponse;

constexpr std::int16_t kVersionWithNames = 12;
constexpr std::int16_t kWithIds = kFetchVersion;

FetchResponse::PartitionData data(std::int32_t partition, std::vector<Buffer> batches) {
  FetchResponse::PartitionData result;
  result.partitionIndex = partition;
  result.records = BufferChain(joined(batches));
  return result;
}

FetchResponse responseWith(std::vector<FetchResponse::PartitionData> partitions) {
  FetchResponse response;
  response.sessionId = 77;
  auto& topic = response.responses.emplace_back();
  topic.topic = "t";
  topic.topicId = Uuid{1, 2};
  topic.partitions = std::move(partitions);
  return response;
}

/// Returns how many bytes the preview needs. Checks that byte-by-byte input gives the same result.
std::size_t knownAfter(const Buffer& frame, std::int16_t version = kWithIds, Progress expected = Progress::Known) {
  FetchPreview steady(version);
  for (std::size_t size = 0; size <= frame.size(); ++size) {
    const Progress progress = steady.scan(frame.view().first(size));
    EXPECT_EQ(FetchPreview(version).scan(frame.view().first(size)), progress) << size << " bytes";
    if (progress == Progress::NotYet) continue;
    EXPECT_EQ(progress, expected);
    EXPECT_EQ(steady.scan(frame), progress) << "the result should not change";
    return size;
  }
  return frame.size() + 1;
}

std::vector<std::int64_t> nextOf(const Buffer& frame, std::int16_t version = kWithIds) {
  FetchPreview preview(version);
  EXPECT_EQ(preview.scan(frame), Progress::Known);
  std::vector<std::int64_t> next;
  for (const auto& partition : preview.partitions()) next.push_back(partition.next);
  return next;
}

TEST(FetchPreview, KnowsNextOffsetOnceLastBatchHeaderArrives) {
  const Buffer first = makeBatch({.baseOffset = 40, .count = 2, .valueSize = 300});
  const Buffer last = makeBatch({.baseOffset = 42, .count = 3, .valueSize = 300});
  for (const std::int16_t version : {kVersionWithNames, kWithIds}) {
    const Buffer frame = frameOf(responseWith({data(3, {first, last})}), version);
    const std::size_t header =
        frame.size() - 3 - last.size();  // the frame ends with partition, topic and response tags
    EXPECT_EQ(knownAfter(frame, version), header + 27) << "should read only as far as the offsets in the last header";
    FetchPreview preview(version);
    ASSERT_EQ(preview.scan(frame), Progress::Known);
    EXPECT_EQ(preview.sessionId(), 77);
    ASSERT_EQ(preview.partitions().size(), 1U);
    const FetchPreview::Partition& partition = preview.partitions().front();
    EXPECT_EQ(partition.index, 3);
    EXPECT_EQ(partition.next, 45);
    EXPECT_EQ(partition.topic, version == kVersionWithNames ? "t" : "");
    EXPECT_EQ(partition.topicId, version == kVersionWithNames ? Uuid() : (Uuid{1, 2}));
  }
}

TEST(FetchPreview, CoversAllPartitionsAndTopics) {
  FetchResponse response = responseWith(
      {data(0, {makeBatch({.baseOffset = 0, .count = 2})}), data(1, {}), data(2, {makeBatch({.baseOffset = 7})})});
  response.responses.push_back(response.responses.front());
  response.responses.back().topicId = Uuid{3, 4};
  const Buffer frame = frameOf(response);
  EXPECT_EQ(nextOf(frame), (std::vector<std::int64_t>{2, -1, 8, 2, -1, 8}));
  EXPECT_EQ(knownAfter(frame), frame.size() - 3 - makeBatch({.baseOffset = 7}).size() + 27);
  response.responses.back().partitions.pop_back();
  const Buffer empty = frameOf(response);
  EXPECT_EQ(nextOf(empty), (std::vector<std::int64_t>{2, -1, 8, 2, -1}));
  EXPECT_EQ(knownAfter(empty), empty.size() - 1) << "should read through the tags of the empty last partition";
}

TEST(FetchPreview, DoesNotWaitForTruncatedBatchHeaderAfterLargeBatch) {
  const Buffer large = makeBatch({.baseOffset = 0, .count = 2, .valueSize = 2000});
  const Buffer next = makeBatch({.baseOffset = 2, .count = 2, .valueSize = 2000});
  const Buffer little = frameOf(responseWith({data(0, {large, next.slice(0, 400)})}));
  EXPECT_EQ(knownAfter(little), little.size() - 3 - 400 - large.size() + 27);
  EXPECT_EQ(nextOf(little), std::vector<std::int64_t>{2});
  const Buffer much = frameOf(responseWith({data(0, {large, next.slice(0, 1500)})}));
  EXPECT_EQ(knownAfter(much), much.size() - 3 - 1500 + 27) << "the header shows that the batch is truncated";
  EXPECT_EQ(nextOf(much), std::vector<std::int64_t>{2});
  const Buffer header = frameOf(responseWith({data(0, {large.slice(0, 4000)})}));
  EXPECT_EQ(FetchPreview(kWithIds).scan(header), Progress::Nothing) << "no batch is complete";
}

TEST(FetchPreview, UnderestimatesNextOffsetWhenSmallBatchFollowsLargeOne) {
  const Buffer large = makeBatch({.baseOffset = 0, .count = 2, .valueSize = 2000});
  EXPECT_EQ(nextOf(frameOf(responseWith({data(0, {large, makeBatch({.baseOffset = 2})})}))),
            std::vector<std::int64_t>{2});
}

TEST(FetchPreview, IgnoresThrottledFailedAndOtherUnusualResponses) {
  const Buffer batch = makeBatch({.baseOffset = 0, .count = 2});
  const auto plain = [&] { return responseWith({data(0, {batch}), data(1, {batch})}); };
  ASSERT_EQ(FetchPreview(kWithIds).scan(frameOf(plain())), Progress::Known);
  const auto previewOf = [&](const std::function<void(FetchResponse&)>& change) {
    FetchResponse response = plain();
    change(response);
    const Buffer frame = frameOf(response);
    EXPECT_LE(knownAfter(frame, kWithIds, Progress::Nothing), frame.size());
    return FetchPreview(kWithIds).scan(frame);
  };
  EXPECT_EQ(previewOf([](FetchResponse& r) { r.throttleTimeMs = 1; }), Progress::Nothing);
  EXPECT_EQ(previewOf([](FetchResponse& r) { r.errorCode = ErrorCode::FetchSessionIdNotFound; }), Progress::Nothing);
  EXPECT_EQ(previewOf([](FetchResponse& r) { r.responses.clear(); }), Progress::Nothing);
  EXPECT_EQ(previewOf([](FetchResponse& r) { r.responses[0].partitions.clear(); }), Progress::Nothing);
  EXPECT_EQ(
      previewOf([](FetchResponse& r) { r.responses[0].partitions[1].errorCode = ErrorCode::NotLeaderOrFollower; }),
      Progress::Nothing);
  EXPECT_EQ(previewOf([](FetchResponse& r) { r.responses[0].partitions[1].preferredReadReplica = 2; }),
            Progress::Nothing);
  EXPECT_EQ(previewOf([](FetchResponse& r) { r.responses[0].partitions[0].currentLeader.leaderId = 2; }),
            Progress::Nothing);
  EXPECT_EQ(previewOf([](FetchResponse& r) {
              r.responses[0].partitions[1].abortedTransactions.emplace();
              r.responses[0].partitions[1].abortedTransactions->emplace_back();
            }),
            Progress::Nothing);
  EXPECT_EQ(FetchPreview(/*version=*/11).scan(frameOf(plain(), /*version=*/11)), Progress::Nothing)
      << "should not preview an old version";
}

TEST(FetchPreview, IgnoresBatchesWithAnInvalidHeader) {
  const Buffer sound = makeBatch({.baseOffset = 5, .count = 2});
  const auto previewOf = [&](std::size_t at, int value) {
    std::vector<std::byte> bytes(sound.view().begin(), sound.view().end());
    bytes[at] = static_cast<std::byte>(value);
    return FetchPreview(kWithIds).scan(frameOf(responseWith({data(0, {sound, Buffer::adopt(std::move(bytes))})})));
  };
  EXPECT_EQ(previewOf(0, 0xFF), Progress::Nothing) << "should reject a negative offset";
  EXPECT_EQ(previewOf(0, 0x7F), Progress::Known) << "an offset gap is valid";
  EXPECT_EQ(previewOf(7, 2), Progress::Nothing) << "should reject decreasing offsets";
  EXPECT_EQ(previewOf(8, 0xFF), Progress::Nothing) << "should reject a negative length";
  EXPECT_EQ(previewOf(16, 1), Progress::Nothing) << "should reject another batch format";
  EXPECT_EQ(previewOf(23, 0xFF), Progress::Nothing) << "should reject a negative last offset delta";
}

}  // namespace
}  // namespace klamm::consumer
