#include "inspect/snapshot.h"

#include <algorithm>
#include <utility>

#include "base/format.h"

namespace klamm::tools::inspect {
namespace {

template <class Item, class Field, class Key>
const Item* findSorted(const std::vector<Item>& items, Field Item::* field, const Key& key) {
  const auto at = std::partition_point(items.begin(), items.end(), [&](const Item& item) { return item.*field < key; });
  return at != items.end() && (*at).*field == key ? &*at : nullptr;
}

}  // namespace

std::string_view toString(NodeStatus::State state) noexcept {
  constexpr std::string_view kNames[] = {"up", "unreachable", "down", "unknown"};
  return kNames[static_cast<std::size_t>(state)];
}

std::string_view toString(Health health) noexcept {
  constexpr std::string_view kNames[] = {"healthy", "under-replicated", "under-min-isr", "leader-unreachable",
                                         "offline"};
  return kNames[static_cast<std::size_t>(health)];
}

std::string TopicStatus::schemaText() const {
  const auto& schema = valueSchema ? valueSchema : keySchema;
  if (!schema) return {};
  const std::string text = schema->version ? formatted("{} v{}", schema->format, *schema->version) : "registered";
  return valueSchema ? text : formatted("key: {}", text);
}

std::string memberName(const MemberDescription& member) {
  const std::string client = member.groupInstanceId.value_or(member.clientId);
  return member.memberId.starts_with(client) ? member.memberId : formatted("{}/{}", client, member.memberId);
}

bool GroupStatus::isRebalancing() const noexcept {
  return state.ends_with("Rebalance") || state == "Assigning" || state == "Reconciling";
}

const TopicStatus* Snapshot::topic(std::string_view name) const noexcept {
  return findSorted(topics, &TopicStatus::name, name);
}

const GroupStatus* Snapshot::group(std::string_view id) const noexcept {
  return findSorted(groups, &GroupStatus::id, id);
}

const PartitionStatus* Snapshot::partition(const TopicPartition& name) const noexcept {
  const TopicStatus* found = topic(name.topic);
  return found == nullptr ? nullptr : findSorted(found->partitions, &PartitionStatus::partition, name.partition);
}

PartitionStatus* Snapshot::partition(const TopicPartition& name) noexcept {
  return const_cast<PartitionStatus*>(std::as_const(*this).partition(name));
}

}  // namespace klamm::tools::inspect
