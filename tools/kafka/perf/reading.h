#pragma once
// What consumer-perf-test and share-consumer-perf-test have in common.

#include <klamm/consumer_records.h>

#include <chrono>

#include "common/client_config.h"
#include "common/join_options.h"
#include "kafka/perf/date_format.h"

namespace klamm::tools {

inline constexpr Option kReadingPerfOptions[] = {
    kBootstrapServer,
    {"topic", Takes::Value, "TOPIC", "The topic to read."},
    {"num-records", Takes::Value, "N", "How many records to read. Required."},
    {"timeout", Takes::Value, "MS", "Exit when no record has arrived for MS milliseconds (default 10000)."},
    {"show-detailed-stats", Takes::Nothing, "", "Print a line for each reporting interval."},
    {"reporting-interval", Takes::Value, "MS", "Length of the reporting interval (default 5000)."},
    {"print-metrics", Takes::Nothing, "", "Print the metrics of the consumer."},
    {"hide-header", Takes::Nothing, "", "Do not print the names of the columns."},
    {"date-format", Takes::Value, "PATTERN", "How times are printed (default yyyy-MM-dd HH:mm:ss:SSS)."},
    {"socket-buffer-size", Takes::Value, "BYTES", "receive.buffer.bytes (default 2097152)."},
    {"command-property", Takes::Value, "KEY=VALUE", "A consumer setting."},
    {"command-config", Takes::Value, "FILE", "A .properties file with consumer settings."},
    {"messages", Takes::Value, "", ""},
    {"consumer.config", Takes::Value, "", ""},
};

using SystemTime = std::chrono::system_clock::time_point;

[[nodiscard]] inline double secondsBetween(SystemTime from, SystemTime to) noexcept {
  return std::chrono::duration<double>(to - from).count();
}
[[nodiscard]] inline std::int64_t millisBetween(SystemTime from, SystemTime to) noexcept {
  return std::chrono::duration_cast<Millis>(to - from).count();
}
/// Formats a quotient as Java does.
[[nodiscard]] std::string quotient(double value);

/// Cumulative records, bytes and rebalance time at one moment.
struct ReadTotals {
  SystemTime at = {};
  std::uint64_t records = 0;
  std::uint64_t bytes = 0;
  std::int64_t rebalanceMillis = 0;

  void add(const ConsumerRecords<BytesView, BytesView>& polled);
  [[nodiscard]] double megabytes() const noexcept { return static_cast<double>(bytes) / (1024.0 * 1024.0); }
};

/// How much to read, and how to report it. Threading: value type.
struct ConsumerPerfSettings {
  /// Throws UsageError.
  explicit ConsumerPerfSettings(const Arguments& arguments);
  void warnOfTimeout() const;

  DateFormat dates;
  bool detailed;
  std::int64_t interval;  ///< milliseconds
  std::int64_t timeout;   ///< milliseconds
  std::uint64_t wanted;   ///< records
};

/// Returns the client settings of kReadingPerfOptions.
[[nodiscard]] PropertyMap readingPerfProperties(const Arguments& arguments, std::string_view clientId);

}  // namespace klamm::tools
