#include "controller/registration.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "image/features.h"
#include "protocol/records/broker_registration_change_record.h"
#include "protocol/records/partition_change_record.h"
#include "protocol/records/register_broker_record.h"
#include "protocol/records/register_controller_record.h"
#include "protocol/records/unregister_broker_record.h"
#include "protocol/records/unregister_controller_record.h"

namespace klamm::broker::controller {
namespace {

constexpr std::int32_t kNoLeader = -1;

[[nodiscard]] bool contains(const std::vector<std::int32_t>& brokers, std::int32_t broker) {
  return std::find(brokers.begin(), brokers.end(), broker) != brokers.end();
}

/// `change` returns a PartitionChangeRecord for each partition that is to change.
template <class Change>
[[nodiscard]] Status changePartitions(const image::ClusterImage& image, RecordList& records, Change change) {
  for (const auto& topic : image.topics()) {
    for (std::size_t p = 0; p < topic->partitions.size(); ++p) {
      std::optional<protocol::PartitionChangeRecord> record = change(topic->partitions[p]);
      if (!record) continue;
      record->partitionId = static_cast<std::int32_t>(p);
      record->topicId = topic->id;
      KLAMM_TRY(records.add(*record, 2));
    }
  }
  return {};
}

/// The broker leads nothing any more. Another in-sync replica that is live takes over; the last in-sync replica stays
/// one, as nobody else has all records, and its partition waits for it.
[[nodiscard]] Status takeLeadership(const image::ClusterImage& image, std::int32_t broker, RecordList& records) {
  const std::vector<std::int32_t> live = image.liveBrokers();
  return changePartitions(image, records, [&](const image::PartitionImage& partition) {
    std::optional<protocol::PartitionChangeRecord> change;
    const bool leads = partition.leader == broker;
    if (!leads && !contains(partition.isr, broker)) return change;
    std::vector<std::int32_t> rest = partition.isr;
    std::erase(rest, broker);
    if (!leads && rest.empty()) return change;
    change.emplace();
    if (leads) {
      const auto next = std::find_if(partition.replicas.begin(), partition.replicas.end(),
                                     [&](std::int32_t one) { return contains(rest, one) && contains(live, one); });
      change->leader = next == partition.replicas.end() ? kNoLeader : *next;
    }
    if (!rest.empty()) change->isr = std::move(rest);
    return change;
  });
}

/// The broker is back: it leads what has waited for it.
[[nodiscard]] Status giveLeadership(const image::ClusterImage& image, std::int32_t broker, RecordList& records) {
  return changePartitions(image, records, [&](const image::PartitionImage& partition) {
    std::optional<protocol::PartitionChangeRecord> change;
    if (partition.leader == kNoLeader && contains(partition.isr, broker)) change.emplace().leader = broker;
    return change;
  });
}

[[nodiscard]] Status addFencing(const image::BrokerImage& broker, bool isFenced, RecordList& records) {
  protocol::BrokerRegistrationChangeRecord change;
  change.brokerId = broker.id;
  change.brokerEpoch = broker.epoch;
  change.fenced = isFenced ? 1 : -1;
  return records.add(change, 0);
}

[[nodiscard]] bool listensWhere(const protocol::BrokerRegistrationRequest& request, const image::BrokerImage& before) {
  return std::any_of(request.listeners.begin(), request.listeners.end(), [&](const auto& listener) {
    const image::BrokerEndpoint* known = before.endpoint(listener.name);
    return known != nullptr && known->host == listener.host && known->port == listener.port;
  });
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
    record.endPoints.push_back({listener.name, listener.host, listener.port, listener.securityProtocol, {}});
  for (const auto& feature : request.features)
    record.features.push_back({feature.name, feature.minSupportedVersion, feature.maxSupportedVersion, {}});
}

}  // namespace

RegistrationOfBroker::RegistrationOfBroker(const ControlContext& context, const Request& request) {
  const image::BrokerImage* before = context.image.broker(request.brokerId);
  if (before != nullptr && before->incarnation == request.incarnationId) {  // an answer that was lost
    outcome.response.brokerEpoch = before->epoch;
    return;
  }
  if (before != nullptr && !before->fenced && !listensWhere(request, *before)) {
    outcome.response.errorCode = ErrorCode::DuplicateBrokerRegistration;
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
  if (!outcome.records.add(record, 4) || !takeLeadership(context.image, request.brokerId, outcome.records)) {
    outcome = {};
    outcome.response.errorCode = ErrorCode::InvalidRegistration;
    return;
  }
  outcome.response.brokerEpoch = context.nextOffset;
}

HeartbeatOfBroker::HeartbeatOfBroker(const ControlContext& context, const Request& request) {
  auto& response = outcome.response;
  const image::BrokerImage* broker = context.image.broker(request.brokerId);
  if (broker == nullptr || broker->epoch != request.brokerEpoch) {
    response.errorCode = broker == nullptr ? ErrorCode::BrokerIdNotRegistered : ErrorCode::StaleBrokerEpoch;
    return;
  }
  response.isCaughtUp = request.currentMetadataOffset >= broker->epoch;
  response.isFenced = broker->fenced;
  const bool leaves = request.wantShutDown || request.wantFence;
  Status made;
  if (leaves && !broker->fenced) {
    made = addFencing(*broker, true, outcome.records);
    if (made) made = takeLeadership(context.image, broker->id, outcome.records);
    response.isFenced = true;
  } else if (!leaves && broker->fenced && response.isCaughtUp) {
    made = addFencing(*broker, false, outcome.records);
    if (made) made = giveLeadership(context.image, broker->id, outcome.records);
    response.isFenced = false;
  }
  response.shouldShutDown = request.wantShutDown;
  if (made) return;
  outcome = {};
  response.errorCode = ErrorCode::UnknownServerError;
}

FencingOfBroker::FencingOfBroker(const ControlContext& context, const Request& request) {
  const image::BrokerImage* broker = context.image.broker(request.broker);
  if (broker == nullptr || broker->fenced) return;
  const bool made =
      addFencing(*broker, true, outcome.records) && takeLeadership(context.image, broker->id, outcome.records);
  if (!made) outcome = {{}, {ErrorCode::UnknownServerError}};
}

RegistrationOfController::RegistrationOfController(const ControlContext&, const Request& request) {
  protocol::RegisterControllerRecord record;
  record.controllerId = request.controllerId;
  record.zkMigrationReady = request.zkMigrationReady;
  describeNode(request, record);
  outcome.response.errorMessage = std::nullopt;
  if (!outcome.records.add(record, 0)) outcome.response.errorCode = ErrorCode::InvalidRegistration;
}

RemovalOfBroker::RemovalOfBroker(const ControlContext& context, const Request& request) {
  const image::BrokerImage* broker = context.image.broker(request.brokerId);
  if (broker == nullptr) {
    outcome.response.errorCode = ErrorCode::BrokerIdNotRegistered;
    outcome.response.errorMessage = "Broker ID " + std::to_string(request.brokerId) + " is not currently registered";
    return;
  }
  protocol::UnregisterBrokerRecord record;
  record.brokerId = broker->id;
  record.brokerEpoch = broker->epoch;
  const bool made = takeLeadership(context.image, broker->id, outcome.records) && outcome.records.add(record, 0);
  if (made) return;
  outcome = {};
  outcome.response.errorCode = ErrorCode::UnknownServerError;
}

RemovalOfController::RemovalOfController(const ControlContext& context, const Request& request) {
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
    status =
        fail(ErrorCode::ControllerIdNotRegistered, fmt::format("Controller ID {} is not currently registered.", id));
  else
    status = outcome.records.add(record, 0);
  setError(outcome.response, status ? Error() : status.error());
}

}  // namespace klamm::broker::controller
