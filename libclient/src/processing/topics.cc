// Creates the retry and dead-letter topics of a ParallelConsumer. Java's client has no such class.
//
// The polling thread runs it, and blocks on an admin client that exists only for this call. That happens before the
// consumer subscribes, and again when the group assigns a topic that was missing then.
//
// A *source* is a topic that the application named. A *stage* is a source or one of its retry topics. A failed record's
// offset is committed once its copy is stored, so the new topics copy the replication of their sources.
//
// Invariants:
// - A topic that exists is never altered.
// - A retry topic is created only once its source exists or is assigned, and the dead-letter topic once any source is.
// - A *round* (one TopicCreation::run()) is safe to repeat after a failure, and while other members run theirs.

#include "processing/topics.h"

#include <algorithm>
#include <atomic>
#include <charconv>
#include <chrono>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "admin/cluster.h"
#include "admin/describe_topics.h"
#include "admin/network_admin.h"
#include "admin/topics.h"
#include "base/text.h"
#include "base/time_limit.h"
#include "client/errors/cause.h"
#include "client/logging/stall_log.h"

namespace klamm::processing {
namespace {

using Descriptions = admin::Outcomes<std::string, TopicDescription>;
using Configs = admin::Outcomes<ConfigResource, std::vector<ConfigEntry>>;
using Names = std::set<std::string>;

constexpr const char* kMinIsr = "min.insync.replicas";
constexpr const char* kRetention = "retention.ms";
/// How long a retry topic keeps a record after its delay. It is Kafka's default retention.
constexpr Millis kLeastRetryRetention = std::chrono::days(7);
/// How long to wait for a broker to describe a topic that the group has assigned. It may have been deleted since.
constexpr Duration kMetadataLag = std::chrono::seconds(10);

/// A partition that is being reassigned has extra replicas. -1 selects the broker's default.
std::int16_t replicasOf(const TopicDescription& topic) {
  // The description is empty if the group has assigned the source, but the broker that we asked does not know it.
  if (topic.partitions.empty()) return -1;
  std::size_t fewest = SIZE_MAX;
  for (const TopicPartitionInfo& partition : topic.partitions) fewest = std::min(fewest, partition.replicas.size());
  return static_cast<std::int16_t>(fewest);
}

/// Sets the highest min.insync.replicas of the sources, unless they all follow the brokers' default.
void copyMinIsr(const Configs& configs, const Names& sources, NewTopic& topic) {
  int highest = 0;
  bool isOverridden = false;
  for (const auto& [resource, outcome] : configs) {
    if (!sources.contains(resource.name)) continue;
    for (const ConfigEntry& entry : outcome.value) {
      if (entry.name != kMinIsr || !entry.value) continue;
      int value = 0;
      std::from_chars(entry.value->data(), entry.value->data() + entry.value->size(), value);
      highest = std::max(highest, value);
      isOverridden = isOverridden || entry.source == ConfigSource::DynamicTopicConfig;
    }
  }
  if (isOverridden) topic.configs[kMinIsr] = std::to_string(highest);
}

/// Returns the missing topics for the failed records of `sources`.
std::vector<NewTopic> missingTopics(const Settings& settings, const Stages& stages, const Names& sources,
                                    const Descriptions& found, const Configs& configs) {
  std::vector<NewTopic> topics;
  NewTopic deadLetters{.name = settings.options.deadLetterTopic};
  for (const auto& [name, stage] : stages) {
    // A source that does not exist yet has no settings to copy.
    if (!sources.contains(stage->source)) continue;
    // All sources share the dead-letter topic, so it gets the highest replication factor.
    const TopicDescription& source = found.at(stage->source).value;
    deadLetters.replicationFactor = std::max(deadLetters.replicationFactor, replicasOf(source));
    if (!stage->isRetry()) continue;

    // A source without a description leaves the number of partitions to the broker. The retention includes the delay,
    // or a record could be deleted before it is due.
    const std::int32_t partitions =
        source.partitions.empty() ? -1 : static_cast<std::int32_t>(source.partitions.size());
    const Millis retention = stage->delay + kLeastRetryRetention;
    topics.push_back({.name = name,
                      .partitions = partitions,
                      .replicationFactor = replicasOf(source),
                      .configs = {{kRetention, std::to_string(retention.count())}}});
    copyMinIsr(configs, {stage->source}, topics.back());
  }

  copyMinIsr(configs, sources, deadLetters);
  if (!deadLetters.name.empty() && !sources.empty()) topics.push_back(std::move(deadLetters));

  // Leave out the topics that exist. The others must not follow a broker's default of "compact", which would refuse
  // records without a key, and keep only the last failure of each key.
  std::erase_if(topics, [&](const NewTopic& topic) { return !found.at(topic.name).error; });
  for (NewTopic& topic : topics) topic.configs["cleanup.policy"] = "delete";
  return topics;
}

/// Returns a topic's retention.ms, or nothing if its configs could not be read.
std::optional<std::int64_t> retentionOf(const Configs& configs, const std::string& topic) {
  const auto found = configs.find({ConfigResource::Type::Topic, topic});
  if (found == configs.end()) return std::nullopt;
  const auto entry = std::ranges::find(found->second.value, kRetention, &ConfigEntry::name);
  if (entry == found->second.value.end()) return std::nullopt;
  return parseDecimal<std::int64_t>(entry->value.value_or(""));
}

/// The group commits past a record once its copy is stored, so the copy must not expire unhandled. Dead letters stay
/// until someone deletes them. A retry topic is read by the group, so it needs only to last as long as its source.
std::vector<NewTopic> withLongRetention(std::vector<NewTopic> topics, const Stages& stages, const Configs& configs) {
  for (NewTopic& topic : topics) {
    const auto stage = stages.find(topic.name);
    if (stage == stages.end()) {
      topic.configs[kRetention] = "-1";
      topic.configs["retention.bytes"] = "-1";
      continue;
    }
    const Millis source(retentionOf(configs, stage->second->source).value_or(0));
    if (source < Millis(0))
      topic.configs[kRetention] = "-1";
    else if (source > kLeastRetryRetention)
      topic.configs[kRetention] = std::to_string((withinLimit(source) + stage->second->delay).count());
  }
  return topics;
}

/// Threading: the polling thread.
struct TopicCreation {
  const Settings& settings;
  const Stages& stages;
  const Names& assigned;
  const Dispatcher& dispatcher;
  net::Wakeup& wake;
  const Log& log;
  admin::Router& router;
  const TimePoint begun = systemClock().now();

