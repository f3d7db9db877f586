// Grown batches on links that get worse, with the default timeouts and in virtual time.

#include <gtest/gtest.h>
#include <klamm/producer.h>

#include <string>

#include "sim/clients/fake_broker/cluster.h"

namespace klamm::sim {
namespace {

/// One broker, and a producer that sends records of 1 kB. Threading: use only on the simulation's thread.
class GrownBatches : public ::testing::Test {
 protected:
  /// Sends `before` records, lets `worsen` change the link, and sends `after` more. None may fail.
  template <class Worsen>
  void send(const char* acks, int partitions, int before, Worsen worsen, int after) {
    cluster_.createTopic("t", partitions);
    world_.start("application", [&] {
      Config config{{"bootstrap.servers", cluster_.bootstrap()}, {"acks", acks}};
      Producer<std::string, std::string> producer(config.setLogger({}, LogLevel::Error));
      const auto flood = [&](int records) {
        for (int i = 0; i < records; ++i) {
          producer.send({.topic = "t", .partition = i % partitions, .value = std::string(1000, 'x')},
                        [this](const RecordMetadata&, const Error& error) { failed_ += error ? 1 : 0; });
        }
        producer.flush();
      };
      flood(before);
      worsen(cluster_.broker(1).link());
      flood(after);
    });
    EXPECT_EQ(world_.run(std::chrono::hours(1)), World::StopReason::AllDone) << world_.waitingThreadNames();
    EXPECT_EQ(failed_, 0);
  }
  [[nodiscard]] std::int64_t stored() const {
    std::int64_t records = 0;
    for (const Partition& partition : cluster_.image().topic("t")->partitions) records += partition.log->end();
    return records;
  }

  World world_{1};
  Cluster cluster_{world_, {.brokers = 1}};
  int failed_ = 0;
};

void slowDown(Link& link) { link.setBandwidth(20'000); }

// Batches of batch.size need 75 s. The first copies arrive late.
TEST_F(GrownBatches, ArriveOnceOverALinkThatSlowsDown) {
  send("all", 1, 3000, slowDown, 1500);
  EXPECT_EQ(stored(), 4500);
}

TEST_F(GrownBatches, OfSeveralPartitionsArriveOverALinkThatSlowsDown) {
  send("all", 2, 6000, slowDown, 1500);
  EXPECT_EQ(stored(), 7500);
}

TEST_F(GrownBatches, NeverRepeatRecordsWithoutIdempotence) {
  send("1", 1, 3000, slowDown, 1500);
  EXPECT_EQ(stored(), 4500);
}

TEST_F(GrownBatches, ArriveIfTheBrokerClosesTheConnectionAtLargeRequests) {
  send("all", 8, 1, [](Link& link) { link.setMaxRequest(200'000); }, 5000);
  EXPECT_EQ(stored(), 5001);
  EXPECT_LT(world_.sinceStart(), Millis(2000)) << "the producer keeps trying large requests";
}

}  // namespace
}  // namespace klamm::sim
