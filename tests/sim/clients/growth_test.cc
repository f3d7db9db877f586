// Grown batches on links that cannot carry them, with the default timeouts and in virtual time.

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <klamm/producer.h>

#include <string>
#include <vector>

#include "sim/clients/fake_broker/cluster.h"

namespace klamm::sim {
namespace {

using std::chrono_literals::operator""min;
using std::chrono_literals::operator""s;
using ::testing::Each;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

/// One broker, and a producer that sends records of 1 kB. The parameter is `acks`.
/// Threading: use only on the simulation's thread.
class GrownBatches : public ::testing::TestWithParam<const char*> {
 protected:
  template <class Application>
  void run(int partitions, Application application) {
    partitions_ = partitions;
    cluster_.createTopic("t", partitions);
    cluster_.onAccepted = [this](const Request&, std::int32_t, std::size_t bytes) {
      largestBatch_ = std::max(largestBatch_, bytes);
    };
    world_.start("application", [&] {
      config_.set("bootstrap.servers", cluster_.bootstrap()).set("acks", GetParam()).setLogger({}, LogLevel::Error);
      Producer<std::string, std::string> producer(config_);
      producer_ = &producer;
      application();
    });
    EXPECT_EQ(world_.run(std::chrono::hours(1)), World::StopReason::AllDone) << world_.waitingThreadNames();
  }
  /// Sends records at once and waits for their results. Returns the error messages.
  std::vector<std::string> flood(int records) {
    std::vector<std::string> errors;
    for (int i = 0; i < records; ++i) {
      producer_->send({.topic = "t", .partition = i % partitions_, .value = std::string(1000, 'x')},
                      [&errors](const RecordMetadata&, const Error& error) {
                        if (error) errors.push_back(error.message());
                      });
    }
    producer_->flush();
    return errors;
  }
  void expectNoFailureForTenMinutes() {
    for (const Duration end = world_.sinceStart() + 10min; world_.sinceStart() < end; world_.sleep(20s))
      ASSERT_THAT(flood(1500), IsEmpty());
  }
  [[nodiscard]] Link& link() { return cluster_.broker(1).link(); }

  World world_{1};
  Cluster cluster_{world_, {.brokers = 1}};
  Config config_;
  std::size_t largestBatch_ = 0;

 private:
  Producer<std::string, std::string>* producer_ = nullptr;
  int partitions_ = 0;
};

INSTANTIATE_TEST_SUITE_P(Acks, GrownBatches, ::testing::Values("all", "1"));

// At this rate, 1,500 records need 75 s, and a batch of 1 MB needs more than request.timeout.ms.
constexpr std::size_t kSlowLink = 20'000;

TEST_P(GrownBatches, ExpireOnlyOnceIfTheLinkSlowsDown) {
  run(1, [&] {
    EXPECT_THAT(flood(3000), IsEmpty());
    link().setBandwidth(kSlowLink);
    const std::vector<std::string> errors = flood(3000);
    EXPECT_FALSE(errors.empty());
    EXPECT_THAT(errors, Each(HasSubstr("set batch.size=16384")));
    expectNoFailureForTenMinutes();

    link().setBandwidth(Link::kUnlimited);
    largestBatch_ = 0;
    EXPECT_THAT(flood(10'000), IsEmpty());
    EXPECT_GT(largestBatch_, 900'000U);
  });
}

TEST_P(GrownBatches, OfSeveralPartitionsNameTheCureForASlowLink) {
  run(12, [&] {
    EXPECT_THAT(flood(30'000), IsEmpty());
    link().setBandwidth(kSlowLink);
    const std::vector<std::string> errors = flood(3000);
    EXPECT_FALSE(errors.empty());
    EXPECT_THAT(errors, Each(HasSubstr("set batch.size=16384")));
  });
}

TEST_P(GrownBatches, ExpireOnlyOnceIfTheBrokerHasALowRequestLimit) {
  run(1, [&] {
    link().setMaxRequest(200'000);
    const std::vector<std::string> errors = flood(3000);
    EXPECT_FALSE(errors.empty());
    EXPECT_THAT(errors, Each(HasSubstr("set max.request.size")));
    expectNoFailureForTenMinutes();
  });
}

TEST_P(GrownBatches, ExpireOnlyOnceIfTheRequestLimitDrops) {
  run(2, [&] {
    EXPECT_THAT(flood(10'000), IsEmpty());
    link().setMaxRequest(50'000);
    EXPECT_FALSE(flood(3000).empty());
    expectNoFailureForTenMinutes();
  });
}

TEST_P(GrownBatches, ArriveWithinALowRequestLimitIfMaxRequestSizeIsSet) {
  config_.set("max.request.size", 190'000);
  run(1, [&] {
    link().setMaxRequest(200'000);
    EXPECT_THAT(flood(5000), IsEmpty());
  });
}

TEST_P(GrownBatches, ThatWereTooLargeOnlyTogetherArriveInSmallerRequests) {
  run(8, [&] {
    link().setMaxRequest(200'000);
    for (int i = 0; i < 5; ++i) EXPECT_THAT(flood(1000), IsEmpty());
  });
  EXPECT_LT(world_.sinceStart(), 2s) << "the producer keeps trying large requests";
}

TEST_P(GrownBatches, GrowAgainAfterAnOutageHasExpiredThem) {
  run(1, [&] {
    EXPECT_THAT(flood(3000), IsEmpty());
    link().cut();
    world_.in(3min, [&] { link().heal(); });
    EXPECT_THAT(flood(3000), Each(::testing::Not(HasSubstr("; if the"))));
    world_.sleep(3min);

    largestBatch_ = 0;
    EXPECT_THAT(flood(10'000), IsEmpty());
    EXPECT_GT(largestBatch_, 900'000U);
  });
}

}  // namespace
}  // namespace klamm::sim
