// Grown batches on links that cannot carry them, with the default timeouts and in virtual time.

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <klamm/producer.h>

#include <algorithm>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "sim/clients/fake_broker/cluster.h"

namespace klamm::sim {
namespace {

using std::chrono_literals::operator""min;
using std::chrono_literals::operator""s;
using ::testing::Each;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

constexpr std::size_t kLargeBatch = 200'000;

/// Two brokers, and a producer that sends records of 1 kB. The parameter is `acks`. With idempotence, each run checks
/// that the logs have the acknowledged records, and no more than were sent.
/// Threading: use only on the simulation's thread.
class GrownBatches : public ::testing::TestWithParam<const char*> {
 protected:
  template <class Application>
  void run(int partitions, Application application) {
    partitions_ = partitions;
    cluster_.createTopic("t", partitions);
    cluster_.onAccepted = [this](const Request& request, std::int32_t, std::size_t bytes) {
      largestBatch_ = std::max(largestBatch_, bytes);
      if (onLargeBatch_ && bytes > kLargeBatch) onLargeBatch_(request);
    };
    world_.start("application", [&] {
      config_.set("bootstrap.servers", cluster_.bootstrap()).set("acks", GetParam()).setLogger({}, LogLevel::Error);
      Producer<std::string, std::string> producer(config_);
      producer_ = &producer;
      application();
    });
    EXPECT_EQ(world_.run(std::chrono::hours(1)), World::StopReason::AllDone) << world_.waitingThreadNames();
    if (isIdempotent()) {
      EXPECT_LE(storedRecords(), sent_);
      EXPECT_GE(storedRecords(), sent_ - failed_);
    }
  }
  /// Sends records at once and waits for their results. Returns the error messages.
  std::vector<std::string> flood(int records) {
    std::vector<std::string> errors;
    sent_ += records;
    for (int i = 0; i < records; ++i) {
      producer_->send({.topic = "t", .partition = i % partitions_, .value = std::string(1000, 'x')},
                      [&errors](const RecordMetadata&, const Error& error) {
                        if (error) errors.push_back(error.message());
                      });
    }
    producer_->flush();
    failed_ += std::ssize(errors);
    return errors;
  }
  void expectNoFailureForTenMinutes() {
    for (const Duration end = world_.sinceStart() + 10min; world_.sinceStart() < end; world_.sleep(20s))
      ASSERT_THAT(flood(1500), IsEmpty());
  }
  /// Loses the responses to the next `times` large batches that are accepted, and then calls `after`.
  void loseResponses(int times, const std::function<void()>& after) {
    onLargeBatch_ = [times, after](const Request& request) mutable {
      if (times == 0) return;
      request.from()->reset("Connection reset by peer");
      --times;
      if (times == 0) after();
    };
  }
  void setBandwidth(std::size_t bytesPerSecond) {
    for (const auto& broker : cluster_.brokers()) broker->link().setBandwidth(bytesPerSecond);
  }
  void setMaxRequest(std::size_t bytes) {
    for (const auto& broker : cluster_.brokers()) broker->link().setMaxRequest(bytes);
  }
  [[nodiscard]] int leader() const { return cluster_.image().topic("t")->partitions.front().leader; }
  [[nodiscard]] bool isIdempotent() const { return std::string_view(GetParam()) == "all"; }
  [[nodiscard]] std::int64_t storedRecords() const {
    std::int64_t records = 0;
    for (const Partition& partition : cluster_.image().topic("t")->partitions) records += partition.log->end();
    return records;
  }

  World world_{1};
  Cluster cluster_{world_, {.brokers = 2}};
  Config config_;
  std::size_t largestBatch_ = 0;

