// Records that cannot be deserialised: none is skipped, and the position stays on the one that failed.

#include <klamm/consumer.h>

#include "core_fixture.h"

namespace klamm::consumer {
namespace {

using Seen = std::vector<std::string>;

/// Rejects the value `bad`. Values are offsets as text. Threading: the test's thread.
struct Picky final : Deserializer<int> {
  int deserialize(std::string_view, const HeadersView&, BytesView bytes) override {
    const int number = std::stoi(std::string(asText(bytes)));
    if (number == bad) throw std::invalid_argument("not a number we like");
    return number;
  }
  int bad = -1;
};

struct Deserialization : ::testing::Test {
  Deserialization() {
    ConsumerSettings settings;
    settings.reset.kind = ResetPolicy::Kind::Earliest;
    fixture.emplace(settings, false);
    fixture->broker.append({"t", 0}, 4);
    fixture->broker.append({"t", 1}, 2);
    consumer.emplace(std::move(fixture->core), ConsumerOptions<std::string, int>{.valueDeserializer = picky});
    consumer->assign({{"t", 0}, {"t", 1}});
  }
  ~Deserialization() override { consumer.reset(); }
  /// Returns the records of one poll, up to the first failure.
  Seen look() {
    Seen seen;
    fixture->expireFetches();
    const auto records = consumer->poll(Millis(0));
    try {
      for (const auto& record : records)
        seen.push_back(std::to_string(record.partition) + "@" + std::to_string(record.offset));
    } catch (const RecordDeserializationException& e) {
      failed.emplace(e);
    }
    return seen;
  }

  std::shared_ptr<Picky> picky = std::make_shared<Picky>();
  std::optional<CoreFixture> fixture;
  std::optional<Consumer<std::string, int>> consumer;
  std::optional<RecordDeserializationException> failed;
};

TEST_F(Deserialization, ExceptionCarriesLocationBytesAndCause) {
  picky->bad = 2;
  (void)look();
  ASSERT_TRUE(failed);
  EXPECT_EQ(failed->topicPartition(), (TopicPartition{"t", 0}));
  EXPECT_EQ(failed->offset(), 2);
  EXPECT_EQ(failed->origin(), RecordDeserializationException::Origin::Value);
  EXPECT_EQ(asText(*failed->key()), "k2");
  EXPECT_EQ(asText(*failed->value()), valueAt(2));
  EXPECT_NE(std::string(failed->what()).find("t-0 at offset 2: not a number we like"), std::string::npos)
      << failed->what();
}

TEST_F(Deserialization, ThePositionStaysOnTheRecordUntilTheApplicationSeeksPastIt) {
  picky->bad = 2;
  EXPECT_EQ(look(), (Seen{"0@0", "0@1"}));
  EXPECT_EQ(consumer->position({"t", 0}), 2);
  failed.reset();
  EXPECT_TRUE(look().empty());
  ASSERT_TRUE(failed) << "should fail again, as in Java";
  consumer->seek(failed->topicPartition(), failed->offset() + 1);
  Seen rest = look();
  std::sort(rest.begin(), rest.end());
  EXPECT_EQ(rest, (Seen{"0@3", "1@0", "1@1"})) << "should include the records that were not iterated over";
}

}  // namespace
}  // namespace klamm::consumer
