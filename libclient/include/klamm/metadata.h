#pragma once
// Cluster metadata as plain data: nodes, partitions and topics.

#include <klamm/detail/cxx23.h>

#include <klamm/detail/formatters.h>

#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace klamm {

/// A broker and its advertised address. Threading: value type.
struct Node {
  std::int32_t id = -1;
  std::string host = {};
  std::int32_t port = -1;
  std::optional<std::string> rack = {};
  bool isFenced = false;  ///< registered but out of contact with the controller; set only by Admin::describeCluster()
  [[nodiscard]] bool isEmpty() const noexcept { return host.empty(); }
  friend bool operator==(const Node&, const Node&) = default;
};

/// One partition as a producer or consumer sees it. Threading: value type.
struct PartitionInfo {
  std::string topic = {};
  std::int32_t partition = 0;
  std::optional<Node> leader = {};  ///< none while the partition has no leader
  std::vector<Node> replicas = {};
  std::vector<Node> inSyncReplicas = {};
  std::vector<Node> offlineReplicas = {};
};

/// One partition in the result of describeTopics(). Threading: value type.
struct TopicPartitionInfo {
  std::int32_t partition = 0;
  std::optional<Node> leader = {};
  std::vector<Node> replicas = {};
  std::vector<Node> isr = {};
  std::optional<std::vector<Node>> elr = {};           ///< eligible leader replicas, if the broker reports them
  std::optional<std::vector<Node>> lastKnownElr = {};  ///< last known eligible leader replicas
};

/// One result of describeTopics(). Threading: value type.
struct TopicDescription {
  std::string name = {};
  std::string topicId = {};  ///< 22 characters of base64, as Kafka's tools print it
  bool isInternal = false;
  std::vector<TopicPartitionInfo> partitions = {};  ///< ordered by partition number
};

}  // namespace klamm
