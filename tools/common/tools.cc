#include "common/tools.h"

#include <utility>

#include "base/format.h"
#include "base/read_text.h"
#include "base/text.h"
#include "common/terminal.h"

namespace klamm::tools {

std::optional<Arguments> readCall(const Command& command, const Call& call) {
  Arguments arguments = parseArguments(command, call.words);
  if (arguments.has("help") || (command.helpsIfEmpty && call.words.empty())) {
    print(helpText(command, call.name, terminalWidth()));
    return std::nullopt;
  }
  if (arguments.has("version")) {
    print(formatted("klamm {}\n", KLAMM_VERSION));
    return std::nullopt;
  }
  if (!command.verbs.empty()) checkVerb(command, arguments);
  if (command.takesWords || !command.verbs.empty()) return arguments;
  for (const std::string& word : arguments.words()) {
    const std::string problem = arguments.quoted(word) + " does not belong to an option";
    for (const std::string& option : splitList(command.destructiveOptions))
      if (arguments.has(option)) throw UsageError(problem);
    say("Warning: " + problem + " and is ignored.");
  }
  return arguments;
}

std::string readTextFile(const std::string& path) {
  auto text = readText(path, ErrorCode::IoFailed, /*maxMiB=*/256);
  constexpr std::string_view kOurWords = "cannot read";  // Kafka's tools have their own
  if (!text) throw ToolError("Unable to read file" + text.error().context().substr(kOurWords.size()));
  return *std::move(text);
}

}  // namespace klamm::tools
