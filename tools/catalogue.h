#pragma once
// The commands of commands.def. The overview, completions and manual pages are generated from them.

#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "common/tools.h"

namespace klamm::tools {

/// The programs that also run a command.
enum class Programs {
  None,
  Link,        ///< klamm-NAME, a link to klamm
  KafkaLinks,  ///< the links klamm-NAME, kafka-NAME and kafka-NAME.sh
  Separate,    ///< klamm-NAME, a program of its own
};

/// The parts of the overview. Only `klamm help --all` shows the rare ones.
enum class Section { Everyday, Kafka, Rare, RareKafka };

inline constexpr std::pair<Section, std::string_view> kSectionTitles[] = {
    {Section::Everyday, "Everyday commands"},
    {Section::Kafka, "Kafka's tools"},
    {Section::Rare, "More commands"},
    {Section::RareKafka, "More of Kafka's tools"}};

/// A row of commands.def. Threading: immutable.
struct Tool {
  std::string_view name;  ///< one word, or two as in "cluster start"
  Programs programs;
  Section section;
  const Command& command;
  std::string_view mainClass;  ///< the Java class that it replaces, without the package, or empty
  std::string_view summary;    ///< a few words for the overview
};

[[nodiscard]] std::span<const Tool> allTools() noexcept;
/// Returns null for an unknown name.
[[nodiscard]] const Tool* findTool(std::string_view name) noexcept;
/// Returns the tool that replaces a Java class such as "kafka.tools.DumpLogSegments", or null. Accepts any package in
/// which Kafka has kept its tools.
[[nodiscard]] const Tool* findToolOfClass(std::string_view name) noexcept;

/// Runs `tool`. Returns and throws as Command::run does.
int runTool(const Tool& tool, const Call& call);

/// Returns the tool's standalone program, such as "klamm-topics", or an empty string if it has none.
[[nodiscard]] std::string programOf(const Tool& tool);

/// A short example of how the tools work together.
inline constexpr std::string_view kFirstSteps =
    "  klamm cluster start --port 9092      keeps running; type the rest in another terminal\n"
    "  klamm send orders tea\n"
    "  klamm tail orders\n"
    "  klamm status\n";

/// Returns the text of `klamm help`, or of `klamm help --all`.
[[nodiscard]] std::string overviewText(bool showsAll);

}  // namespace klamm::tools
