#pragma once
// Records for startup (this broker's registration and new leader epochs) and for producer id blocks.

#include <klamm/record.h>

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "controller/control.h"
#include "protocol/67_allocate_producer_ids.h"

namespace klamm::broker::controller {

/// The information that a broker reports when it starts. Threading: value type.
struct BrokerRegistration {
  std::int32_t id = 0;
  Uuid incarnation = {};
  std::vector<image::BrokerEndpoint> endpoints = {};
  std::optional<std::string> rack = {};
  std::vector<Uuid> logDirs = {};
  /// Returns the id of the directory that holds a partition; see LogManager::findDirectory(). If unset, each partition
  /// is assumed to be where the metadata says.
  std::function<std::optional<Uuid>(const TopicPartition&, const Uuid& topicId, const Uuid& assigned)> findDirectory =
      {};
};

inline constexpr std::int32_t kProducerIdBlock = 1000;

/// Returns records that register the broker as fenced and then unfence it. `offset` is the offset of the first record,
/// which becomes the broker epoch.
[[nodiscard]] Result<RecordList> registrationRecords(const BrokerRegistration& broker, std::int64_t offset);
/// Returns the log directories that the broker has lost since its previous start.
[[nodiscard]] std::vector<Uuid> missingDirectories(const image::ClusterImage& image, const BrokerRegistration& broker);
/// Makes the broker the leader of all its partitions, in a new epoch. Assigns each partition to the directory that
/// holds it or will hold it. A partition in a missing directory stays assigned there, because an empty replacement
/// would hide the loss. `image` must include the registration.
[[nodiscard]] Result<RecordList> leadershipRecords(const image::ClusterImage& image, const BrokerRegistration& broker,
                                                   const std::vector<Uuid>& missing);
[[nodiscard]] ControllerResult<protocol::AllocateProducerIdsResponse> allocateProducerIds(
    const ControlContext& context, const protocol::AllocateProducerIdsRequest& request);

struct ProducerIdAllocation {
  using Request = protocol::AllocateProducerIdsRequest;
  ProducerIdAllocation(const ControlContext& context, const Request& request)
      : outcome(allocateProducerIds(context, request)) {}
  static bool step() { return false; }
  ControllerResult<Request::Response> outcome;
};

}  // namespace klamm::broker::controller
