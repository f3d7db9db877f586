// The producer's calls that never block.

#include <gmock/gmock.h>
#include <klamm/producer.h>

#include <future>

#include "unit/producer/client_fixture.h"

namespace klamm::producer {
namespace {

using namespace std::chrono_literals;
using ::testing::Each;

class ProducerOnALoop : public ::testing::Test {
 protected:
  /// Starts a producer whose broker is silent, and fills its memory.
  void startFull(Duration maxBlock = 1h) {
    ProducerSettings settings;
    settings.linger = 1h;
    settings.maxBlock = maxBlock;
    settings.bufferMemory = 64 * 1024;
    auto own = std::make_unique<LoopClient>();
    client = own.get();
    client->metadata().setTopic("t", {1});
    client->network().hold = true;
    producer.emplace(
        std::make_unique<NetworkProducer>(settings, std::move(own), nullptr, systemClock(), systemRandom()));
    Error refused;
    while (!refused) {
      refused = producer->trySend(record, recordingCallback(sent));
      if (!refused) ++sent;
    }
    EXPECT_EQ(refused.code(), ErrorCode::WouldBlock);
  }
  SendCallback recordingCallback(int number) {
    return [this, number](const RecordMetadata&, const Error& error) {
      reported.push_back(number);
      codes.push_back(error.code());
    };
  }
  static DoneCallback fulfilling(std::future<ErrorCode>& future) {
    const auto promise = std::make_shared<std::promise<ErrorCode>>();
    future = promise->get_future();
    return [promise](const Error& error) { EXPECT_NO_THROW(promise->set_value(error.code())); };
  }
  void startPendingCalls() {
    producer->whenWritable(fulfilling(writable));
    for (int i = 0; i < 100; ++i) {
      detail::SendAccess::sendWhenRoom(*producer, record, recordingCallback(sent));
      ++sent;
    }
    producer->flushAsync(fulfilling(flushed));
  }

  const ProducerRecord<std::string, std::string> record{.topic = "t", .value = std::string(3000, 'x')};
  int sent = 0;
  std::vector<int> reported;
  std::vector<ErrorCode> codes;
  std::future<ErrorCode> writable, flushed, closed;
  LoopClient* client = nullptr;
  std::optional<Producer<std::string, std::string>> producer;
};

TEST_F(ProducerOnALoop, WhenWritableSendsLingeringBatchesAndWaitsForTheirMemory) {
  startFull();
  producer->whenWritable(
      [this, done = fulfilling(writable)](const Error&) { done(producer->trySend(record, nullptr)); });
  EXPECT_EQ(writable.wait_for(20ms), std::future_status::timeout);
  client->network().respondToHeld();
  EXPECT_EQ(writable.get(), ErrorCode::None);
}

TEST_F(ProducerOnALoop, SmallRecordsCannotTakeTheMemoryThatALargeOneHasWaitedFor) {
  startFull();
  const ProducerRecord<std::string, std::string> large{.topic = "t", .value = std::string(40'000, 'x')};
  ASSERT_EQ(producer->trySend(large, nullptr).code(), ErrorCode::WouldBlock);
  producer->whenWritable([&, done = fulfilling(writable)](const Error&) {
    Error refused;
    while (!refused) refused = producer->trySend(record, nullptr);
    done(producer->trySend(large, nullptr));
  });
  client->network().respondToHeld();
  EXPECT_EQ(writable.get(), ErrorCode::None);
}

TEST_F(ProducerOnALoop, SendsThatAreNeverRepeatedDoNotHoldUpTheOthers) {
  startFull(/*maxBlock=*/20s);
  for (int i = 0; i < 200; ++i) {
    ASSERT_EQ(producer->trySend({.topic = "t", .value = std::string(65'000, 'x')}, nullptr).code(),
              ErrorCode::WouldBlock);
    producer->whenWritable(fulfilling(writable));
  }
  client->network().respondToHeld();
  ASSERT_EQ(writable.get(), ErrorCode::None);
  producer->send(record, recordingCallback(sent));
  producer->flush();
  EXPECT_EQ(codes, std::vector(sent + 1, ErrorCode::None));
}

TEST_F(ProducerOnALoop, EveryFlushAndCloseWaitsForQueuedRecordsWhichKeepTheirOrder) {
  const std::function<void()> waits[] = {[&] { flushed.get(); }, [&] { producer->flush(); }, [&] { producer->close(); },
                                         [&] {
                                           producer->closeAsync(fulfilling(closed));
                                           closed.get();
                                         }};
  for (const auto& wait : waits) {
    startFull();
    startPendingCalls();
    EXPECT_EQ(producer->trySend({.topic = "t"}, nullptr).code(), ErrorCode::WouldBlock) << "it would overtake them";
    client->network().respondToHeld();
    wait();
    EXPECT_EQ(std::ssize(reported), sent);
  }
  EXPECT_TRUE(std::ranges::is_sorted(reported));
  EXPECT_THAT(codes, Each(ErrorCode::None));
}

TEST_F(ProducerOnALoop, EveryWaitEndsIfTheBrokerNeverResponds) {
  startFull(20ms);
  startPendingCalls();
  EXPECT_EQ(writable.get(), ErrorCode::BufferExhausted);
  producer->flushAsync(fulfilling(flushed), 1ms);
  EXPECT_EQ(flushed.get(), ErrorCode::RequestTimedOut);
  std::future<ErrorCode> expired;
  detail::SendAccess::sendWhenRoom(*producer, record,
                                   [done = fulfilling(expired)](const auto&, const Error& error) { done(error); });
  EXPECT_EQ(expired.get(), ErrorCode::BufferExhausted);
  producer->closeAsync(fulfilling(closed), 1ms);
  EXPECT_EQ(closed.get(), ErrorCode::None);
  EXPECT_EQ(std::ssize(reported), sent);
}

TEST_F(ProducerOnALoop, SendOrQueueRefusesWhatDoesNotFitButLooksUpItsTopic) {
  startFull();
  EXPECT_THROW(producer->sendOrQueue({.topic = "other", .value = record.value}, recordingCallback(-1)),
               WouldBlockException);
  EXPECT_THROW(producer->sendOrQueue(record, recordingCallback(-1)), WouldBlockException);
  producer->whenWritable(fulfilling(writable));
  EXPECT_EQ(writable.wait_for(20ms), std::future_status::timeout);
  client->network().respondToHeld();
  EXPECT_EQ(writable.get(), ErrorCode::None);
  producer->close();
  EXPECT_EQ(std::ssize(reported), sent);
  EXPECT_THAT(client->metadata().touched, ::testing::Contains("other"));
}

TEST_F(ProducerOnALoop, CloseAndFailureEndEachPendingCallOnce) {
  const std::function<void()> ends[] = {[&] { producer->close(0ms); }, [&] { producer->closeAsync(nullptr, 0ms); },
                                        [&] { client->reportFailure(Error(ErrorCode::Cancelled).asFatal()); }};
  for (const auto& end : ends) {
    startFull();
    startPendingCalls();
    producer->closeAsync(fulfilling(closed));
    end();
    EXPECT_EQ(closed.get(), ErrorCode::None);
    producer.reset();
    EXPECT_NO_THROW(writable.get());
    EXPECT_NO_THROW(flushed.get());
    EXPECT_EQ(std::ssize(reported), sent);
  }
  EXPECT_THAT(codes, Each(::testing::Ne(ErrorCode::None)));
}

}  // namespace
}  // namespace klamm::producer
