#pragma once
// States an invariant at the line where it must hold.

#include <string_view>

namespace klamm {

/// Logs a bug to standard error, because pure cores have no log sink. Only the first few in a process are logged.
/// Aborts if KLAMM_ABORT_ON_BUG is in the environment, as it is in tests. Threading: any thread.
[[gnu::cold]] void reportBug(std::string_view description) noexcept;

}  // namespace klamm

#define KLAMM_CHECK_TEXT(text) #text
#define KLAMM_CHECK_LINE(line) KLAMM_CHECK_TEXT(line)

/// Reports a bug if the condition is false. Outside tests the program continues, so the code that follows must not
/// crash. Never use it to validate input: remote peers and files must get an error instead.
#define KLAMM_CHECK(condition)                                                                             \
  do {                                                                                                     \
    if (!(condition)) [[unlikely]]                                                                         \
      ::klamm::reportBug("check failed at " __FILE_NAME__ ":" KLAMM_CHECK_LINE(__LINE__) ": " #condition); \
  } while (false)
