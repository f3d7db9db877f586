#pragma once
// The names of partition directories and files in a log directory, and the clean shutdown marker.

#include <klamm/record.h>

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace klamm::broker::log {

/// The checkpoint of recovery points, as a suffix for the log directory's path.
inline constexpr const char* kRecoveryPoints = "/recovery-point-offset-checkpoint";

/// Parses a partition directory's name: "orders-0" -> {orders, 0}. Returns nullopt for other directories.
[[nodiscard]] std::optional<TopicPartition> partitionOfDirectory(std::string_view name);

/// Returns true for "NAME.<32 hex digits>-delete", a name that only brokers create.
[[nodiscard]] bool isDeleted(std::string_view directory) noexcept;
/// Returns the content of .kafka_cleanshutdown.
[[nodiscard]] std::string cleanMark(std::int64_t brokerEpoch);
/// Returns -1 if the marker contains no broker epoch.
[[nodiscard]] std::int64_t cleanMarkEpoch(std::string_view mark);

}  // namespace klamm::broker::log
