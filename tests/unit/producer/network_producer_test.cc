#include "producer/application/network_producer.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <klamm/producer.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <future>

#include "base/platform/processor_count.h"
#include "unit/producer/client_fixture.h"

namespace klamm::producer {
namespace {

using std::chrono_literals::operator""h;
using std::chrono_literals::operator""ms;
using std::chrono_literals::operator""s;
using ::testing::ElementsAre;
using ::testing::HasSubstr;

class ProducerApi : public ::testing::Test {
 protected:
  ProducerSettings settings = [] {
    ProducerSettings s;
    s.linger = 1h;
    s.maxBlock = 50ms;
    return s;
  }();
  LoopClient* client = nullptr;     ///< owned by the producer
  std::vector<std::string> errors;  ///< logged lines
  const LogSink sink = [this](LogLevel, std::string_view line) { errors.emplace_back(line); };

  Producer<std::string, std::string> start(std::shared_ptr<Partitioner> partitioner = nullptr) {
    auto own = std::make_unique<LoopClient>(Log(sink, LogLevel::Error));
    client = own.get();
    client->metadata().setTopic("t", {1, 1, 1});
    return Producer<std::string, std::string>(std::make_unique<NetworkProducer>(
        settings, std::move(own), std::move(partitioner), systemClock(), systemRandom()));
  }
};

TEST_F(ProducerApi, FlushWaitsForTheCallbacksOfEverythingSentBefore) {
  auto producer = start();
  std::atomic<int> reported = 0;
  for (int i = 0; i < 1000; ++i)
    producer.send({.topic = "t", .value = "x"}, [&](const auto&, const Error& error) { reported += error ? 0 : 1; });
  producer.flush();
  EXPECT_EQ(reported, 1000);
}

TEST_F(ProducerApi, TheOptionsOutliveTheLastCallback) {
  for (const bool assigns : {false, true}) {
    auto own = std::make_unique<LoopClient>();
    own->metadata().setTopic("t", {1});
    ProducerOptions<std::string, std::string> options{.partitioner = std::make_shared<RoundRobinPartitioner>()};
    const std::weak_ptr<Partitioner> option = options.partitioner;
    bool wasAlive = false;
    {
      Producer<std::string, std::string> producer(
          std::make_unique<NetworkProducer>(settings, std::move(own), nullptr, systemClock(), systemRandom()),
          std::move(options));
      producer.send({.topic = "t"}, [&](const auto&, const Error&) {
        wasAlive = !option.expired();
        EXPECT_THROW(producer.send({.topic = "t"}, nullptr), IllegalStateException);
      });
      if (assigns) producer = start();
    }
    EXPECT_TRUE(wasAlive);
  }
}

TEST_F(ProducerApi, CloseSendsLingeringBatches) {
  auto producer = start();
  std::atomic<int> reported = 0;
  producer.send({.topic = "t", .value = "x"}, [&](const auto&, const Error& error) { reported += error ? 0 : 1; });
  producer.close();
  EXPECT_EQ(reported, 1);
  producer.close();
}

template <class Call>
bool isRefusedAsForked(Call call) {
  try {
    call();
  } catch (const IllegalStateException& thrown) {
    return thrown.error().fatal() && thrown.error().context().find("forked child") != std::string::npos;
  }
  return false;
}

/// close() does not throw, because a static object may call it at exit().
TEST_F(ProducerApi, AForkedChildIsRefusedAndLeavesTheRecordsToTheParent) {
  auto producer = start();
  std::atomic<int> reported = 0;
  producer.send({.topic = "t", .value = "x"}, [&](const auto&, const Error& error) { reported += error ? 0 : 1; });
  const pid_t child = ::fork();
  if (child == 0) {
    ::alarm(5);  // the child has no I/O thread, so a wait would never end
    const bool refused =
        isRefusedAsForked([&] { producer.send({.topic = "t", .value = "to the open batch"}, nullptr); }) &&
        isRefusedAsForked([&] { producer.flush(); }) && isRefusedAsForked([&] { producer.beginTransaction(); }) &&
        isRefusedAsForked([&] { static_cast<void>(producer.partitionsFor("t")); }) &&
        isRefusedAsForked([&] { static_cast<void>(producer.metrics()); });
    producer.close();
    ::_exit(refused ? 0 : 1);
  }
  int status = -1;
  ASSERT_EQ(::waitpid(child, &status, 0), child);
  EXPECT_EQ(status, 0);
  producer.close();
  EXPECT_EQ(reported, 1);
}

TEST_F(ProducerApi, FlushTimesOutAndKeepsTheRecords) {
  auto producer = start();
  client->network().hold = true;
  auto sent = producer.send({.topic = "t", .value = "x"});
  EXPECT_THROW(producer.flush(10ms), TimeoutException);
  EXPECT_THROW(producer.flush(-1ns), TimeoutException);
  EXPECT_THROW(producer.flush(-1ms), IllegalArgumentException);
  client->network().respondToHeld();
  producer.flush(1h);
  EXPECT_NO_THROW(sent.get());
}

TEST_F(ProducerApi, LogsTheFirstFailureThatNoCallbackObserves) {
  auto producer = start();
  const std::string huge(2'000'000, 'x');
  producer.send({.topic = "t", .value = huge}, [](const auto&, const Error&) {});
  EXPECT_THAT(errors, ElementsAre());
  for (int i = 0; i < 2; ++i) producer.send({.topic = "t", .value = huge}, nullptr);
  EXPECT_THAT(errors, ElementsAre(HasSubstr("max.request.size")));
}

TEST_F(ProducerApi, LogsALostRecordWhoseBatchHasOtherCallbacks) {
  auto producer = start();
  client->network().hold = true;
  producer.send({.topic = "t", .partition = 0}, [](const auto&, const Error&) {});
  producer.send({.topic = "t", .partition = 0}, nullptr);
  producer.close(0ms);
  EXPECT_THAT(errors, ElementsAre(HasSubstr("closed before the record was acknowledged")));
}

TEST_F(ProducerApi, AnInterceptorDoesNotCountAsACallback) {
  Config config{{"bootstrap.servers", "127.0.0.1:1"}, {"max.block.ms", "0"}};
  config.setLogger(sink, LogLevel::Error);
  struct Passive final : ProducerInterceptor<std::string, std::string> {};
  Producer<std::string, std::string> producer(config, {.interceptors = {std::make_shared<Passive>()}});
  for (int i = 0; i < 2; ++i) producer.send({.topic = "t"}, nullptr);
  EXPECT_THAT(errors, ElementsAre(HasSubstr("was not delivered to 't'")));
}

TEST_F(ProducerApi, CloseFailsPendingRecordsAtTimeout) {
  auto producer = start();
  client->network().hold = true;
  SendFuture sent = producer.send({.topic = "t", .value = "x"});
  producer.close(0ms);
  EXPECT_THROW(sent.get(), IllegalStateException);
}

TEST_F(ProducerApi, ShorterTimeoutEndsBothConcurrentCloses) {
  for (const bool shorterFirst : {false, true}) {
    auto producer = start();
    client->network().hold = true;
    SendFuture sent = producer.send({.topic = "t", .value = "x"});
    std::thread other([&] { producer.close(shorterFirst ? 20ms : Millis(1h)); });
    producer.close(shorterFirst ? Millis(1h) : 20ms);
    EXPECT_THROW(sent.get(), IllegalStateException);
    other.join();
  }
}

TEST_F(ProducerApi, TheDestructorCloses) {
  std::atomic<int> reported = 0;
  {
    auto producer = start();
    producer.send({.topic = "t", .value = "x"}, [&](const auto&, const Error& error) { reported += error ? 0 : 1; });
  }
  EXPECT_EQ(reported, 1);
}

/// A thread's objects are destroyed before the static ones, and the destructor compresses the last batch.
TEST_F(ProducerApi, AStaticProducerDeliversItsRecordsAtExit) {
  const auto run = [this] {
    static std::atomic<int> reported = 0;
    static_cast<void>(std::atexit([] { std::_Exit(reported); }));
    static auto producer = start(std::make_shared<RoundRobinPartitioner>());
    for (int i = 0; i < 2; ++i) {
      producer.flush();
      producer.send({.topic = "t", .value = std::string(1000, 'x')},
                    [](const auto&, const Error& error) { reported += error ? 0 : 1; });
    }
    std::exit(0);
  };
  for (const char* codec : {"gzip", "zstd"}) {
    settings.compression.type = *compress::compressionFromName(codec);
    EXPECT_EXIT(run(), testing::ExitedWithCode(2), "") << codec;
  }
}

TEST_F(ProducerApi, SendAfterCloseThrows) {
  auto producer = start();
  producer.close();
  EXPECT_THROW(producer.send({.topic = "t"}, nullptr), IllegalStateException);
  EXPECT_THROW(static_cast<void>(producer.partitionsFor("t")), IllegalStateException);
}

TEST_F(ProducerApi, AcceptsLargeCallbacksAndBraceInitializedHeaders) {
  auto producer = start();
  std::array<int, 100> large{};
  large[99] = 7;
  std::atomic<int> seen = 0;
  producer.send({.topic = "t", .value = "x", .headers = {{"trace", "a1"}, {"retry", std::nullopt}}},
                [large, &seen](const RecordMetadata&, const Error&) { seen = large[99]; });
  producer.flush();
  EXPECT_EQ(seen, 7);
  const std::string text = "a1";
  const HeaderList headers = {{"text", text}, {"bytes", asBytes("b2")}, {"null", std::nullopt}};
  ASSERT_EQ(headers.size(), 3U);
  EXPECT_EQ(asText(*headers.data()[0].value), "a1");
  EXPECT_EQ(asText(*headers.data()[1].value), "b2");
  EXPECT_FALSE(headers.data()[2].value);
}

TEST_F(ProducerApi, RejectsInvalidArguments) {
  auto producer = start();
  EXPECT_THROW(producer.send({.topic = "t", .partition = -1}, nullptr), IllegalArgumentException);
  EXPECT_THROW(producer.send({.topic = "t", .timestamp = -1}, nullptr), IllegalArgumentException);
  EXPECT_THROW(producer.send({.topic = ""}).get(), InvalidTopicException);
}

TEST_F(ProducerApi, AnUnknownTopicFailsAfterMaxBlockThroughTheCallback) {
  auto producer = start();
  EXPECT_THROW(producer.send({.topic = "missing"}).get(), TimeoutException);
  client->metadata().setError("secret", ErrorCode::TopicAuthorizationFailed);
  EXPECT_THROW(producer.send({.topic = "secret"}).get(), TopicAuthorizationException);
}

TEST_F(ProducerApi, ARecordLargerThanMaxRequestSizeFails) {
  settings.maxRequestSize = 1000;
  auto producer = start();
  EXPECT_THROW(producer.send({.topic = "t", .value = std::string(1000, 'x')}).get(), RecordTooLargeException);
}

TEST_F(ProducerApi, SendFailsAfterMaxBlockWhenMemoryIsExhausted) {
  settings.batchSize = 1000;
  settings.bufferMemory = 2000;
  auto producer = start();
  client->network().hold = true;
  std::vector<SendFuture> sent;
  for (int i = 0; i < 3; ++i)
    sent.push_back(producer.send({.topic = "t", .partition = 0, .value = std::string(700, 'x')}));
  EXPECT_THROW(sent[2].get(), BufferExhaustedException);
  static_assert(std::is_base_of_v<TimeoutException, BufferExhaustedException>);
  producer.close(0ms);
}

TEST_F(ProducerApi, BlockedSendResumesWhenMemoryIsFreed) {
  settings.batchSize = 1000;
  settings.bufferMemory = 2000;
  settings.maxBlock = 10s;
  auto producer = start();
  std::atomic<int> reported = 0;
  for (int i = 0; i < 500; ++i) {
    producer.send({.topic = "t", .value = std::string(700, 'x')},
                  [&](const auto&, const Error& error) { reported += error ? 0 : 1; });
  }
  producer.flush();
  EXPECT_EQ(reported, 500);
}

TEST_F(ProducerApi, FlushAndCloseInsideCallbackDoNotDeadlock) {
  auto producer = start();
  std::atomic<bool> refused = false;
  producer.send({.topic = "t"}, [&](const auto&, const Error&) {
    try {
      producer.flush();
    } catch (const IllegalStateException&) {
      refused = true;
    }
    producer.close();
  });
  producer.flush();
  EXPECT_TRUE(refused);
}

TEST_F(ProducerApi, CallbackMayDestroyProducerWithoutLosingRecords) {
  settings.linger = 20ms;
  auto producer = std::make_unique<Producer<std::string, std::string>>(start());
  client->network().hold =
      true;  // hold responses until both send() calls return, so the destructor cannot race with them
  std::promise<void> destroyed;
  producer->send({.topic = "t", .partition = 0}, [&](const auto&, const Error&) {
    producer.reset();
    destroyed.set_value();
  });
  SendFuture other = producer->send({.topic = "t", .partition = 1});
  client->network().respondToHeld();
  destroyed.get_future().get();
  EXPECT_EQ(other.get().partition, 1);
}

TEST_F(ProducerApi, SendToUnknownTopicInsideCallbackFailsWithoutBlocking) {
  settings.maxBlock = 10s;
  auto producer = start();
  std::atomic<bool> timedOut = false;
  producer.send({.topic = "t"}, [&](const auto&, const Error&) {
    producer.send({.topic = "nobody-knows"},
                  [&](const auto&, const Error& error) { timedOut = error.code() == ErrorCode::RequestTimedOut; });
  });
  producer.flush();
  producer.close();
  EXPECT_TRUE(timedOut);
}

TEST_F(ProducerApi, SendsImmediatelyAfterFullInFlightWindowDrains) {
  settings.linger = 0ms;
  settings.maxInFlight = 2;
  auto producer = start();
  producer.send({.topic = "t", .partition = 0, .value = "warm"}).get();
  client->network().hold = true;
  auto first = producer.send({.topic = "t", .partition = 0, .value = "1"});
  auto second = producer.send({.topic = "t", .partition = 0, .value = "2"});
  client->network().respondToHeld();
  first.get();
  second.get();
  auto third = producer.send({.topic = "t", .partition = 0, .value = "3"});
  EXPECT_EQ(third.wait_for(10s), std::future_status::ready) << "should send immediately when nothing is in flight";
}

struct Fixed final : Partitioner {
  std::int32_t choice = 0;
  std::int32_t partition(const PartitionContext&) override { return choice; }
};

TEST_F(ProducerApi, UsesAndValidatesCustomPartitionerResult) {
  auto fixed = std::make_shared<Fixed>();
  settings.linger = 0ms;
  auto producer = start(fixed);
  fixed->choice = 2;
  EXPECT_EQ(producer.send({.topic = "t", .key = "k"}).get().partition, 2);
  fixed->choice = 3;
  EXPECT_THROW(producer.send({.topic = "t", .key = "k"}).get(), IllegalArgumentException);
}

TEST_F(ProducerApi, ChoosesPartitionExplicitlyOrByKeyAsInJava) {
  settings.linger = 0ms;
  auto producer = start();
  EXPECT_EQ(producer.send({.topic = "t", .partition = 1, .key = "k"}).get().partition, 1);
  // The expected partition is Utils.toPositive(Utils.murmur2("foobar".getBytes())) % 3 in kafka-clients 4.3.1.
  EXPECT_EQ(producer.send({.topic = "t", .key = "foobar"}).get().partition, 0);
}

TEST_F(ProducerApi, ConcurrentSendsLoseNoRecords) {
  settings.linger = 0ms;
  auto producer = start();
  std::atomic<int> reported = 0;
  std::vector<std::thread> threads;
  for (int t = 0; t < 4; ++t) {
    threads.emplace_back([&] {
      for (int i = 0; i < 2000; ++i)
        producer.send({.topic = "t", .value = "x"},
                      [&](const auto&, const Error& error) { reported += error ? 0 : 1; });
    });
  }
  for (std::thread& thread : threads) thread.join();
  producer.flush();
  EXPECT_EQ(reported, 8000);
}

// ---- Settings ------------------------------------------------------------------------------------------------------

std::string refusal(const Config& config) {
  const auto settings = producerSettings(config, Log());
  return settings ? "accepted" : settings.error().context();
}

TEST(ProducerSettings, ConflictingSettingsDisableIdempotenceUnlessExplicitlyEnabled) {
  EXPECT_TRUE(producerSettings({}, Log())->idempotent);
  EXPECT_FALSE(producerSettings({{"acks", "1"}}, Log())->idempotent);
  EXPECT_FALSE(producerSettings({{"retries", "0"}}, Log())->idempotent);
  EXPECT_THAT(refusal({{"acks", "1"}, {"enable.idempotence", "true"}}), HasSubstr("acks"));
  EXPECT_THAT(refusal({{"retries", "0"}, {"enable.idempotence", "true"}}), HasSubstr("retries"));
  EXPECT_EQ(refusal({{"acks", "1"}, {"enable.idempotence", "false"}}), "accepted");
}

TEST(ProducerSettings, RefusesWhatKafkaRefuses) {
  const char* const inFlight = "max.in.flight.requests.per.connection";
  EXPECT_THAT(refusal({{inFlight, "6"}}), HasSubstr("at most 5"));
  EXPECT_THAT(refusal({{inFlight, "6"}, {"acks", "1"}}), HasSubstr("at most 5"));
  EXPECT_EQ(refusal({{inFlight, "6"}, {"enable.idempotence", "false"}}), "accepted");
  EXPECT_THAT(refusal({{"partitioner.rack.aware", "true"}}), HasSubstr("client.rack"));
  EXPECT_THAT(refusal({{"transaction.two.phase.commit.enable", "true"}, {"transaction.timeout.ms", "1000"}}),
              HasSubstr("transaction.timeout.ms"));
}

TEST(ProducerSettings, NoMoreRequestsAreInFlightThanAConnectionCanQueue) {
  const Config unlimited{{"max.in.flight.requests.per.connection", "1000000"}, {"enable.idempotence", "false"}};
  EXPECT_EQ(producerSettings(unlimited, Log())->maxInFlight, 1000U);
}

TEST(ProducerSettings, DeliveryTimeoutMustCoverLingerAndRequestTimeout) {
  EXPECT_THAT(refusal({{"delivery.timeout.ms", "1000"}}), HasSubstr("delivery.timeout.ms"));
  const auto raised = producerSettings({{"request.timeout.ms", "200000"}}, Log());
  ASSERT_TRUE(raised);
  EXPECT_EQ(raised->deliveryTimeout, 200'005ms);
}

TEST(ProducerSettings, RejectsTransactionalIdWithoutIdempotence) {
  EXPECT_THAT(refusal({{"transactional.id", "x"}, {"acks", "1"}}), HasSubstr("transactional.id requires"));
}

TEST(ProducerSettings, LimitsCompressionThreadsToTheProcessorsUnlessTheyAreSet) {
  EXPECT_EQ(producerSettings({}, Log())->compressionThreads, std::min<std::size_t>(8, platform::processorCount()));
  for (const std::size_t threads : {0U, 8U, 256U}) {
    EXPECT_EQ(
        producerSettings(Config().set("klamm.compression.threads", std::to_string(threads)), Log())->compressionThreads,
        threads);
  }
}

TEST(ProducerSettings, AppliesCompressionLevel) {
  const auto settings = producerSettings({{"compression.type", "zstd"}, {"compression.zstd.level", "7"}}, Log());
  EXPECT_EQ(settings->compression.type, compress::CompressionType::Zstd);
  EXPECT_EQ(settings->compression.level, 7);
}

TEST(MakeProducer, InvalidConfigurationThrowsConfigException) {
  using Texts = Producer<std::string, std::string>;
  EXPECT_THROW(Texts{Config()}, ConfigException) << "should require bootstrap.servers";
  EXPECT_THROW(Texts({{"bootstrap.servers", "a:1"}, {"transactional.id", "x"}, {"acks", "1"}}), ConfigException);
}

TEST_F(ProducerApi, CloseInACallbackSendsNoFurtherRecord) {
  settings.maxInFlight = 1;
  settings.batchSize = 1000;
  auto producer = start();
  client->network().hold = true;
  const ProducerRecord<std::string, std::string> record{.topic = "t", .partition = 0, .value = std::string(700, 'x')};
  producer.send(record, [&](const auto&, const Error&) { producer.close(0ms); });
  SendFuture second = producer.send(record);
  client->network().respondToHeld();
  EXPECT_THROW(second.get(), IllegalStateException);
  EXPECT_EQ(client->network().requests, 1U);
}

TEST(ProducerWithoutBroker, CloseAsyncEndsASendThatWaitsForMetadata) {
  Producer<std::string, std::string> producer{{{"bootstrap.servers", "127.0.0.1:1"}}};
  auto sent = std::async(std::launch::async, [&] { producer.send({.topic = "t"}).get(); });
  EXPECT_EQ(sent.wait_for(100ms), std::future_status::timeout);
  producer.closeAsync({});
  EXPECT_EQ(sent.wait_for(20s), std::future_status::ready);
  EXPECT_THROW(sent.get(), IllegalStateException);
}

TEST(ProducerWithoutBroker, AWaitForMetadataTimesOutWhileACallbackBlocks) {
  std::promise<void> blocked;
  std::promise<void> returned;
  Producer<std::string, std::string> producer{{{"bootstrap.servers", "127.0.0.1:1"}, {"max.block.ms", "50"}}};
  producer.sendOrQueue({.topic = "t"}, [&](const auto&, const Error&) {
    blocked.set_value();
    EXPECT_EQ(returned.get_future().wait_for(20s), std::future_status::ready);
  });
  blocked.get_future().get();
  EXPECT_THROW(producer.send({.topic = "other"}).get(), TimeoutException);
  EXPECT_THROW(static_cast<void>(producer.partitionsFor("other")), TimeoutException);
  returned.set_value();
}

TEST_F(ProducerApi, ANegativeTimeoutDoesNotClose) {
  auto producer = start();
  EXPECT_THROW(producer.close(-1ms), IllegalArgumentException);
  EXPECT_THROW(producer.closeAsync({}, -1ms), IllegalArgumentException);
  EXPECT_NO_THROW(producer.send({.topic = "t"}, nullptr));
}

TEST_F(ProducerApi, APassedDeadlineClosesWithoutWaiting) {
  auto producer = start();
  client->network().hold = true;
  auto sent = producer.send({.topic = "t", .value = "x"});
  producer.close(-1ns);
  EXPECT_EQ(errorCodeOf(sent.result()), ErrorCode::Closed);
}

}  // namespace
}  // namespace klamm::producer
