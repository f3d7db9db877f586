#include "quick/send_topic.h"

#include <klamm/producer.h>

#include "base/clock.h"
#include "base/format.h"
#include "common/client_log.h"
#include "common/lists.h"
#include "common/terminal.h"

namespace klamm::tools {

SendTopic::SendTopic(PropertyMap properties, std::string name, Millis timeout, bool isJson)
    : properties_(std::move(properties)), name_(std::move(name)), timeout_(timeout) {
  if (isJson) admin_.emplace(configWithTimeout(properties_, ClientKind::Admin, timeout_));
}

void SendTopic::find() {
  if (found_) return;
  const auto started = std::chrono::steady_clock::now();
  found_ = checkTopic(properties_, name_, timeout_);
  lookupTime_ = std::chrono::ceil<Millis>(std::chrono::steady_clock::now() - started);
  isNew_ = found_->partitions == 0;
  if (isNew_ && !admin_) letBrokerCreate();
}

void SendTopic::cancel() {
  if (admin_) admin_->close(Millis(0));
}

/// A broker that creates no topics gives the same response as one that is still at work, so only a timeout tells them
/// apart.
void SendTopic::letBrokerCreate() {
  const Millis wait = std::min(timeout_, Millis(5000) + 4 * lookupTime_);
  Producer<std::string_view, std::string_view> creator(
      withWarnings(configWithTimeout(properties_, ClientKind::Producer, wait).set("max.block.ms", wait), nullptr));
  const std::string& suggestion = found_->suggestion;
  try {
    const auto partitions = creator.partitionsFor(name_);
    found_->partitions = static_cast<std::int32_t>(partitions.size());
    say(formatted("The broker created topic '{}' with {} partition{}{}", name_, partitions.size(),
                  pluralSuffix(partitions), suggestion.empty() ? "." : suggestion));
  } catch (const TimeoutException&) {
    throw std::runtime_error(
        formatted("topic '{}' does not exist, and the broker has not created it{}", name_, suggestion));
  }
}

void SendTopic::create(std::int32_t partitions) {
  admin_->createTopics({{name_, partitions}}, {.timeout = timeout_}).all.get();
  found_->partitions = partitions;
  say(formatted("Created topic '{}' with {} partition{} and default settings; klamm copy would keep the source's{}",
                name_, partitions, partitions == 1 ? "" : "s", found_->suggestion.empty() ? "." : found_->suggestion));
}

void SendTopic::createFor(const RecordNeeds& needs) {
  try {
    checkAge(needs);
    if (needs.keepsPartition)
      create(needs.partitionCount);
    else
      letBrokerCreate();
  } catch (const TopicExistsException&) {  // a slow request was sent twice, or somebody else was faster
    found_->partitions = static_cast<std::int32_t>(awaitTopic(*admin_, name_, timeout_).partitions.size());
  }
  limits_.reset();  // they were the broker's defaults, and somebody else may have created the topic with others
}

void SendTopic::admit(const RecordNeeds& needs) {
  if (isNew_ && needs.keepsPartition && needs.partitionCount <= 0)
    throw std::invalid_argument(
        formatted("the line has a partition, but does not say how many partitions the new topic '{0}' needs. Create "
                  "it first with "
                  "klamm topics --create --topic {0} --partitions NUMBER, or add --repartition",
                  name_));
  if (found_->partitions == 0) createFor(needs);
  checkAge(needs);
  if (needs.keepsPartition && needs.hasKey && needs.partitionCount > 0 && needs.partitionCount != found_->partitions)
    throw std::invalid_argument(
        formatted("the partition count of topic '{}' is {}, and the source's is {}, so the key would be misplaced. "
                  "Add --repartition",
                  name_, found_->partitions, needs.partitionCount));
}

TopicSettings SendTopic::readSettings() {
  if (found_->partitions == 0)
    return settingsOf(
        admin_->createTopics({{name_}}, {.timeout = timeout_, .validateOnly = true}).values.at(name_).get().configs);
  try {
    return settingsOf(awaitTopicConfigs(*admin_, name_, timeout_));
  } catch (const KafkaException&) {  // a login that may only write must still be able to send
    return {};
  }
}

void SendTopic::checkAge(const RecordNeeds& needs) {
  if (needs.timestamp < 0 || needs.mayExpire) return;
  const auto refuse = [&](std::string_view reason) {
    // An earlier line may have created the topic.
    const std::string cure =
        found_->partitions == 0
            ? formatted(
                  "create the topic first with klamm topics --create --topic {} --partitions NUMBER --config "
                  "retention.ms=-1",
                  name_)
            : formatted(
                  "run klamm configs --alter --topic {} --add-config retention.ms=-1 and send the input from "
                  "this line on",
                  name_);
    throw std::invalid_argument(
        formatted("{}. Use klamm copy, or {}. To send it anyway, add --allow-deletion", reason, cure));
  };
  if (!limits_) {
    const TopicSettings settings = readSettings();
    if (settings.empty() && isNew_) refuse("the line has a timestamp, and the retention of a new topic is unknown");
    limits_ = TopicLimits::of(settings);
  }
  if (limits_->expires(needs.timestamp, systemClock().wallMillis()))
    refuse("the record is older than the topic's retention.ms, which would delete it at once");
}

}  // namespace klamm::tools
