// conformance.golden.assignors compares all four assignors with Kafka's on random groups.

#include "consumer/assignors/sticky.h"

#include <gtest/gtest.h>

#include "consumer/assignors/built_in.h"

namespace klamm::consumer {
namespace {

PartitionsByTopic topicsOfSizes(const std::map<std::string, std::int32_t>& sizes) {
  PartitionsByTopic topics;
  for (const auto& [name, size] : sizes) {
    for (std::int32_t i = 0; i < size; ++i) topics[name].push_back({.topic = name, .partition = i});
  }
  return topics;
}

TopicPartitions ofT(std::initializer_list<std::int32_t> numbers) {
  TopicPartitions partitions;
  for (const std::int32_t number : numbers) partitions.push_back({"t", number});
  return partitions;
}

Bytes userDataOf(std::initializer_list<int> values) {
  Bytes bytes;
  for (const int value : values) bytes.push_back(static_cast<std::byte>(value));
  return bytes;
}

template <class Assignor>
Bytes userDataAfter(const TopicPartitions& partitions, std::int32_t generation) {
  Assignor assignor;
  assignor.onAssignment({.partitions = partitions}, {.generationId = generation});
  return assignor.subscriptionUserData({"t"});
}

MemberSubscription ownerOf(const TopicPartitions& partitions, std::int32_t generation) {
  return {.topics = {"t"}, .ownedPartitions = partitions, .generationId = generation};
}

TEST(StickyAssignor, WritesJavasUserData) {
  EXPECT_EQ(StickyAssignor().subscriptionUserData({"t"}), Bytes{});
  EXPECT_EQ(userDataAfter<StickyAssignor>(ofT({5, 2}), 7),
            userDataOf({0, 0, 0, 1, 0, 1, 't', 0, 0, 0, 2, 0, 0, 0, 5, 0, 0, 0, 2, 0, 0, 0, 7}));
  EXPECT_EQ(CooperativeStickyAssignor().subscriptionUserData({"t"}), userDataOf({255, 255, 255, 255}));
  EXPECT_EQ(userDataAfter<CooperativeStickyAssignor>(ofT({5}), 258), userDataOf({0, 0, 1, 2}));
}

TEST(StickyAssignor, ReadsVersion0AndIgnoresMalformedUserData) {
  const Bytes whole = userDataAfter<StickyAssignor>(ofT({0}), 7);
  const auto keepsItsPartition = [](const Bytes& userData) {
    const MemberSubscriptions members = {{"a", {.topics = {"t"}}}, {"b", {.topics = {"t"}, .userData = userData}}};
    return StickyAssignor().assign(topicsOfSizes({{"t", 2}}), members).at("b").partitions == ofT({0});
  };
  for (std::size_t size = 0; size <= whole.size(); ++size) {
    Bytes cut = whole;
    cut.resize(size);
    EXPECT_EQ(keepsItsPartition(cut), size >= whole.size() - 4) << size;
  }
  for (const std::size_t count : {0U, 4U, 7U}) {
    Bytes huge = whole;
    huge[count] = std::byte{0xff};
    EXPECT_FALSE(keepsItsPartition(huge)) << count;
  }
}

TEST(StickyAssignor, SpreadsEachTopicOverTheMembers) {
  const MemberSubscription both = {.topics = {"t", "u"}};
  const auto result = StickyAssignor().assign(topicsOfSizes({{"t", 2}, {"u", 2}}), {{"a", both}, {"b", both}});
  EXPECT_EQ(result.at("a").partitions, (TopicPartitions{{"t", 0}, {"u", 0}}));
}

TEST(CooperativeStickyAssignor, DoubleClaim) {
  const auto assignTo = [](const MemberSubscriptions& members) {
    std::vector<TopicPartitions> lists;
    for (const auto& [id, assignment] : CooperativeStickyAssignor().assign(topicsOfSizes({{"t", 3}}), members))
      lists.push_back(assignment.partitions);
    return lists;
  };
  const MemberSubscription a = ownerOf(ofT({0, 1}), 5);
  EXPECT_EQ(assignTo({{"a", a}, {"b", ownerOf(ofT({1, 2}), 4)}}), (std::vector{ofT({0, 1}), ofT({2})}));
  EXPECT_EQ(assignTo({{"a", a}, {"b", ownerOf(ofT({1, 2}), 5)}}), (std::vector{ofT({0}), ofT({2})}));
  // A third claim does not settle a tie unless it is newer.
  for (const std::int32_t generation : {4, 5, 6}) {
    EXPECT_EQ(assignTo({{"a", a}, {"b", ownerOf(ofT({1, 2}), 5)}, {"c", ownerOf(ofT({1}), generation)}}),
              (std::vector{ofT({0}), ofT({2}), generation == 6 ? ofT({1}) : ofT({})}));
  }
  // The generation is only in the user data: Java's, then librdkafka's.
  MemberSubscription b = ownerOf(ofT({1, 2}), -1);
  for (const Bytes& userData :
       {userDataAfter<CooperativeStickyAssignor>({}, 6), userDataAfter<StickyAssignor>({}, 6)}) {
    b.userData = userData;
    EXPECT_EQ(assignTo({{"a", a}, {"b", b}}), (std::vector{ofT({0}), ofT({1, 2})}));
  }
}

TEST(CooperativeStickyAssignor, MissedSync) {
  const auto topics = topicsOfSizes({{"t", 6}});
  MemberSubscriptions members = {{"a", ownerOf(ofT({0, 5}), 8)}, {"late", ownerOf(ofT({1, 2, 3, 4}), 7)}};
  members["new"] = ownerOf({}, -1);
  const auto first = CooperativeStickyAssignor().assign(topics, members);
  EXPECT_EQ(first.at("a").partitions, ofT({0, 5}));
  EXPECT_EQ(first.at("late").partitions, ofT({1, 3}));
  EXPECT_EQ(first.at("new").partitions, ofT({}));

  for (auto& [id, member] : members) member = ownerOf(first.at(id).partitions, 9);
  EXPECT_EQ(CooperativeStickyAssignor().assign(topics, members).at("new").partitions, ofT({2, 4}));
}

TEST(CooperativeStickyAssignor, WaitsForAnOwnerThatNoLongerSubscribes) {
  const MemberSubscriptions members = {{"a", {.ownedPartitions = ofT({0})}}, {"b", {.topics = {"t"}}}};
  const auto result = CooperativeStickyAssignor().assign(topicsOfSizes({{"t", 2}}), members);
  EXPECT_EQ(result.at("a").partitions, ofT({}));
  EXPECT_EQ(result.at("b").partitions, ofT({1}));
}

TEST(BuiltInAssignors, IgnoreRepeatedAndUnknownTopicsAndPartitions) {
  PartitionsByTopic topics = topicsOfSizes({{"t", 2}, {"unwanted", 1}});
  topics["empty"];
  const TopicPartitions claims = {{"t", 0}, {"t", 0}, {"t", -1}, {"t", 2}, {"unwanted", 0}, {"gone", 0}, {"", 0}};
  const MemberSubscriptions members = {{"a",
                                        {.topics = {"t", "gone", "t", "empty"},
                                         .userData = userDataAfter<StickyAssignor>(claims, -7),
                                         .ownedPartitions = claims}},
                                       {"b", {.topics = {"t"}, .rackId = ""}},
                                       {"c", {}}};
  for (const char* name : {"range", "roundrobin", "sticky", "cooperative-sticky"}) {
    const auto assignor = makeBuiltInAssignor(name);
    EXPECT_EQ(assignor->name(), name);
    const auto result = assignor->assign(topics, members);
    EXPECT_EQ(result.at("a").partitions, ofT({0})) << name;
    EXPECT_EQ(result.at("b").partitions, ofT({1})) << name;
    EXPECT_EQ(result.at("c").partitions, ofT({})) << name;
    EXPECT_TRUE(assignor->assign(topics, {}).empty()) << name;
  }
}

// Member i reads topics i and i + 1. The last has one partition too many and the first one too few, so all must pass
// one on. A search among pairs of members finds nothing to improve here.
TEST(CooperativeStickyAssignor, BalancesAlongAChainOfMembers) {
  constexpr std::int32_t kMembers = 200;
  constexpr std::int32_t kEach = 5;
  std::map<std::string, std::int32_t> sizes;
  MemberSubscriptions members;
  for (std::int32_t i = 0; i < kMembers; ++i) {
    const std::string name = std::to_string(i);
    sizes[name] = kEach + (i == kMembers - 1 ? 1 : 0) - (i == 0 ? 1 : 0);
    members[name].topics = {name, std::to_string(i + 1)};
    for (std::int32_t p = 0; p < sizes[name]; ++p) members[name].ownedPartitions.push_back({name, p});
  }
  std::size_t kept = 0;
  for (const auto& [id, assignment] : CooperativeStickyAssignor().assign(topicsOfSizes(sizes), members))
    kept += assignment.partitions.size();
  EXPECT_EQ(kept, std::size_t{kMembers * kEach - (kMembers - 1)});
}

}  // namespace
}  // namespace klamm::consumer
