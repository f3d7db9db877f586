#pragma once
// The assignor of share groups.

#include <vector>

#include "coordinator/group/state/share_group.h"

namespace klamm::broker::coordinator {

/// Returns one assignment per member, in the order of ShareGroup::members(). Topics with the same subscribers form a
/// pool. Each of its partitions gets ceil(subscribers / partitions) of them, so that none is idle. Partitions stay
/// where they are as far as the balance allows.
[[nodiscard]] std::vector<Assignment> assignShares(const ShareGroup& group, const image::ClusterImage& image);

}  // namespace klamm::broker::coordinator
