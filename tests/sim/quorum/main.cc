// klamm-sim-quorum: the metadata quorum under simulation, for a range of seeds.

#include "sim/core/runner.h"
#include "sim/quorum/run.h"

int main(int argc, char** argv) {
  klamm::sim::Runner runner{.name = "sim.quorum", .maxFailures = 3, .workloads = klamm::quorum_sim::workloads()};
  runner.parse(argc, argv, "Simulates brokers. Each seed picks the nodes and a fault schedule.", {});
  return runner.execute();
}
