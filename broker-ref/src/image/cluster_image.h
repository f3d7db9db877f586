#pragma once
// The immutable state built from metadata records: topics, partitions, brokers, configurations, ACLs and features.

#include <algorithm>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/buffer.h"
#include "base/uuid.h"

namespace klamm::broker::image {

class AclImage;
struct ClientQuotas;

/// Stands for a log directory that the broker has lost. Its replicas are offline. Kafka's DirectoryId.LOST.
inline constexpr Uuid kLostDirectory{0, 2};
/// Kafka's controller writes this until a broker with several log directories has chosen one. It is treated as zero.
inline constexpr Uuid kUnassignedDirectory{0, 1};

/// Kafka reserves the first 100 ids for meanings such as these.
[[nodiscard]] inline bool isReservedDirectory(const Uuid& id) noexcept { return id.high == 0 && id.low < 100; }

template <class T>
[[nodiscard]] bool contains(const std::vector<T>& list, const T& item) {
  return std::find(list.begin(), list.end(), item) != list.end();
}

/// Threading: immutable.
struct PartitionImage {
  std::int32_t leader = -1;  ///< -1: none at the moment
  std::int32_t leaderEpoch = 0;
  std::int32_t partitionEpoch = 0;
  std::int8_t leaderRecoveryState = 0;
  std::vector<std::int32_t> replicas = {};
  std::vector<std::int32_t> isr = {};
  std::vector<std::int32_t> addingReplicas = {};
  std::vector<std::int32_t> removingReplicas = {};
  std::vector<Uuid> directories = {};  ///< one per replica
  std::vector<std::int32_t> eligibleLeaderReplicas = {};
  std::vector<std::int32_t> lastKnownElr = {};
  /// Returns the log directory of the broker's replica, or zero if none is assigned.
  [[nodiscard]] Uuid directoryOf(std::int32_t broker) const noexcept;
  friend bool operator==(const PartitionImage&, const PartitionImage&) = default;
};

struct TopicImage {
  std::string name = {};
  Uuid id = {};
  std::vector<PartitionImage> partitions = {};  ///< by partition id: Kafka numbers them without gaps
};

struct BrokerEndpoint {
  std::string listener = {};
  std::string host = {};
  std::uint16_t port = 0;
  std::int16_t securityProtocol = 0;
  friend bool operator==(const BrokerEndpoint&, const BrokerEndpoint&) = default;
};

struct FeatureRange {
  std::int16_t min = 0;
  std::int16_t max = 0;
};

struct BrokerImage {
  std::int32_t id = -1;
  std::int64_t epoch = -1;
  Uuid incarnation = {};
  std::vector<BrokerEndpoint> endpoints = {};
  std::map<std::string, FeatureRange> features = {};
  std::optional<std::string> rack = {};
  std::vector<Uuid> logDirs = {};
  std::optional<std::vector<Uuid>> cordonedLogDirs = {};
  bool fenced = true;
  bool inControlledShutdown = false;
  /// Only an active broker may lead or join the in-sync replicas.
  [[nodiscard]] bool isActive() const noexcept { return !fenced && !inControlledShutdown; }
  [[nodiscard]] const BrokerEndpoint* endpoint(std::string_view listener) const noexcept;
};

struct ControllerImage {
  Uuid incarnation = {};
  std::vector<BrokerEndpoint> endpoints = {};
  std::map<std::string, FeatureRange> features = {};
};

/// Fills in a registration's listeners.
template <class List>
void addEndpoints(const std::vector<BrokerEndpoint>& endpoints, List& listeners) {
  for (const BrokerEndpoint& endpoint : endpoints)
    listeners.push_back({.name = endpoint.listener,
                         .host = endpoint.host,
                         .port = endpoint.port,
                         .securityProtocol = endpoint.securityProtocol});
}

/// The numbers are wire values (org.apache.kafka.common.config.ConfigResource.Type).
enum class ConfigResourceType : std::int8_t { Topic = 2, Broker = 4, BrokerLogger = 8, ClientMetrics = 16, Group = 32 };

struct ConfigResource {
  ConfigResourceType type = ConfigResourceType::Topic;
  std::string name = {};  ///< a topic, broker id or group; empty for the cluster-wide broker default
  friend auto operator<=>(const ConfigResource&, const ConfigResource&) = default;
};

using ConfigMap = std::map<std::string, std::string, std::less<>>;

/// What a server stores in place of a user's password (RFC 5802).
struct ScramCredential {
  std::string salt = {};
  std::string storedKey = {};
  std::string serverKey = {};
  std::int32_t iterations = 0;
};
/// Credentials by user name, then by mechanism: 1 is SCRAM-SHA-256 and 2 is SCRAM-SHA-512. Each user has at least one.
using ScramUsers = std::map<std::string, std::map<std::int8_t, ScramCredential>, std::less<>>;

/// Returns whether this is one of Kafka's internal topics, which are protected from accidental writes.
[[nodiscard]] bool isInternalTopic(std::string_view name) noexcept;

/// Compares names as metrics do, treating '.' and '_' as equal.
[[nodiscard]] bool isMetricBefore(std::string_view a, std::string_view b) noexcept;

/// One state of the metadata. Copies share their topics. ImageBuilder (image_builder.h) builds the next state from a
/// batch of records. Threading: immutable; any number of threads may share it.
class ClusterImage {
 public:
  using TopicPtr = std::shared_ptr<const TopicImage>;

