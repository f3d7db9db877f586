#include "sim/clients/workload/shrink.h"

#include <functional>
#include <vector>

namespace klamm::sim {
namespace {

/// Calls `part(take)` for each part. `take` removes that part from the plan.
template <class Visit>
void visitParts(Plan& plan, std::vector<bool>& keepsFault, std::vector<bool>& keepsApp, Visit part) {
  for (std::size_t i = 0; i < plan.faults.size(); ++i) part([&, i] { keepsFault[i] = false; });
  for (std::size_t i = 0; i < plan.apps.size(); ++i) part([&, i] { keepsApp[i] = false; });
  part([&] { plan.yieldOnceIn = 0; });
  part([&] { plan.hasSessions = true; });
  part([&] {
    plan.hasRacks = false;
    for (App& app : plan.apps) app.config["client.rack"] = {};
  });
  for (App& app : plan.apps) {
    for (auto& [key, option] : app.config) {
      if (option.value != option.usual) part([&option = option] { option.value = option.usual; });
    }
  }
}

template <class T>
void keep(std::vector<T>& all, const std::vector<bool>& kept) {
  std::vector<T> some;
  for (std::size_t i = 0; i < all.size(); ++i) {
    if (kept[i]) some.push_back(std::move(all[i]));
  }
  all = std::move(some);
}

}  // namespace

std::size_t partsOf(const Plan& plan) {
  Plan copy = plan;
  std::vector<bool> faults(plan.faults.size(), true), apps(plan.apps.size(), true);
  std::size_t count = 0;
  visitParts(copy, faults, apps, [&](const auto&) { ++count; });
  return count;
}

Plan without(const Plan& plan, const Dropped& dropped) {
  Plan smaller = plan;
  std::vector<bool> faults(plan.faults.size(), true), apps(plan.apps.size(), true);
  std::vector<std::function<void()>> drops;
  visitParts(smaller, faults, apps, [&](std::function<void()> drop) { drops.push_back(std::move(drop)); });
  for (const std::size_t part : dropped) {
    if (part < drops.size()) drops[part]();
  }
  keep(smaller.faults, faults);
  keep(smaller.apps, apps);
  return smaller;
}

Dropped shrink(const Plan& plan, const std::function<bool(const Plan&)>& fails) {
  Dropped dropped;
  const std::size_t parts = partsOf(plan);
  for (std::size_t before = parts + 1; before != dropped.size();) {
    before = dropped.size();
    for (std::size_t part = 0; part < parts; ++part) {
      if (dropped.contains(part)) continue;
      dropped.insert(part);
      if (!fails(without(plan, dropped))) dropped.erase(part);
    }
  }
  return dropped;
}

}  // namespace klamm::sim
