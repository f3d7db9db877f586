// klamm delete-records: Kafka's DeleteRecordsCommand.

#include <fmt/format.h>
#include <klamm/admin.h>

#include "common/client_config.h"
#include "common/terminal.h"
#include "common/tools.h"
#include "kafka/replicas/json.h"
#include "kafka/verifiable/events.h"

namespace klamm::tools {
namespace {

constexpr Option kDeleteRecordsOptions[] = {
    kBootstrapServer,
    {"command-config", Takes::Value, "FILE", "A .properties file with admin client settings."},
    {"offset-json-file", Takes::Value, "FILE",
     "The first offset to keep in each partition; -1 deletes all records. Required. Example: "
     R"({"partitions": [{"topic": "orders", "partition": 0, "offset": 100}]})"},
};

constexpr Command kDeleteRecordsCommand = {
    "delete-records", "Deletes the records before an offset in each partition.",
    "--bootstrap-server HOST:PORT --offset-json-file FILE [options]",
    R"(  echo '{"partitions": [{"topic": "orders", "partition": 0, "offset": 100}]}' > offsets.json)"
    "\n  klamm delete-records --bootstrap-server localhost:9092 --offset-json-file offsets.json\n",
    kDeleteRecordsOptions};

}  // namespace

const Command& deleteRecordsCommand() noexcept { return kDeleteRecordsCommand; }

int runDeleteRecords(const Call& call) {
  const auto arguments = readCall(kDeleteRecordsCommand, call);
  if (!arguments) return 0;
  const auto partitions = parseOffsetsJson(readTextFile(arguments->required("offset-json-file")));
  Admin admin(adminConfig(*arguments, "klamm-delete-records"));
  print("Executing records delete operation\n");
  const auto results = admin.deleteRecords(partitions);
  results.all.wait();
  print("Records delete operation completed:\n");
  int failures = 0;
  for (const auto& [partition, result] : results.values) {
    try {
      print(fmt::format("partition: {}\tlow_watermark: {}\n", partition.toString(), result.get().lowWatermark));
    } catch (const KafkaException& error) {
      ++failures;
      print(fmt::format("partition: {}\terror: {}: {}\n", partition.toString(), javaClassOf(error.error().code()),
                        error.what()));
    }
  }
  if (failures > 0) throw ToolError(fmt::format("The records of {} partition(s) could not be deleted", failures));
  return 0;
}

}  // namespace klamm::tools
