#include "controller/broker_sessions.h"

#include <gtest/gtest.h>

#include "controller/brokers_control.h"
#include "image/image_builder.h"

namespace klamm::broker::controller {
namespace {

using namespace std::chrono_literals;

/// Broker 2 is live.
class BrokerSessionsTest : public testing::Test {
 protected:
  BrokerSessionsTest() {
    image::ImageBuilder builder(std::make_shared<image::ClusterImage>());
    const RecordList records = registrationRecords({.id = 2}, 0).value();
    for (std::int64_t offset = 0; const Buffer& value : records.values()) {
      EXPECT_TRUE(builder.replay(value, offset));
      ++offset;
    }
    image_ = builder.finish(1).image;
    sessions_.renew(broker(), /*isLocal=*/false, now_);
  }
  [[nodiscard]] const image::BrokerImage& broker() const { return *image_->broker(2); }
  /// Advances to the next deadline, and returns how many brokers are due.
  std::size_t dueNext() {
    now_ = sessions_.nextDeadline().value();
    return sessions_.takeDue(*image_, now_).size();
  }

  std::shared_ptr<const image::ClusterImage> image_;
  TimePoint now_{1000s};
  BrokerSessions sessions_{9s};
};

TEST_F(BrokerSessionsTest, FencingIsDueUntilTheMetadataShowsIt) {
  EXPECT_EQ(dueNext(), 1U);
  EXPECT_EQ(now_, TimePoint(1009s));
  EXPECT_EQ(dueNext(), 1U) << "the first attempt has not reached the log";
  EXPECT_LT(now_, TimePoint(1010s));
  image_ = std::make_shared<image::ClusterImage>();
  EXPECT_EQ(dueNext(), 0U);
  EXPECT_EQ(sessions_.nextDeadline(), std::nullopt);
}

TEST_F(BrokerSessionsTest, AHeartbeatMakesAFencingObsolete) {
  sessions_.end(broker(), "its port refuses connections", now_);
  EXPECT_FALSE(sessions_.holdsId(broker(), /*hasSameAddress=*/false, now_));
  sessions_.renew(broker(), /*isLocal=*/false, now_);
  EXPECT_TRUE(sessions_.takeDue(*image_, now_ + 8s).empty());
}

TEST_F(BrokerSessionsTest, OnlyARestartAtTheSameAddressGetsTheIdOfABrieflySilentBroker) {
  EXPECT_TRUE(sessions_.holdsId(broker(), /*hasSameAddress=*/true, now_ + 100ms));
  EXPECT_FALSE(sessions_.holdsId(broker(), /*hasSameAddress=*/true, now_ + 1s));
  EXPECT_TRUE(sessions_.holdsId(broker(), /*hasSameAddress=*/false, now_ + 8s));
}

}  // namespace
}  // namespace klamm::broker::controller
