#include "sim/clients/workload/describe.h"

#include "base/format.h"

namespace klamm::sim {

std::vector<std::string> describe(const Plan& plan) {
  std::vector<std::string> lines = {formatted(
      "{} brokers, {} partitions{}{}, threads give way once in {} locks; faults end after {} ms, recovery takes {} "
      "ms",
      plan.brokers, plan.partitions, plan.hasRacks ? ", racks" : "", plan.hasSessions ? "" : ", no fetch sessions",
      plan.yieldOnceIn, plan.faultFreeAt().count(), plan.recovery().count())};
  if (plan.hasFloods) lines.push_back(formatted("floods; max.message.bytes={}", plan.maxMessageBytes));
  if (plan.maxRequestBytes != SIZE_MAX) lines.push_back(formatted("socket.request.max.bytes={}", plan.maxRequestBytes));
  if (const Link::Distance& distance = plan.distance; distance.isLong()) {
    lines.push_back(
        formatted("a round trip of {} ms, a window of {} bytes", distance.roundTrip / Millis(1), distance.window));
    if (distance.sharedBandwidth != Link::kUnlimited)
      lines.back() += formatted(", {} bytes a second", distance.sharedBandwidth);
  }
  for (const App& app : plan.apps) {
    std::string& line = lines.emplace_back(app.name);
    for (const auto& [key, option] : app.config) {
      if (option.value != option.usual) line += formatted(" {}={}", key, option.value);
    }
  }
  return lines;
}

}  // namespace klamm::sim