 private:
  Producer<std::string, std::string>* producer_ = nullptr;
  int partitions_ = 0;
  std::int64_t sent_ = 0;
  std::int64_t failed_ = 0;
  std::function<void(const Request&)> onLargeBatch_;
};

INSTANTIATE_TEST_SUITE_P(Acks, GrownBatches, ::testing::Values("all", "1"));

// At this rate, 1,500 records need 75 s, and a batch of 1 MB needs more than request.timeout.ms.
constexpr std::size_t kSlowLink = 20'000;

TEST_P(GrownBatches, ArriveIfTheLinkSlowsDownAndGrowAgainLater) {
  run(1, [&] {
    EXPECT_THAT(flood(3000), IsEmpty());
    setBandwidth(kSlowLink);
    expectNoFailureForTenMinutes();

    setBandwidth(Link::kUnlimited);
    largestBatch_ = 0;
    EXPECT_THAT(flood(10'000), IsEmpty());
    EXPECT_GT(largestBatch_, 900'000U);
  });
}

TEST_P(GrownBatches, OfSeveralPartitionsArriveIfTheLinkSlowsDown) {
  run(12, [&] {
    EXPECT_THAT(flood(30'000), IsEmpty());
    setBandwidth(kSlowLink);
    // The broker with more partitions gets 1,500 records.
    const auto onFirst = std::ranges::count(cluster_.image().topic("t")->partitions, 1, &Partition::leader);
    EXPECT_THAT(flood(1500 * 12 / static_cast<int>(std::max(onFirst, 12 - onFirst))), IsEmpty());
  });
}

/// The batch needs a little more than request.timeout.ms, and is stored before the producer has reconnected.
TEST_P(GrownBatches, ThatASlowLinkDeliversLateAreAcknowledged) {
  config_.set("retry.backoff.ms", 5000).set("retry.backoff.max.ms", 5000);
  run(1, [&] {
    EXPECT_THAT(flood(3000), IsEmpty());
    setBandwidth(30'000);
    EXPECT_THAT(flood(1000), IsEmpty());
  });
}

TEST_P(GrownBatches, ArriveIfTheBrokerHasALowRequestLimit) {
  run(1, [&] {
    setMaxRequest(200'000);
    EXPECT_THAT(flood(10'000), IsEmpty());
    expectNoFailureForTenMinutes();
  });
}

TEST_P(GrownBatches, ArriveIfTheRequestLimitDrops) {
  run(2, [&] {
    EXPECT_THAT(flood(10'000), IsEmpty());
    setMaxRequest(50'000);
    EXPECT_THAT(flood(10'000), IsEmpty());
    expectNoFailureForTenMinutes();
  });
}

TEST_P(GrownBatches, ThatAreStoredSurviveThreeLostResponses) {
  run(1, [&] {
    EXPECT_THAT(flood(3000), IsEmpty());
    bool wereLost = false;
    loseResponses(3, [&] { wereLost = true; });
    EXPECT_THAT(flood(3000), IsEmpty());
    EXPECT_TRUE(wereLost || !isIdempotent());
  });
}

TEST_P(GrownBatches, SurviveAFailover) {
  run(1, [&] {
    EXPECT_THAT(flood(3000), IsEmpty());
    const int first = leader();
    loseResponses(2, [&] { world_.in(Millis(10), [&] { cluster_.losePower(first); }); });
    EXPECT_THAT(flood(3000), IsEmpty());
    EXPECT_THAT(flood(3000), IsEmpty());
    EXPECT_NE(leader(), first);
  });
}

TEST_P(GrownBatches, SurviveAnOutage) {
  run(1, [&] {
    EXPECT_THAT(flood(3000), IsEmpty());
    Link& link = cluster_.broker(leader()).link();
    link.cut();
    world_.in(90s, [&] { link.heal(); });
    EXPECT_THAT(flood(3000), IsEmpty());
  });
}

TEST_P(GrownBatches, AreNotStoredTwiceIfTheTopicsLimitDropsBeforeTheirRetry) {
  run(1, [&] {
    EXPECT_THAT(flood(3000), IsEmpty());
    loseResponses(1, [&] { cluster_.setMaxMessageBytes("t", 100'000); });
    const std::vector<std::string> errors = flood(3000);
    EXPECT_EQ(errors.empty(), !isIdempotent());
    EXPECT_THAT(errors, Each(HasSubstr("may have been stored")));
    EXPECT_THAT(flood(3000), IsEmpty());
  });
}

TEST_P(GrownBatches, ArriveWithinALowRequestLimitIfMaxRequestSizeIsSet) {
  config_.set("max.request.size", 190'000);
  run(1, [&] {
    setMaxRequest(200'000);
    EXPECT_THAT(flood(5000), IsEmpty());
  });
}

TEST_P(GrownBatches, ThatWereTooLargeOnlyTogetherArriveInSmallerRequests) {
  run(8, [&] {
    setMaxRequest(200'000);
    for (int i = 0; i < 5; ++i) EXPECT_THAT(flood(1000), IsEmpty());
  });
  EXPECT_LT(world_.sinceStart(), 2s) << "the producer keeps trying large requests";
}

TEST_P(GrownBatches, GrowAgainAfterAnOutageHasExpiredThem) {
  run(1, [&] {
    EXPECT_THAT(flood(3000), IsEmpty());
    Link& link = cluster_.broker(leader()).link();
    link.cut();
    world_.in(3min, [&] { link.heal(); });
    EXPECT_FALSE(flood(3000).empty());
    world_.sleep(3min);

    largestBatch_ = 0;
    EXPECT_THAT(flood(10'000), IsEmpty());
    EXPECT_GT(largestBatch_, 900'000U);
  });
}

}  // namespace
}  // namespace klamm::sim
