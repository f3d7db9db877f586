// The explorer's form for C++ tests.
#include <gtest/gtest.h>
#include <klamm/broker/explore.h>
#include <klamm/producer.h>

#include <thread>

namespace klamm::broker {
namespace {

ExploreReport explorePayment(bool isIdempotent, bool readsResult) {
  const auto pay = [&](const TestRun& run) {
    Config config = run.kafka.clientConfig().set("enable.idempotence", isIdempotent ? "true" : "false");
    Producer<std::string, std::string> producer(config.set("client.id", "shop"));
    auto sent = producer.send({.topic = "paid", .value = "10"});
    producer.flush();
    if (readsResult) (void)sent.get();
  };
  return explore({.setup = [](const TestRun& run) { run.kafka.createTopic("paid"); },
                  .program = pay,
                  .check = [](const TestRun& run) { run.require(run.kafka.values("paid").size() == 1, "not once"); },
                  .repeat = 1});
}

TEST(Explore, FindsDuplicatesAndAnIgnoredError) {
  EXPECT_EQ(explorePayment(/*isIdempotent=*/false, /*readsResult=*/false).findings,
            (std::vector<std::string>{"lose-response Produce#1 client=shop", "kill-node Produce#1 client=shop",
                                      "reject Produce#1 client=shop", "reject-long Produce#1 client=shop"}));
}

TEST(Explore, RestartsACorrectProgramThatThrows) {
  const ExploreReport report = explorePayment(/*isIdempotent=*/true, /*readsResult=*/true);
  EXPECT_TRUE(report.passed && report.text.ends_with("5 runs, 0 failed\n")) << report.text;
  EXPECT_EQ(report.untried.at(1), "Faults left out: crash-before, crash-after, crash-in-hang.");
  EXPECT_TRUE(report.text.starts_with("Not tried:\n   APIs without a fault: ApiVersions")) << report.text;
}

TEST(Explore, AbortsTheTransactionOfAFailedStartAndKeepsOldRecords) {
  int starts = 0;
  const auto pay = [&](const TestRun& run) {
    Config config = run.kafka.clientConfig().set("transaction.timeout.ms", "900000");
    const int start = ++starts;
    Producer<std::string, std::string> producer(config.set("transactional.id", std::to_string(start)));
    producer.initTransactions();
    producer.beginTransaction();
    (void)producer.send({.topic = "paid", .value = "10"}).get();
    producer.commitTransaction();
  };
  const auto report = explore({
      .setup = [](const TestRun& run) { run.kafka.produce("paid", {"old"}); },
      .program = pay,
      .check = [](const TestRun& run) { EXPECT_EQ(run.kafka.values("paid"), (Values{"old", "10"})); },
      .cluster = {.config = {{"log.retention.ms", "50000"}}},
      .replay = "reject EndTxn#1",
  });
  EXPECT_TRUE(report.passed && starts == 2) << report.text;
}

TEST(Explore, StopsAProgramThatHangs) {
  const auto hang = [](const TestRun& run) {
    while (!run.stop.stop_requested()) std::this_thread::yield();
  };
  const ExploreReport report = explore({.program = hang, .timeout = std::chrono::milliseconds(10)});
  EXPECT_FALSE(report.passed);
  EXPECT_NE(report.text.find("the program was still running after 0.01 s"), std::string::npos) << report.text;
}

}  // namespace
}  // namespace klamm::broker
