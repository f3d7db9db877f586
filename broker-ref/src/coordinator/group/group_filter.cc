#include "coordinator/group/group_filter.h"

#include <algorithm>

#include "base/text.h"

namespace klamm::broker::coordinator {
namespace {

bool isWanted(const std::vector<std::string>& filter, std::string_view value) {
  return filter.empty() || std::any_of(filter.begin(), filter.end(), [&](const std::string& wanted) {
           return wanted.size() == value.size() && lowerCase(wanted) == lowerCase(value);
         });
}

}  // namespace

GroupFilter::GroupFilter(const protocol::ListGroupsRequest& request)
    : classic_(isWanted(request.typesFilter, "classic")),
      consumer_(isWanted(request.typesFilter, "consumer")),
      share_(isWanted(request.typesFilter, "share")) {
  for (std::size_t i = 0; i < states_.size(); ++i)
    states_.at(i) = isWanted(request.statesFilter, groupStateName(static_cast<GroupState>(i)));
  for (std::size_t i = 0; i < consumerStates_.size(); ++i)
    consumerStates_.at(i) = isWanted(request.statesFilter, kConsumerGroupStates.at(i));
}

}  // namespace klamm::broker::coordinator
