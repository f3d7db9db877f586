#include "coordinator/group/state/group_map.h"

namespace klamm::broker::coordinator {
namespace {

/// Number of groups and offsets to visit per slice. A slice takes a few milliseconds if they all need tombstones.
constexpr std::size_t kItemsPerSlice = 2'000;

}  // namespace

void ensureGroup(GroupMap& groups, const std::string& groupId) {
  groups.try_emplace(groupId, std::in_place_type<ClassicGroup>, groupId);
}

GroupRecord newGroupRecord(const std::string& groupId, Moment now) {
  GroupRecord record{.group = groupId, .value = ClassicGroup(groupId).toRecord()};
  record.value->currentStateTimestamp = now.wallMillis;
  return record;
}

bool visitGroups(GroupMap& groups, std::string& from,
                 const std::function<std::size_t(const std::string&, Group&)>& visit) {
  auto it = groups.lower_bound(from);
  for (std::size_t visited = 0; it != groups.end() && visited < kItemsPerSlice; ++it)
    visited += 1 + visit(it->first, it->second);
  const bool done = it == groups.end();
  from = done ? std::string() : it->first;
  return done;
}

}  // namespace klamm::broker::coordinator
