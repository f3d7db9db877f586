// klamm console-share-consumer: prints the records of a topic as a member of a share group.

#include <klamm/share_consumer.h>

#include "base/format.h"
#include "common/styled_text.h"
#include "kafka/console/console_loop.h"

namespace klamm::tools {
namespace {

constexpr Option kConsoleShareOwnOptions[] = {
    {"group", Takes::Value, "GROUP", "The share group (default console-share-consumer)."},
    {"release", Takes::Nothing, "",
     "Release each printed record instead of accepting it. This uses up its deliveries."},
    {"reject", Takes::Nothing, "", "Reject each printed record instead of accepting it."},
    {"reject-message-on-error", Takes::Nothing, "", "Reject records that cannot be printed, and continue."},
    {"consumer-config", Takes::Value, "", ""},
};
constexpr auto kConsoleShareOptions = joinOptions(kConsoleLoopOptions, kConsoleShareOwnOptions);

constexpr RetiredOption kConsoleShareRetired[] = {
    {"from-beginning",
     "a share group has one start offset for all members: first run klamm share-groups --reset-offsets --group GROUP "
     "--topic TOPIC --to-earliest --execute"},
};

Config consoleShareConfig(const Arguments& arguments) {
  PropertyMap properties = readProperties(arguments, {.file = "command-config",
                                                      .deprecatedFile = "consumer-config",
                                                      .properties = "command-property",
                                                      .deprecatedProperties = "consumer-property"});
  mergeBootstrap(properties, arguments);
  properties.try_emplace("client.id", "console-share-consumer");
  properties["group.id"] = consoleGroupOf(arguments, properties).value_or("console-share-consumer");
  properties["share.acknowledgement.mode"] = "explicit";
  return clientConfig(std::move(properties), ClientKind::Consumer);
}

void warnIfUnacknowledged(const AcknowledgedOffsets& offsets, const Error& error) {
  if (!error) return;
  for (const auto& [partition, list] : offsets)
    say(formatted("Warning: {} records of {} may be delivered again: {}", list.size(), partition.toString(),
                  printable(error.message())));
}

AcknowledgeType acknowledgeTypeOption(const Arguments& arguments) {
  if (arguments.has("reject")) return AcknowledgeType::Reject;
  if (arguments.has("release")) return AcknowledgeType::Release;
  return AcknowledgeType::Accept;
}

int runConsoleShareConsumer(const Arguments& arguments) {
  const std::string topic = arguments.required("topic");
  arguments.rejectTogether("reject", {"release"});
  const AcknowledgeType type = acknowledgeTypeOption(arguments);
  const bool rejectsErrors = arguments.has("reject-message-on-error");
  ConsoleLoop loop(arguments);
  ShareConsumer<BytesView, BytesView> consumer(consoleShareConfig(arguments));
  consumer.setAcknowledgementCommitCallback(warnIfUnacknowledged);
  ConsoleLoop::Source source = ConsoleLoop::sourceOf(consumer);
  source.start = [&] {
    consumer.subscribe({topic});
    return true;
  };
  // Closing releases the records that get no acknowledgement here.
  source.onPrinted = [&](const ConsoleLoop::Records& records, const ConsoleLoop::Outcome& outcome) {
    std::size_t index = 0;
    for (const auto& record : records) {
      if (index == outcome.handled) break;
      const bool isPrinted = !outcome.unprintable.contains(index);
      ++index;
      if (isPrinted)
        consumer.acknowledge(record, type);
      else if (rejectsErrors)
        consumer.acknowledge(record, AcknowledgeType::Reject);
    }
  };
  if (rejectsErrors) source.errorAction = "rejecting";
  return loop.run(source);
}

}  // namespace

extern const Command kConsoleShareConsumerCommand = {
    .summary = "Prints the records of a topic in a share group, and accepts each one after it is written.",
    .usage = "--bootstrap-server HOST:PORT --topic TOPIC [options]",
    .examples =
        "  klamm console-share-consumer --bootstrap-server localhost:9092 --topic jobs --group workers \\\n"
        "      --formatter-property print.offset=true --formatter-property print.delivery=true\n",
    .options = kConsoleShareOptions,
    .retired = kConsoleShareRetired,
    .run = runConsoleShareConsumer};

}  // namespace klamm::tools
