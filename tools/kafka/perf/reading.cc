#include "kafka/perf/reading.h"

#include <cmath>

#include "base/format.h"
#include "common/terminal.h"

namespace klamm::tools {
namespace {

std::int64_t wantedRecords(const Arguments& arguments) {
  if (arguments.has("messages") && arguments.has("num-records"))
    throw UsageError("Options messages and num-records cannot be specified together.");
  if (arguments.has("messages"))
    say("Warning: --messages is deprecated and will be removed in a future version. Use --num-records instead.");
  const std::string_view option = arguments.has("messages") ? "messages" : "num-records";
  static_cast<void>(arguments.required(option));
  const std::int64_t wanted = *arguments.int64(option);
  if (wanted < 0) throw UsageError(formatted("--{} must not be negative", option));
  return wanted;
}

}  // namespace

std::string quotient(double value) {
  if (std::isnan(value)) return "NaN";
  if (std::isinf(value)) return "Infinity";
  return formatted("{:.4f}", value);
}

void ReadTotals::add(const ConsumerRecords<BytesView, BytesView>& polled) {
  std::uint64_t sum = 0;
  for (const auto& record : polled)
    sum += (record.key ? record.key->size() : 0) + (record.value ? record.value->size() : 0);
  bytes += sum;
  records += polled.count();
}

ConsumerPerfSettings::ConsumerPerfSettings(const Arguments& arguments)
    : dates(arguments.textOr("date-format", "yyyy-MM-dd HH:mm:ss:SSS")),
      detailed(arguments.has("show-detailed-stats")),
      interval(arguments.int64("reporting-interval").value_or(5000)),
      timeout(arguments.int64("timeout").value_or(10000)),
      wanted(static_cast<std::uint64_t>(wantedRecords(arguments))) {
  if (interval <= 0) throw UsageError("--reporting-interval must be greater than 0");
}

void ConsumerPerfSettings::warnOfTimeout() const {
  print(formatted(
      "WARNING: Exiting before consuming the expected number of records: timeout ({} ms) exceeded. You can use the "
      "--timeout option to increase the timeout.\n",
      timeout));
}

PropertyMap readingPerfProperties(const Arguments& arguments, std::string_view clientId) {
  PropertyMap properties = readProperties(arguments, {.file = "command-config",
                                                      .deprecatedFile = "consumer.config",
                                                      .properties = "command-property",
                                                      .deprecatedProperties = ""});
  mergeBootstrap(properties, arguments);
  properties.try_emplace("client.id", clientId);
  mergeOption(properties, arguments, "socket-buffer-size", "receive.buffer.bytes", "2097152");
  return properties;
}

}  // namespace klamm::tools
