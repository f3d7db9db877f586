// klamm-sim-quorum: the metadata quorum under simulation, for a range of seeds.

#include "sim/quorum/command.h"

int main(int argc, char** argv) {
  return klamm::quorum_sim::runCommand(argc, argv, "sim-quorum", klamm::quorum_sim::run);
}
