#include "processing/settings.h"

#include <strings.h>

#include <algorithm>
#include <set>
#include <utility>

#include "base/format.h"
#include "base/problems.h"
#include "base/time_limit.h"
#include "client/config/checked_config.h"
#include "client/config/config_table.h"
#include "client/config/foreign_keys.h"
#include "consumer/state/settings.h"
#include "processing/error_headers.h"
#include "producer/settings.h"

namespace klamm::processing {
namespace {

// The messages name the options in words, because C++, C and Python spell them differently.
Status require(bool condition, std::string message) {
  if (condition) return {};
  return fail(ErrorCode::InvalidClientConfig, std::move(message));
}

Status requireTopicName(const std::string& name, const char* optionName) {
  return require(
      consumer::isLegalName(name),
      formatted("{} '{}' must be a name of up to 249 ASCII letters, digits, '.', '_' and '-'", optionName, name));
}

Status limitDuration(Millis& time, const char* name) {
  time = withinLimit(time);
  return require(time >= Millis(0), formatted("{} must not be negative", name));
}

Status checkDurations(Options& options) {
  Problems problems;
  problems.add(limitDuration(options.retry.backoff, "the backoff"));
  problems.add(limitDuration(options.retry.maxBackoff, "the max backoff"));
  problems.add(limitDuration(options.retry.outagePause, "the outage pause"));
  problems.add(limitDuration(options.delay, "the delay"));
  problems.add(limitDuration(options.drainTimeout, "the drain timeout"));
  problems.add(require(options.sessionTimeout > Millis(0), "the session timeout must be 1 ms or more"));
  options.sessionTimeout = withinLimit(options.sessionTimeout);
  for (Millis& delay : options.retryTopics) problems.add(limitDuration(delay, "the delay of a retry topic"));
  for (auto& [topic, delay] : options.topicDelays) problems.add(limitDuration(delay, "a topic delay"));
  problems.add(
      require(options.retry.backoff <= options.retry.maxBackoff,
              formatted("the backoff exceeds the max backoff, which is {} ms", options.retry.maxBackoff.count())));
  return problems.status();
}

Status checkOptions(const Options& options) {
  Problems problems;
  problems.add(require(options.concurrency > 0, "concurrency must be 1 or more"));
  problems.add(require(options.threads == 0 || (options.threads > 0 && options.threads <= options.concurrency),
                       formatted("threads must be between 0 and concurrency, which is {}", options.concurrency)));
  problems.add(require(options.maxBufferedBytes > 0, "max buffered bytes must be 1 or more"));
  problems.add(require(options.maxUncommittedRecords > 0, "max uncommitted records must be 1 or more"));
  problems.add(require(options.retry.attempts > 0, "attempts counts the first attempt, so it must be 1 or more"));
  const std::vector<Millis>& delays = options.retryTopics;
  problems.add(require(delays.empty() || options.ordering == Ordering::None,
                       "retry topics let later records pass a failed one: set the ordering to none"));
  problems.add(require(std::set(delays.begin(), delays.end()).size() == delays.size(),
                       "the delays of the retry topics must differ, because each names a topic"));
  problems.add(
      require(!options.springHeaders || !options.deadLetterTopic.empty(), "Spring headers need a dead-letter topic"));
  if (!options.deadLetterTopic.empty())
    problems.add(requireTopicName(options.deadLetterTopic, "the dead-letter topic"));
  return problems.status();
}

/// Fetches in flight come on top of maxBufferedBytes, so they are a small part of it. Polls are large, because each
/// wakes the workers.
Config consumerConfig(const Config& given, const Options& options) {
  constexpr std::int64_t kMiB = 1024 * 1024;
  return Config{{"enable.auto.commit", false},
                {"auto.commit.interval.ms", 1000},
                {"max.poll.records", 10'000},
                {"fetch.max.bytes", std::clamp(options.maxBufferedBytes / 16, kMiB, 4 * kMiB)}}
      .merge(given);
}

/// A key waits for its record's acknowledgement, so nothing lingers. Only the topic should limit a record's size.
Config producerConfig(const Config& given) {
  Config config{{"linger.ms", 0}, {"batch.size", 16384}, {"max.request.size", kMaxForwardedBytes}};
  for (const auto& [name, value] : given.properties()) {
    // The consumer warns about the others.
    if (client::findConfig(name, ClientKind::Producer) != nullptr || client::isLibrdkafkaKey(name) ||
        name == kExpandedKeys)
      config.setUnchecked(name, value);
  }
  if (given.hasLogger()) config.setLogger(given.logSink(), given.logThreshold());
  return config.setOAuthBearerTokenCallback(given.oauthBearerTokenCallback());
}

/// A file for librdkafka often has these keys, which must not replace the defaults above. An empty value unsets them.
Config withoutProducerTuning(Config config) {
  for (const char* key : {"message.max.bytes", "queue.buffering.max.ms"}) config.setUnchecked(key, "");
  return config;
}

/// A rebalance removes a silent member after max.poll.interval.ms, even if its session would last longer, and may have
/// begun just after the previous heartbeat. The result leaves time for the next one, or a healthy member would keep
/// stopping.
Millis classicSessionTimeout(const Config& consumer) {
  const auto get = [&](auto key) { return consumer.get(key, ClientKind::Consumer); };
  const Millis heartbeat = get(config::heartbeatIntervalMs);
  const Millis rebalanceTimeout = std::max(get(config::maxPollIntervalMs) - heartbeat, heartbeat + heartbeat / 3);
  return std::min(get(config::sessionTimeoutMs), rebalanceTimeout);
}

}  // namespace

Result<BatchLimits> checkedLimits(BatchLimits limits) {
  KLAMM_TRY(require(limits.maxRecords > 0, "the max records of a batch must be 1 or more"));
  KLAMM_TRY(limitDuration(limits.maxWait, "the max wait of a batch"));
  return limits;
}

Result<Settings> Settings::from(const Config& given, Options options) {
  client::CheckedConfig checked(withoutProducerTuning(given));
  const Config& valid = checked.config();
  checked.add(checkDurations(options));
  checked.add(checkOptions(options));
  if (options.threads == 0) options.threads = options.concurrency;
  Settings settings{.options = std::move(options)};
  settings.consumer = consumerConfig(valid, settings.options);
  settings.producer = producerConfig(valid);
  const auto get = [&](auto key) { return settings.consumer.get(key, ClientKind::Consumer); };
  settings.group = get(config::groupId);
  settings.commitInterval = get(config::autoCommitIntervalMs);
  settings.retryBackoff = std::min(get(config::retryBackoffMs), get(config::retryBackoffMaxMs));
  settings.maxPollInterval = get(config::maxPollIntervalMs);
  const bool isClassic = ::strcasecmp(get(config::groupProtocol).c_str(), "classic") == 0;
  settings.sessionTimeout = isClassic ? classicSessionTimeout(settings.consumer) : settings.options.sessionTimeout;
  settings.fetchMaxBytes = get(config::fetchMaxBytes);
  checked.add(require(!settings.group.empty(), "a parallel consumer needs a group.id"));
  checked.add(require(!get(config::enableAutoCommit),
                      "enable.auto.commit=true would commit unfinished records: remove it from a parallel consumer"));
  checked.add(
      require(!valid.has("transactional.id"), "a parallel consumer has no transactions: remove transactional.id"));
  checked.add(require(!settings.forwards() || valid.get(config::acks, ClientKind::Producer) != Acks::None,
                      "acks=0 could lose retries and dead letters: remove it"));
  if (settings.forwards()) checked.add(producer::producerSettings(settings.producer, {}));
  if (checked.status()) return settings;  // the consumer then reports its own problems
  checked.add(client::checkConfig(settings.consumer, ClientKind::Consumer, client::logOf(valid)));
  checked.add(consumer::ConsumerSettings::from(settings.consumer, {}));
  return fail(checked.status().error());
}

Result<Stages> Settings::stagesOf(const std::vector<std::string>& topics) const {
  KLAMM_TRY(require(!topics.empty(), "the consumer needs at least one topic"));
  const std::set<std::string> sources(topics.begin(), topics.end());
  for (const auto& [topic, delay] : options.topicDelays)
    KLAMM_TRY(
        require(sources.contains(topic), "a topic delay names '" + topic + "', which the consumer does not read"));
  Stages stages;
  for (const std::string& source : sources) {
    KLAMM_TRY(require(!source.empty(), "a topic's name is empty"));
    KLAMM_TRY(requireTopicName(source, "the topic"));
    std::shared_ptr<const Stage> next;
    for (auto delay = options.retryTopics.rbegin(); delay != options.retryTopics.rend(); ++delay) {
      const std::string name = formatted("{}.{}.retry-{}", source, group, delay->count());
      KLAMM_TRY(requireTopicName(name, "the retry topic"));
      KLAMM_TRY(
          require(!sources.contains(name), "the consumer reads the retry topic '" + name + "' by itself: remove it"));
      next = std::make_shared<const Stage>(Stage{.topic = name, .source = source, .delay = *delay, .next = next});
      stages[name] = next;
    }
    const auto own = options.topicDelays.find(source);
    const Millis delay = own != options.topicDelays.end() ? own->second : options.delay;
    stages[source] =
        std::make_shared<const Stage>(Stage{.topic = source, .source = source, .delay = delay, .next = next});
  }
  KLAMM_TRY(require(!stages.contains(options.deadLetterTopic),
                    "the consumer must not read its own dead-letter topic, '" + options.deadLetterTopic + "'"));
  return stages;
}

}  // namespace klamm::processing
