// klamm verifiable-share-consumer: reads a topic in a share group and reports its records and acknowledgements.

#include <klamm/admin.h>
#include <klamm/share_consumer.h>

#include <algorithm>

#include "base/clock.h"
#include "base/text.h"
#include "common/client_config.h"
#include "kafka/verifiable/run_reporting.h"

namespace klamm::tools {
namespace {

constexpr Option kVerifiableShareOptions[] = {
    kBootstrapServer,
    {"topic", Takes::Value, "TOPIC", "The topic to read. Required."},
    {"group-id", Takes::Value, "GROUP", "The share group. Required."},
    {"max-messages", Takes::Value, "N",
     "Exit after at least N acknowledgements; -1: run until interrupted (default -1)."},
    {"verbose", Takes::Nothing, "", "Print a line for each record."},
    {"acknowledgement-mode", Takes::Value, "MODE",
     "auto (default): the next poll acknowledges. sync or async: commit after each poll."},
    {"ack-pattern", Takes::Value, "TYPE,...",
     "A cycle of accept, release, reject and renew. A record's offset selects its entry, and a renewed record gets the "
     "next one. Needs the mode sync or async."},
    {"offset-reset-strategy", Takes::Value, "STRATEGY",
     "First set the group's share.auto.offset.reset: earliest or latest."},
    {"command-config", Takes::Value, "FILE", "A .properties file with consumer settings. Options take precedence."},
};

struct NamedAcknowledgement {
  std::string_view name;
  AcknowledgeType type;
};
constexpr NamedAcknowledgement kAcknowledgements[] = {{"ACCEPT", AcknowledgeType::Accept},
                                                      {"RELEASE", AcknowledgeType::Release},
                                                      {"REJECT", AcknowledgeType::Reject},
                                                      {"RENEW", AcknowledgeType::Renew}};

std::vector<NamedAcknowledgement> ackPatternOf(const Arguments& arguments) {
  std::vector<NamedAcknowledgement> pattern;
  for (const std::string& word : splitList(arguments.textOr("ack-pattern", ""))) {
    const auto* found = std::ranges::find_if(
        kAcknowledgements, [&](const auto& known) { return lowerCase(known.name) == lowerCase(word); });
    if (found == std::end(kAcknowledgements))
      throw UsageError("--ack-pattern: '" + word + "' is not accept, release, reject or renew");
    pattern.push_back(*found);
  }
  if (!pattern.empty() &&
      std::ranges::all_of(pattern, [](const auto& step) { return step.type == AcknowledgeType::Renew; }))
    throw UsageError("--ack-pattern needs an entry other than renew, or no record would ever finish");
  return pattern;
}

/// The loop that reads, reports and acknowledges, in that order. It must outlive the consumer. Threading: one thread.
class VerifiableShareConsumerLoop {
 public:
  using Member = ShareConsumer<std::string_view, std::string_view>;

  VerifiableShareConsumerLoop(VerifiableEvents& events, const Arguments& arguments)
      : events_(events),
        mode_(lowerCase(arguments.textOr("acknowledgement-mode", "auto"))),
        pattern_(ackPatternOf(arguments)),
        limit_(arguments.int32("max-messages").value_or(-1)),
        verbose_(arguments.has("verbose")) {
    if (mode_ != "auto" && mode_ != "sync" && mode_ != "async")
      throw UsageError("--acknowledgement-mode must be auto, sync or async");
    if (mode_ == "auto" && isExplicit())
      throw UsageError("--ack-pattern requires --acknowledgement-mode sync or async");
  }
  [[nodiscard]] bool isExplicit() const noexcept { return !pattern_.empty(); }

  void run(Member& consumer) {
    consumer.setAcknowledgementCommitCallback(
        [this](const AcknowledgedOffsets& offsets, const Error& error) { onAcknowledged(offsets, error); });
    while ((limit_ < 0 || acknowledged_ < limit_) && !events_.failed()) {
      const auto records = consumer.poll(kPollWait);
      if (records.isEmpty()) continue;
      AcknowledgedOffsets offsets;
      for (const auto& record : records) {
        offsets[{std::string(record.topic), record.partition}].push_back(record.offset);
        if (verbose_) events_.recordData(record);
      }
      for (auto& [partition, list] : offsets) std::ranges::sort(list);
      events_.printRecordsAcquired(offsets);
      if (events_.failed()) return;  // the report was lost, so closing must release these records
      if (isExplicit()) applyPattern(consumer, offsets);
      if (mode_ == "async") consumer.commitAsync();
      if (mode_ == "sync") consumer.commitSync();  // the callback reports the result
    }
  }

