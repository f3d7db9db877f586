#include "copy/target_setup.h"

#include "base/clock.h"
#include "base/format.h"
#include "common/lists.h"
#include "common/styled_text.h"
#include "common/terminal.h"

namespace klamm::tools::copy {
namespace {

TargetRules rulesFor(const TopicSettings& settings, const Contents& source, const TargetOptions& options) {
  const TopicLimits kept = TopicLimits::of(source.allSettings());  // without its settings, it may keep everything
  return {.target = TopicLimits::of(settings),
          .isSourceCompacted = kept.compacts,
          .permissions = options.permissions,
          .now = systemClock().wallMillis(),
          .minRetentionMs = options.settings.contains("retention.ms") ? 0 : kept.retentionMs,
          .minRetentionBytes = options.settings.contains("retention.bytes") ? 0 : kept.retentionBytes};
}

CreatedTopic requestTopic(Cluster& cluster, const NewTopic& topic, bool validateOnly) {
  return cluster.admin()
      .createTopics({topic}, {.timeout = cluster.timeout(), .validateOnly = validateOnly})
      .values.at(topic.name)
      .get();
}

/// Returns why the cluster refuses the topic's settings, or nullopt.
std::optional<std::string> refusalOf(Cluster& cluster, const NewTopic& topic) {
  try {
    requestTopic(cluster, topic, /*validateOnly=*/true);
    return std::nullopt;
  } catch (const InvalidConfigurationException& error) {
    return reasonOf(error);
  } catch (const PolicyViolationException& error) {
    return reasonOf(error);
  }
}

/// Gives the topic as many of the plan's settings as the cluster takes, and notes the others in the plan.
void addSettings(Cluster& cluster, NewTopic& topic, SettingsPlan& plan) {
  topic.configs = plan.required;
  topic.configs.insert(plan.optional.begin(), plan.optional.end());
  if (!refusalOf(cluster, topic)) return;

  topic.configs = plan.required;
  if (const auto reason = refusalOf(cluster, topic))
    throw std::runtime_error(
        formatted("cannot create topic '{}': {}. Choose another value with --config", topic.name, *reason));
  for (const auto& [name, value] : plan.optional) {
    topic.configs[name] = value;
    if (const auto reason = refusalOf(cluster, topic)) {
      topic.configs.erase(name);
      plan.notes.push_back(formatted("Left out {}, which the target refuses: {}", name, *reason));
    }
  }
}

/// Returns what a topic gets by default, as far as the cluster tells. Its policy may refuse such a topic.
CreatedTopic defaultTopic(Cluster& cluster, const NewTopic& topic) {
  try {
    return requestTopic(cluster, topic, /*validateOnly=*/true);
  } catch (const PolicyViolationException&) {
  } catch (const UnsupportedVersionException&) {  // before Kafka 2.4, a request must have a replication factor
  } catch (const InvalidReplicationFactorException&) {
  }
  return {};
}

PreparedTopic createTarget(Cluster& cluster, const Contents& source, const TargetOptions& options) {
  NewTopic topic{cluster.topic(), source.partitions(), options.replicationFactor.value_or(-1)};
  const CreatedTopic byDefault = defaultTopic(cluster, topic);
  if (!options.replicationFactor) {
    const std::size_t brokers = cluster.admin().describeCluster({.timeout = cluster.timeout()}).get().nodes.size();
    topic.replicationFactor = replicationFactorFor(source, brokers, byDefault.replicationFactor);
  }
  const TopicSettings defaults = settingsOf(byDefault.configs);
  SettingsPlan plan = planSettings(source, options.settings, defaults, topic.replicationFactor);
  addSettings(cluster, topic, plan);

  TopicSettings settings = topic.configs;
  settings.insert(defaults.begin(), defaults.end());
  if (!settings.contains("retention.ms") && !options.permissions.deletion)
    throw std::runtime_error(formatted(
        "the retention of topic '{}' would be unknown. Add --config retention.ms=-1, or --allow-deletion", topic.name));
  settings.try_emplace("cleanup.policy", "delete");
  const TargetRules rules = rulesFor(settings, source, options);
  if (const auto hazard = rules.hazardFor(source.facts))
    throw std::runtime_error(hazard->message(topic.name, /*topicExists=*/false));

  const CreatedTopic created = requestTopic(cluster, topic, /*validateOnly=*/false);
  say(formatted("Created topic '{}' with {} partition{} and replication factor {}.", topic.name, topic.partitions,
                pluralSuffix(source.begin), topic.replicationFactor));
  for (const std::string& note : plan.notes) say(printable(note));
  return {cluster.topicIdentity(created.topicId), true, rules};
}

/// A command that is repeated with --resume still has the options that created the topic.
void requireGivenSettings(const std::string& topic, const FoundTopic& found, const TopicSettings& settings,
                          const TargetOptions& options) {
  for (const auto& [name, value] : options.settings) {
    if (!settings.contains(name) || splitList(settings.at(name)) != splitList(value))
      throw std::runtime_error(
          formatted("topic '{}' exists with another {}, and --config is only for a new topic. Change it with klamm "
                    "configs, or remove --config",
                    topic, name));
  }
  if (options.replicationFactor.value_or(found.replicationFactor) != found.replicationFactor)
    throw std::runtime_error(formatted("topic '{}' exists with replication factor {}. Remove --replication-factor",
                                       topic, found.replicationFactor));
}

PreparedTopic checkTarget(Cluster& cluster, const FoundTopic& found, const Contents& source,
                          const TargetOptions& options) {
  const std::string& topic = cluster.topic();
  const Permissions& permissions = options.permissions;
  if (found.partitions != source.partitions())
    throw std::runtime_error(
        formatted("the partition count of topic '{}' is {}, and the source's is {}, so keys would be misplaced. Name "
                  "a new topic, or use klamm tail --json with klamm send --json --repartition",
                  topic, found.partitions, source.partitions()));
  const auto entries = cluster.describeSettings();
  if (!entries && !(permissions.deletion && permissions.newTimestamps))
    throw std::runtime_error(
        formatted("this login may not read the settings of topic '{}'. Grant it DescribeConfigs, or add "
                  "--allow-deletion and --allow-new-timestamps",
                  topic));
  const TopicSettings settings = entries ? settingsOf(*entries) : options.settings;
  requireGivenSettings(topic, found, settings, options);

  const TargetRules rules = rulesFor(settings, source, options);
  // The source's oldest records may have been copied long ago.
  if (const auto hazard = rules.hazardFor(permissions.resume ? RecordFacts() : source.facts))
    throw std::runtime_error(hazard->message(topic, /*topicExists=*/true));

  std::vector<std::string> differing;
  for (const auto& [name, value] : source.allSettings())
    if (settings.contains(name) && settings.at(name) != value && !options.settings.contains(name))
      differing.push_back(name);
  if (!differing.empty() && !permissions.resume)
    say(formatted("Topic '{}' differs from the source in {}.", topic, printable(joinList(differing, ", "))));
  return {found.id, false, rules};
}

}  // namespace

PreparedTopic prepareTopic(Cluster& cluster, const Contents& source, const TargetOptions& options) {
  if (const auto found = cluster.findTopic()) return checkTarget(cluster, *found, source, options);
  try {
    return createTarget(cluster, source, options);
  } catch (const TopicExistsException&) {  // a slow request was sent twice, or somebody else was faster
    return checkTarget(cluster, cluster.awaitTopic(), source, options);
  }
}

}  // namespace klamm::tools::copy
