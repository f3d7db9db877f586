#pragma once
// The command line of every simulation. It hides CLI11, which is slow to compile.

#include <cstdint>
#include <string>
#include <variant>
#include <vector>

#include "sim/core/workloads.h"

namespace klamm::sim {

[[nodiscard]] std::uint64_t coreCount();

/// The values of --runs, --seed and --jobs. Threading: value type.
struct SeedRange {
  std::uint64_t runs = 1000;
  std::uint64_t first = 1;
  std::uint64_t jobs = coreCount();
};

/// An option that only some programs have. Threading: value type.
struct CommandOption {
  const char* name = nullptr;
  /// Receives the value. A bool makes the option a flag.
  std::variant<bool*, std::uint64_t*, double*, std::string*, std::vector<std::uint64_t>*, std::vector<std::string>*>
      value = {};
  const char* help = nullptr;
  bool isList = false;                     ///< the value is a comma-separated list
  bool isSerial = false;                   ///< with this option the program runs one seed at a time
  std::vector<const char*> excludes = {};  ///< options that would have no effect together with this one
};

/// Parses the command line of `./dev stress NAME`. The initial values are the defaults. Exits after --help or an error.
/// If --workload is given, removes the other workloads.
void parseCommandLine(int argc, char** argv, const std::string& name, const std::string& description, SeedRange& seeds,
                      Workloads& workloads, const std::vector<CommandOption>& options);

/// Prints the message and exits with status 2.
[[noreturn]] void exitWithUsageError(const std::string& message);

/// Prints a line and flushes it, so that a forked process does not print it again.
void printLine(const std::string& line);

}  // namespace klamm::sim
