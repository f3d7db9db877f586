#pragma once
// What every command of klamm needs. commands.def lists the commands.

#include <optional>
#include <stdexcept>
#include <string>

#include "common/arguments.h"

namespace klamm::tools {

/// An error whose message is printed verbatim, because scripts match Kafka's messages. Threading: value type.
class ToolError : public std::runtime_error {
 public:
  using std::runtime_error::runtime_error;
};

/// Parses the arguments of `command` and checks its verb. Returns nullopt if it has handled --help or --version.
[[nodiscard]] std::optional<Arguments> readCall(const Command& command, const Call& call);

/// Returns the UTF-8 text of a file or pipe of at most 256 MiB; see readText().
[[nodiscard]] std::string readTextFile(const std::string& path);

}  // namespace klamm::tools
