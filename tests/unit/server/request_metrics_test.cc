#include "server/request_metrics.h"

#include <gtest/gtest.h>

#include "protocol/01_fetch.h"

namespace klamm::broker::server {
namespace {

TEST(RequestMetrics, CountsOnlyTheErrorsThatAVersionCarries) {
  protocol::FetchResponse response;
  response.errorCode = ErrorCode::FetchSessionIdNotFound;
  auto& partitions = response.responses.emplace_back().partitions;
  partitions.resize(3);
  partitions[0].errorCode = ErrorCode::OffsetOutOfRange;
  partitions[2].errorCode = ErrorCode::OffsetOutOfRange;
  EXPECT_EQ(errorsIn(protocol::asMessage(response), /*version=*/6), (ErrorCounts{{ErrorCode::OffsetOutOfRange, 2}}));
  EXPECT_EQ(errorsIn(protocol::asMessage(response), /*version=*/7),
            (ErrorCounts{{ErrorCode::OffsetOutOfRange, 2}, {ErrorCode::FetchSessionIdNotFound, 1}}));
}

TEST(RequestMetrics, ABucketIncludesItsUpperBound) {
  RequestMetrics metrics;
  for (const int micros : {0, 100, 101, 31'000'000})
    metrics.add("L", protocol::ApiKey::Fetch, {std::chrono::microseconds(micros)});
  const auto buckets = metrics.totals()["L"][protocol::ApiKey::Fetch].buckets;
  EXPECT_EQ(buckets[0], 2U);
  EXPECT_EQ(buckets[1], 1U);
  EXPECT_EQ(buckets.back(), 1U);
}

}  // namespace
}  // namespace klamm::broker::server
