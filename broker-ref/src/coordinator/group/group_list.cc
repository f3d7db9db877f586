#include "coordinator/group/group_list.h"

#include <algorithm>
#include <cctype>

namespace klamm::broker::coordinator {
namespace {

bool equalsIgnoringCase(std::string_view a, std::string_view b) {
  return std::equal(a.begin(), a.end(), b.begin(), b.end(),
                    [](unsigned char x, unsigned char y) { return std::tolower(x) == std::tolower(y); });
}

bool isWanted(const std::vector<std::string>& filter, std::string_view value) {
  return filter.empty() || std::any_of(filter.begin(), filter.end(),
                                       [&](const std::string& wanted) { return equalsIgnoringCase(wanted, value); });
}

}  // namespace

GroupFilter::GroupFilter(const protocol::ListGroupsRequest& request)
    : classic_(isWanted(request.typesFilter, "classic")), consumer_(isWanted(request.typesFilter, "consumer")) {
  for (std::size_t i = 0; i < states_.size(); ++i)
    states_.at(i) = isWanted(request.statesFilter, groupStateName(static_cast<GroupState>(i)));
  for (std::size_t i = 0; i < consumerStates_.size(); ++i)
    consumerStates_.at(i) = isWanted(request.statesFilter, kConsumerGroupStates.at(i));
}

}  // namespace klamm::broker::coordinator
