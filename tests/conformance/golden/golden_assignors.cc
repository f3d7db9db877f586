// Compares our assignors with Kafka's. Range and round robin must give the same result. A sticky result must be at
// least as good: by its balance, then by its racks, then by the partitions that it moves.
//
//     golden_assignors < groups.txt       prints each difference, a table, then "N groups, K results differ"
//
// The input comes from java/AssignorRows.java.

#include <algorithm>
#include <iostream>
#include <set>
#include <sstream>
#include <tuple>

#include "base/format.h"
#include "conformance/golden/columns.h"
#include "consumer/assignors/built_in.h"

namespace {

using namespace klamm;
using Columns = std::vector<std::string>;
using Owners = std::multimap<TopicPartition, std::string>;

Columns listOf(const std::string& text) {
  Columns items;
  std::istringstream stream(text);
  for (std::string item; std::getline(stream, item, ',');) items.push_back(item);
  return items;
}

std::optional<std::string> optionalOf(const std::string& text) {
  return text == "-" ? std::nullopt : std::optional(text);
}

TopicPartitions partitionsOf(const std::string& text) {
  TopicPartitions partitions;
  for (const std::string& name : listOf(text))
    partitions.push_back({name.substr(0, name.rfind('-')), std::stoi(name.substr(name.rfind('-') + 1))});
  return partitions;
}

Owners ownersOf(const MemberAssignments& assignments) {
  Owners owners;
  for (const auto& [member, assignment] : assignments) {
    for (const TopicPartition& partition : assignment.partitions) owners.emplace(partition, member);
  }
  return owners;
}

/// Lower is better.
struct Score {
  std::size_t squares = 0;  ///< the sum of the squares of the members' partition counts
  std::size_t remote = 0;   ///< partitions without a replica in their member's rack
  std::size_t moved = 0;    ///< partitions that the claim with the highest generation did not keep
  friend auto operator<=>(const Score&, const Score&) = default;
};

/// Threading: one thread.
class Group {
 public:
  void addPartition(const Columns& columns) {
    PartitionInfo partition{.topic = columns.at(1), .partition = std::stoi(columns.at(2))};
    for (const std::string& rack : listOf(columns.at(3))) partition.replicas.push_back({.rack = optionalOf(rack)});
    topics_[partition.topic].push_back(partition);
  }

  void addMember(const Columns& columns) {
    MemberSubscription& member = members_[columns.at(1)];
    member = {.topics = listOf(columns.at(4)),
              .ownedPartitions = partitionsOf(columns.at(6)),
              .generationId = std::stoi(columns.at(5)),
              .groupInstanceId = optionalOf(columns.at(2)),
              .rackId = optionalOf(columns.at(3))};
    for (std::size_t i = 0; i < columns.at(7).size(); i += 2)
      member.userData.push_back(static_cast<std::byte>(std::stoi(columns[7].substr(i, 2), nullptr, 16)));
    for (const TopicPartition& partition : member.ownedPartitions) claims_[partition][member.generationId] = columns[1];
    subscribed_.insert(member.topics.begin(), member.topics.end());
  }

  /// Runs our assignor. A cooperative one gets a second round, which must take nothing away.
  [[nodiscard]] Owners assign(const std::string& name) const {
    const auto assignor = consumer::makeBuiltInAssignor(name);
    MemberSubscriptions members = members_;
    if (!assignor->supportsCooperative()) {
      for (auto& [id, member] : members) member.ownedPartitions.clear();
      return ownersOf(assignor->assign(topics_, members));
    }
    const MemberAssignments first = assignor->assign(topics_, members);
    for (auto& [id, member] : members) member.ownedPartitions = first.at(id).partitions;
    const Owners second = ownersOf(assignor->assign(topics_, members));
    for (const auto& [partition, member] : ownersOf(first)) {
      if (isMoved(partition, member) || !second.contains(partition) || second.find(partition)->second != member)
        return {};
    }
    return second;
  }

  /// Returns true if each subscribed partition has one owner, which subscribes to it.
  [[nodiscard]] bool isComplete(const Owners& owners) const {
    std::size_t count = 0;
    for (const auto& [topic, partitions] : topics_) count += subscribed_.contains(topic) ? partitions.size() : 0;
    return owners.size() == count && std::all_of(owners.begin(), owners.end(), [&](const auto& entry) {
             const auto& topics = members_.at(entry.second).topics;
             return owners.count(entry.first) == 1 && std::count(topics.begin(), topics.end(), entry.first.topic) > 0;
           });
  }

