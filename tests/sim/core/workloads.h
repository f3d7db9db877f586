#pragma once
// Chooses the workload of each seed. A workload and a seed together determine a run.

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "base/random.h"
#include "sim/core/trace.h"

namespace klamm::sim {

/// A kind of run, such as one with transactions. Threading: value type.
struct WeightedWorkload {
  std::string_view name = {};  ///< as in --workload NAME
  std::uint64_t weight = 1;    ///< relative to the other workloads
  Simulate run = {};
};
using Workloads = std::vector<WeightedWorkload>;

/// Draws a row of a table by its `weight`. The same seed always draws the same row.
template <class Table>
[[nodiscard]] const auto& drawWorkload(const Table& table, std::uint64_t seed) {
  constexpr std::uint64_t kSalt = 0xA0761D6478BD642FULL;  // keeps this draw independent of those in the run
  std::uint64_t total = 0;
  for (const auto& row : table) total += row.weight;
  std::uint64_t remaining = seededRandom(seed ^ kSalt)->below(total);
  auto row = std::begin(table);
  while (remaining >= row->weight) {
    remaining -= row->weight;
    ++row;
  }
  return *row;
}

/// Turns a simulation's table into Workloads that call `run(row, seed, listener)`.
template <class Table, class Run>
[[nodiscard]] Workloads workloadsOf(const Table& table, Run run) {
  Workloads workloads;
  for (const auto& row : table)
    workloads.push_back({.name = row.name, .weight = row.weight, .run = std::bind_front(run, row)});
  return workloads;
}

/// Returns the row with this name, or null.
template <class Table>
[[nodiscard]] auto findWorkload(const Table& table, std::string_view name) -> decltype(&*std::begin(table)) {
  for (const auto& row : table) {
    if (row.name == name) return &row;
  }
  return nullptr;
}

/// Returns a function that runs each seed with the workload that it draws.
[[nodiscard]] inline Simulate runDrawn(const Workloads& workloads) {
  return [workloads](std::uint64_t seed, const Trace::Listener& listener) {
    return drawWorkload(workloads, seed).run(seed, listener);
  };
}

}  // namespace klamm::sim
