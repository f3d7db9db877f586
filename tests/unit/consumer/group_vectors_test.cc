// Compares our group messages with Kafka's output (group_vectors.inc, java/GroupVectors.java).

#include <gtest/gtest.h>

#include <iterator>
#include <sstream>
#include <string>
#include <vector>

#include "consumer/group/consumer_protocol.h"
#include "support/fixtures/hex.h"

namespace klamm::consumer {
namespace {

std::vector<std::string> split(const std::string& text, char at) {
  std::vector<std::string> parts;
  std::stringstream stream(text);
  for (std::string part; std::getline(stream, part, at);) {
    if (!part.empty()) parts.push_back(part);
  }
  return parts;
}

constexpr const char* kVectors[] = {
#include "group_vectors.inc"
};

std::vector<std::string> vectors() { return {std::begin(kVectors), std::end(kVectors)}; }

std::string javaBytes(const std::string& kind, const std::string& name) {
  for (const std::string& line : vectors()) {
    const auto words = split(line, ' ');
    if (words.size() == 3 && words[0] == kind && words[1] == name) return words[2];
  }
  ADD_FAILURE() << "no vector " << kind << " " << name;
  return {};
}

TEST(ConsumerProtocol, WritesSameSubscriptionBytesAsJava) {
  EXPECT_EQ(toHex(*encodeSubscription({.topics = {"b", "a", "topic-3"}})), javaBytes("subscription", "plain"));
  EXPECT_EQ(toHex(*encodeSubscription({.topics = {"orders"}, .generationId = 7, .rackId = "rack-1"})),
            javaBytes("subscription", "generation"));
  EXPECT_EQ(toHex(*encodeSubscription({.topics = {"a", "b"},
                                       .userData = {std::byte{1}, std::byte{2}, std::byte{3}},
                                       .ownedPartitions = {{"b", 1}, {"a", 4}, {"a", 0}},
                                       .generationId = 3})),
            javaBytes("subscription", "owned"));
}

TEST(ConsumerProtocol, WritesSameAssignmentBytesAsJava) {
  EXPECT_EQ(toHex(*encodeAssignment({.partitions = {{"b", 1}, {"a", 4}, {"a", 0}}})), javaBytes("assignment", "some"));
  EXPECT_EQ(toHex(*encodeAssignment({})), javaBytes("assignment", "none"));
}

TEST(ConsumerProtocol, ReadsWhatJavaWrote) {
  const auto owned = decodeSubscription(fromHex(javaBytes("subscription", "owned")));
  ASSERT_TRUE(owned) << owned.error().message();
  EXPECT_EQ(owned->topics, (std::vector<std::string>{"a", "b"}));
  EXPECT_EQ(owned->ownedPartitions, (TopicPartitions{{"a", 0}, {"a", 4}, {"b", 1}}));
  EXPECT_EQ(owned->generationId, 3);
  EXPECT_EQ(owned->userData.size(), 3U);
  EXPECT_EQ(decodeSubscription(fromHex(javaBytes("subscription", "generation")))->rackId, "rack-1");
  EXPECT_EQ(decodeAssignment(fromHex(javaBytes("assignment", "some")))->partitions,
            (TopicPartitions{{"b", 1}, {"a", 4}, {"a", 0}}));
  EXPECT_EQ(decodeAssignment(Buffer())->partitions, TopicPartitions{});
}

TEST(ConsumerProtocol, ReadsFutureVersionsAsLatestKnownVersion) {
  std::string later = javaBytes("assignment", "some");
  later.replace(0, 4, "0009");
  later += "cafe";  // a field that version 9 might add
  EXPECT_EQ(decodeAssignment(fromHex(later)).value_or(MemberAssignment{}).partitions,
            (TopicPartitions{{"b", 1}, {"a", 4}, {"a", 0}}));
}

TEST(ConsumerProtocol, ReadsAVersion1SubscriptionWithoutOwnedPartitions) {
  EXPECT_EQ(decodeSubscription(fromHex("000100000001000174ffffffff")).value().topics, std::vector<std::string>{"t"});
}

TEST(ConsumerProtocol, RejectsMalformedMessages) {
  EXPECT_FALSE(decodeSubscription(fromHex("00")));
  EXPECT_FALSE(decodeSubscription(fromHex("ffff00000000")));
  EXPECT_FALSE(decodeAssignment(fromHex("00037fffffff")));
  const std::string whole = javaBytes("subscription", "owned");
  for (std::size_t cut = 2; cut < whole.size(); cut += 2)
    EXPECT_FALSE(decodeSubscription(fromHex(whole.substr(0, cut)))) << cut;
}

}  // namespace
}  // namespace klamm::consumer
