// Linked into every test program. The brokers and tools that a test starts inherit these variables.

#include <stdlib.h>

__attribute__((constructor)) static void setTestEnvironment(void) {
  setenv("KLAMM_ABORT_ON_BUG", "1", 0);          // see base/state_table.h
  setenv("KLAMM_TEST_SOURCES", SOURCE_ROOT, 0);  // see state_chart.h
}
