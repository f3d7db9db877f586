#include "sim/disk/crash_handler.h"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <string_view>

namespace klamm::disk_sim {
namespace {

// Formatted in advance, because a signal handler cannot do that safely.
char command[200];
std::size_t commandSize = 0;

void write(std::string_view text) { (void)!::write(STDOUT_FILENO, text.data(), text.size()); }

void reportSignal(int signal) {
  write(signal == SIGALRM ? "\nthe broker hangs; to repeat it: " : "\nthe broker crashes; to repeat it: ");
  write({command, commandSize});
  // The handler has been reset, so the signal now has its default effect, including a core file.
  (void)std::raise(signal);
}

void install() {
  struct sigaction action{};
  action.sa_handler = reportSignal;
  action.sa_flags = static_cast<int>(SA_RESETHAND);
  for (const int signal : {SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGABRT, SIGALRM})
    (void)::sigaction(signal, &action, nullptr);
}

}  // namespace

void armCrashHandler(std::uint64_t seed, std::chrono::seconds limit) {
  if (commandSize == 0) install();
  const auto text = fmt::format("./dev stress sim-disk --runs 1 --seed {} --verbose\n", seed);
  commandSize = text.copy(command, sizeof(command));
  (void)::alarm(static_cast<unsigned>(limit.count()));
}

}  // namespace klamm::disk_sim
