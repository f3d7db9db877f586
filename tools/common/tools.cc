#include "common/tools.h"

#include <fmt/format.h>

#include <array>
#include <cerrno>
#include <cstring>
#include <fstream>

#include "common/terminal.h"

namespace klamm::tools {

std::optional<Arguments> readCall(const Command& command, const Call& call) {
  Arguments arguments = parseArguments(command, call.words);
  if (arguments.has("help") || (command.helpsIfEmpty && call.words.empty())) {
    print(helpText(command, call.name, terminalWidth()));
    return std::nullopt;
  }
  if (arguments.has("version")) {
    print(fmt::format("klamm {}\n", KLAMM_VERSION));
    return std::nullopt;
  }
  if (!command.verbs.empty()) checkVerb(command, arguments);
  if (command.takesWords || !command.verbs.empty()) return arguments;
  for (const std::string& word : arguments.words())
    say("Warning: " + arguments.quoted(word) + " does not belong to an option and is ignored.");
  return arguments;
}

std::string readTextFile(const std::string& path) {
  constexpr std::size_t kMaxFileBytes = std::size_t{256} << 20;
  std::ifstream file(path, std::ios::binary);
  std::string text;
  std::array<char, 16384> block{};
  while (file) {
    file.read(block.data(), block.size());
    text.append(block.data(), static_cast<std::size_t>(file.gcount()));
    if (text.size() > kMaxFileBytes) throw ToolError("Unable to read file " + path + ": it is larger than 256 MiB");
  }
  if (!file.eof()) throw ToolError(fmt::format("Unable to read file {}: {}", path, std::strerror(errno)));
  return text;
}

}  // namespace klamm::tools
