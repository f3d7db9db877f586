// klamm-sim-clients-mutants: checks that the simulation finds the mutants of the client.

#include "sim/core/mutation/command.h"
#include "sim/core/subprocess.h"

int main(int argc, char** argv) {
  return klamm::sim::runMutantsCommand(argc, argv, "mutants-clients", "tests/sim/clients/mutants/recorded.txt",
                                       klamm::sim::runClients);
}
