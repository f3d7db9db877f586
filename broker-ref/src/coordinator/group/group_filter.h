#pragma once
// Selects the groups that match a ListGroups request.

#include <array>
#include <string>
#include <string_view>
#include <vector>

#include "coordinator/group/state/classic_group.h"
#include "coordinator/group/state/consumer_group.h"
#include "protocol/16_list_groups.h"

namespace klamm::broker::coordinator {

/// A request's filters, parsed once instead of per group. Threading: immutable.
class GroupFilter {
 public:
  explicit GroupFilter(const protocol::ListGroupsRequest& request);
  [[nodiscard]] bool passes(const ClassicGroup& group) const noexcept {
    return classic_ && states_.at(static_cast<std::size_t>(group.state()));
  }
  [[nodiscard]] bool passesConsumerGroup(ConsumerGroupState state) const noexcept {
    return consumer_ && consumerStates_.at(static_cast<std::size_t>(state));
  }
  [[nodiscard]] bool passesShareGroup(ConsumerGroupState state) const noexcept {
    return share_ && consumerStates_.at(static_cast<std::size_t>(state));
  }

 private:
  std::array<bool, 5> states_ = {};  ///< by GroupState
  std::array<bool, kConsumerGroupStates.size()> consumerStates_ = {};
  bool classic_ = false;
  bool consumer_ = false;
  bool share_ = false;
};

}  // namespace klamm::broker::coordinator
