// klamm delete-records: Kafka's DeleteRecordsCommand.

#include <klamm/admin.h>

#include "base/format.h"
#include "common/client_config.h"
#include "common/java_text.h"
#include "common/lists.h"
#include "common/styled_text.h"
#include "common/terminal.h"
#include "common/tools.h"
#include "kafka/groups/partitions.h"
#include "kafka/replicas/json.h"

namespace klamm::tools {
namespace {

constexpr Option kDeleteRecordsOptions[] = {
    kBootstrapServer,
    kAdminConfigFile,
    {.name = "offset-json-file",
     .takes = Takes::Value,
     .value = "FILE",
     .help = "The first offset to keep in each partition; -1 deletes all records. Required. Example: "
             R"({"partitions": [{"topic": "orders", "partition": 0, "offset": 100}]})"},
};

int runDeleteRecords(const Arguments& arguments) {
  auto partitions = readJsonFile(arguments.required("offset-json-file"), parseOffsetsJson);
  Admin admin(adminConfig(arguments, "klamm-delete-records"));
  // The call would wait for a missing partition until its timeout.
  const FoundPartitions found = findPartitions(admin, keyList(partitions), std::nullopt);
  std::size_t failures = std::erase_if(partitions, [&](const auto& entry) {
    if (found.existing.contains(entry.first)) return false;
    reportError(formatted("partition {} does not exist", printable(entry.first.toString())));
    return true;
  });
  print("Executing records delete operation\n");
  const auto results = admin.deleteRecords(partitions);
  results.all.wait();
  print("Records delete operation completed:\n");
  for (const auto& [partition, result] : results.values) {
    try {
      print(formatted("partition: {}\tlow_watermark: {}\n", partition.toString(), result.get().lowWatermark));
    } catch (const KafkaException& error) {
      ++failures;
      print(formatted("partition: {}\terror: {}: {}\n", partition.toString(), javaClassOf(error.error().code()),
                      printable(error.what())));
    }
  }
  if (failures > 0)
    throw ToolError(
        formatted("The deletion failed in {} partition(s). After a timeout or an error of a replica, the "
                  "records may be gone all the same",
                  failures));
  return 0;
}

}  // namespace

extern const Command kDeleteRecordsCommand = {
    .summary = "Deletes the records before an offset in each partition.",
    .usage = "--bootstrap-server HOST:PORT --offset-json-file FILE [options]",
    .examples = R"(  echo '{"partitions": [{"topic": "orders", "partition": 0, "offset": 100}]}' > offsets.json)"
                "\n  klamm delete-records --bootstrap-server localhost:9092 --offset-json-file offsets.json\n",
    .options = kDeleteRecordsOptions,
    .destructiveOptions = "offset-json-file",
    .run = runDeleteRecords};

}  // namespace klamm::tools
