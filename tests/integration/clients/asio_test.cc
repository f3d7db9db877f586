// <klamm/asio.h> against an embedded broker.

#include <gtest/gtest.h>
#include <klamm/asio.h>
#include <klamm/broker/embedded.h>

#include <cstdio>
#include <future>
#include <thread>

#ifdef KLAMM_USE_BOOST_ASIO
#include <boost/asio.hpp>
#include <boost/asio/experimental/awaitable_operators.hpp>
namespace asio = boost::asio;
#else
#include <asio.hpp>
#include <asio/experimental/awaitable_operators.hpp>
#endif

namespace klamm {
namespace {

using namespace std::chrono_literals;
using asio::use_awaitable;
using TextProducer = Producer<std::string, std::string>;
using TextConsumer = Consumer<std::string, std::string>;
using Records = ConsumerRecords<std::string, std::string>;
using Task = asio::awaitable<void>;
using Values = std::vector<std::string>;

std::string outcomeOf(const std::exception_ptr& error) {
  try {
    if (error) std::rethrow_exception(error);
    return "ok";
  } catch (const KafkaException& thrown) {
    return std::string(errorName(thrown.error().code()));
  } catch (const detail::IoException& thrown) {
    return thrown.code() == asio::error::operation_aborted ? "aborted" : thrown.what();
  }
}

class OnAsio : public ::testing::Test {
 protected:
  OnAsio() { consumer->subscribe({"t"}); }
  Config consumerConfig() const {
    return cluster.clientConfig()
        .set("group.id", "g")
        .set("auto.offset.reset", "earliest")
        .set("enable.auto.commit", false)
        .set("isolation.level", "read_committed");
  }
  static TextProducer::Record recordOf(std::string value) { return {.topic = "t", .value = std::move(value)}; }
  /// Returns a handler that notes its outcome and its records.
  auto noting() {
    return asio::bind_executor(strand,
                               [this]<class... Results>(const std::exception_ptr& error, const Results&... results) {
                                 EXPECT_TRUE(strand.running_in_this_thread());
                                 outcomes.push_back(outcomeOf(error));
                                 (note(results), ...);
                               });
  }
  void note(const RecordMetadata&) {}
  void note(const Records& records) {
    for (const auto& record : records) values.push_back(*record.value);
  }
  void run() {
    context.restart();
    context.run_for(60s);
    ASSERT_TRUE(context.stopped()) << "an operation is still pending";
  }
  void run(Task task) {
    asio::co_spawn(strand, std::move(task), [](const std::exception_ptr& error) { EXPECT_EQ(outcomeOf(error), "ok"); });
    run();
  }
  Task read(std::size_t count) {
    while (values.size() < count) note(co_await asyncPoll(*consumer, use_awaitable));
  }