  /// Calls `start(callback)` and waits for the result, or until the dispatcher stops.
  template <class T, class Start>
  Result<T> await(Start start) {
    struct State {
      std::atomic<bool> isDone = false;
      T result = {};
    };
    // The callback shares the state, because it may run after a stop has ended this wait.
    const auto state = std::make_shared<State>();
    start([state, wake = &wake](T result) {
      state->result = std::move(result);
      state->isDone = true;
      wake->signal();
    });
    while (!state->isDone) {
      if (dispatcher.isStopping()) return fail(ErrorCode::Cancelled);
      wake.waitUntil(TimePoint::max());  // the admin client's timeout applies
    }
    return std::move(state->result);
  }

  Status create(const std::vector<NewTopic>& topics) {
    using Created = admin::Outcomes<std::string, CreatedTopic>;
    KLAMM_TRY_ASSIGN(const auto created,
                     await<Created>([&](auto done) { admin::createTopics(router, topics, {}, done); }));
    for (const auto& [name, outcome] : created) {
      // Another member of the group, or an earlier round, may have created the topic since it was described.
      if (outcome.error && outcome.error.code() != ErrorCode::TopicAlreadyExists)
        return fail(client::errorAbout(outcome.error, "cannot create '" + name + "' for failed records"));
    }
    return {};
  }

  /// Returns true if the broker has refused topics, as a service's policy may, and other settings are worth a try.
  [[nodiscard]] bool isRefusal(const Status& created) const {
    return !created && !created.error().retriable() && !dispatcher.isStopping();
  }

  /// A forwarded record is not compressed and has more headers, so it may exceed the default size limit.
  Status createForLargeRecords(const std::vector<NewTopic>& topics) {
    std::vector<NewTopic> withSizeLimit = topics;
    for (NewTopic& topic : withSizeLimit) topic.configs["max.message.bytes"] = std::to_string(kMaxForwardedBytes);
    const Status created = create(withSizeLimit);
    return isRefusal(created) ? create(topics) : created;
  }

  /// A retry topic has its delay in its name. After the application changes a delay, records in the old topic stay
  /// unread.
  Status warnAboutOldRetryTopics() {
    using Listed = admin::Outcome<std::map<std::string, TopicListing>>;
    KLAMM_TRY_ASSIGN(const auto listed, await<Listed>([&](auto done) { admin::listTopics(router, {}, done); }));
    const std::string infix = "." + settings.group + ".retry-";
    for (const auto& [name, listing] : listed.value) {
      // The name is that of a retry topic of this group and one of its sources, but no stage has it.
      if (!stages.contains(name) && stages.contains(name.substr(0, name.rfind(infix))))
        log.warn("the retry topic '{}' is no longer read: keep its delay in the options, or delete the topic", name);
    }
    return {};
  }

