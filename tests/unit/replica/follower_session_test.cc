#include "replica/follower_session.h"

#include <gtest/gtest.h>

#include "base/format.h"

namespace klamm::broker {
namespace {

class FollowerSessionTest : public testing::Test {
 protected:
  static FollowerSession::Key key(std::int32_t partition) { return {{1, 1}, partition}; }
  /// Builds a request. Returns "id/epoch", then "+n" for a listed partition and "-n" for a forgotten one.
  std::string next(const std::vector<std::int32_t>& marked, const std::function<void()>& beforeSending = [] {}) {
    for (const std::int32_t partition : marked) session_.mark(key(partition));
    std::string text;
    for (const auto& changed : session_.takeChanged(key(0)))
      if (session_.list(changed)) text += formatted(" +{}", changed.partition);
    beforeSending();
    protocol::FetchRequest request;
    session_.fill(request);
    for (const auto& topic : request.forgottenTopicsData)
      for (const std::int32_t partition : topic.partitions) text += formatted(" -{}", partition);
    return formatted("{}/{}{}", request.sessionId, request.sessionEpoch, text);
  }
  bool respond(std::int32_t id, ErrorCode error = ErrorCode::None) {
    protocol::FetchResponse response;
    response.sessionId = id;
    response.errorCode = error;
    return session_.onResponse(response);
  }
  FollowerSession session_;
};

TEST_F(FollowerSessionTest, ListsOnlyChangesAndForgetsAPartitionBeforeListingItAgain) {
  EXPECT_EQ(next({0, 1, 2}), "0/0 +1 +2 +0");
  ASSERT_TRUE(respond(7));
  session_.remove(key(2));
  EXPECT_EQ(next({1, 2}), "7/1 +1 -2");
  EXPECT_FALSE(session_.contains(key(2)));
  ASSERT_TRUE(respond(7));
  EXPECT_EQ(next({2}), "7/2 +2");
}

TEST_F(FollowerSessionTest, ForgetsAPartitionThatWasRemovedWhileAFullRequestWasBuilt) {
  EXPECT_EQ(next({1, 2}, [this] { session_.remove(key(1)); }), "0/0 +1 +2");
  ASSERT_TRUE(respond(7));
  EXPECT_EQ(next({}), "7/1 -1");
}

TEST_F(FollowerSessionTest, StartsOverAfterAnErrorOrWithoutASession) {
  ASSERT_TRUE(respond(7));
  EXPECT_FALSE(respond(0, ErrorCode::InvalidFetchSessionEpoch));
  EXPECT_EQ(next({1}), "7/0 +1") << "the request should close the old session";
  ASSERT_TRUE(respond(8));
  EXPECT_FALSE(respond(0, ErrorCode::FetchSessionIdNotFound));
  EXPECT_EQ(next({1}), "0/0 +1");
  ASSERT_TRUE(respond(0));
  session_.remove(key(1));
  EXPECT_EQ(next({1}), "0/0 +1");
}

}  // namespace
}  // namespace klamm::broker
