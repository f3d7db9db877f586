// klamm-sim-mutants: checks that the simulation finds the mutants of the client.

#include "sim/mutants/command.h"
#include "sim/search/subprocess.h"

int main(int argc, char** argv) {
  return klamm::sim::runMutantsCommand(argc, argv, "mutants-clients", "tests/sim/mutants/recorded.txt",
                                       klamm::sim::runClients);
}
