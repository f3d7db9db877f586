#include "catalogue.h"

#include "base/format.h"

namespace klamm::tools {

#define KLAMM_TOOL(name, programs, section, definition, mainClass, summary) extern const Command definition;
#include "commands.def"
#undef KLAMM_TOOL

namespace {

constexpr Tool kTools[] = {
#define KLAMM_TOOL(name, programs, section, definition, mainClass, summary) \
  {name, Programs::programs, Section::section, definition, mainClass, summary},
#include "commands.def"
#undef KLAMM_TOOL
};

}  // namespace

std::span<const Tool> allTools() noexcept { return kTools; }

const Tool* findTool(std::string_view name) noexcept {
  for (const Tool& tool : kTools)
    if (tool.name == name) return &tool;
  return nullptr;
}

const Tool* findToolOfClass(std::string_view name) noexcept {
  if (!name.starts_with("kafka.") && !name.starts_with("org.apache.kafka.tools.")) return nullptr;
  const std::string_view mainClass = name.substr(name.rfind('.') + 1);
  for (const Tool& tool : kTools)
    if (!mainClass.empty() && tool.mainClass == mainClass) return &tool;
  return nullptr;
}

int runTool(const Tool& tool, const Call& call) {
  if (tool.command.runUnparsed != nullptr) return tool.command.runUnparsed(tool.command, call);
  const auto arguments = readCall(tool.command, call);
  return arguments ? tool.command.run(*arguments) : 0;
}

std::string programOf(const Tool& tool) {
  return tool.programs == Programs::None ? "" : formatted("klamm-{}", tool.name);
}

std::string overviewText(bool showsAll) {
  std::string text =
      "klamm: run and use Apache Kafka clusters\n\n"
      "Usage: klamm COMMAND [options]      klamm COMMAND --help\n";
  for (const auto& [section, title] : kSectionTitles) {
    if (section >= Section::Rare && !showsAll) break;
    text += formatted("\n{}:\n", title);
    const int width = section == Section::RareKafka ? 25 : 19;
    for (const Tool& tool : kTools)
      if (tool.section == section) text += formatted("  {:<{}}  {}\n", tool.name, width, tool.summary);
    if (section == Section::Everyday) text += formatted("\nTry it:\n{}", kFirstSteps);
  }
  return text + (showsAll ? "\n" : "\nklamm help --all lists the other commands, and the rest of Kafka's tools.\n") +
         "Kafka's tools have the options and output of Kafka 4.4. They can also be run as klamm-topics, kafka-topics,\n"
         "kafka-topics.sh and so on.\n";
}

}  // namespace klamm::tools
