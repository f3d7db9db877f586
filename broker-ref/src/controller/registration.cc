#include "controller/registration.h"

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <string_view>
#include <utility>

#include "base/format.h"
#include "controller/broker_sessions.h"
#include "controller/partition_change.h"
#include "image/features.h"
#include "protocol/records/broker_registration_change_record.h"
#include "protocol/records/register_broker_record.h"
#include "protocol/records/register_controller_record.h"
#include "protocol/records/unregister_broker_record.h"
#include "protocol/records/unregister_controller_record.h"

namespace klamm::broker::controller {
namespace {

using image::contains;
using image::PartitionImage;

[[nodiscard]] auto hasReplicaOn(std::int32_t broker) {
  return [broker](const PartitionImage& partition) { return contains(partition.replicas, broker); };
}

[[nodiscard]] Status takeReplicasOffline(const ControlContext& context, std::int32_t broker, RecordList& records) {
  return changePartitions(context, records, hasReplicaOn(broker), [&](auto& change) { change.takeOffline(broker); });
}

/// Makes a returning broker the leader of the leaderless partitions that it is eligible to lead.
[[nodiscard]] Status bringReplicasOnline(const ControlContext& context, std::int32_t broker, RecordList& records) {
  return changePartitions(context, records, hasReplicaOn(broker), [&](auto& change) { change.bringOnline(broker); });
}

[[nodiscard]] Status restartReplicas(const ControlContext& context, const protocol::BrokerRegistrationRequest& request,
                                     RecordList& records) {
  const std::int32_t id = request.brokerId;
  const image::BrokerImage* before = context.image.broker(id);
  if (before != nullptr && request.previousBrokerEpoch == before->epoch)
    return takeReplicasOffline(context, id, records);
  return changePartitions(context, records, hasReplicaOn(id), [&](auto& change) { change.takeOfflineUncleanly(id); });
}

/// Adds no records for directory failures that are already known.
[[nodiscard]] Status failDirectories(const ControlContext& context, const image::BrokerImage& broker,
                                     const std::vector<Uuid>& failed, RecordList& records) {
  protocol::BrokerRegistrationChangeRecord record;
  record.brokerId = broker.id;
  record.brokerEpoch = broker.epoch;
  record.logDirs = broker.logDirs;
  const std::set<Uuid> failedIds(failed.begin(), failed.end());
  std::erase_if(record.logDirs, [&](const Uuid& directory) { return failedIds.contains(directory); });
  if (record.logDirs.size() == broker.logDirs.size() || record.logDirs.empty()) return {};
  KLAMM_TRY(records.add(record, /*version=*/2));
  const auto isLost = [&](const PartitionImage& partition) {
    const Uuid directory = partition.directoryOf(broker.id);
    return !directory.isZero() && !contains(record.logDirs, directory);
  };
  return changePartitions(context, records, isLost, [&](auto& change) { change.takeOfflineUncleanly(broker.id); });
}

[[nodiscard]] Status addFencing(const image::BrokerImage& broker, bool isFenced, RecordList& records) {
  protocol::BrokerRegistrationChangeRecord change;
  change.brokerId = broker.id;
  change.brokerEpoch = broker.epoch;
  change.fenced = isFenced ? 1 : -1;
  return records.add(change, /*version=*/0);
}

[[nodiscard]] bool hasSameEndpoint(const protocol::BrokerRegistrationRequest& request,
                                   const image::BrokerImage& before) {
  std::map<std::string_view, const image::BrokerEndpoint*> byListener;
  for (const image::BrokerEndpoint& endpoint : before.endpoints) byListener.emplace(endpoint.listener, &endpoint);
  return std::any_of(request.listeners.begin(), request.listeners.end(), [&](const auto& listener) {
    const auto known = byListener.find(listener.name);
    return known != byListener.end() && known->second->host == listener.host && known->second->port == listener.port;
  });
}

/// A live broker always keeps its id. So does one that is starting, from the moment its registration is appended.
[[nodiscard]] bool isIdTaken(const ControlContext& context, const protocol::BrokerRegistrationRequest& request,
                             const image::BrokerImage& holder) {
  if (!holder.fenced) return true;
  return context.sessions != nullptr &&
         (holder.epoch >= context.committedEnd ||
          context.sessions->holdsId(holder, hasSameEndpoint(request, holder), context.now));
}

/// A directory id that another broker has registered means that its directory was copied.
[[nodiscard]] bool areDirectoriesValid(const protocol::BrokerRegistrationRequest& request,
                                       const image::ClusterImage& image) {
  std::set<Uuid> ids(request.logDirs.begin(), request.logDirs.end());
  if (ids.size() != request.logDirs.size() || std::any_of(ids.begin(), ids.end(), image::isReservedDirectory))
    return false;
  for (const auto& [id, broker] : image.brokers())
    for (const Uuid& directory : broker.logDirs)
      if (id != request.brokerId && ids.contains(directory)) return false;
  return true;
}

[[nodiscard]] bool supportsFeatures(const protocol::BrokerRegistrationRequest& request,
                                    const image::ClusterImage& image) {
  return std::all_of(image.features().begin(), image.features().end(), [&](const auto& finalized) {
    return std::any_of(request.features.begin(), request.features.end(), [&](const auto& feature) {
      return feature.name == finalized.first && feature.minSupportedVersion <= finalized.second &&
             finalized.second <= feature.maxSupportedVersion;
    });
  });
}

template <class Record, class Request>
void describeNode(const Request& request, Record& record) {
  record.incarnationId = request.incarnationId;
  for (const auto& listener : request.listeners)
    record.endPoints.push_back({.name = listener.name,
                                .host = listener.host,
                                .port = listener.port,
                                .securityProtocol = listener.securityProtocol});
  for (const auto& feature : request.features)
    record.features.push_back({.name = feature.name,
                               .minSupportedVersion = feature.minSupportedVersion,
                               .maxSupportedVersion = feature.maxSupportedVersion});
}

}  // namespace

RegisterBrokerChange::RegisterBrokerChange(const ControlContext& context, const Request& request) {
  const image::BrokerImage* before = context.image.broker(request.brokerId);
  if (before != nullptr && before->incarnation == request.incarnationId) {  // a retry after a lost response
    outcome.response.brokerEpoch = before->epoch;
    return;
  }
  if (before != nullptr && isIdTaken(context, request, *before)) {
    outcome.response.errorCode = ErrorCode::DuplicateBrokerRegistration;
    return;
  }
  if (request.brokerId < 0 || !areDirectoriesValid(request, context.image)) {
    outcome.response.errorCode = ErrorCode::InvalidRegistration;
    return;
  }
  if (!supportsFeatures(request, context.image)) {
    outcome.response.errorCode = ErrorCode::UnsupportedVersion;
    return;
  }
  protocol::RegisterBrokerRecord record;
  record.brokerId = request.brokerId;
  record.brokerEpoch = context.nextOffset;
  describeNode(request, record);
  record.rack = request.rack;
  record.fenced = true;
  record.logDirs = request.logDirs;
  Status status = outcome.records.add(record, /*version=*/4);
  if (status) status = restartReplicas(context, request, outcome.records);
  if (!status) {
    outcome = {};
    outcome.response.errorCode = ErrorCode::InvalidRegistration;
    return;
  }
  outcome.response.brokerEpoch = context.nextOffset;
}

BrokerHeartbeatChange::BrokerHeartbeatChange(const ControlContext& context, const Request& request) {
  auto& response = outcome.response;
  const image::BrokerImage* broker = context.image.broker(request.brokerId);
  if (broker == nullptr || broker->epoch != request.brokerEpoch) {
    response.errorCode = broker == nullptr ? ErrorCode::BrokerIdNotRegistered : ErrorCode::StaleBrokerEpoch;
    return;
  }
  response.isCaughtUp = request.currentMetadataOffset >= broker->epoch;
  response.isFenced = broker->fenced;
  const bool leaves = request.wantShutDown || request.wantFence;
  Status status;
  if (leaves && !broker->fenced) {
    status = addFencing(*broker, /*isFenced=*/true, outcome.records);
    if (status) status = takeReplicasOffline(context, broker->id, outcome.records);
    response.isFenced = true;
  } else if (!leaves && broker->fenced && response.isCaughtUp) {
    status = addFencing(*broker, /*isFenced=*/false, outcome.records);
    if (status) status = bringReplicasOnline(context, broker->id, outcome.records);
    response.isFenced = false;
  } else {
    status = failDirectories(context, *broker, request.offlineLogDirs, outcome.records);
  }
  response.shouldShutDown = request.wantShutDown;
  if (status) return;
  outcome = {};
  response.errorCode = ErrorCode::UnknownServerError;
}

BrokerFencing::BrokerFencing(const ControlContext& context, const Request& request) {
  std::vector<std::int32_t> gone;
  Status status;
  for (const auto& [id, epoch] : request.epochs) {
    const image::BrokerImage* broker = context.image.broker(id);
    if (broker == nullptr || broker->fenced || broker->epoch != epoch) continue;
    gone.push_back(id);
    if (status) status = addFencing(*broker, /*isFenced=*/true, outcome.records);
  }
  const auto isAffected = [&](const PartitionImage& partition) {
    return std::any_of(gone.begin(), gone.end(), [&](std::int32_t id) { return contains(partition.replicas, id); });
  };
  const auto takeOffline = [&](PartitionChange& change) {
    const std::int32_t leader = change.next().leader;
    for (const std::int32_t id : without(gone, {leader})) change.takeOffline(id);
    if (contains(gone, leader)) change.takeOffline(leader);  // last, because it has the most records
  };
  if (status) status = changePartitions(context, outcome.records, isAffected, takeOffline);
  if (!status) outcome = {.response = {.errorCode = ErrorCode::UnknownServerError}};
}

RegisterControllerChange::RegisterControllerChange(const ControlContext&, const Request& request) {
  protocol::RegisterControllerRecord record;
  record.controllerId = request.controllerId;
  record.zkMigrationReady = request.zkMigrationReady;
  describeNode(request, record);
  outcome.response.errorMessage = std::nullopt;
  if (request.controllerId < 0 || !outcome.records.add(record, /*version=*/0))
    outcome.response.errorCode = ErrorCode::InvalidRegistration;
}

BrokerRemoval::BrokerRemoval(const ControlContext& context, const Request& request) {
  const image::BrokerImage* broker = context.image.broker(request.brokerId);
  if (broker == nullptr) {
    outcome.response.errorCode = ErrorCode::BrokerIdNotRegistered;
    outcome.response.errorMessage = "Broker ID " + std::to_string(request.brokerId) + " is not currently registered";
    return;
  }
  if (broker->id == context.brokerId && !broker->fenced && context.image.brokers().size() == 1) {
    setError(outcome.response,
             Error(ErrorCode::InvalidRequest, "the only broker cannot be unregistered while it is running"));
    return;
  }
  protocol::UnregisterBrokerRecord record;
  record.brokerId = broker->id;
  record.brokerEpoch = broker->epoch;
  const auto forget = [&](PartitionChange& change) { change.takeOfflineUncleanly(broker->id); };
  Status status = changePartitions(context, outcome.records, hasReplicaOn(broker->id), forget);
  if (status) status = outcome.records.add(record, /*version=*/0);
  if (status) return;
  outcome = {};
  outcome.response.errorCode = ErrorCode::UnknownServerError;
}

ControllerRemoval::ControllerRemoval(const ControlContext& context, const Request& request) {
  constexpr std::int16_t kFirstLevel = 33;
  const std::int32_t id = request.controllerId;
  protocol::UnregisterControllerRecord record;
  record.controllerId = id;
  Status status;
  if (id == context.brokerId)
    status = fail(ErrorCode::InvalidRequest, "Controller cannot unregister itself while it is active.");
  else if (context.image.featureLevel(image::kMetadataVersion) < kFirstLevel)
    status = fail(ErrorCode::UnsupportedVersion, "unregistering a controller needs metadata.version 4.4-IV2");
  else if (!context.image.controllers().contains(id))
    status = fail(ErrorCode::ControllerIdNotRegistered, formatted("Controller ID {} is not currently registered.", id));
  else
    status = outcome.records.add(record, /*version=*/0);
  setError(outcome.response, status ? Error() : status.error());
}

}  // namespace klamm::broker::controller
