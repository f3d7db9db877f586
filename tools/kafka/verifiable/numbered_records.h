#pragma once
// The records of the verifiable producer and the times at which they are due.

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>

namespace klamm::tools {

/// Generates numbered records. The value of record N is N or "PREFIX.N". Its key is null or N modulo `repeatingKeys`.
/// Threading: immutable.
struct NumberedRecords {
  std::optional<std::int32_t> valuePrefix = {};
  std::optional<std::int32_t> repeatingKeys = {};

  [[nodiscard]] std::string value(std::int64_t number) const {
    return valuePrefix ? std::to_string(*valuePrefix) + "." + std::to_string(number) : std::to_string(number);
  }
  /// Keys never repeat unless `repeatingKeys` is positive.
  [[nodiscard]] std::optional<std::string> key(std::int64_t number) const {
    if (!repeatingKeys) return std::nullopt;
    return std::to_string(*repeatingKeys > 0 ? number % *repeatingKeys : number);
  }
};

/// Returns when record N is due, relative to the start, or nullopt for never. Kafka's tool throttles after each record,
/// so the first two are sent immediately, and a throughput of 0 stops there. A negative throughput means no limit.
/// After a stall, overdue records are sent as fast as possible.
[[nodiscard]] inline std::optional<std::chrono::nanoseconds> dueAfter(std::int64_t number, std::int32_t throughput) {
  if (number <= 1 || throughput < 0) return std::chrono::nanoseconds(0);
  if (throughput == 0) return std::nullopt;
  const auto seconds = static_cast<double>(number - 1) / throughput;
  return std::chrono::nanoseconds(static_cast<std::int64_t>(seconds * 1e9));
}

}  // namespace klamm::tools
