#include "sim/cluster/ownership.h"

#include <algorithm>

#include "coordinator/group/common/group_records.h"

namespace klamm::cluster_sim {

namespace coordinator = broker::coordinator;

void Ownership::take(const std::string& client, const std::string& memberId, std::int32_t partition) {
  cluster_.trace.logEvent("{} takes partition {} as {}", client, partition, memberId);
  for (const auto& [other, otherId] : holders_[partition]) {
    if (other == client || (isInGroup(otherId) && isInGroup(memberId)))
      cluster_.reportViolation("a partition has two owners", "{} still holds partition {}", other, partition);
  }
  holders_[partition][client] = memberId;
}

void Ownership::release(const std::string& client, std::int32_t partition) {
  cluster_.trace.logEvent("{} releases partition {}", client, partition);
  holders_[partition].erase(client);
}

bool Ownership::holds(const std::string& client, std::int32_t partition) const {
  return holders_.contains(partition) && holders_.at(partition).contains(client);
}

bool Ownership::isInGroup(const std::string& memberId) const {
  const auto isMember = [&](const auto& member) { return member.memberId == memberId; };
  bool isIn = false;
  for (const Record& stored : invariants_.history(kOffsets).committed().records()) {
    const auto value = stored.isTombstone ? std::nullopt : std::optional(Buffer::copyOf(stored.value));
    const auto record = coordinator::deserialize(Buffer::copyOf(stored.key), value).value().value();
    if (const auto* classic = std::get_if<coordinator::GroupRecord>(&record))
      isIn = classic->value && std::ranges::any_of(classic->value->members, isMember);
    const auto* part = std::get_if<coordinator::ConsumerRecord>(&record);
    if (part != nullptr && part->is<coordinator::MemberMetadata>() && part->name == memberId)
      isIn = !part->isTombstone();
  }
  return isIn;
}

}  // namespace klamm::cluster_sim
