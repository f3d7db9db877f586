#include "client/network/in_flight.h"

#include <gtest/gtest.h>

#include "protocol/03_metadata.h"

namespace klamm::client {
namespace {

std::unique_ptr<Call> someCall() {
  return makeCall<protocol::MetadataRequest>({}, {}, [](Result<protocol::MetadataResponse>) {});
}

TEST(InFlightRequests, RejectOutOfOrderResponses) {
  InFlightRequests requests;
  EXPECT_EQ(requests.takeMatching(0).error().code(), ErrorCode::MalformedResponse);
  const TimePoint now = TimePoint(std::chrono::hours(1));
  requests.push({.correlationId = 1, .version = 13, .stalledAt = now + Millis(10), .call = someCall()});
  requests.push({.correlationId = 2, .version = 13, .stalledAt = now + Millis(5), .call = someCall()});
  EXPECT_EQ(requests.takeMatching(2).error().context(), "a response has correlation id 2, expected 1");
  EXPECT_EQ(requests.size(), 2U);
  EXPECT_FALSE(requests.isStalled(now));
  EXPECT_TRUE(requests.isStalled(now + Millis(5)));
  EXPECT_EQ(requests.takeMatching(1)->correlationId, 1);
  EXPECT_EQ(requests.takeMatching(2)->correlationId, 2);
  EXPECT_EQ(requests.nextExpiry(), TimePoint::max());
}

}  // namespace
}  // namespace klamm::client
