#include "processing/topics.h"

#include <klamm/detail/admin_backend.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "client/cause.h"

namespace klamm::processing {
namespace {

using Descriptions = detail::Outcomes<std::string, TopicDescription>;

/// A partition that is being reassigned has extra replicas. -1 selects the broker's default.
std::int16_t replicasOf(const TopicDescription& topic) {
  if (topic.partitions.empty()) return -1;
  std::size_t fewest = SIZE_MAX;
  for (const TopicPartitionInfo& partition : topic.partitions) fewest = std::min(fewest, partition.replicas.size());
  return static_cast<std::int16_t>(fewest);
}

Result<std::vector<NewTopic>> missingTopics(const Settings& settings, const Stages& stages, const Descriptions& found) {
  for (const auto& [name, outcome] : found) {
    if (outcome.error && outcome.error.code() != ErrorCode::UnknownTopicOrPartition)
      return fail(client::errorAbout(outcome.error, "cannot describe topic '" + name + "'"));
  }
  std::vector<NewTopic> topics;
  NewTopic deadLetters{.name = settings.options.deadLetterTopic};
  for (const auto& [name, stage] : stages) {
    const TopicDescription& source = found.at(stage->source).value;
    const std::int32_t partitions =
        source.partitions.empty() ? -1 : static_cast<std::int32_t>(source.partitions.size());
    const Millis retention = stage->delay + std::chrono::days(7);
    if (stage->isRetry())
      topics.push_back({name, partitions, replicasOf(source), {{"retention.ms", std::to_string(retention.count())}}});
    deadLetters.replicationFactor = std::max(deadLetters.replicationFactor, replicasOf(source));
  }
  if (!deadLetters.name.empty()) topics.push_back(std::move(deadLetters));
  std::erase_if(topics, [&](const NewTopic& one) { return !found.at(one.name).error; });
  for (NewTopic& topic : topics) topic.configs["cleanup.policy"] = "delete";
  return topics;
}

/// Threading: the polling thread.
struct TopicCreation {
  const Settings& settings;
  const Stages& stages;
  const Dispatcher& dispatcher;
  net::Wakeup& wake;
  const Log& log;
  detail::AdminBackend& admin;

  /// Calls `start(callback)` and waits for the result, or until the dispatcher stops.
  template <class T, class Start>
  Result<T> await(Start start) {
    const auto state = std::make_shared<std::pair<std::atomic<bool>, T>>();
    start([state, wake = &wake](T result) {
      state->second = std::move(result);
      state->first = true;
      wake->signal();
    });
    while (!state->first) {
      if (dispatcher.isStopping()) return fail(ErrorCode::Cancelled);
      wake.waitUntil(TimePoint::max());  // the admin client's timeout applies
    }
    return std::move(state->second);
  }

  Status create(const std::vector<NewTopic>& topics) {
    using Created = detail::Outcomes<std::string, CreatedTopic>;
    KLAMM_TRY_ASSIGN(const auto created, await<Created>([&](auto done) { admin.createTopics(topics, {}, done); }));
    for (const auto& [name, outcome] : created) {
      if (outcome.error && outcome.error.code() != ErrorCode::TopicAlreadyExists)
        return fail(client::errorAbout(outcome.error, "cannot create '" + name + "' for failed records"));
    }
    return {};
  }

  Status warnAboutOldRetryTopics() {
    using Listed = detail::Outcome<std::map<std::string, TopicListing>>;
    KLAMM_TRY_ASSIGN(const auto listed, await<Listed>([&](auto done) { admin.listTopics({}, done); }));
    const std::string infix = "." + settings.group + ".retry-";
    for (const auto& [name, listing] : listed.value) {
      if (!stages.contains(name) && stages.contains(name.substr(0, name.rfind(infix))))
        log.warn("the retry topic '{}' is no longer read: keep its delay in retryTopics, or delete the topic", name);
    }
    return {};
  }

  Status run() {
    std::vector<std::string> names;
    for (const auto& [name, stage] : stages) names.push_back(name);
    if (!settings.options.deadLetterTopic.empty()) names.push_back(settings.options.deadLetterTopic);
    KLAMM_TRY_ASSIGN(const auto found, await<Descriptions>([&](auto done) { admin.describeTopics(names, {}, done); }));
    KLAMM_TRY_ASSIGN(const auto missing, missingTopics(settings, stages, found));
    std::vector<NewTopic> roomy = missing;
    for (NewTopic& topic : roomy) topic.configs["max.message.bytes"] = std::to_string(kMaxForwardedBytes);
    Status status = create(roomy);
    if (!status && !status.error().retriable() && !dispatcher.isStopping())
      status = create(missing);  // a policy may limit the size
    return status ? warnAboutOldRetryTopics() : status;
  }
};

}  // namespace

Status createMissingTopics(const Settings& settings, const Stages& stages, const Dispatcher& dispatcher,
                           net::Wakeup& wake, const Log& log) {
  Error error;
  const auto admin = detail::makeAdminBackend(settings.producer, error);
  if (error) return fail(std::move(error));
  for (;;) {
    const Status status = TopicCreation{settings, stages, dispatcher, wake, log, *admin}.run();
    if (dispatcher.isStopping()) return {};
    if (status || !status.error().retriable()) return status;
    log.warn("still preparing the topics for failed records: {}", status.error().message());
    wake.waitUntil(systemClock().now() + settings.retryBackoff);
  }
}

}  // namespace klamm::processing
