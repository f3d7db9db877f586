// Records that cannot be deserialized: none is skipped, and the position stays on the one that failed.

#include <gmock/gmock.h>
#include <klamm/consumer.h>

#include "consumer_fixture.h"

namespace klamm::consumer {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

/// Rejects the value `bad`. Values are offsets as text. Threading: the test's thread.
struct RejectingDeserializer final : Deserializer<int> {
  int deserialize(const DeserializationContext& context, BytesView bytes) override {
    EXPECT_EQ(context.topic, "t");
    EXPECT_EQ(context.role, SerializationRole::Value);
    EXPECT_TRUE(context.headers.last("h"));
    const int number = std::stoi(std::string(asText(bytes)));
    if (onValue) onValue(number);
    if (number == slow && context.isInterrupted()) throwError(ErrorCode::Wakeup);
    if (number == bad) throw std::invalid_argument("not a number we like");
    return number;
  }
  int bad = -1;
  int slow = -1;
  std::function<void(int)> onValue;
};

struct Deserialization : ::testing::Test {
  Deserialization() : consumer(std::move(fixture.backend), {.valueDeserializer = picky}) {
    fixture.broker.append(kT0, 4);
    fixture.broker.append({"t", 1}, 2);
    consumer.assign({kT0, {"t", 1}});
    if (fixture.delaysTasks) static_cast<void>(poll());  // only starts the fetch
  }
  /// Returns the records of one poll.
  std::vector<std::string> poll() {
    std::vector<std::string> seen;
    fixture.expireFetches();
    for (const auto& record : consumer.poll(Millis(0)))
      seen.push_back(std::to_string(record.partition) + "@" + std::to_string(*record.value));
    return seen;
  }
  /// Returns the records of several polls, sorted.
  std::vector<std::string> pollAll() {
    std::vector<std::string> all;
    for (int i = 0; i < 4; ++i) {
      for (std::string& item : poll()) all.push_back(std::move(item));
    }
    std::sort(all.begin(), all.end());
    return all;
  }

  std::shared_ptr<RejectingDeserializer> picky = std::make_shared<RejectingDeserializer>();
  ConsumerFixture fixture{earliest(), /*group=*/false};
  Consumer<std::string, int> consumer;
};

TEST_F(Deserialization, PollReturnsTheGoodRecordsAndThenThrowsUntilTheApplicationSeeks) {
  picky->bad = 2;
  EXPECT_THAT(poll(), ElementsAre("0@0", "0@1"));
  for (int again = 0; again < 2; ++again) {
    EXPECT_THROW(poll(), RecordDeserializationException);
    EXPECT_EQ(consumer.position(kT0), 2);
  }
  consumer.seek(kT0, 3);
  EXPECT_THAT(pollAll(), ElementsAre("0@3", "1@0", "1@1"));
}

TEST_F(Deserialization, ExceptionCarriesLocationBytesAndCause) {
  picky->bad = 2;
  (void)poll();
  try {
    (void)poll();
    FAIL() << "poll() did not throw";
  } catch (const RecordDeserializationException& failure) {
    consumer.unsubscribe();  // drops the fetched data
    EXPECT_EQ(failure.topicPartition(), kT0);
    EXPECT_EQ(failure.offset(), 2);
    EXPECT_EQ(failure.origin(), SerializationRole::Value);
    EXPECT_EQ(asText(*failure.keyBuffer()), "k2");
    EXPECT_EQ(asText(*failure.valueBuffer()), valueAt(2));
    EXPECT_TRUE(failure.headers().last("h"));
    EXPECT_THAT(failure.what(), HasSubstr("t-0 at offset 2: not a number we like"));
    EXPECT_THROW(std::rethrow_if_nested(failure), std::invalid_argument);
  }
}

TEST_F(Deserialization, ALeaderChangeAfterAFailureSkipsNoRecord) {
  picky->bad = 2;
  EXPECT_THAT(poll(), ElementsAre("0@0", "0@1"));
  fixture.metadata.setTopic("t", 4, ErrorCode::None, 6);
  fixture.run();
  picky->bad = -1;
  EXPECT_THAT(pollAll(), ElementsAre("0@2", "0@3", "1@0", "1@1"));
}

TEST_F(Deserialization, ALeaderChangeDuringDeserializationDeliversEachRecordOnce) {
  bool hasMoved = false;
  picky->onValue = [&](int value) {
    if (value != 2 || std::exchange(hasMoved, true)) return;
    fixture.metadata.setTopic("t", 4, ErrorCode::None, 6);
    fixture.run();
  };
  EXPECT_THAT(pollAll(), ElementsAre("0@0", "0@1", "0@2", "0@3", "1@0", "1@1"));
}

TEST_F(Deserialization, RunningOutOfMemoryDoesNotMakeARecordBad) {
  picky->onValue = [](int value) {
    if (value == 2) throw std::bad_alloc();
  };
  EXPECT_THROW(poll(), std::bad_alloc);
  picky->onValue = nullptr;
  EXPECT_THAT(pollAll(), ElementsAre("0@0", "0@1", "0@2", "0@3", "1@0", "1@1"));
}

TEST_F(Deserialization, ARegistryFailureOrAMismatchDoesNotMakeARecordBad) {
  ErrorCode failure = ErrorCode::RegistryUnavailable;
  picky->onValue = [&](int value) {
    if (value == 2) throwIfError(failure);
  };
  EXPECT_THAT(poll(), ElementsAre("0@0", "0@1"));
  EXPECT_THROW(poll(), RetriableException);
  failure = ErrorCode::SchemaMismatch;
  EXPECT_THROW(poll(), AtRecord<SchemaMismatchException>);
  failure = ErrorCode::RegistryAccessFailed;
  try {
    poll();
    FAIL() << "poll() did not throw";
  } catch (const AtRecord<RegistryAccessException>& blocked) {
    EXPECT_EQ(blocked.offset(), 2);
    consumer.pause({blocked.topicPartition()});
  }
  EXPECT_THAT(pollAll(), ElementsAre("1@0", "1@1"));
  consumer.resume({kT0});
  failure = ErrorCode::RequestTimedOut;  // wrapped, as in Java
  EXPECT_THROW(poll(), RecordDeserializationException);
  failure = ErrorCode::None;
  EXPECT_THAT(pollAll(), ElementsAre("0@2", "0@3"));
}

TEST_F(Deserialization, AnInterruptedDeserializerLosesNeitherARecordNorTheWakeup) {
  picky->slow = 2;
  picky->onValue = [&](int value) {
    if (value == 2) consumer.wakeup();
  };
  EXPECT_THAT(poll(), ElementsAre("0@0", "0@1"));
  for (int again = 0; again < 2; ++again) {  // first the pending wakeup, then a new one inside the deserializer
    EXPECT_THROW(poll(), WakeupException);
    EXPECT_EQ(consumer.position(kT0), 2);
  }
  std::stop_source stop;
  picky->onValue = [&](int) { stop.request_stop(); };
  EXPECT_TRUE(consumer.poll(Millis(0), stop.get_token()).empty());
  EXPECT_THAT(pollAll(), ElementsAre("0@2", "0@3", "1@0", "1@1"));
}

TEST_F(Deserialization, ADeserializerCannotClearTheBufferThatItReads) {
  picky->onValue = [&](int) {
    EXPECT_THROW(consumer.unsubscribe(), IllegalStateException);
    EXPECT_THROW((void)consumer.poll(Millis(0)), IllegalStateException);
    EXPECT_EQ(consumer.assignment().size(), 2U);
  };
  EXPECT_EQ(pollAll().size(), 6U);
}

}  // namespace
}  // namespace klamm::consumer
