#include "sim/search/twice.h"

#include <fmt/format.h>

#include <algorithm>
#include <vector>

#include "sim/run/run.h"

namespace klamm::sim {
namespace {

struct Heard {
  std::uint64_t fingerprint = 0;
  std::vector<std::string> events = {};
};

Heard hear(const Plan& plan, StackPool& stacks) {
  Heard heard;
  const auto listener = [&heard](Duration at, const std::string& event) {
    heard.events.push_back(fmt::format("{} ns: {}", at.count(), event));
  };
  heard.fingerprint = run(plan, stacks, listener).fingerprint;
  return heard;
}

std::string differenceOf(const Heard& first, const Heard& second) {
  const auto [one, other] =
      std::mismatch(first.events.begin(), first.events.end(), second.events.begin(), second.events.end());
  const auto text = [](const Heard& of, auto at) { return at == of.events.end() ? std::string("(the end)") : *at; };
  if (one != first.events.end() || other != second.events.end())
    return fmt::format("event {}: {} | {}", one - first.events.begin(), text(first, one), text(second, other));
  return first.fingerprint == second.fingerprint ? "" : "bytes or the order of threads";
}

}  // namespace

Twice runTwice(const Plan& plan) {
  StackPool stacks;
  const Heard first = hear(plan, stacks);
  return {first.fingerprint, differenceOf(first, hear(plan, stacks))};
}

}  // namespace klamm::sim
