#pragma once
// The input of an assignor, with numbers in place of names.

#include <klamm/assignor.h>

#include <cstddef>
#include <limits>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

namespace klamm::consumer {

/// Numbers the members, the partitions and the racks of a group from 0. It refers to the constructor's arguments.
/// Threading: immutable.
class IndexedGroup {
 public:
  /// In place of a member's or a rack's number.
  static constexpr std::size_t kNone = std::numeric_limits<std::size_t>::max();
  /// The member of each partition, or kNone.
  using Owners = std::vector<std::size_t>;

  struct Member {
    const std::string* id = nullptr;
    const MemberSubscription* subscription = nullptr;
    std::size_t rack = kNone;
  };
  struct Topic {
    const std::string* name = nullptr;
    std::span<const PartitionInfo> partitions = {};
    std::size_t first = 0;                      ///< the group's number for the topic's first partition
    std::vector<std::size_t> subscribers = {};  ///< ascending

    [[nodiscard]] std::size_t size() const { return partitions.size(); }
    [[nodiscard]] std::size_t end() const { return first + size(); }
  };

  IndexedGroup(const PartitionsByTopic& topics, const MemberSubscriptions& members);

  /// Returns the static members by instance id, then the others by member id. A static member thus keeps its place
  /// when it restarts.
  [[nodiscard]] const std::vector<Member>& members() const { return members_; }
  /// Returns the topics that have partitions and subscribers, by name.
  [[nodiscard]] const std::vector<Topic>& topics() const { return topics_; }
  [[nodiscard]] std::size_t partitionCount() const { return partitionCount_; }
  /// Returns the group's number for a partition, if it is in topics().
  [[nodiscard]] std::optional<std::size_t> find(std::string_view topic, std::int32_t partition) const;

  /// Returns the racks of a partition's replicas in ascending order, or none if no member has a rack.
  [[nodiscard]] const std::vector<std::size_t>& racksOf(std::size_t partition) const { return racks_[partition]; }
  /// Returns true if the member has no rack, or the partition has a replica in it.
  [[nodiscard]] bool isLocal(std::size_t partition, std::size_t member) const;
  /// Returns true if the partitions from `first` to before `end` differ in their racks, and one of these racks has
  /// one of the members.
  [[nodiscard]] bool racksMatter(std::size_t first, std::size_t end, std::span<const std::size_t> members) const;

  /// Returns the partitions of every member, ordered by topic and number.
  [[nodiscard]] MemberAssignments toAssignments(const Owners& owners) const;

 private:
  void indexTopics(const PartitionsByTopic& topics);
  void indexRacks();

  std::vector<Member> members_;
  std::vector<Topic> topics_;
  std::size_t partitionCount_ = 0;
  std::vector<std::vector<std::size_t>> racks_;
};

}  // namespace klamm::consumer
