// A ParallelConsumer on backlogs that exceed its buffer, in virtual time.

#include <gtest/gtest.h>
#include <klamm/parallel_consumer.h>
#include <klamm/producer.h>

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "sim/clients/fake_broker/cluster.h"
#include "sim/core/connection.h"
#include "sim/core/memory.h"
#include "sim/core/world.h"

namespace klamm::sim {
namespace {

using namespace std::chrono_literals;
using Parallel = ParallelConsumer<std::string_view, std::string_view>;
using Writer = Producer<std::string_view, std::string_view>;

constexpr std::int64_t kBuffer = 2'000'000;
constexpr std::int64_t kFetchMaxBytes = 100'000;
/// The limit that ParallelOptions::maxBufferedBytes states for one broker.
constexpr std::int64_t kLimit = kBuffer + 6 * kFetchMaxBytes;
/// The batch that is being read, and what the consumer and the simulated broker need without any records.
constexpr std::int64_t kFixedBytes = 1'000'000;

struct Backlog {
  int partitions = 0;
  int records = 0;  ///< in each partition
  std::size_t recordBytes = 1000;
  const char* codec = "none";
  int batchRecords = 200;
};

/// Threading: use only on the simulation's thread.
class ParallelBacklog : public ::testing::Test {
 protected:
  void play(std::function<void()> application, int brokers = 1) {
    cluster_.emplace(world_, Cluster::Settings{.brokers = brokers});
    cluster_->onFetch = [this](const Request&, const FetchSession&) { ++fetches_; };
    world_.start("application", std::move(application));
    EXPECT_EQ(world_.run(2h), World::StopReason::AllDone) << world_.waitingThreadNames();
  }
  [[nodiscard]] Config config() const {
    Config config{{"bootstrap.servers", cluster_->bootstrap()}};
    config.setLogger({}, LogLevel::Error);
    return config;
  }
  /// Fills the first partitions of a topic, which it creates if necessary.
  void write(const std::string& topic, const Backlog& backlog) {
    if (cluster_->image().topic(topic) == nullptr) cluster_->createTopic(topic, backlog.partitions);
    Writer writer(config().set("compression.type", backlog.codec).set("batch.size", 1'000'000).set("linger.ms", 5000));
    const std::string value(backlog.recordBytes, 'x');
    for (int partition = 0; partition < backlog.partitions; ++partition) {
      for (int i = 1; i <= backlog.records; ++i) {
        writer.send({.topic = topic, .partition = partition, .value = value}, nullptr);
        if (i % backlog.batchRecords == 0 || i == backlog.records) writer.flush();
      }
    }
  }
  Parallel& open(const std::string& group,
                 ParallelOptions<std::string_view, std::string_view> options = {.maxBufferedBytes = kBuffer}) {
    Config reader = config().set("group.id", group).set("auto.offset.reset", "earliest");
    return consumer_.emplace(reader.set("fetch.max.bytes", kFetchMaxBytes), std::move(options));
  }
  /// Handles this many records of a topic, each in `time`.
  void read(const std::string& topic, int records, Duration time) {
    open(topic).run({topic}, [&](const Parallel::Record&) {
      world_.sleep(time);
      if (--records == 0) consumer_->stop();
    });
  }
  /// Returns when the consumer stops. Its drainTimeout should be 0.
  void hang(const klamm::Attempt& attempt) {
    while (!attempt.stopToken().stop_requested()) world_.sleep(10s);
  }
  [[nodiscard]] double metric(std::string_view name) const {
    const Metrics metrics = consumer_->metrics();
    const auto found = std::ranges::find(metrics, name, &Metric::name);
    return found == metrics.end() ? -1 : found->value;
  }
  void TearDown() override { consumer_.reset(); }

