// Reads the input as record batches, first unchanged and then with corrected CRCs.

#include "fuzz/targets/batches.h"

void klamm::fuzz::run(BytesView input) {
  checkBatches(Buffer::copyOf(input));
  checkBatches(repaired(input));
}
