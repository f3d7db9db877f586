// Turns a Config into ConsumerSettings, once, on the thread that creates the consumer. Most rules for combinations of
// keys are those of Java's ConsumerConfig. Problems are collected, so that one error names them all.
//
// A key that cannot apply is refused only if the application has set it (`config.has`), because its default must not be
// an error. `own` has the assignors that the application passed as objects. Java names their classes in
// partition.assignment.strategy instead.

#include "consumer/state/settings.h"

#include <strings.h>

#include <algorithm>
#include <set>
#include <utility>

#include "base/problems.h"
#include "client/config/client_config.h"
#include "client/config/config_table.h"
#include "consumer/assignors/built_in.h"

namespace klamm::consumer {
namespace {

namespace key = klamm::config;
constexpr ClientKind kConsumer = ClientKind::Consumer;

Error strategyError(const std::string& problem) {
  return {ErrorCode::InvalidClientConfig, "partition.assignment.strategy " + problem};
}

/// Returns the assignors that partition.assignment.strategy names. It must name all of the application's.
Result<Assignors> namedAssignors(const Config& config, const Assignors& own) {
  Assignors assignors;
  for (const std::string& name : config.get(key::partitionAssignmentStrategy, kConsumer)) {
    // The application's assignor replaces a built-in one of the same name.
    const auto given =
        std::find_if(own.begin(), own.end(), [&](const auto& assignor) { return assignor->name() == name; });
    assignors.push_back(given != own.end() ? *given : makeBuiltInAssignor(name));
    if (assignors.back()) continue;
    std::string known = builtInAssignorNames();
    for (const auto& assignor : own) known.append(", ").append(assignor->name());
    return klamm::fail(strategyError("names the unknown assignor '" + name + "': use " + known));
  }

  // An assignor that the key leaves out would silently never run.
  for (const auto& assignor : own) {
    if (std::find(assignors.begin(), assignors.end(), assignor) == assignors.end())
      return klamm::fail(strategyError("does not name your assignor '" + std::string(assignor->name()) +
                                       "': add it, or unset the key"));
  }
  return assignors;
}

Result<Assignors> assignorsOf(const Config& config, const Assignors& own) {
  if (std::any_of(own.begin(), own.end(), [](const auto& assignor) { return !assignor || assignor->name().empty(); }))
    return klamm::fail(ErrorCode::InvalidClientConfig, "an assignor is null or has no name");

  // The application's assignors replace the key's default. If it sets the key too, that gives the order of preference.
  Assignors assignors = own;
  if (own.empty() || config.has(key::partitionAssignmentStrategy.name)) {
    KLAMM_TRY_ASSIGN(assignors, namedAssignors(config, own));
  }

  // The group chooses its assignor by name, so names must be unique.
  std::set<std::string> names;
  for (const auto& assignor : assignors) {
    if (!names.emplace(assignor->name()).second)
      return klamm::fail(strategyError("has the assignor '" + std::string(assignor->name()) + "' twice"));
  }
  return assignors;
}

/// Refuses the keys of the other protocol, as Java does.
Status checkProtocol(const Config& config, const GroupSettings& group, const Assignors& own) {
  if (group.protocol == GroupProtocol::Classic) {
    if (!group.remoteAssignor) return {};
    return klamm::fail(ErrorCode::InvalidClientConfig, "group.remote.assignor requires group.protocol=consumer");
  }

  // With KIP-848, the broker assigns the partitions, and sets the heartbeat interval and the session timeout. An empty
  // strategy asks for no assignor, so it is no conflict.
  Problems problems;
  const auto refuse = [&](std::string_view setting, const char* instead) {
    problems.add(std::string(setting) + " cannot be set with group.protocol=consumer: use " + instead);
  };
  if (!own.empty()) refuse("your own assignors", "group.protocol=classic");
  if (config.has(key::partitionAssignmentStrategy.name) &&
      !config.get(key::partitionAssignmentStrategy, kConsumer).empty())
    refuse(key::partitionAssignmentStrategy.name, "group.remote.assignor");
  if (config.has(key::heartbeatIntervalMs.name))
    refuse(key::heartbeatIntervalMs.name, "the group's setting consumer.heartbeat.interval.ms");
  if (config.has(key::sessionTimeoutMs.name))
    refuse(key::sessionTimeoutMs.name, "the group's setting consumer.session.timeout.ms");
  return problems.status();
}

Status checkGroup(const Config& config, const ConsumerSettings& settings) {
  Problems problems;
  if (config.has(key::shareAcknowledgementMode.name))
    problems.add("share.acknowledgement.mode is only for share consumers");
  if (config.has(key::shareAcquireMode.name)) problems.add("share.acquire.mode is only for share consumers");
  if (settings.hasGroup && settings.group.groupId.empty())
    problems.add(Error(ErrorCode::InvalidGroupId, "group.id is empty: name a group, or do not set it"));
  if (settings.group.instanceId && !isLegalName(*settings.group.instanceId))
    problems.add("group.instance.id must be a name of up to 249 ASCII letters, digits, '.', '_' and '-'");
  // The session would expire between two heartbeats. Without a group, neither key is used.
  if (settings.hasGroup && settings.group.heartbeatInterval >= settings.group.sessionTimeout)
    problems.add("heartbeat.interval.ms must be lower than session.timeout.ms");
  return problems.status();
}

}  // namespace

/// The rules of Java's Topic.validate(), which also apply to instance ids.
bool isLegalName(std::string_view name) noexcept {
  constexpr std::string_view kLegal = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-";
  return name.size() <= 249 && name != "." && name != ".." && name.find_first_not_of(kLegal) == std::string_view::npos;
}

Result<ConsumerSettings> ConsumerSettings::from(const Config& config, const Assignors& own) {
  ConsumerSettings settings;
  Problems problems;
  problems.take(client::clientSettings(config, kConsumer, "klamm-consumer"), settings.client);

  settings.hasGroup = config.has(key::groupId.name);
  settings.group.groupId = config.get(key::groupId, kConsumer);
  if (config.has(key::groupInstanceId.name)) settings.group.instanceId = config.get(key::groupInstanceId, kConsumer);
  settings.fetch.rack = config.get(key::clientRack, kConsumer);
  if (!settings.fetch.rack.empty()) settings.group.rack = settings.fetch.rack;
  settings.group.sessionTimeout = config.get(key::sessionTimeoutMs, kConsumer);
  settings.group.heartbeatInterval = config.get(key::heartbeatIntervalMs, kConsumer);
  settings.group.maxPollInterval = config.get(key::maxPollIntervalMs, kConsumer);
  settings.group.requestTimeout = config.get(key::requestTimeoutMs, kConsumer);
  settings.group.retryBackoffMax = config.get(key::retryBackoffMaxMs, kConsumer);
  settings.group.retryBackoff =
      std::min<Duration>(config.get(key::retryBackoffMs, kConsumer), settings.group.retryBackoffMax);
  if (::strcasecmp(config.get(key::groupProtocol, kConsumer).c_str(), "consumer") == 0)
    settings.group.protocol = GroupProtocol::Consumer;
  if (std::string name = config.get(key::groupRemoteAssignor, kConsumer); !name.empty())
    settings.group.remoteAssignor = std::move(name);

  problems.add(checkProtocol(config, settings.group, own));
  problems.add(checkGroup(config, settings));
  if (settings.group.protocol == GroupProtocol::Classic) problems.take(assignorsOf(config, own), settings.assignors);
  if (config.has(key::autoOffsetReset.name))
    problems.take(ResetPolicy::parse(config.get(key::autoOffsetReset, kConsumer)), settings.reset);
  else
    settings.reset.kind = ResetPolicy::Kind::Unset;

  settings.fetch.minBytes = config.get(key::fetchMinBytes, kConsumer);
  settings.fetch.maxBytes = config.get(key::fetchMaxBytes, kConsumer);
  settings.fetch.partitionMaxBytes = config.get(key::maxPartitionFetchBytes, kConsumer);
  // Fetches may grow past the default for speed, but a limit that the application has set is obeyed.
  if (!config.has(key::maxPartitionFetchBytes.name)) settings.fetch.growthBudget = FetchGrowth::kBudget;
  settings.fetch.adaptsReadAhead =
      !config.has(key::maxPartitionFetchBytes.name) && !config.has(key::fetchMaxBytes.name);
  settings.fetch.maxLanes = static_cast<std::size_t>(config.get(key::klammMaxConnectionsPerBroker, kConsumer));
  settings.fetch.maxWait = config.get(key::fetchMaxWaitMs, kConsumer);
  settings.fetch.checkCrcs = config.get(key::checkCrcs, kConsumer);
  settings.fetch.readCommitted = config.get(key::isolationLevel, kConsumer) == "read_committed";
  problems.take(decompressionLimitOf(config), settings.fetch.decompressionLimit);
  settings.fetch.retryBackoff = settings.group.retryBackoff;
  settings.fetch.metadataMaxAge = settings.client.metadataMaxAge;

  // Commits need a group. As in Java, the default of true gives way, and only an explicit true is an error.
  settings.autoCommit = config.get(key::enableAutoCommit, kConsumer);
  settings.followsLoop = settings.autoCommit;
  if (settings.autoCommit && !settings.hasGroup) {
    if (config.has(key::enableAutoCommit.name))
      problems.add("enable.auto.commit cannot be set to true when default group id (null) is used.");
    settings.autoCommit = false;
  }
  settings.autoCommitInterval = config.get(key::autoCommitIntervalMs, kConsumer);

  settings.maxPollRecords = static_cast<std::size_t>(config.get(key::maxPollRecords, kConsumer));
  settings.apiTimeout = settings.client.apiTimeout;
  settings.excludeInternalTopics = config.get(key::excludeInternalTopics, kConsumer);
  KLAMM_TRY(problems.status());
  return settings;
}

}  // namespace klamm::consumer
