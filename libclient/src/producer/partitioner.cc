#include <klamm/partitioner.h>

#include <cstdint>
#include <mutex>

namespace klamm {

std::int32_t RoundRobinPartitioner::partition(const PartitionContext& context) {
  const std::lock_guard lock(mutex_);
  auto at = turns_.find(context.topic);
  if (at == turns_.end()) at = turns_.emplace(context.topic, 0).first;
  const std::uint32_t turn = at->second++;
  if (!context.available.empty()) return context.available[turn % context.available.size()];
  return static_cast<std::int32_t>(turn % static_cast<std::uint32_t>(context.partitionCount));
}

}  // namespace klamm
