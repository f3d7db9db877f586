#pragma once
// Creates the target topic, or checks one that exists.

#include "copy/cluster.h"
#include "copy/rules.h"

namespace klamm::tools::copy {

/// What the command line says about the target topic. Threading: value type.
struct TargetOptions {
  TopicSettings settings = {};
  std::optional<std::int16_t> replicationFactor = {};
  Permissions permissions = {};
};

/// Threading: value type.
struct PreparedTopic {
  std::string id = {};
  bool isNew = false;
  TargetRules rules = {};
};

/// Throws, and creates nothing, if the topic would misplace, delete or change the records that `source` knows of.
/// Never alters a topic that exists.
[[nodiscard]] PreparedTopic prepareTopic(Cluster& cluster, const Contents& source, const TargetOptions& options);

}  // namespace klamm::tools::copy
