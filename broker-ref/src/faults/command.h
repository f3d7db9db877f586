#pragma once
// The fault language: one command per line, as listed in commands.def.

#include <string>
#include <string_view>
#include <vector>

#include "faults/fault_table.h"

namespace klamm::broker::faults {

inline constexpr std::size_t kMaxScenarioBytes = std::size_t{1} << 20;

/// A checked command. Its syntax determines which fields are set.
struct Command {
  std::size_t row = 0;     ///< index of the command in commands.def
  std::string place = {};  ///< prefix for error messages, such as "line 3: "
  std::string text = {};   ///< without comments
  Slot node = kAnySlot;
  Slot from = kClientSlot;
  Slot to = kClientSlot;
  Millis time = std::chrono::seconds(30);  ///< a delay or a timeout
  Millis duration = {};                    ///< how far to advance
  std::string topic = {};
  std::int32_t partition = 0;
  std::int32_t partitions = -1;  ///< of a new topic; here and in `replicas`, -1 means the cluster's default
  std::int16_t replicas = -1;
  protocol::ApiKey api = {};
  bool hasApi = false;
  ErrorCode error = ErrorCode::None;
  std::uint32_t count = 1;
  std::uint32_t skip = 0;
  std::uint32_t after = 0;  ///< the number of a request in the journal
  std::string clientId = {};
  std::string group = {};
};

/// Parses commands for the cluster of `faultTable`. Fails with IllegalArgument at the first invalid line.
[[nodiscard]] Result<std::vector<Command>> parseScenario(std::string_view text, const FaultTable& faultTable);
/// Returns the text of a scenario file.
[[nodiscard]] Result<std::string> readScenario(const std::string& path);
/// Returns the syntax and summary of every command.
[[nodiscard]] std::string describeCommands();

}  // namespace klamm::broker::faults
