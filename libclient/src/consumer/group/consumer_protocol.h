#pragma once
// The messages that members of a "consumer" group exchange through the coordinator.

#include <klamm/assignor.h>

#include <set>
#include <string>

#include "base/buffer.h"
#include "base/result.h"

namespace klamm::consumer {

/// The metadata of a JoinGroup and the assignment of a SyncGroup, byte for byte as Java's ConsumerProtocol writes them:
///
///     | int16 version 3 | ConsumerProtocolSubscription |      topics and owned partitions in order of their names
///     | int16 version 3 | ConsumerProtocolAssignment   |      in the order of the assignor
///
/// Newer versions are decoded as the latest known one, since they only append fields.
[[nodiscard]] Result<Buffer> encodeSubscription(const MemberSubscription& subscription);
[[nodiscard]] Result<MemberSubscription> decodeSubscription(const Buffer& bytes);
[[nodiscard]] Result<Buffer> encodeAssignment(const MemberAssignment& assignment);
/// Empty input means no partitions.
[[nodiscard]] Result<MemberAssignment> decodeAssignment(const Buffer& bytes);

}  // namespace klamm::consumer
