// Producers and consumers on a long link, with the default settings and in virtual time.

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <klamm/consumer.h>
#include <klamm/producer.h>

#include <algorithm>
#include <functional>
#include <numeric>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "record/batch_builder.h"
#include "sim/clients/fake_broker/lane_watch.h"

namespace klamm::sim {
namespace {

using namespace std::chrono_literals;
using protocol::ApiKey;
using ::testing::Each;
using ::testing::HasSubstr;

constexpr int kRecordBytes = 10'000;
constexpr int kMegabyte = 1'000'000 / kRecordBytes;  ///< in records
constexpr int kPartitions = 12;
/// It gets records only from the tests that name it.
constexpr int kQuietPartition = kPartitions;

/// The window is far smaller than a real one, so that the tests need less data.
constexpr Link::Distance kFar{.roundTrip = 20ms, .window = 16'000};
constexpr std::size_t kConnectionRate = 800'000;  ///< in bytes per second

/// One broker and one client. Every test checks that each record arrives once and in order, that no partition is on two
/// connections, and that the client has no warning or health problem but `allowedProblem_`.
/// Threading: use only on the simulation's thread.
class LongLink : public ::testing::Test {
 protected:
  /// `api` is Produce for a producer, and Fetch for a consumer. The test begins when its usual connections are open.
  void run(ApiKey api, const std::function<void()>& test) {
    api_ = api;
    cluster_.emplace(world_, Cluster::Settings{.brokers = 1, .learnsWithin = {}, .distance = distance_});
    lanes_.emplace(*cluster_);
    cluster_->createTopic("t", kPartitions + 1);
    config_.set("bootstrap.servers", cluster_->bootstrap());
    config_.setLogger([this](LogLevel, std::string_view line) { problems_.emplace_back(line); }, LogLevel::Warn);
    world_.start("application", [&] {
      open();
      test();
      producer_.reset();
      consumer_.reset();
    });
    EXPECT_EQ(world_.run(1h), World::StopReason::AllDone) << world_.waitingThreadNames();
    EXPECT_EQ(lanes_->overlap(), "");
    EXPECT_THAT(problems_, Each(allowedProblem_));
  }

  /// Gives the client records for all partitions in turn.
  void offer(int records) {
    for (int i = 0; i < records; ++i) offerTo(i % kPartitions);
  }
  /// A producer sends the record, and a consumer finds it in the log.
  void offerTo(int partition) {
    const std::int64_t offset = offered_.at(static_cast<std::size_t>(partition))++;
    if (!producer_) {
      append(partition);
      return;
    }
    producer_->send({.topic = "t", .partition = partition, .value = value_},
                    [this, offset](const RecordMetadata& stored, const Error& error) {
                      if (error) problems_.push_back(error.message());
                      onArrived(stored.partition, stored.offset < 0 ? offset : stored.offset);  // acks=0 has none
                      EXPECT_EQ(arrivedIn(stored.partition), offset + 1);
                    });
  }
  /// Lets the client work for a moment. Returns the number of records that a consumer has polled.
  std::size_t step() {
    const Health health = producer_ ? producer_->health() : consumer_->health();
    if (!health.isHealthy()) problems_.push_back(health.problem);
    if (producer_) {
      world_.sleep(10ms);
      return 0;
    }
    std::size_t count = 0;
    for (const auto& record : consumer_->poll(10ms)) {
      onArrived(record.partition, record.offset);
      ++count;
    }
    return count;
  }
  void workUntil(const std::function<bool()>& isDone) {
    const TimePoint end = world_.now() + 10min;
    while (!isDone() && world_.now() < end) step();
    EXPECT_TRUE(isDone());
  }
  void workFor(Duration time) {
    workUntil([&, end = world_.now() + time] { return world_.now() >= end; });
  }
  void workUntilLeft(std::int64_t records) {
    workUntil([&] { return left() <= records; });
  }
  void transfer(int records) {
    offer(records);
    workUntilLeft(0);
  }
  void workUntilExtra(int count) {
    workUntil([&] { return extraConnections() >= count; });
  }

  [[nodiscard]] std::int64_t arrivedIn(int partition) const { return arrived_.at(static_cast<std::size_t>(partition)); }
  [[nodiscard]] std::int64_t arrived() const { return std::reduce(arrived_.begin(), arrived_.end()); }
  [[nodiscard]] std::int64_t left() const { return std::reduce(offered_.begin(), offered_.end()) - arrived(); }
  [[nodiscard]] Broker& broker() { return cluster_->broker(1); }
  [[nodiscard]] Link& link() { return broker().link(); }
  [[nodiscard]] int extraConnections() { return static_cast<int>(link().connections()) - usualConnections_; }
  [[nodiscard]] std::size_t extraAttempts() { return link().attempts() - usualAttempts_; }
  [[nodiscard]] std::size_t mostLanes() const { return lanes_->mostLanes(api_); }
  /// Returns the bytes that the consumer has fetched, and the application has not polled.
  [[nodiscard]] std::int64_t readAhead() const {
    return static_cast<std::int64_t>(lanes_->fetchedBytes()) - arrived() * kRecordBytes;
  }

  World world_{1};
  std::string value_ = std::string(kRecordBytes, 'x');
  Link::Distance distance_ = kFar;
  /// If the limit is not set, a consumer closes one of its usual connections early.
  Config config_{{"connections.max.idle.ms", "540000"}};
  ::testing::Matcher<std::string> allowedProblem_ = ::testing::Not(::testing::_);
  std::optional<Cluster> cluster_;
  std::optional<LaneWatch> lanes_;
  std::optional<Producer<std::string_view, std::string_view>> producer_;
  std::optional<Consumer<std::string_view, std::string_view>> consumer_;

 private:
  void open() {
    if (api_ == ApiKey::Produce)
      openProducer();
    else
      openConsumer();
    transfer(1);
    workFor(1s);
    usualConnections_ = static_cast<int>(link().connections());
    usualAttempts_ = link().attempts();
  }
  void openProducer() {
    producer_.emplace(config_);
    if (!config_.has("transactional.id")) return;
    producer_->initTransactions();
    producer_->beginTransaction();
  }
  void openConsumer() {
    consumer_.emplace(config_.set("auto.offset.reset", "earliest").set("enable.auto.commit", "false"));
    TopicPartitions partitions;
    for (int partition = 0; partition <= kQuietPartition; ++partition) partitions.push_back({"t", partition});
    consumer_->assign(partitions);
  }
  void append(int partition) {
    record::BatchBuilder builder;
    ASSERT_TRUE(builder.append(0, std::nullopt, asBytes(value_)));
    const Topic& topic = *cluster_->image().topic("t");
    PartitionLog& log = *topic.partitions.at(static_cast<std::size_t>(partition)).log;
    ASSERT_EQ(log.append(builder.close({}).value().view(), /*leaderEpoch=*/0, /*isAbandoned=*/false).error,
              ErrorCode::None);
    cluster_->replicate(topic.id, partition);
  }
  void onArrived(int partition, std::int64_t offset) {
    EXPECT_EQ(offset, arrivedIn(partition)) << "in partition " << partition;
    ++arrived_.at(static_cast<std::size_t>(partition));
  }

  ApiKey api_ = {};
  std::vector<std::int64_t> offered_ = std::vector<std::int64_t>(kPartitions + 1);
  std::vector<std::int64_t> arrived_ = offered_;  ///< acknowledged or polled
  std::vector<std::string> problems_;
  int usualConnections_ = 0;
  std::size_t usualAttempts_ = 0;
};

// ---- both directions ------------------------------------------------------------------------------------------------

class Lanes : public LongLink, public ::testing::WithParamInterface<ApiKey> {
 protected:
  void run(const std::function<void()>& test) { LongLink::run(GetParam(), test); }
  [[nodiscard]] bool produces() const { return GetParam() == ApiKey::Produce; }
  void expectNoAttempt(int records) {
    transfer(records);
    EXPECT_EQ(extraAttempts(), 0U);
  }
  void expectToSurvive(Link::Excess excess) {
    run([&] {
      link().limitConnections(link().connections() + 1, excess);
      cluster_->onRequest = [](const Request& request) { EXPECT_NE(request.api(), ApiKey::Metadata); };
      transfer(8 * kMegabyte);
      const std::size_t attempts = extraAttempts();
      EXPECT_GT(attempts, 1U);

      workFor(3min);
      EXPECT_EQ(extraConnections(), 0);
      transfer(8 * kMegabyte);
      EXPECT_EQ(extraAttempts(), attempts);
      EXPECT_EQ(mostLanes(), 1U);
    });
  }
};

INSTANTIATE_TEST_SUITE_P(Api, Lanes, ::testing::Values(ApiKey::Produce, ApiKey::Fetch),
                         [](const auto& test) { return std::string(protocol::apiInfo(test.param).name); });

TEST_P(Lanes, MultiplyTheRateAtLeastByFour) {
  if (produces()) config_.set("acks", "1").set("buffer.memory", 64'000'000);  // no sequence numbers keep the order
  run([&] {
    offer(48 * kMegabyte);
    workUntilLeft(std::int64_t{40} * kMegabyte);
    const TimePoint begun = world_.now();
    const auto bytes = static_cast<double>(left() * kRecordBytes);
    workUntilLeft(0);
    EXPECT_GT(bytes / std::chrono::duration<double>(world_.now() - begun).count(), 4.0 * kConnectionRate);
    EXPECT_GT(mostLanes(), 4U);
  });
}

TEST_P(Lanes, CloseWhenTheLoadEndsAndOpenWhenItReturns) {
  run([&] {
    for (int round = 0; round < 2; ++round) {
      transfer(12 * kMegabyte);
      EXPECT_GT(extraConnections(), 0);
      workFor(20s);
      EXPECT_EQ(extraConnections(), 0);
    }
  });
}

TEST_P(Lanes, StayWithinTheirCap) {
  config_.set("klamm.max.connections.per.broker", 3);
  run([&] {
    transfer(24 * kMegabyte);
    EXPECT_EQ(mostLanes(), 3U);
    EXPECT_EQ(extraAttempts(), 2U);
  });
}

TEST_P(Lanes, AreOffWithACapOfOne) {
  config_.set("klamm.max.connections.per.broker", 1);
  run([&] { expectNoAttempt(12 * kMegabyte); });
}

TEST_P(Lanes, DoNotOpenToANearBroker) {
  distance_ = {.roundTrip = 500us, .window = 4000};
  run([&] { expectNoAttempt(12 * kMegabyte); });
}

TEST_P(Lanes, DoNotOpenForALightLoad) {
  run([&] {
    // Half of what one connection carries, in bursts.
    for (int burst = 0; burst < 30; ++burst) {
      offer(kPartitions);
      workFor(300ms);
    }
    expectNoAttempt(0);
  });
}

TEST_P(Lanes, DoNotOpenUnderAQuota) {
  allowedProblem_ = HasSubstr("exceeds its quota");
  run([&] {
    broker().condition = {.throttleOnceIn = 1, .throttleFor = 20ms};
    expectNoAttempt(12 * kMegabyte);
  });
}

TEST_P(Lanes, DoNotOpenToASlowBroker) {
  distance_.window = 100'000;
  run([&] {
    broker().condition = {.lateOnceIn = 1, .lateBy = 500ms};
    expectNoAttempt(12 * kMegabyte);
  });
}

TEST_P(Lanes, CloseUnderLoadIfTheBandwidthIsTheLimit) {
  distance_.sharedBandwidth = kConnectionRate;
  run([&] {
    offer(30 * kMegabyte);
    workUntilExtra(1);
    workUntil([&] { return extraConnections() == 0; });
    EXPECT_GT(left(), 10 * kMegabyte);
    EXPECT_LE(mostLanes(), 4U);

    const std::size_t attempts = extraAttempts();
    workFor(5s);
    EXPECT_EQ(extraAttempts(), attempts);
    workUntilLeft(0);
  });
}

TEST_P(Lanes, ThatAreRefusedCostNothing) { expectToSurvive(Link::Excess::IsRefused); }
TEST_P(Lanes, ThatAreResetCostNothing) { expectToSurvive(Link::Excess::IsReset); }
TEST_P(Lanes, ThatCannotLogInCostNothing) { expectToSurvive(Link::Excess::FailsLogin); }
TEST_P(Lanes, ThatHangCostNothing) { expectToSurvive(Link::Excess::Hangs); }

TEST_P(Lanes, AdvanceAllBacklogsAtAboutTheSamePace) {
  config_.set("klamm.max.connections.per.broker", 4);
  // A producer's partitions take turns by batches, and grown ones differ in size.
  if (produces()) config_.set("buffer.memory", 80'000'000).set("batch.size", 100'000);
  run([&] {
    offer(kPartitions * 5 * kMegabyte);
    workUntil([&] { return arrived() >= std::int64_t{3} * kPartitions * kMegabyte; });
    // A partition moves in steps of up to 1 MB.
    for (int partition = 0; partition < kPartitions; ++partition)
      EXPECT_NEAR(static_cast<double>(arrivedIn(partition)), 3 * kMegabyte, 1.5 * kMegabyte) << partition;
    workUntilLeft(0);
  });
}

TEST_P(Lanes, DoNotLetBacklogsHoldUpAQuietPartition) {
  run([&] {
    offer(48 * kMegabyte);
    for (int record = 1; left() > 0; ++record) {
      const TimePoint begun = world_.now();
      // A broker gives each partition of a connection 1 MiB in turn. Two transfers may be under way already.
      const int bytesAhead = mostLanes() < kPartitions ? kPartitions * 1'050'000 : 4'500'000;
      offerTo(kQuietPartition);
      workUntil([&] { return arrivedIn(kQuietPartition) == record; });
      EXPECT_LT(world_.now() - begun, bytesAhead * 1000ms / std::int64_t{kConnectionRate});
      workFor(100ms);
    }
    EXPECT_GE(mostLanes(), std::size_t{kPartitions});
  });
}

// ---- the producer ---------------------------------------------------------------------------------------------------

using ProducerLanes = LongLink;

/// One worker compresses a batch of one record in 2 ms of virtual time, and cannot make it smaller.
class CompressingLanes : public LongLink {
 protected:
  CompressingLanes() {
    config_.set("compression.type", "snappy").set("klamm.compression.threads", 1).set("batch.size", kRecordBytes);
    for (char& byte : value_) byte = static_cast<char>(world_.scenarioRandom().next());
  }
};

TEST_F(CompressingLanes, OpenIfTheLinkIsTheLimit) {
  run(ApiKey::Produce, [&] {
    transfer(8 * kMegabyte);
    EXPECT_GT(mostLanes(), 1U);
  });
}

TEST_F(CompressingLanes, DoNotOpenIfTheWorkersAreTheLimit) {
  distance_.window = 4'000'000;
  run(ApiKey::Produce, [&] {
    transfer(8 * kMegabyte);
    EXPECT_EQ(extraAttempts(), 0U);
  });
}

TEST_F(ProducerLanes, DoNotOpenWithoutAcknowledgements) {
  config_.set("acks", "0");
  run(ApiKey::Produce, [&] {
    transfer(8 * kMegabyte);
    EXPECT_EQ(extraAttempts(), 0U);
  });
}

TEST_F(ProducerLanes, ShareBufferMemory) {
  config_.set("buffer.memory", 3'000'000);
  run(ApiKey::Produce, [&] {
    for (int i = 0; i < 20 * kMegabyte; ++i) {
      offerTo(i % kPartitions);
      ASSERT_LE(left(), 3 * kMegabyte);
    }
    workUntilLeft(0);
    EXPECT_GE(mostLanes(), 4U);
  });
}

TEST_F(ProducerLanes, CarryTransactions) {
  config_.set("transactional.id", "id");
  run(ApiKey::Produce, [&] {
    int ends = 0;
    cluster_->onRequest = [&](const Request& request) {
      if (request.api() != ApiKey::EndTxn) return;
      EXPECT_EQ(left(), 0) << "a transaction ends before its records are stored";
      ++ends;
    };
    for (int transaction = 0; transaction < 2; ++transaction) {
      offer(8 * kMegabyte);
      // The first transaction outlives the loss of its connections.
      if (transaction == 0) {
        workUntil([&] { return mostLanes() >= 4; });
        link().resetAll("Connection reset by peer");
      }
      producer_->commitTransaction();
      if (transaction > 0) {
        EXPECT_GT(extraConnections(), 0);
      }
      workFor(30s);
      producer_->beginTransaction();
    }
    EXPECT_EQ(ends, 2);
    for (int partition = 0; partition < kPartitions; ++partition)
      EXPECT_EQ(cluster_->image().topic("t")->partitions[static_cast<std::size_t>(partition)].log->end(),
                arrivedIn(partition));
  });
}

/// Apache Kafka refuses a transaction's request with this error if another lane's takes its place.
TEST_F(ProducerLanes, DoNotUseUpTheRetriesOfATransaction) {
  config_.set("transactional.id", "id").set("retries", 2).set("retry.backoff.max.ms", 100);
  run(ApiKey::Produce, [&] {
    offer(8 * kMegabyte);
    workUntil([&] { return mostLanes() >= 4; });

    int refused = 0;
    cluster_->onRequest = [&](const Request& request) { refused += request.api() == ApiKey::Produce ? 1 : 0; };
    cluster_->denials[ApiKey::Produce] = ErrorCode::NotEnoughReplicas;
    workUntil([&] { return refused > 4 * kPartitions; });
    cluster_->denials.clear();
    cluster_->onRequest = [](const Request&) {};

    producer_->commitTransaction();
    EXPECT_EQ(left(), 0);
  });
}

// ---- the consumer ---------------------------------------------------------------------------------------------------

using ConsumerLanes = LongLink;

TEST_F(ConsumerLanes, DoNotStayForASlowApplication) {
  config_.set("max.poll.records", 10);
  run(ApiKey::Fetch, [&] {
    offer(30 * kMegabyte);
    // It reads half of what one connection carries.
    const auto readUntilLeft = [&](int records) {
      while (left() > records) world_.sleep(static_cast<int>(step()) * 25ms);
    };
    readUntilLeft(15 * kMegabyte);
    const std::size_t attempts = extraAttempts();
    EXPECT_EQ(extraConnections(), 0);
    readUntilLeft(0);
    EXPECT_EQ(extraAttempts(), attempts);
  });
}

TEST_F(ConsumerLanes, MovePartitionsWithoutACatchUp) {
  distance_.sharedBandwidth = kConnectionRate;
  run(ApiKey::Fetch, [&] {
    int catchUps = 0;
    cluster_->onFetch = [&](const Request& request, const FetchSession&) {
      catchUps += request.body<protocol::FetchRequest>()->maxWaitMs == 0 ? 1 : 0;
    };
    offer(30 * kMegabyte);
    workUntilExtra(1);
    workUntil([&] { return extraConnections() == 0; });
    workFor(5s);
    EXPECT_EQ(catchUps, 0);
    cluster_->onFetch = [](const Request&, const FetchSession&) {};
  });
}

TEST_F(ConsumerLanes, GiveWayToTheCoordinatorsConnection) {
  // That connection closes while it is idle.
  config_.set("group.id", "g").set("connections.max.idle.ms", 3000);
  run(ApiKey::Fetch, [&] {
    workFor(4s);
    transfer(12 * kMegabyte);
    ASSERT_GE(link().connections(), 4U);
    link().limitConnections(link().connections());

    const TimePoint begun = world_.now();
    consumer_->commitSync();
    EXPECT_LT(world_.now() - begun, 1s);
    EXPECT_LE(link().connections(), 3U);
  });
}

TEST_F(ConsumerLanes, ShareFetchMaxBytes) {
  constexpr int kMaxBytes = 1'200'000;
  config_.set("fetch.max.bytes", kMaxBytes);
  run(ApiKey::Fetch, [&] {
    offer(30 * kMegabyte);
    workUntilExtra(kPartitions - 1);
    world_.sleep(10s);
    // A full buffer, one response that was arriving, and one that was requested ahead.
    EXPECT_LT(readAhead(), 3 * kMaxBytes);
    EXPECT_GT(left(), 10 * kMegabyte);
  });
}

TEST_F(ConsumerLanes, ShareTheReadAhead) {
  run(ApiKey::Fetch, [&] {
    offer(60 * kMegabyte);
    workUntilExtra(kPartitions - 1);
    world_.sleep(10s);
    // A need of up to 3 MB: twice in the buffer, and once in flight.
    EXPECT_LT(readAhead(), 9'000'000U);
    EXPECT_GT(left(), 30 * kMegabyte);
  });
}

TEST_F(ConsumerLanes, FillThePollsOfAnApplicationThatPaysForEach) {
  constexpr std::size_t kPoll = std::size_t{6} * kMegabyte;
  distance_.window = 1'000'000;
  config_.set("max.poll.records", static_cast<int>(kPoll));
  run(ApiKey::Fetch, [&] {
    offer(60 * kMegabyte);
    std::vector<std::size_t> polls;
    while (left() >= std::int64_t{kPoll}) {
      world_.sleep(1s);
      polls.push_back(step());
    }
    constexpr int kPollsToLearn = 4;
    EXPECT_THAT(std::vector(polls.begin() + kPollsToLearn, polls.end()), Each(kPoll));
  });
}

}  // namespace
}  // namespace klamm::sim
