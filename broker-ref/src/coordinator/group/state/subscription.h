#pragma once
// Parses the parts of consumers' JoinGroup metadata that the broker needs.

#include <optional>
#include <string>
#include <vector>

#include "base/buffer.h"

namespace klamm::broker::coordinator {

/// Returns the topics of a ConsumerProtocolSubscription, or nullopt if it does not decode. As in Kafka, only the fields
/// of version 0 are read. Later versions append theirs, and kafka-go omits some that its version should have.
[[nodiscard]] std::optional<std::vector<std::string>> subscribedTopics(const Buffer& metadata);
/// Returns the topic count that the subscription declares.
[[nodiscard]] std::size_t claimedTopics(const Buffer& metadata) noexcept;

}  // namespace klamm::broker::coordinator
