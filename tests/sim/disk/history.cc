#include "sim/disk/history.h"

#include <array>
#include <memory>

#include "sim/core/workloads.h"

namespace klamm::disk_sim {
namespace {

using Weights = std::array<std::uint64_t, kActs>;

std::uint64_t& at(Weights& weights, Act act) { return weights[static_cast<std::size_t>(act)]; }

Weights weightsOf(Random& random) {
  Weights weights{};
  at(weights, Act::CreateTopic) = 6;
  at(weights, Act::DeleteTopic) = random.below(2) * 4;
  at(weights, Act::Produce) = 20;
  at(weights, Act::Retry) = 4;
  at(weights, Act::DeleteRecords) = random.below(2) * 4;
  at(weights, Act::CommitOffset) = random.below(2) * 8;
  at(weights, Act::ReadAll) = 3;
  at(weights, Act::Wait) = 8;
  at(weights, Act::WriteBack) = random.below(2) * 4;
  at(weights, Act::Stop) = 2;
  constexpr Act kEnds[] = {Act::Kill, Act::LosePower, Act::KillDuringCall, Act::LosePowerDuringCall};
  for (const Act end : kEnds) at(weights, end) = random.below(2) * 4;
  constexpr Act kFaults[] = {Act::FailRead, Act::FailWrite,   Act::FailSync,   Act::FailName,
                             Act::FillUp,   Act::SpoilSector, Act::OpenTooMany};
  for (std::uint64_t kinds = random.below(4); kinds > 0; --kinds) {
    at(weights, kFaults[random.below(std::size(kFaults))]) = 3;
    at(weights, Act::Heal) = 4;
  }
  return weights;
}

Act choose(const Weights& weights, Random& random) {
  std::uint64_t sum = 0;
  for (const std::uint64_t weight : weights) sum += weight;
  std::uint64_t place = random.below(sum);
  std::size_t act = 0;
  while (place >= weights[act]) place -= weights[act++];
  return static_cast<Act>(act);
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
    at(weights, Act::Produce) = 4;
    at(weights, Act::WriteTable) = 25;
    at(weights, Act::KillDuringCall) *= 2;
    at(weights, Act::LosePowerDuringCall) *= 2;
  }
  const std::uint64_t length = 10 + random->below(50);
  history.events.push_back({.act = Act::CreateTopic, .seed = random->next()});
  while (history.events.size() < length)
    history.events.push_back({.act = choose(weights, *random), .seed = random->next()});
  return history;
}

}  // namespace klamm::disk_sim
