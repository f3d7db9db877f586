#include "kafka/groups/reset.h"

#include <algorithm>
#include <charconv>
#include <chrono>
#include <limits>

#include "base/clock.h"
#include "base/format.h"
#include "base/text.h"
#include "base/time_text.h"
#include "common/client_config.h"
#include "common/terminal.h"
#include "kafka/groups/csv.h"
#include "kafka/groups/partitions.h"
#include "kafka/groups/reset_file.h"
#include "kafka/groups/tables.h"

namespace klamm::tools {
namespace {

using Offsets = std::map<TopicPartition, std::int64_t>;

std::map<TopicPartition, ListedOffset> listOffsetsAt(Admin& admin, const TopicPartitions& partitions, OffsetSpec spec) {
  std::map<TopicPartition, OffsetSpec> wanted;
  for (const TopicPartition& partition : partitions) wanted[partition] = spec;
  std::map<TopicPartition, ListedOffset> offsets;
  for (const auto& [partition, offset] : admin.listOffsets(std::move(wanted)).values) offsets[partition] = offset.get();
  return offsets;
}

/// Returns the partitions selected by --topic or --all-topics.
TopicPartitions partitionsInScope(Admin& admin, const Arguments& arguments, const OffsetMap& committed) {
  TopicPartitions partitions;
  if (arguments.has("all-topics")) {
    for (const auto& [partition, offset] : committed) partitions.push_back(partition);
    return partitions;
  }
  std::vector<std::string> whole;
  for (const std::string& word : arguments.all("topic")) {
    const auto [topic, numbers] = parseTopicPartitions(word);
    if (numbers.empty()) whole.push_back(topic);
    for (const std::int32_t number : numbers) partitions.push_back({topic, number});
  }
  if (whole.empty()) return partitions;
  for (const auto& [name, topic] : admin.describeTopics(whole).values) {
    try {
      for (const auto& partition : topic.get().partitions) partitions.push_back({name, partition.partition});
    } catch (const KafkaException& error) {
      throwError({error.error().code(), formatted("topic '{}': {}", name, reasonOf(error))});
    }
  }
  return partitions;
}

/// Lists the partitions that are not in the set, e.g. "t-0,t-3".
std::string without(const TopicPartitions& partitions, const std::set<TopicPartition>& set) {
  std::string missing;
  for (const TopicPartition& partition : partitions)
    if (!set.contains(partition)) missing.append(missing.empty() ? "" : ",").append(partition.toString());
  return missing;
}

/// Throws if a partition does not exist or has no leader.
void requirePartitions(Admin& admin, const TopicPartitions& partitions) {
  const FoundPartitions present = findPartitions(admin, partitions, {});
  if (const std::string missing = without(partitions, present.existing); !missing.empty())
    throw UnknownTopicOrPartitionException(
        Error(ErrorCode::UnknownTopicOrPartition, formatted("The partitions \"{}\" do not exist", missing)));
  if (const std::string leaderless = without(partitions, present.withLeader); !leaderless.empty())
    throw LeaderNotAvailableException(
        Error(ErrorCode::LeaderNotAvailable, formatted("The partitions \"{}\" have no leader", leaderless)));
}

/// Clamps offsets to the log's range and prints a warning, as Kafka's tool does.
void keepWithinLog(Admin& admin, Offsets& offsets) {
  TopicPartitions partitions;
  for (const auto& [partition, offset] : offsets) partitions.push_back(partition);
  requirePartitions(admin, partitions);
  const auto earliest = listOffsetsAt(admin, partitions, OffsetSpec::earliest());
  const auto latest = listOffsetsAt(admin, partitions, OffsetSpec::latest());
  for (auto& [partition, offset] : offsets) {
    const std::int64_t first = earliest.at(partition).offset;
    const std::int64_t end = latest.at(partition).offset;
    if (offset > end) {
      say(formatted(
          "WARN: New offset ({}) is higher than latest offset for topic partition {}. Value will be set to {}", offset,
          partition.toString(), end));
      offset = end;
    } else if (offset < first) {
      say(formatted(
          "WARN: New offset ({}) is lower than earliest offset for topic partition {}. Value will be set to {}", offset,
          partition.toString(), first));
      offset = first;
    }
  }
}

/// Returns the offset of the first record at or after a time, or the end offset if there is no such record.
Offsets atTime(Admin& admin, const TopicPartitions& partitions, std::int64_t timestamp) {
  Offsets offsets;
  const auto latest = listOffsetsAt(admin, partitions, OffsetSpec::latest());
  for (const auto& [partition, found] :
       listOffsetsAt(admin, partitions, OffsetSpec::forTimestamp(std::max<std::int64_t>(timestamp, 0)))) {
    offsets[partition] = found.offset >= 0 ? found.offset : latest.at(partition).offset;
    if (found.offset < 0)
      say(formatted("\nWarn: Partition {} from topic {} is empty. Falling back to latest known offset.",
                    partition.partition, partition.topic));
  }
  return offsets;
}

Offsets planFor(Admin& admin, const Arguments& arguments, const TopicPartitions& partitions,
                const OffsetMap& committed) {
  Offsets offsets;
  if (partitions.empty()) return offsets;
  requirePartitions(admin, partitions);
  const auto currentOr = [&](OffsetSpec spec) {
    TopicPartitions without;
    for (const TopicPartition& partition : partitions) {
      if (const auto found = committed.find(partition); found != committed.end())
        offsets[partition] = found->second.offset;
      else
        without.push_back(partition);
    }
    if (!without.empty())
      for (const auto& [partition, found] : listOffsetsAt(admin, without, spec)) offsets[partition] = found.offset;
  };
  if (arguments.has("to-earliest") || arguments.has("to-latest")) {
    for (const auto& [partition, found] :
         listOffsetsAt(admin, partitions, arguments.has("to-earliest") ? OffsetSpec::earliest() : OffsetSpec::latest()))
      offsets[partition] = found.offset;
  } else if (const auto offset = arguments.int64("to-offset")) {
    for (const TopicPartition& partition : partitions) offsets[partition] = *offset;
    keepWithinLog(admin, offsets);
  } else if (const auto shift = arguments.int64("shift-by")) {
    for (const TopicPartition& partition : partitions) {
      const auto found = committed.find(partition);
      if (found == committed.end())
        throw UsageError("Cannot shift offset for partition " + partition.toString() +
                         " since there is no current committed offset");
      const std::int64_t current = std::max<std::int64_t>(found->second.offset, 0);
      offsets[partition] = current + std::min(*shift, std::numeric_limits<std::int64_t>::max() - current);
    }
    keepWithinLog(admin, offsets);
  } else if (const auto time = arguments.text("to-datetime")) {
    const auto millis = parseDateTime(*time, SubsecondDigits::Milliseconds);
    if (!millis) throw UsageError("'" + *time + "' is not a time of the form YYYY-MM-DDTHH:mm:ss.sss[Z|+hh:mm]");
    offsets = atTime(admin, partitions, *millis);
  } else if (const auto duration = arguments.text("by-duration")) {
    constexpr Millis kLongest = std::chrono::seconds(1'000'000'000'000);
    const auto age = parseIsoDuration(*duration);
    if (!age) throw UsageError("'" + *duration + "' is not a duration of the form PnDTnHnMnS");
    if (*age > kLongest || *age < -kLongest) throw UsageError("'" + *duration + "' is too long");
    offsets = atTime(admin, partitions, systemClock().wallMillis() - age->count());
  } else {
    currentOr(OffsetSpec::latest());
  }
  return offsets;
}

/// Prints the plan in the format of --from-file. If `includesGroup` is set, each line starts with its group.
void exportPlan(const ResetPlan& plan, bool includesGroup) {
  std::string text;
  for (const auto& [group, offsets] : plan)
    for (const auto& [partition, offset] : offsets)
      text += formatted("{}{},{},{}\n", includesGroup ? csvField(group) + "," : "", csvField(partition.topic),
                        partition.partition, offset);
  print(text + "\n");
}

void printPlan(const ResetPlan& plan) {
  Table table({{"GROUP", 15}, {"TOPIC", 15}, {"PARTITION", 10}, {"NEW-OFFSET", 0}});
  for (const auto& [group, offsets] : plan)
    for (const auto& [partition, offset] : offsets)
      table.add({group, partition.topic, std::to_string(partition.partition), std::to_string(offset)});
  print("\n" + table.text());
}

void checkResetOptions(const Arguments& arguments) {
  if (!arguments.has("execute") && !arguments.has("dry-run"))
    say("WARN: No action will be performed as the --execute option is missing. In version 5.0, this command will "
        "require either --dry-run or "
        "--execute to be specified. You should add the --dry-run option explicitly if you are scripting this command "
        "and want to keep the "
        "current default behavior without prompting.");
  if (arguments.has("execute") && arguments.has("dry-run"))
    throw UsageError("Option \"[reset-offsets]\" only accepts one of [execute] and [dry-run]");
  if (!arguments.has("group") && !arguments.has("all-groups"))
    throw UsageError("Option [reset-offsets] takes one of these options: [group], [all-groups]");
  const auto chosen = arguments.countOf(kResetScenarios);
  if (chosen == 0)
    throw UsageError(
        "Option '[reset-offsets]' requires one of the following scenarios: [[shift-by], [to-offset], [to-earliest], "
        "[to-current], "
        "[to-latest], [by-duration], [to-datetime], [from-file]]");
  if (chosen > 1)
    throw UsageError(
        "only one of --shift-by, --to-offset, --to-earliest, --to-current, --to-latest, --by-duration, --to-datetime "
        "and --from-file may be given");
  if (!arguments.has("from-file") && !arguments.has("topic") && !arguments.has("all-topics"))
    throw UsageError("One of the reset scopes should be defined: --all-topics, --topic.");
}

void checkShareResetOptions(const Arguments& arguments) {
  constexpr std::string_view kScopes[] = {"all-topics", "from-file", "topic"};
  if (arguments.has("execute") == arguments.has("dry-run"))
    throw UsageError("Option [reset-offsets] takes exactly one of these options: [dry-run], [execute]");
  if (arguments.countOf(kScopes) != 1)
    throw UsageError("Option [reset-offsets] takes exactly one of these options: [all-topics], [from-file], [topic]");
  if (arguments.countOf(kResetScenarios) != 1)
    throw UsageError(
        "Option [reset-offsets] takes exactly one of these options: [from-file], [to-current], [to-datetime], "
        "[to-earliest], [to-latest], [to-offset]");
}

Offsets planForShareGroup(Admin& admin, const Arguments& arguments, const std::string& group) {
  if (arguments.has("from-file")) {
    Offsets offsets = readResetFile(arguments, {group}).at(group);
    keepWithinLog(admin, offsets);
    return offsets;
  }
  ShareGroupOffsets known;
  if (arguments.has("all-topics") || arguments.has("to-current"))
    known = admin.listShareGroupOffsets({{group, std::nullopt}}).values.at(group).get();
  OffsetMap current;
  for (const auto& [partition, info] : known) current[partition].offset = info.startOffset.value_or(-1);
  Offsets offsets = planFor(admin, arguments, partitionsInScope(admin, arguments, current), current);
  for (const auto& [partition, offset] : offsets) {
    if (offset >= 0) continue;
    throwIfError(known[partition].error);
    throwError({ErrorCode::IllegalState, "the group has no start offset yet for " + partition.toString()});
  }
  return offsets;
}

}  // namespace

bool resetOffsets(Admin& admin, const Arguments& arguments) {
  checkResetOptions(arguments);
  std::vector<std::string> groups = arguments.all("group");
  if (arguments.has("all-groups"))
    for (const GroupListing& group : admin.listConsumerGroups().get()) groups.push_back(group.groupId);
  ResetPlan fromFile;
  if (arguments.has("from-file")) fromFile = readResetFile(arguments, groups);
  ResetPlan plan;
  bool succeeded = true;
  for (const auto& [group, description] : admin.describeConsumerGroups(groups).values) {
    std::string state = "Empty";  // a group that does not exist yet may be given offsets
    try {
      state = description.get().state;
    } catch (const GroupIdNotFoundException&) {
    }
    if (state != "Empty" && state != "Dead") {
      say(formatted(
          "\nError: Assignments can only be reset if the group '{}' is inactive, but the current state is {}.", group,
          state));
      succeeded = false;
      continue;
    }
    OffsetMap committed;
    for (const auto& [name, offsets] : admin.listConsumerGroupOffsets({{group, std::nullopt}}).values)
      committed = offsets.get();
    Offsets offsets = arguments.has("from-file")
                          ? fromFile[group]
                          : planFor(admin, arguments, partitionsInScope(admin, arguments, committed), committed);
    if (arguments.has("from-file") && !offsets.empty()) keepWithinLog(admin, offsets);
    plan[group] = std::move(offsets);
  }
  // Only now, so that a mistake in the plan of one group changes no other.
  for (const auto& [group, offsets] : plan) {
    OffsetMap changes;
    for (const auto& [partition, offset] : offsets) changes[partition] = {.offset = offset};
    if (arguments.has("execute") && !changes.empty())
      admin.alterConsumerGroupOffsets(group, std::move(changes)).all.get();
  }
  if (arguments.has("export"))
    exportPlan(plan, arguments.all("group").size() != 1);
  else
    printPlan(plan);
  return succeeded;
}

bool resetShareOffsets(Admin& admin, const Arguments& arguments) {
  checkShareResetOptions(arguments);
  const std::string group = arguments.required("group");
  try {
    if (!admin.describeShareGroups({group}).values.at(group).get().members.empty()) {
      say(formatted("Share group '{}' is not empty.", group));
      return false;
    }
  } catch (const GroupIdNotFoundException&) {  // the reset creates it
  }
  const ResetPlan plan{{group, planForShareGroup(admin, arguments, group)}};
  if (arguments.has("execute")) admin.alterShareGroupOffsets(group, plan.at(group)).all.get();
  if (arguments.has("export"))
    exportPlan(plan, /*includesGroup=*/false);
  else
    printPlan(plan);
  return true;
}

std::pair<std::string, std::vector<std::int32_t>> parseTopicPartitions(const std::string& text) {
  const std::size_t colon = text.find(':');
  std::pair<std::string, std::vector<std::int32_t>> result{text.substr(0, colon), {}};
  if (colon == std::string::npos) return result;
  const char* at = text.data() + colon + 1;
  const char* const end = text.data() + text.size();
  for (;;) {
    std::int32_t number = 0;
    const auto [next, error] = std::from_chars(at, end, number);
    if (error != std::errc() || number < 0 || (next != end && *next != ','))
      throw UsageError("'" + text + "' is not of the form topic:0,1,2");
    result.second.push_back(number);
    if (next == end) return result;
    at = next + 1;
  }
}

}  // namespace klamm::tools
