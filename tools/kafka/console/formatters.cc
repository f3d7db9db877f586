#include "kafka/console/formatters.h"

#include "base/format.h"
#include "kafka/console/schema_properties.h"
#include "kafka/stored_records/coordinator_json.h"

namespace klamm::tools {
namespace {

using Record = RecordFormatter::Record;

struct CoordinatorRow {
  std::string_view javaClass;
  CoordinatorRecords records;
};
constexpr CoordinatorRow kCoordinatorRows[] = {
    {"OffsetsMessageFormatter", CoordinatorRecords::Offsets},
    {"GroupMetadataMessageFormatter", CoordinatorRecords::GroupMetadata},
    {"ShareGroupMessageFormatter", CoordinatorRecords::ShareGroups},
    {"TransactionLogMessageFormatter", CoordinatorRecords::Transactions},
    {"ShareGroupStateMessageFormatter", CoordinatorRecords::ShareGroupState},
};

std::string_view textOr(std::optional<BytesView> bytes, std::string_view absent) {
  return bytes ? asText(*bytes) : absent;
}

/// Returns the line that Kafka's LoggingMessageFormatter writes to the log.
std::string logLine(const Record& record) {
  std::string line;
  if (record.timestampType != TimestampType::NoTimestampType) {
    line = formatted("{}:{}, ", record.timestampType == TimestampType::CreateTime ? "CreateTime" : "LogAppendTime",
                     record.timestamp);
  }
  return line + formatted("key:{}{}value:{}", textOr(record.key, "null"), record.key ? ", " : " ",
                          textOr(record.value, "null"));
}

}  // namespace

Formatter formatterOf(std::string_view className, const PropertyMap& properties, schemas::Decoder* decoder) {
  const std::string_view name = className.substr(className.find_last_of(".$") + 1);
  if (name == "NoOpMessageFormatter") return [](const Record&, Output&) {};
  for (const CoordinatorRow& row : kCoordinatorRows) {
    if (row.javaClass != name) continue;
    return [shown = row.records](const Record& record, Output& out) {
      out.write(coordinatorJson(shown, record.key, record.value));  // Kafka's formatters add no newline
    };
  }
  const bool logs = name == "LoggingMessageFormatter";
  const bool requiresSchema = schemaTypeOfClass(name, "Formatter").has_value();
  if (!logs && !requiresSchema && name != "DefaultMessageFormatter")
    throw UsageError(
        formatted("--formatter: {} is not a built-in formatter, and Java classes cannot be loaded", className));
  return [formatter = RecordFormatter(properties, decoder, requiresSchema), logs](const Record& record, Output& out) {
    formatter.print(record, out);
    if (logs) say(logLine(record));
  };
}

}  // namespace klamm::tools
