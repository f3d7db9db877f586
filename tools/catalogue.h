#pragma once
// The table of klamm's subcommands. The overview, completions and manual pages are generated from it.

#include <span>
#include <string>
#include <string_view>

#include "common/tools.h"

namespace klamm::tools {

/// One subcommand. Threading: immutable.
struct Tool {
  std::string_view name;
  std::string_view summary;  ///< a few words for the overview
  const Command& (*command)() noexcept;
  int (*run)(const Call& call);
  std::string_view mainClass = {};  ///< the Java class that it replaces, without the package
  bool isQuick = false;             ///< a quick command, which mirrors no tool of Kafka
};

[[nodiscard]] std::span<const Tool> allTools() noexcept;
/// Returns null for an unknown name.
[[nodiscard]] const Tool* findTool(std::string_view name) noexcept;
/// Returns the tool that replaces a Java class such as "kafka.tools.DumpLogSegments", or null. Accepts any package in
/// which Kafka has kept its tools.
[[nodiscard]] const Tool* findToolOfClass(std::string_view name) noexcept;

/// Returns the tool's standalone program, such as "klamm-topics", or an empty string if it has none.
[[nodiscard]] std::string programOf(const Tool& tool);

/// A short example of how the tools work together.
inline constexpr std::string_view kFirstSteps =
    "klamm broker --port 9092\n"
    "klamm topics --bootstrap-server localhost:9092 --create --topic orders --partitions 3\n"
    "klamm console-producer --bootstrap-server localhost:9092 --topic orders < lines.txt\n"
    "klamm console-consumer --bootstrap-server localhost:9092 --topic orders --from-beginning\n";

/// Returns the text that `klamm` prints without arguments.
[[nodiscard]] std::string overviewText();

}  // namespace klamm::tools
