// klamm: Kafka's console tools in one program. The first argument or the program name selects the tool.

#include <klamm/exceptions.h>

#include <csignal>
#include <cstring>
#include <exception>
#include <filesystem>
#include <string>
#include <string_view>
#include <vector>

#include "base/format.h"
#include "catalogue.h"
#include "common/terminal.h"

namespace klamm::tools {
namespace {

/// Maps a script name such as "kafka-topics.sh" to a tool name.
std::string_view toolOfScript(std::string_view program) {
  if (program.ends_with(".sh")) program.remove_suffix(3);
  for (const std::string_view prefix : {"kafka-", "klamm-"}) {
    if (program.starts_with(prefix)) return program.substr(prefix.size());
  }
  return {};
}

std::string adviceFor(std::string_view unknownName) {
  if (unknownName == "produce") return ". Use klamm send, or klamm console-producer for Kafka's options";
  if (unknownName == "consume") return ". Use klamm tail, or klamm console-consumer to read in a group";
  std::vector<std::string_view> names;
  for (const Tool& tool : allTools()) names.push_back(tool.name);
  const std::string guess = didYouMean(unknownName, names);
  return guess.empty() ? ". See klamm help --all" : guess;
}

int unknownCommand(std::string_view name) {
  reportError(formatted("unknown command '{}'{}", name, adviceFor(name)));
  return 1;
}

/// Runs `tool`, or the tool whose name continues with the call's first word. Turns any exception into a one-line
/// message and an exit code.
int guarded(const Tool& tool, const Call& call) {
  if (!call.words.empty())
    if (const Tool* longer = findTool(formatted("{} {}", tool.name, call.words.front())))
      return guarded(*longer, {call.name + " " + call.words.front(), {call.words.begin() + 1, call.words.end()}});
  try {
    return runTool(tool, call);
  } catch (const UsageError& error) {
    say(error.what());
    say("See " + call.name + " --help");
  } catch (const ToolError& error) {
    say(error.what());
  } catch (const ConfigException& error) {  // it has a line for each bad setting
    const std::string_view lines = error.what();
    const std::size_t end = lines.find('\n');
    reportError(lines.substr(0, end));
    if (end != std::string_view::npos) say(lines.substr(end + 1));
  } catch (const std::exception& error) {
    reportError(error.what());
  }
  return 1;
}

int run(std::vector<std::string> words) {
  const std::string program = std::filesystem::path(words.empty() ? "klamm" : words.front()).filename().string();
  if (!words.empty()) words.erase(words.begin());
  if (const std::string_view name = toolOfScript(program); !name.empty()) {
    if (const Tool* tool = findTool(name)) return guarded(*tool, {program, std::move(words)});
    return unknownCommand(name);
  }
  if (words.empty() || words.front() == "help" || words.front() == "--help" || words.front() == "-h") {
    if (words.size() > 1 && words[1] != "--all") {
      const Tool* tool = words.size() > 2 ? findTool(words[1] + " " + words[2]) : nullptr;
      if (tool == nullptr) tool = findTool(words[1]);
      if (tool == nullptr) return unknownCommand(words[1]);
      return guarded(*tool, {"klamm " + std::string(tool->name), {"--help"}});
    }
    print(overviewText(words.size() > 1));
    return 0;
  }
  if (words.front() == "--version" || words.front() == "version") {
    print(formatted("klamm {}\n", KLAMM_VERSION));
    return 0;
  }
  const std::string name = words.front();
  words.erase(words.begin());
  if (const Tool* tool = findTool(toolOfScript(name).empty() ? std::string_view(name) : toolOfScript(name)))
    return guarded(*tool, {"klamm " + std::string(tool->name), std::move(words)});
  return unknownCommand(name);
}

/// Lost output is a failure, even if the tool succeeded.
int checkOutput(int code) {
  const int error = lostOutput();
  if (error == 0) return code;
  reportError(formatted("cannot write to standard output: {}", std::strerror(error)));
  return code == 0 ? 1 : code;
}

}  // namespace
}  // namespace klamm::tools

int main(int count, char** words) {
  klamm::tools::secureDescriptors();
  std::signal(SIGPIPE, SIG_IGN);  // a closed pipe only fails the write
  std::signal(SIGXFSZ, SIG_IGN);  // exceeding the file size limit only fails the write
  return klamm::tools::checkOutput(klamm::tools::run(std::vector<std::string>(words, words + count)));
}
