#pragma once
// Prints a shard's durable state as text, so that differences are easy to read.

#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "base/format.h"
#include "coordinator/group/group_shard.h"

namespace klamm::broker::coordinator {

/// Describes a GroupMetadata record, or the group as it would be recorded now.
inline std::string describe(const protocol::GroupMetadataValue& value) {
  std::string text =
      formatted("generation {} type '{}' protocol {} leader {} since {}", value.generation, value.protocolType,
                value.protocol.value_or("-"), value.leader.value_or("-"), value.currentStateTimestamp);
  for (const auto& member : value.members)
    text +=
        formatted("\n    {} instance {} client {} {} rebalance {} session {} subscription '{}' assignment '{}'",
                  member.memberId, member.groupInstanceId.value_or("-"), member.clientId, member.clientHost,
                  member.rebalanceTimeout, member.sessionTimeout, member.subscription.text(), member.assignment.text());
  return text;
}

/// Describes a consumer group by its records, and by the totals that it derives from them.
inline std::string describe(const ConsumerGroup& group, const std::vector<std::string>& topics) {
  const auto bytesOf = [&](const auto& part) {
    return ::testing::PrintToString(std::string(serialize(ConsumerRecord::of("", "", part))->value->text()));
  };
  std::string text = formatted("consumer group '{}' {} {}, {} classic\n", group.groupId(), bytesOf(group.epoch()),
                               bytesOf(group.target()), group.classicMemberCount());
  for (const auto& [id, member] : group.members()) {
    text += formatted("    {} {} {} {} static {} matches {}", id, bytesOf(member.metadata), bytesOf(member.target),
                      bytesOf(member.current), group.staticMember(member.metadata.instanceId) == &member,
                      group.matchesOf(member.metadata.pattern).list().size());
    for (const PartitionId& partition : member.target) text += group.isOwned(partition) ? " owned" : " free";
    text += "\n";
  }
  for (const std::string& topic : topics) text += group.isSubscribedTo(topic) ? "    reads " + topic + "\n" : "";
  return text;
}

/// Returns a shard's whole state, except for the following, which a restart may forget:
///
/// - A rebalance in progress, with its joined members and waiting requests. As in Apache Kafka, the last completed
///   generation remains, and its members must rejoin.
/// - Ids issued with MEMBER_ID_REQUIRED. The client asks for another.
/// - Deadlines, and which members still have to sync. Sessions start over.
/// - A member's protocols other than the chosen one. The record has no field for them; the member rejoins.
/// - Topic deletions seen while the log rejects writes. Each offset holds its topic id.
///
/// `topics` are the names to test subscriptions against.
inline std::string durableState(const GroupShard& shard, const std::vector<std::string>& topics) {
  std::string text;
  for (const auto& [id, any] : shard.groups()) {
    if (const auto* consumerGroup = std::get_if<ConsumerGroup>(&any)) {
      text += describe(*consumerGroup, topics);
      continue;
    }
    const ClassicGroup& group = std::get<ClassicGroup>(any);
    text += formatted("group '{}' ", id);
    if (!group.isIn(GroupState::Stable) && !group.isIn(GroupState::Empty)) {
      text += "in a rebalance\n";
      continue;
    }
    text += formatted("{} {}\n", groupStateName(group.state()), describe(group.toRecord()));
    for (const auto& [memberId, member] : group.members()) {
      EXPECT_EQ(memberId, member.memberId);
      const std::string* current = member.groupInstanceId ? group.staticMemberId(*member.groupInstanceId) : nullptr;
      text +=
          formatted("    {} type {} static {}\n", memberId, member.protocolType, current == nullptr ? "-" : *current);
    }
    for (const std::string& topic : topics) text += group.isSubscribedTo(topic) ? "    reads " + topic + "\n" : "";
    text += group.knowsSubscriptions() ? "" : "    subscriptions cannot be told\n";
  }
  std::vector<std::string> offsets;
  for (const auto& [id, offsetsByTopic] : shard.offsets().groups())
    for (const auto& [topic, partitions] : offsetsByTopic)
      for (const auto& [partition, offset] : partitions)
        offsets.push_back(formatted("'{}' {}-{}: {} epoch {} '{}' at {} until {} of {}", id, topic, partition,
                                    offset.offset, offset.leaderEpoch, offset.metadata, offset.commitTimestamp,
                                    offset.expireTimestamp.value_or(-1), offset.topicId.toString()));
  std::sort(offsets.begin(), offsets.end());
  for (const std::string& offset : offsets) text += offset + "\n";
  return text;
}

}  // namespace klamm::broker::coordinator
