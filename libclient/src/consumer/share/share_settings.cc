#include "consumer/share/share_settings.h"

#include <utility>

#include "base/problems.h"
#include "base/text.h"
#include "client/config/client_config.h"
#include "consumer/fetch/decompression_limit.h"

namespace klamm::consumer {
namespace {

/// The keys that Java's share consumer refuses, and the advice for each.
constexpr std::pair<const char*, const char*> kConsumerGroupKeys[] = {
    {"auto.offset.reset", "use the group's setting share.auto.offset.reset"},
    {"enable.auto.commit", "use share.acknowledgement.mode"},
    {"group.instance.id", "it has no static members"},
    {"isolation.level", "use the group's setting share.isolation.level"},
    {"partition.assignment.strategy", "the broker assigns the partitions"},
    {"interceptor.classes", "it has no interceptors"},
    {"session.timeout.ms", "use the group's setting share.session.timeout.ms"},
    {"heartbeat.interval.ms", "use the group's setting share.heartbeat.interval.ms"},
    {"group.protocol", "it has only one protocol"},
    {"group.remote.assignor", "the broker chooses the assignor"},
};

}  // namespace

Result<ShareSettings> ShareSettings::from(const Config& config) {
  const auto get = [&config](auto name) { return config.get(name, ClientKind::Consumer); };
  ShareSettings settings;
  Problems problems;
  problems.take(client::clientSettings(config, ClientKind::Consumer, "klamm-share-consumer"), settings.client);
  // An early close of a session's connection would release the records that the application is working on.
  settings.client.connectionsMaxIdle = get(config::connectionsMaxIdleMs);
  for (const auto& [name, advice] : kConsumerGroupKeys) {
    if (config.has(name)) problems.add(std::string(name) + " cannot be set when using a share group: " + advice);
  }
  settings.groupId = get(config::groupId);
  if (settings.groupId.empty()) problems.add(Error(ErrorCode::InvalidGroupId, "a share consumer needs a group.id"));
  if (std::string name = get(config::clientRack); !name.empty()) settings.rack = std::move(name);
  settings.isExplicit = get(config::shareAcknowledgementMode) == "explicit";
  if (config.has(config::shareAcquireMode.name)) {
    const bool isRecordLimit = lowerCase(get(config::shareAcquireMode)) == "record_limit";
    settings.acquireMode = isRecordLimit ? AcquireMode::RecordLimit : AcquireMode::BatchOptimized;
  }
  settings.checkCrcs = get(config::checkCrcs);
  problems.take(decompressionLimitOf(config), settings.decompressionLimit);
  settings.maxPollRecords = get(config::maxPollRecords);
  settings.fetchMinBytes = get(config::fetchMinBytes);
  settings.fetchMaxBytes = get(config::fetchMaxBytes);
  settings.fetchMaxWait = get(config::fetchMaxWaitMs);
  settings.maxPollInterval = get(config::maxPollIntervalMs);
  settings.requestTimeout = get(config::requestTimeoutMs);
  settings.backoff = {get(config::retryBackoffMs), get(config::retryBackoffMaxMs)};
  KLAMM_TRY(problems.status());
  return settings;
}

}  // namespace klamm::consumer
