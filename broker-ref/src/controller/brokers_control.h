#pragma once
// What a start writes: this broker's registration, a new leader epoch for its partitions; and blocks of
// producer ids.

#include <klamm/record.h>

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "controller/control.h"
#include "protocol/67_allocate_producer_ids.h"

namespace klamm::broker::controller {

/// What a broker says of itself when it starts. Threading: a value.
struct BrokerRegistration {
  std::int32_t id = 0;
  Uuid incarnation = {};
  std::vector<image::BrokerEndpoint> endpoints = {};
  std::optional<std::string> rack = {};
  std::vector<Uuid> logDirs = {};
  /// The id of the directory with the partition's folder, see LogManager::findFolder(). Empty: each lies where the
  /// metadata say.
  std::function<std::optional<Uuid>(const TopicPartition&, const Uuid& topicId, const Uuid& assigned)> findFolder = {};
};

inline constexpr std::int32_t kProducerIdBlock = 1000;
/// Large starts are written in pieces of so many records.
inline constexpr std::size_t kRecordsPerBatch = 1000;

/// The registration, fenced until it is live, and its unfencing; `offset` is where the first record will stand, which
/// is the broker's epoch.
[[nodiscard]] Result<RecordList> registrationRecords(const BrokerRegistration& broker, std::int64_t offset);
/// The log directories that the broker had when it started last, and has no more.
[[nodiscard]] std::vector<Uuid> missingDirectories(const image::ClusterImage& image, const BrokerRegistration& broker);
/// Every partition with a replica on the broker gets it as leader again, in a new epoch. Each is assigned to the log
/// directory in which it lies, or is to be made. One in a missing directory stays assigned to that: an empty one in its
/// place would hide that it is gone. `image` knows the registration.
[[nodiscard]] Result<RecordList> leadershipRecords(const image::ClusterImage& image, const BrokerRegistration& broker,
                                                   const std::vector<Uuid>& missing);
[[nodiscard]] Outcome<protocol::AllocateProducerIdsResponse> allocateProducerIds(
    const ControlContext& context, const protocol::AllocateProducerIdsRequest& request);

}  // namespace klamm::broker::controller
