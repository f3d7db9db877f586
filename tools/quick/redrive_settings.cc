#include "quick/redrive_settings.h"

#include "base/text.h"
#include "processing/error_headers.h"
#include "quick/filter_options.h"
#include "schemas/registry_options.h"

namespace klamm::tools {
namespace {

PropertyMap redriveProperties(const Arguments& arguments, const std::string& group) {
  PropertyMap properties = readProperties(
      arguments, {.file = "command-config", .deprecatedFile = "", .properties = "", .deprecatedProperties = ""});
  mergeBootstrap(properties, arguments);
  schemas::mergeRegistry(properties, arguments);
  properties.try_emplace("client.id", "klamm-redrive");
  properties.try_emplace("max.request.size", std::to_string(processing::kMaxForwardedBytes));
  // The file may be an application's. Do not take its identities, or settings that could lose a record.
  properties.erase("message.max.bytes");
  properties.erase("transactional.id");
  properties.erase("group.instance.id");
  properties["group.id"] = group;
  properties["enable.auto.commit"] = "false";
  properties["auto.offset.reset"] = "earliest";
  properties["isolation.level"] = "read_committed";
  properties["allow.auto.create.topics"] = "false";
  properties["acks"] = "all";
  return properties;
}

std::pair<std::int32_t, std::int64_t> parseSkipped(std::string_view text) {
  const std::size_t colon = text.find(':');
  const auto partition = parseDecimal<std::int32_t>(text.substr(0, colon));
  const auto offset = parseDecimal<std::int64_t>(text.substr(colon + 1));
  if (colon == std::string_view::npos || !partition || !offset)
    throw UsageError("--skip must be PARTITION:OFFSET, such as 0:17");
  return {*partition, *offset};
}

}  // namespace

RedriveSettings redriveSettings(const Arguments& arguments) {
  const int starts = arguments.has("from-beginning") + arguments.has("since") + arguments.has("offset");
  if (starts > 1) throw UsageError("Use only one of --from-beginning, --since and --offset");
  RedriveSettings settings{.topic = arguments.required("topic"),
                           .origins = {arguments.all("origin").begin(), arguments.all("origin").end()},
                           .to = arguments.text("to"),
                           .group = arguments.textOr("group", "klamm-redrive"),
                           .filters = filterOptions(arguments),
                           .firstOffset = arguments.int64("offset").value_or(0),
                           .hasStart = starts == 1,
                           .maxRecords = arguments.int64("max-messages").value_or(INT64_MAX),
                           .isDryRun = arguments.has("dry-run")};
  for (const std::string& text : arguments.all("skip")) settings.skipped.insert(parseSkipped(text));
  if (settings.maxRecords < 1) throw UsageError("Value for --max-messages must be an integer, 1 or more");
  if (settings.firstOffset < 0) throw UsageError("--offset must be 0 or more");
  if (arguments.text("grep") == "") throw UsageError("--grep is empty, and would select all records");
  if (settings.to == settings.topic) throw UsageError("--to and --topic must name different topics");
  if (!settings.to && settings.origins.contains(settings.topic))
    throw UsageError("--origin and --topic must name different topics");
  if (!settings.to && settings.origins.empty() && !settings.isDryRun)
    throw UsageError(
        "Name the topics to write to: --origin NAME returns the records that came from that topic, and --to NAME sends "
        "all records to one. --dry-run lists the origins");
  settings.properties = redriveProperties(arguments, settings.group);
  return settings;
}

}  // namespace klamm::tools