  broker::Embedded cluster = broker::Embedded::start({.config = {{"group.initial.rebalance.delay.ms", "0"}}});
  asio::io_context context;
  asio::strand<asio::io_context::executor_type> strand = asio::make_strand(context);
  asio::cancellation_signal cancel;
  Values outcomes;
  Values values;
  TextProducer producer{cluster.clientConfig().set("buffer.memory", 65536)};
  TextProducer transactional{cluster.clientConfig().set("transactional.id", "x")};
  std::optional<TextConsumer> consumer{std::in_place, consumerConfig()};
};

/// Only the timer resumes the broker, so a call that blocked the loop would time out.
TEST_F(OnAsio, ATimerKeepsFiringWhileTheBrokerIsPaused) {
  Values sent{"first"};
  asyncSend(producer, recordOf(sent[0]), asio::use_future).get();
  note(asyncPoll(*consumer, asio::use_future).get());
  cluster.pause(1);
  const auto tick = [&]() -> Task {
    asio::steady_timer timer(strand);
    std::chrono::duration<double, std::milli> longest{};
    for (int ticks = 0; ticks < 500; ++ticks) {
      const auto before = std::chrono::steady_clock::now();
      if (ticks < 300)
        asyncSend(producer, recordOf(sent.emplace_back(std::to_string(ticks) + std::string(1000, ' '))), noting());
      if (ticks == 300) {
        asyncPoll(*consumer, noting());
        asyncCommit(*consumer, noting());
        asyncInitTransactions(transactional, noting());
        asyncFlush(producer, noting());
        asyncClose(producer, noting());
      }
      timer.expires_after(1ms);
      co_await timer.async_wait(use_awaitable);
      longest = std::max<decltype(longest)>(longest, std::chrono::steady_clock::now() - before);
    }
    std::printf("the longest gap between 500 ticks was %.1f ms\n", longest.count());
    EXPECT_EQ(outcomes, Values{});
    cluster.resume(1);
  };
  run(tick());
  EXPECT_EQ(outcomes, Values(305, "ok"));
  run(read(sent.size()));
  EXPECT_TRUE(values == sent) << "records that wait for memory must keep their order";
}

TEST_F(OnAsio, ACancelledPollTakesNoRecordsAndACancelledSendStillArrives) {
  cluster.pause(1);
  Values sent{"cancelled"};
  asyncSend(producer, recordOf(sent[0]), asio::bind_cancellation_slot(cancel.slot(), noting()));
  cancel.emit(asio::cancellation_type::terminal);
  run();
  EXPECT_EQ(outcomes, Values{"aborted"});
  cluster.resume(1);
  run(read(1));
  // Cancels after each number of handlers, with a record that arrives before the poll or while it waits.
  for (int round = 0; round < 12; ++round) {
    context.restart();
    asyncPoll(*consumer, asio::bind_cancellation_slot(cancel.slot(), noting()));
    if (round % 2 == 1) context.poll();
    producer.send(recordOf(sent.emplace_back(std::to_string(round)))).get();
    while (consumer->currentLag({"t", 0}) != 1) std::this_thread::sleep_for(1ms);
    for (int handlers = 0; handlers < round / 2; ++handlers) context.poll_one();
    cancel.emit(asio::cancellation_type::total);
    run();
    if (round < 2) {
      EXPECT_EQ(outcomes.back(), "aborted");
    }
    EXPECT_EQ(values.size(), sent.size() - (outcomes.back() == "ok" ? 0 : 1));
    run(read(sent.size()));
  }
  EXPECT_EQ(values, sent);
}

TEST_F(OnAsio, ATransactionIncludesTheRecordsThatStillWait) {
  const OffsetMap offsets{{{"t", 0}, {.offset = 1}}};
  const auto transact = [&]() -> Task {
    co_await asyncInitTransactions(transactional, use_awaitable);
    cluster.holdRequests("Metadata", {.count = broker::kAllRequests});
    transactional.beginTransaction();
    asyncSend(transactional, recordOf("aborted"), noting());
    co_await asyncAbortTransaction(transactional, use_awaitable);
    transactional.beginTransaction();
    asyncSend(transactional, recordOf("committed"), noting());
    asio::post(strand, [&] { cluster.heal(); });
    co_await asyncCommitTransaction(transactional, use_awaitable);
    co_await read(1);
    transactional.beginTransaction();
    co_await asyncSendOffsetsToTransaction(transactional, offsets, consumer->groupMetadata(), use_awaitable);
    co_await asyncCommitTransaction(transactional, use_awaitable);
    asyncCommitTransaction(transactional, noting());
  };
  run(transact());
  EXPECT_EQ(outcomes, (Values{"TRANSACTION_ABORTED", "ok", "ILLEGAL_STATE"}));
  EXPECT_EQ(values, Values{"committed"});
  EXPECT_EQ(consumer->committed({{"t", 0}}), offsets);
}

TEST_F(OnAsio, ARecordOfAnAbortedTransactionDoesNotHoldUpTheNext) {
  transactional.initTransactions();
  transactional.beginTransaction();
  transactional.send(recordOf("aborted")).get();
  TextProducer::Record misplaced = recordOf("waits for its partition");
  misplaced.partition = 99;
  asyncSend(transactional, misplaced, noting());
  EXPECT_THROW(transactional.flush(20ms), TimeoutException);
  transactional.abortTransaction();
  transactional.beginTransaction();
  asyncSend(transactional, recordOf("next"), noting());
  EXPECT_NO_THROW(transactional.flush(10s));
  transactional.close(0ms);
  run();
  EXPECT_EQ(outcomes, (Values{"TRANSACTION_ABORTED", "ok"}));
}

TEST_F(OnAsio, ACommitThatWaitsForQueuedRecordsRefusesLaterOnes) {
  transactional.initTransactions();
  cluster.holdRequests("Metadata", {.count = broker::kAllRequests});
  transactional.beginTransaction();
  asyncSend(transactional, recordOf("queued"), noting());
  asyncCommitTransaction(transactional, noting());
  asyncSend(transactional, recordOf("late"), noting());
  cluster.heal();
  run();
  transactional.beginTransaction();
  asyncSend(transactional, recordOf("next"), noting());
  run();
  EXPECT_EQ(outcomes, (Values{"ILLEGAL_STATE", "ok", "ok", "ok"}));
}

TEST_F(OnAsio, ABlockingCommitClosesTheGateAtOnceAndWaitsForQueuedRecords) {
  transactional.initTransactions();
  cluster.holdRequests("Metadata", {.count = broker::kAllRequests});
  transactional.beginTransaction();
  asyncSend(transactional, recordOf("0"), noting());
  auto committed = std::async(std::launch::async, [&] { transactional.commitTransaction(); });
  std::size_t accepted = 1;
  const auto sendUntilRefused = [&] {
    for (; accepted < 10'000; ++accepted, std::this_thread::sleep_for(1ms))
      transactional.sendOrQueue(recordOf(std::to_string(accepted)), nullptr);
  };
  EXPECT_THROW(sendUntilRefused(), IllegalStateException);
  cluster.heal();
  committed.get();
  run(read(accepted));
  EXPECT_EQ(values.size(), accepted);
}

TEST_F(OnAsio, AListenerAwaitsItsCommitBeforePartitionsMove) {
  const auto commit = [&](RevocationToken token) -> Task {
    asio::steady_timer work(strand, 20ms);
    co_await work.async_wait(use_awaitable);
    co_await asyncCommit(*consumer, use_awaitable);
    token.release();
  };
  const auto onRevoked = [&](const auto&) { asio::co_spawn(strand, commit(consumer->extendRevocation()), noting()); };
  for (const std::string protocol : {"classic", "consumer"}) {
    values = {};
    outcomes = {};
    producer.send(recordOf(protocol)).get();
    producer.send({.topic = protocol, .value = "other topic"}).get();
    consumer.emplace(consumerConfig().set("group.protocol", protocol));
    consumer->subscribe({"t"}, {.onPartitionsRevoked = onRevoked});
    run(read(1));
    consumer->subscribe({protocol}, {.onPartitionsRevoked = onRevoked});
    run(read(2));
    asyncClose(*consumer, noting());
    run();
    EXPECT_EQ(values, (Values{protocol, "other topic"}));
    EXPECT_EQ(outcomes, Values(3, "ok"));
  }
}

TEST_F(OnAsio, ClosingOrDestroyingAClientCompletesItsOperations) {
  cluster.pause(1);
  TextProducer impatient(cluster.clientConfig().set("max.block.ms", 20));
  asyncSend(impatient, recordOf("late"), noting());
  run();
  EXPECT_EQ(std::exchange(outcomes, {}), Values{"REQUEST_TIMED_OUT"});
  asyncPoll(*consumer, noting());
  asyncCommit(*consumer, {{{"t", 0}, {}}}, noting());
  asyncSend(producer, recordOf("never"), noting());
  asyncInitTransactions(transactional, noting());
  context.restart();
  context.poll();
  consumer->close(0ms);
  consumer.reset();
  producer.close(0ms);
  transactional.close(0ms);
  asyncSend(producer, recordOf("after close"), noting());
  run();
  EXPECT_EQ(outcomes, Values(5, "CLOSED"));
}

TEST_F(OnAsio, DestroyingAContextDestroysTheHandlersThatWaitForClients) {
  const auto alive = std::make_shared<int>();
  bool isSending = false;
  const auto serve = [&](Config config, std::shared_ptr<int>) -> Task {
    TextProducer own(config.set("max.block.ms", 20));
    const TextProducer::Record record = recordOf("never");
    isSending = true;
    co_await asyncSend(own, record, use_awaitable);
    ADD_FAILURE() << "a stopped coroutine was resumed";
  };
  cluster.pause(1);
  {
    asio::io_context stopped;
    const auto handler = [&] {
      return asio::bind_executor(asio::make_strand(stopped), [alive](const auto&...) { ADD_FAILURE(); });
    };
    asyncPoll(*consumer, handler());
    stopped.poll();
    asio::co_spawn(stopped, serve(cluster.clientConfig(), alive), asio::detached);
    while (!isSending) stopped.run_one();
    asyncSend(producer, recordOf("still sent"), handler());
    asyncFlush(producer, handler());
    asyncInitTransactions(transactional, handler());
    asyncCommit(*consumer, {{{"t", 0}, {}}}, handler());
    stopped.stop();
  }
  EXPECT_EQ(alive.use_count(), 1);
  cluster.resume(1);
  run(read(1));  // the clients complete the operations meanwhile
  EXPECT_EQ(values, Values{"still sent"});
}

TEST_F(OnAsio, DestroyingAContextDestroysAPollThatWaitsOnAnOldStyleStrand) {
  const auto alive = std::make_shared<int>();
  {
    asio::io_context stopped;
    asyncPoll(*consumer,
              asio::bind_executor(asio::io_context::strand(stopped), [alive](const auto&...) { ADD_FAILURE(); }));
    stopped.poll();
  }
  EXPECT_EQ(alive.use_count(), 1);
}

TEST_F(OnAsio, AStoppedLoopCommitsOnlyTheRecordsThatItHasFinished) {
  for (const char* value : {"finished", "in hand", "unreached"}) producer.send(recordOf(value)).get();
  for (const std::string ending : {"close", "asyncClose"}) {
    const Config committing = consumerConfig().set("group.id", ending).set("enable.auto.commit", true);
    consumer.emplace(committing);
    consumer->subscribe({"t"});
    asio::io_context stopped;
    asio::steady_timer slowWork(stopped, 1h);
    const auto serve = [&]() -> Task {
      for (;;) {
        const auto records = co_await asyncPoll(*consumer, use_awaitable);
        for (const auto& record : records) {
          if (record.value != "in hand") continue;
          stopped.stop();
          co_await slowWork.async_wait(use_awaitable);
        }
      }
    };
    asio::co_spawn(stopped, serve, [](const std::exception_ptr&) { ADD_FAILURE() << "the loop has ended"; });
    stopped.run_for(60s);
    if (ending == "asyncClose") asyncClose(*consumer, noting());
    run();
    consumer.emplace(committing);
    EXPECT_EQ(consumer->committed({{"t", 0}}).at({"t", 0}).offset, 1) << ending;
  }
}

TEST_F(OnAsio, APollEndsAtItsTimeoutOrWithTheErrorOfABlockingPoll) {
  producer.send(recordOf("first")).get();
  run(read(1));
  const auto begun = std::chrono::steady_clock::now();
  for (const std::chrono::microseconds timeout : {0ms, 20ms, 50ms, -1ms}) asyncPoll(*consumer, timeout, noting());
  run();
  EXPECT_GE(std::chrono::steady_clock::now() - begun, 50ms);
  EXPECT_EQ(std::exchange(outcomes, {}), (Values{"ok", "ok", "ok", "ok"}));
  asyncPoll(*consumer, noting());
  context.restart();
  context.poll();
  consumer->unsubscribe();
  run();
  consumer.emplace(consumerConfig().set("auto.offset.reset", "none"));
  consumer->assign({{"t", 0}});
  asyncPoll(*consumer, 1h, noting());
  run();
  EXPECT_EQ(outcomes, (Values{"ILLEGAL_STATE", "NO_OFFSET_FOR_PARTITION"}));
}

TEST_F(OnAsio, RecordsThatAsiosOrOperatorDropsComeAgain) {
  using namespace asio::experimental::awaitable_operators;
  producer.send(recordOf("first")).get();
  run(read(1));
  // The poll succeeds, but the other operand wins, because the && still waits for its timer.
  const auto race = [&]() -> Task {
    asio::steady_timer timer(strand, 1h);
    const auto awaitPosition = [&]() -> Task {
      while (consumer->position({"t", 0}) < 2) co_await asio::post(strand, use_awaitable);
    };
    const auto winner =
        co_await ((asyncPoll(*consumer, use_awaitable) && timer.async_wait(use_awaitable)) || awaitPosition());
    EXPECT_EQ(winner.index(), 1U);
  };
  producer.send(recordOf("dropped")).get();
  run(race());
  producer.send(recordOf("last")).get();
  run(read(2));
  EXPECT_EQ(values.at(1), "dropped");
}

TEST_F(OnAsio, AShareConsumerPollsRenewsCommitsAndCloses) {
  ShareConsumer<std::string, std::string> worker(cluster.clientConfig()
                                                     .set("group.id", "s")
                                                     .set("share.acknowledgement.mode", "explicit")
                                                     .set("fetch.max.wait.ms", 10));
  worker.subscribe({"t"});
  const auto work = [&]() -> Task {
    Records records;
    while (records.empty()) {  // the group starts at the end of the topic
      producer.send(recordOf("job")).get();
      records = co_await asyncPoll(worker, 50ms, use_awaitable);
    }
    for (const auto& record : records) worker.acknowledge(record, AcknowledgeType::Renew);
    const Records renewed = co_await asyncPoll(worker, use_awaitable);
    EXPECT_EQ(renewed.count(), records.count());
    for (const auto& record : renewed) worker.acknowledge(record);
    const AcknowledgementResults results = co_await asyncCommit(worker, use_awaitable);
    EXPECT_FALSE(results.at({"t", 0}));
    co_await asyncClose(worker, use_awaitable);
  };
  run(work());
  EXPECT_THROW(worker.commitAsync(), IllegalStateException);
}

TEST_F(OnAsio, AHandlerWaitsUntilTheClientsCallHasReturned) {
  const auto start = [this](auto done) {
    done(Error());
    context.poll();  // as another thread of a pool would
    outcomes.emplace_back("returned");
  };
  detail::adapt<>(start, noting());
  run();
  EXPECT_EQ(outcomes, (Values{"returned", "ok"}));
}

TEST_F(OnAsio, AHandlerNeedsNoExecutor) {
  asyncSend(producer, recordOf("a"), asio::detached);
  std::promise<std::size_t> count;
  std::future<std::size_t> polled = count.get_future();
  asyncPoll(*consumer, [count = std::move(count)](const std::exception_ptr&, const Records& records) mutable {
    count.set_value(records.count());
  });
  EXPECT_EQ(polled.get(), 1U);
}

}  // namespace
}  // namespace klamm
