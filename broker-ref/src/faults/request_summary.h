#pragma once
// Finds the topics and groups that a request names.

#include <string>
#include <vector>

#include "base/uuid.h"
#include "protocol/api_key.h"
#include "protocol/codec.h"

namespace klamm::broker::faults {

struct RequestSummary {
  std::vector<std::string> topics;
  std::vector<Uuid> topicIds;
  std::vector<std::string> groups;
  std::string detail;  ///< see RecordedRequest
};

[[nodiscard]] RequestSummary summarize(protocol::ConstMessage request);

/// Return whether a fault for this API can be limited to a topic, or to a group.
[[nodiscard]] bool namesTopics(protocol::ApiKey api);
[[nodiscard]] bool namesGroups(protocol::ApiKey api);

}  // namespace klamm::broker::faults
