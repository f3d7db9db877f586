#include "sim/disk/history.h"

#include <array>
#include <memory>

#include "sim/core/workloads.h"

namespace klamm::disk_sim {
namespace {

using Weights = std::array<std::uint64_t, kActions>;

std::uint64_t& at(Weights& weights, Action action) { return weights[static_cast<std::size_t>(action)]; }

Weights weightsOf(Random& random) {
  Weights weights{};
  at(weights, Action::CreateTopic) = 6;
  at(weights, Action::DeleteTopic) = random.below(2) * 4;
  at(weights, Action::Produce) = 20;
  at(weights, Action::Retry) = 4;
  at(weights, Action::DeleteRecords) = random.below(2) * 4;
  at(weights, Action::CommitOffset) = random.below(2) * 8;
  at(weights, Action::ReadAll) = 3;
  at(weights, Action::Wait) = 8;
  at(weights, Action::WriteBack) = random.below(2) * 4;
  at(weights, Action::Stop) = 2;
  constexpr Action kEnds[] = {Action::Kill, Action::LosePower, Action::KillDuringCall, Action::LosePowerDuringCall};
  for (const Action end : kEnds) at(weights, end) = random.below(2) * 4;
  constexpr Action kFaults[] = {Action::FailRead, Action::FailWrite,    Action::FailSync,   Action::FailName,
                                Action::FillUp,   Action::DamageSector, Action::OpenTooMany};
  for (std::uint64_t kinds = random.below(4); kinds > 0; --kinds) {
    at(weights, kFaults[random.below(std::size(kFaults))]) = 3;
    at(weights, Action::Heal) = 4;
  }
  return weights;
}

Action choose(const Weights& weights, Random& random) {
  std::uint64_t sum = 0;
  for (const std::uint64_t weight : weights) sum += weight;
  std::uint64_t place = random.below(sum);
  std::size_t action = 0;
  while (place >= weights[action]) {
    place -= weights[action];
    ++action;
  }
  return static_cast<Action>(action);
}

}  // namespace

History historyOf(std::uint64_t seed) { return historyOf(sim::drawWorkload(kWorkloads, seed), seed); }

History historyOf(const WorkloadSpec& workload, std::uint64_t seed) {
  const std::unique_ptr<Random> random = seededRandom(seed);
  History history{.seed = seed,
                  .directories = 1 + static_cast<int>(random->below(3)),
                  .namesMetadataDirectory = random->below(2) == 0,
                  .cleans = workload.cleans};
  Weights weights = weightsOf(*random);
  if (history.cleans) {
    at(weights, Action::Produce) = 4;
    at(weights, Action::WriteCompacted) = 25;
    at(weights, Action::KillDuringCall) *= 2;
    at(weights, Action::LosePowerDuringCall) *= 2;
  }
  const std::uint64_t length = 10 + random->below(50);
  history.events.push_back({.action = Action::CreateTopic, .seed = random->next()});
  while (history.events.size() < length)
    history.events.push_back({.action = choose(weights, *random), .seed = random->next()});
  return history;
}

}  // namespace klamm::disk_sim
