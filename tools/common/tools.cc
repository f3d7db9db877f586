#include "common/tools.h"

#include <fmt/format.h>

#include "common/terminal.h"

namespace klamm::tools {

std::optional<Arguments> readCall(const Command& command, const Call& call) {
  Arguments arguments = parseArguments(command, call.words);
  if (arguments.has("help")) {
    print(helpText(command, call.name, terminalWidth()));
    return std::nullopt;
  }
  if (arguments.has("version")) {
    print(fmt::format("klamm {}\n", KLAMM_VERSION));
    return std::nullopt;
  }
  if (command.takesWords || !command.verbs.empty()) return arguments;
  for (const std::string& word : arguments.words())
    say("Warning: " + arguments.quoted(word) + " does not belong to an option and is ignored.");
  return arguments;
}

}  // namespace klamm::tools