  /// Return the offset and the controller epoch of the image's last metadata record.
  [[nodiscard]] std::int64_t offset() const noexcept { return offset_; }
  [[nodiscard]] std::int32_t epoch() const noexcept { return epoch_; }

  /// Sorted by name.
  [[nodiscard]] const std::vector<TopicPtr>& topics() const noexcept { return topicsByName_; }
  [[nodiscard]] const TopicImage* topic(std::string_view name) const noexcept;
  [[nodiscard]] const TopicImage* topic(const Uuid& id) const noexcept;
  /// Returns a topic whose name differs only in '.' and '_', so that their metric names would collide, or null.
  [[nodiscard]] const TopicImage* collidingTopic(std::string_view name) const noexcept;
  /// Returns null if the topic or partition does not exist.
  [[nodiscard]] const PartitionImage* partition(std::string_view topic, std::int32_t partition) const noexcept;

  [[nodiscard]] const std::map<std::int32_t, BrokerImage>& brokers() const noexcept { return brokers_; }
  [[nodiscard]] const BrokerImage* broker(std::int32_t id) const noexcept;
  /// Returns the brokers that are registered and not fenced.
  [[nodiscard]] std::vector<std::int32_t> liveBrokers() const;
  [[nodiscard]] const std::map<std::int32_t, ControllerImage>& controllers() const noexcept { return controllers_; }

  /// Returns the resource's own overrides, if any.
  [[nodiscard]] const ConfigMap& configs(const ConfigResource& resource) const noexcept;
  [[nodiscard]] const ConfigMap& topicConfigs(std::string_view topic) const {
    return configs({ConfigResourceType::Topic, std::string(topic)});
  }
  [[nodiscard]] const std::map<ConfigResource, std::shared_ptr<const ConfigMap>>& allConfigs() const noexcept {
    return configs_;
  }

  [[nodiscard]] const ScramUsers& scramUsers() const noexcept { return *scramUsers_; }
  /// Returns null if the user has no credential for this mechanism.
  [[nodiscard]] const ScramCredential* scramCredential(std::int8_t mechanism, std::string_view user) const;
  [[nodiscard]] const AclImage& acls() const noexcept;
  /// Returns null if there are none. Images share the object until a quota changes.
  [[nodiscard]] const std::shared_ptr<const ClientQuotas>& clientQuotas() const noexcept { return clientQuotas_; }

  /// Returns the finalized levels, omitting features at level 0.
  [[nodiscard]] const std::map<std::string, std::int16_t>& features() const noexcept { return features_; }
  [[nodiscard]] std::int16_t featureLevel(std::string_view feature) const {
    const auto found = features_.find(std::string(feature));
    return found == features_.end() ? std::int16_t{0} : found->second;
  }
  [[nodiscard]] std::int64_t nextProducerId() const noexcept { return nextProducerId_; }
  /// Returns the Apache Kafka records that this broker ignores (delegation tokens), in order. Snapshots
  /// preserve them.
  [[nodiscard]] const std::vector<Buffer>& foreignRecords() const noexcept { return foreignRecords_; }

 private:
  friend class ImageBuilder;
  std::int64_t offset_ = -1;
  std::int32_t epoch_ = -1;
  std::vector<TopicPtr> topicsByName_;
  std::vector<TopicPtr> topicsById_;
  std::vector<TopicPtr> topicsByMetric_;  ///< see isMetricBefore()
  std::map<std::int32_t, BrokerImage> brokers_;
  std::map<std::int32_t, ControllerImage> controllers_;
  std::vector<Buffer> foreignRecords_;
  std::map<ConfigResource, std::shared_ptr<const ConfigMap>> configs_;
  std::shared_ptr<const AclImage> acls_;  ///< may be null
  std::shared_ptr<const ClientQuotas> clientQuotas_;
  std::map<std::string, std::int16_t> features_;
  std::shared_ptr<const ScramUsers> scramUsers_ = std::make_shared<ScramUsers>();
  std::int64_t nextProducerId_ = 0;
};

}  // namespace klamm::broker::image
