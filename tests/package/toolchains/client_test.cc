// Runs a client without RE2 and libdeflate against the broker in client.properties.

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <klamm/admin.h>
#include <klamm/consumer.h>
#include <klamm/producer.h>

#include <chrono>
#include <set>
#include <string>

namespace {

using namespace std::chrono_literals;
using TextConsumer = klamm::Consumer<std::string, std::string>;

klamm::Config clientConfig() { return klamm::Config::fromFile("client.properties"); }

TEST(Client, ReadsEachCodecThroughAPatternOnTheBroker) {
  const std::set<std::string> codecs = {"gzip", "snappy", "lz4", "zstd"};
  const std::string value(100'000, 'a');
  klamm::Admin admin(clientConfig());
  for (const std::string& codec : codecs) {
    const std::string topic = "codec-" + codec;
    admin.createTopics({{.name = topic}}).all.get();
    klamm::Producer<std::string, std::string> producer(clientConfig().set("compression.type", codec));
    producer.send({.topic = topic, .key = codec, .value = value}).get();
  }
  EXPECT_THROW(admin.createTopics({{.name = "codec-gzip"}}).all.get(), klamm::TopicExistsException);

  TextConsumer consumer(
      clientConfig().set("group.id", "codecs").set("group.protocol", "consumer").set("auto.offset.reset", "earliest"));
  consumer.subscribe(klamm::SubscriptionPattern{"codec-.*"});
  std::set<std::string> read;
  for (const auto end = std::chrono::steady_clock::now() + 60s;
       read != codecs && std::chrono::steady_clock::now() < end;) {
    for (const auto& record : consumer.poll(100ms)) {
      if (record.value == value) read.insert(record.key.value());
    }
  }
  EXPECT_EQ(read, codecs);
}

TEST(Client, RefusesToMatchAPattern) {
  TextConsumer consumer(clientConfig().set("group.id", "patterns"));
  EXPECT_THAT([&] { consumer.subscribePattern("codec-.*"); },
              testing::ThrowsMessage<klamm::IllegalStateException>(testing::HasSubstr("built without RE2")));
  EXPECT_NO_THROW(consumer.subscribe({"codec-gzip"}));
}

}  // namespace