  [[nodiscard]] Score scoreOf(const Owners& owners) const {
    Score score;
    std::map<std::string, std::size_t> counts;
    for (const auto& [partition, member] : owners) {
      score.squares += 2 * counts[member] + 1;
      ++counts[member];
      const auto& rack = members_.at(member).rackId;
      if (rack && !racksOf(partition).contains(*rack)) ++score.remote;
      if (isMoved(partition, member)) ++score.moved;
    }
    if (!racksMatter(owners)) score.remote = 0;
    return score;
  }

 private:
  [[nodiscard]] bool isMoved(const TopicPartition& partition, const std::string& to) const {
    return claims_.contains(partition) && claims_.at(partition).rbegin()->second != to;
  }
  [[nodiscard]] std::set<std::string> racksOf(const TopicPartition& partition) const {
    std::set<std::string> racks;
    for (const Node& node : topics_.at(partition.topic).at(static_cast<std::size_t>(partition.partition)).replicas) {
      if (node.rack) racks.insert(*node.rack);
    }
    return racks;
  }
  /// KIP-881 ignores racks if all partitions have the same ones, or if no member is in any of them.
  [[nodiscard]] bool racksMatter(const Owners& owners) const {
    std::set<std::set<std::string>> combinations;
    for (const auto& [partition, member] : owners) combinations.insert(racksOf(partition));
    for (const auto& racks : combinations) {
      for (const auto& [id, member] : members_) {
        if (member.rackId && racks.contains(*member.rackId)) return combinations.size() > 1;
      }
    }
    return false;
  }

  PartitionsByTopic topics_;
  MemberSubscriptions members_;
  std::set<std::string> subscribed_;
  std::map<TopicPartition, std::map<std::int32_t, std::string>> claims_;
};

/// Returns how our result compares with Kafka's. A failure starts with "WORSE".
std::string compare(const Group& group, const Columns& columns) {
  MemberAssignments assignments;
  for (std::size_t i = 2; i < columns.size(); i += 2)
    assignments[columns[i]].partitions = partitionsOf(columns.at(i + 1));
  const Owners kafka = ownersOf(assignments);
  const Owners ours = group.assign(columns.at(1));
  if (!group.isComplete(ours)) return "WORSE: not a valid assignment";
  if (!columns[1].ends_with("sticky")) return ours == kafka ? "equal" : "WORSE: not equal";
  if (!group.isComplete(kafka)) return "Kafka's assignor failed";
  const Score a = group.scoreOf(ours);
  const Score b = group.scoreOf(kafka);
  if (a > b)
    return formatted("WORSE: Kafka scores {}, Klamm {}", std::tie(b.squares, b.remote, b.moved),
                     std::tie(a.squares, a.remote, a.moved));
  std::string moves = "the same moves";
  if (a.moved != b.moved) moves = a.moved < b.moved ? "fewer moves" : "more moves";
  if (a.squares < b.squares) return "better balance, " + moves;
  return (a.remote < b.remote ? "same balance, better racks, " : "same balance and racks, ") + moves;
}

}  // namespace

int main() {
  Group group;
  std::size_t groups = 0;
  std::size_t differences = 0;
  std::map<std::string, std::size_t> table;
  bool ended = false;
  for (std::string line; std::getline(std::cin, line);) {
    const Columns columns = golden::columnsOf(line);
    if (columns[0] == "end") {
      ended = std::stoul(columns.at(1)) == groups;
    } else if (columns[0] == "group") {
      group = {};
      ++groups;
    } else if (columns[0] == "partition") {
      group.addPartition(columns);
    } else if (columns[0] == "member") {
      group.addMember(columns);
    } else if (const std::string verdict = compare(group, columns); verdict.starts_with("WORSE")) {
      std::cout << formatted("group {}, {}: {}\n", groups, columns[1], verdict);
      ++differences;
    } else {
      ++table[columns[1] + ": " + verdict];
    }
  }
  for (const auto& [verdict, count] : table) std::cout << formatted("{:6} {}\n", count, verdict);
  if (!ended) std::cout << "the last line is missing, or does not count the groups before it\n";
  std::cout << groups << " groups, " << differences << " results differ\n";
  return ended && differences == 0 ? 0 : 1;
}
