#pragma once
// A shard's groups of all types, by group id.

#include <functional>
#include <map>
#include <string>
#include <variant>

#include "coordinator/group/state/classic_group.h"
#include "coordinator/group/state/consumer_group.h"
#include "coordinator/group/state/share_group.h"

namespace klamm::broker::coordinator {

using Group = std::variant<ClassicGroup, ConsumerGroup, ShareGroup>;
/// Has stable addresses, because a GroupResult may point to its group.
using GroupMap = std::map<std::string, Group>;

/// Returns null if the group does not exist or has another type.
template <class Type>
[[nodiscard]] Type* findGroup(GroupMap& groups, const std::string& groupId) {
  const auto it = groups.find(groupId);
  return it == groups.end() ? nullptr : std::get_if<Type>(&it->second);
}

/// Creates a classic group for offsets that have no group.
void ensureGroup(GroupMap& groups, const std::string& groupId);
/// Returns the first record of a new classic group.
[[nodiscard]] GroupRecord newGroupRecord(const std::string& groupId, Moment now);
/// Continues a scan of all groups at `from`. `visit` returns the amount of work it did. At the end of the scan, clears
/// `from` and returns true.
bool visitGroups(GroupMap& groups, std::string& from,
                 const std::function<std::size_t(const std::string&, Group&)>& visit);

}  // namespace klamm::broker::coordinator
