#include "sim/clients/twice.h"

#include <fmt/format.h>

#include <algorithm>
#include <vector>

#include "sim/clients/workload/run.h"

namespace klamm::sim {
namespace {

struct Recording {
  std::uint64_t fingerprint = 0;
  std::vector<std::string> events = {};
};

Recording recordRun(const Plan& plan, StackPool& stacks) {
  Recording recording;
  const auto listener = [&recording](Duration at, const std::string& event) {
    recording.events.push_back(fmt::format("{} ns: {}", at.count(), event));
  };
  recording.fingerprint = run(plan, stacks, listener).fingerprint;
  return recording;
}

std::string differenceOf(const Recording& first, const Recording& second) {
  const auto [one, other] =
      std::mismatch(first.events.begin(), first.events.end(), second.events.begin(), second.events.end());
  const auto text = [](const Recording& of, auto at) { return at == of.events.end() ? std::string("(the end)") : *at; };
  if (one != first.events.end() || other != second.events.end())
    return fmt::format("event {}: {} | {}", one - first.events.begin(), text(first, one), text(second, other));
  return first.fingerprint == second.fingerprint ? "" : "bytes or the order of threads";
}

}  // namespace

Twice runTwice(const Plan& plan) {
  StackPool stacks;
  const Recording first = recordRun(plan, stacks);
  return {first.fingerprint, differenceOf(first, recordRun(plan, stacks))};
}

}  // namespace klamm::sim