  Result<Descriptions> describe() {
    std::vector<std::string> names;
    for (const auto& [name, stage] : stages) names.push_back(name);
    if (!settings.options.deadLetterTopic.empty()) names.push_back(settings.options.deadLetterTopic);
    KLAMM_TRY_ASSIGN(auto found,
                     await<Descriptions>([&](auto done) { admin::describeTopics(router, names, {}, done); }));
    for (const auto& [name, outcome] : found) {
      // An unknown topic is normally just missing. But if the group has assigned it, this broker's metadata may lag.
      // Fail so that the round is retried, or the new topics would get the defaults instead of the source's settings.
      const bool mayLag = assigned.contains(name) && systemClock().now() < begun + kMetadataLag;
      if (outcome.error && (outcome.error.code() != ErrorCode::UnknownTopicOrPartition || mayLag))
        return fail(client::errorAbout(outcome.error, "cannot describe topic '" + name + "'"));
    }
    return found;
  }

  Result<Configs> describeConfigs(const Names& sources, const Descriptions& found) {
    std::vector<ConfigResource> topics;
    for (const std::string& name : sources) {
      // An assigned source may still be unknown to the broker.
      if (!found.at(name).error) topics.push_back({ConfigResource::Type::Topic, name});
    }
    if (topics.empty()) return Configs();
    KLAMM_TRY_ASSIGN(auto configs,
                     await<Configs>([&](auto done) { admin::describeConfigs(router, topics, {}, done); }));
    for (const auto& [topic, outcome] : configs) {
      if (!outcome.error) continue;
      const Error error = client::errorAbout(outcome.error, "cannot read min.insync.replicas of '" + topic.name + "'");
      // A lasting error, such as a missing DescribeConfigs permission, must not keep the consumer from running.
      if (error.retriable()) return fail(error);
      log.warn("the topics for failed records get the brokers' default: {}", error.message());
    }
    return configs;
  }

  Result<Names> run() {
    KLAMM_TRY_ASSIGN(const auto found, describe());

    // A source counts as existing if the group has assigned it, because its records may arrive and fail. Otherwise a
    // missing source and its missing retry topics wait for a later call.
    Names sources, postponed;
    for (const auto& [name, stage] : stages) {
      if (!found.at(stage->source).error || assigned.contains(stage->source))
        sources.insert(stage->source);
      else if (found.at(name).error)
        postponed.insert(name);
    }

    // Read the sources' configs only if there is something to create. That takes a permission that is not needed
    // otherwise.
    if (!missingTopics(settings, stages, sources, found, {}).empty()) {
      KLAMM_TRY_ASSIGN(const auto configs, describeConfigs(sources, found));
      const std::vector<NewTopic> missing = missingTopics(settings, stages, sources, found, configs);
      const Status lasting = createForLargeRecords(withLongRetention(missing, stages, configs));
      KLAMM_TRY(isRefusal(lasting) ? createForLargeRecords(missing) : lasting);
      if (!lasting)
        log.warn("failed records may expire, because their topic did not get a longer retention.ms: {}",
                 lasting.error().message());
    }

    KLAMM_TRY(warnAboutOldRetryTopics());
    return postponed;
  }
};

}  // namespace

Result<Names> createMissingTopics(const Settings& settings, const Stages& stages, const Names& assigned,
                                  const Dispatcher& dispatcher, net::Wakeup& wake, const Log& log) {
  KLAMM_TRY_ASSIGN(const auto network, detail::NetworkAdmin::start(settings.producer));
  TopicCreation creation{.settings = settings,
                         .stages = stages,
                         .assigned = assigned,
                         .dispatcher = dispatcher,
                         .wake = wake,
                         .log = log,
                         .router = network->router()};

  // Retry transient failures until the consumer stops, so that it can start while the cluster is down.
  client::StallLog stall(log, {.activity = "prepare", .memory = std::chrono::hours(1)});
  const client::StallLog::Subject subject("the topics for failed records");
  for (;;) {
    Result<Names> postponed = creation.run();
    if (postponed) stall.succeed(subject, systemClock().now());
    if (postponed || !postponed.error().retriable() || dispatcher.isStopping()) return postponed;
    stall.fail(subject, postponed.error(), systemClock().now());
    wake.waitUntil(systemClock().now() + settings.retryBackoff);
  }
}

}  // namespace klamm::processing