 private:
  /// The callback runs only inside a call, so the last one would be late after a long poll.
  static constexpr Millis kPollWait{200};

  void applyPattern(Member& consumer, const AcknowledgedOffsets& offsets) {
    for (const auto& [partition, list] : offsets) {
      for (const std::int64_t offset : list) {
        const auto [at, isNew] =
            entries_[partition].try_emplace(offset, static_cast<std::size_t>(offset) % pattern_.size());
        std::size_t& entry = at->second;
        if (!isNew && pattern_[entry].type == AcknowledgeType::Renew) entry = (entry + 1) % pattern_.size();
        consumer.acknowledge(partition.topic, partition.partition, offset, pattern_[entry].type);
      }
    }
  }

  void onAcknowledged(const AcknowledgedOffsets& offsets, const Error& error) {
    VerifiableEvents::TypeCounts counts;
    for (const auto& [partition, list] : offsets) {
      if (!error) acknowledged_ += std::ssize(list);
      auto& entries = entries_[partition];
      for (const std::int64_t offset : list) {
        const auto at = entries.find(offset);
        if (at == entries.end()) continue;
        const NamedAcknowledgement& sent = pattern_[at->second];
        ++counts[std::string(sent.name)];
        if (error || sent.type != AcknowledgeType::Renew) entries.erase(at);
      }
    }
    events_.printOffsetsAcknowledged(offsets, error, isExplicit() && !error ? std::optional(counts) : std::nullopt);
  }

  VerifiableEvents& events_;
  const std::string mode_;
  const std::vector<NamedAcknowledgement> pattern_;
  const std::int64_t limit_;
  const bool verbose_;
  std::int64_t acknowledged_ = 0;
  /// The entry of the pattern that each unfinished record got last, by offset.
  std::map<TopicPartition, std::map<std::int64_t, std::size_t>> entries_;
};

int runVerifiableShareConsumer(const Arguments& arguments) {
  const std::string topic = arguments.required("topic");
  const std::string group = arguments.required("group-id");
  const std::string reset = lowerCase(arguments.textOr("offset-reset-strategy", ""));
  if (!reset.empty() && reset != "earliest" && reset != "latest")
    throw UsageError("--offset-reset-strategy must be earliest or latest");
  VerifiableEvents events(1, [] { return systemClock().wallMillis(); });
  VerifiableShareConsumerLoop loop(events, arguments);
  PropertyMap properties = readProperties(
      arguments, {.file = "command-config", .deprecatedFile = "", .properties = "", .deprecatedProperties = ""});
  mergeBootstrap(properties, arguments);
  properties["group.id"] = group;
  if (loop.isExplicit()) properties["share.acknowledgement.mode"] = "explicit";
  VerifiableShareConsumerLoop::Member consumer(clientConfig(properties, ClientKind::Consumer));
  return runReporting(consumer, events, std::nullopt, [&] {
    if (!reset.empty()) {
      Admin admin(clientConfig(properties, ClientKind::Admin));
      const AlterConfigOp change{.name = "share.auto.offset.reset", .value = reset};
      admin.incrementalAlterConfigs({{{ConfigResource::Type::Group, group}, {change}}}).all.get();
      events.printOffsetResetStrategySet(reset);
    }
    consumer.subscribe({topic});
    loop.run(consumer);
  });
}

}  // namespace

extern const Command kVerifiableShareConsumerCommand = {
    .summary = "Reads a topic in a share group and prints a line of JSON per event: consumed, acknowledged.",
    .usage = "--bootstrap-server HOST:PORT --topic TOPIC --group-id GROUP [options]",
    .examples =
        "  klamm verifiable-share-consumer --bootstrap-server localhost:9092 --topic jobs --group-id workers \\\n"
        "      --offset-reset-strategy earliest --acknowledgement-mode sync --ack-pattern accept,reject\n",
    .options = kVerifiableShareOptions,
    .helpsIfEmpty = true,
    .run = runVerifiableShareConsumer};

}  // namespace klamm::tools
