#pragma once
// The controller's metadata. Each broker receives it after a delay.

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "base/uuid.h"
#include "sim/clients/fake_broker/partition_log.h"

namespace klamm::sim {

inline constexpr int kNoBroker = -1;
inline constexpr std::size_t kDefaultMaxMessageBytes = 1'048'588;

struct Partition {
  int leader = kNoBroker;
  std::int32_t epoch = 0;
  std::vector<int> replicas = {};
  std::shared_ptr<PartitionLog> log = {};  ///< shared by all replicas, which differ only above the high watermark
};

struct Topic {
  std::string name = {};
  Uuid id = {};
  std::size_t maxMessageBytes = kDefaultMaxMessageBytes;
  std::vector<Partition> partitions = {};
};

/// Threading: value type.
struct Image {
  std::uint64_t version = 0;
  std::map<std::string, Topic> topics = {};
  std::set<int> alive = {};
  int controller = kNoBroker;
  int coordinator = kNoBroker;  ///< coordinates all groups

  [[nodiscard]] const Topic* topic(const std::string& name) const {
    const auto at = topics.find(name);
    return at == topics.end() ? nullptr : &at->second;
  }
  [[nodiscard]] const Topic* topic(const Uuid& id) const {
    for (const auto& [name, topic] : topics) {
      if (topic.id == id) return &topic;
    }
    return nullptr;
  }
  [[nodiscard]] const Partition* partition(const Uuid& id, std::int32_t index) const {
    const Topic* found = topic(id);
    if (found == nullptr || index < 0 || static_cast<std::size_t>(index) >= found->partitions.size()) return nullptr;
    return &found->partitions[static_cast<std::size_t>(index)];
  }
};

}  // namespace klamm::sim