  World world_{1};
  std::optional<Cluster> cluster_;
  std::optional<Parallel> consumer_;
  int fetches_ = 0;
};

TEST_F(ParallelBacklog, StaysWithinItsMemoryLimit) {
  play([&] {
    const std::pair<const char*, Backlog> backlogs[] = {
        {"large", {.partitions = 60, .records = 200, .codec = "zstd"}},
        {"plain", {.partitions = 60, .records = 200}},
        {"small", {.partitions = 1, .records = 3000, .recordBytes = 3000, .codec = "lz4", .batchRecords = 1}}};
    for (const auto& [topic, backlog] : backlogs) {
      write(topic, backlog);
      MemoryWatch memory;
      read(topic, backlog.partitions * backlog.records, 20ms);
      EXPECT_LT(memory.peak, kLimit + kFixedBytes) << topic;
      consumer_.reset();
    }
  });
}

TEST_F(ParallelBacklog, FetchesLargeBatchesOnceAfterItsFirstResponses) {
  play([&] {
    write("t", {.partitions = 40, .records = 600});
    read("t", 40 * 600, 20ms);
    EXPECT_LE(metric("discarded-bytes-total"), 2 * 210'000);
  });
}

TEST_F(ParallelBacklog, KeepsItsBatchesIfTheHandlersAreBusyAndSlow) {
  play([&] {
    write("t", {.partitions = 20, .records = 400});
    read("t", 20 * 400, 2s);  // a full buffer takes three minutes
    EXPECT_LE(metric("discarded-bytes-total"), 2 * 210'000);
  });
}

TEST_F(ParallelBacklog, LetsEachBacklogAdvanceBeforeAnotherHasEnded) {
  play([&] {
    write("t", {.partitions = 20, .records = 600});
    std::int64_t highest = 0;
    open("g").run({"t"}, [&](const Parallel::Record& record) {
      highest = std::max(highest, record.offset);
      EXPECT_TRUE(record.offset > 0 || highest < 400) << record.partition;
      world_.sleep(20ms);
      if (record.offset == 599) consumer_->stop();
    });
  });
}

TEST_F(ParallelBacklog, DoesNotDelayAQuietTopic) {
  play([&] {
    write("backlog", {.partitions = 60, .records = 400});  // 30 s of work
    cluster_->createTopic("quiet", 1);
    TimePoint sentAt;
    int handled = 0;
    const World::ThreadId sender = world_.start("sender", [&] {
      Writer writer(config());
      for (int sent = 0; sent < 10; ++sent) {
        world_.sleep(2s);
        EXPECT_EQ(handled, sent);
        sentAt = world_.now();
        writer.send({.topic = "quiet", .value = "x"}, nullptr);
      }
      consumer_->stop();
    });
    open("g").run({"backlog", "quiet"}, [&](const Parallel::Record& record) {
      if (record.topic == "quiet") {
        ++handled;
        EXPECT_LT(world_.now() - sentAt, 1s);
      }
      world_.sleep(20ms);
    });
    world_.join(sender);
  });
}

TEST_F(ParallelBacklog, TakesLinearWorkInItsPartitions) {
  play([&] {
    std::size_t requestBytes = 0;
    cluster_->onWritten = [&](const Buffer& frame) { requestBytes += frame.size(); };
    const auto costOf = [&](int partitions) {
      const std::string topic = std::to_string(partitions);
      write(topic, {.partitions = partitions, .records = 50, .recordBytes = 100});
      requestBytes = 0;
      MemoryWatch memory;
      read(topic, partitions * 50, 1ms);
      return std::pair(memory.allocations, requestBytes);
    };
    const auto [fewAllocations, fewBytes] = costOf(150);
    const auto [allocations, bytes] = costOf(600);
    EXPECT_LT(allocations, 6 * fewAllocations);
    EXPECT_LT(bytes, 8 * fewBytes);
  });
}

TEST_F(ParallelBacklog, HasLargeFetchesAmongManyIdlePartitions) {
  play([&] {
    cluster_->createTopic("t", 300);
    write("t", {.partitions = 1, .records = 2000, .batchRecords = 5});
    read("t", 2000, 0ms);
    EXPECT_LT(fetches_, 60);  // 2 MB need 21
  });
}

TEST_F(ParallelBacklog, GoesOnBesidePartitionsThatAreStuckOrCrawl) {
  play([&] {
    write("stuck", {.partitions = 20, .records = 200});
    write("tail", {.partitions = 1, .records = 1000});
    for (const Duration time : {10min, 0min}) {
      const TimePoint start = world_.now();
      open(std::to_string(time.count()),
           {.ordering = Ordering::Partition, .concurrency = 21, .maxBufferedBytes = kBuffer, .drainTimeout = 0ms})
          .run({"stuck", "tail"}, [&](const Parallel::Record& record) {
            if (record.topic == "stuck") world_.sleep(std::max<Duration>(time, 5s));
            if (record.offset != 999) return;
            EXPECT_LT(world_.now() - start, 1min);
            consumer_->stop();
          });
    }
  });
}

TEST_F(ParallelBacklog, GoesOnWhileOneBrokerFailsOrIsSilent) {
  const auto application = [&] {
    write("t", {.partitions = 40, .records = 400});
    const std::vector<Partition> partitions = cluster_->image().topic("t")->partitions;
    const int healthy = partitions.front().leader;
    const auto isHealthy = [&](std::int32_t index) {
      return partitions.at(static_cast<std::size_t>(index)).leader == healthy;
    };
    for (const bool isSilent : {false, true}) {
      auto left = 400 * std::ranges::count(partitions, healthy, &Partition::leader);
      ASSERT_LT(left, 400 * 30);
      // The other broker answers only the first Fetch, which shows its backlogs.
      cluster_->onFetch = [&, hasBegun = false](const Request& request, const FetchSession& session) mutable {
        if (session.partitions.empty() || isHealthy(session.partitions.front().requested.partition)) return;
        if (!std::exchange(hasBegun, true)) return;
        if (isSilent)
          dynamic_cast<LinkConnection&>(*request.from()).forget(/*staysSilent=*/true);
        else
          request.from()->reset("down");
      };
      const TimePoint start = world_.now();
      open(isSilent ? "silent" : "failing").run({"t"}, [&](const Parallel::Record& record) {
        world_.sleep(5ms);
        if (!isHealthy(record.partition) || --left > 0) return;
        EXPECT_LT(world_.now() - start, 20s) << isSilent;  // before request.timeout.ms
        consumer_->stop();
      });
    }
  };
  play(application, /*brokers=*/2);
}

TEST_F(ParallelBacklog, SendsNoFetchAndKeepsItsLimitWhileNoHandlerFinishes) {
  play([&] {
    write("t", {.partitions = 60, .records = 200, .codec = "zstd"});
    MemoryWatch memory;
    const World::ThreadId observer = world_.start("observer", [&] {
      world_.sleep(1min);
      fetches_ = 0;
      world_.sleep(5min);
      EXPECT_EQ(fetches_, 0);
      EXPECT_GT(metric("paused-partitions"), 0);
      consumer_->stop();
    });
    open("g", {.maxBufferedBytes = kBuffer, .drainTimeout = 0ms})
        .run({"t"}, [&](const Parallel::Record&, klamm::Attempt& attempt) { hang(attempt); });
    world_.join(observer);
    EXPECT_LT(memory.peak, kLimit + kFixedBytes);
  });
}

TEST_F(ParallelBacklog, FreesThePausedPartitionsBatchesWhenItsLeaderChanges) {
  const auto application = [&] {
    write("t", {.partitions = 1, .records = 900, .batchRecords = 900});
    MemoryWatch memory;
    const World::ThreadId observer = world_.start("observer", [&] {
      world_.sleep(10s);
      const std::int64_t before = memory.held;
      cluster_->moveLeader("t", 0);
      world_.sleep(6min);  // metadata.max.age.ms
      EXPECT_LT(memory.held + 800'000, before);
      consumer_->stop();
    });
    open("g", {.maxBufferedBytes = 100'000, .drainTimeout = 0ms})
        .run({"t"}, [&](const Parallel::Record&, klamm::Attempt& attempt) { hang(attempt); });
    world_.join(observer);
  };
  play(application, /*brokers=*/2);
}

}  // namespace
}  // namespace klamm::sim
