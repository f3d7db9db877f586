#pragma once
// Converts groups, subscriptions and assignments between the classic and the consumer protocol.

#include <set>
#include <string_view>
#include <vector>

#include "coordinator/group/state/classic_group.h"
#include "coordinator/group/state/consumer_group.h"
#include "protocol/records/consumer_protocol_subscription.h"

namespace klamm::broker::coordinator {

/// The protocol type of classic members that can migrate.
inline constexpr std::string_view kConsumerType = "consumer";

/// Decodes the metadata that a classic member sends with each protocol.
[[nodiscard]] Result<protocol::ConsumerProtocolSubscription> decodeSubscription(const Buffer& bytes);
/// Returns the partitions that a classic member claims to own. Omits unknown topics.
[[nodiscard]] Assignment ownedPartitionsOf(const protocol::ConsumerProtocolSubscription& subscription,
                                           const image::ClusterImage& image);
/// Encodes an assignment in the version of the member's subscription, which the member can certainly read.
[[nodiscard]] Buffer encodeAssignment(const Assignment& assignment, const Buffer& subscription,
                                      const image::ClusterImage& image);
/// Sets the fields that come from JoinGroup.
void applyClassicJoin(MemberMetadata& metadata, MemberSettings settings,
                      const protocol::ConsumerProtocolSubscription& subscription);
/// Returns the settings of a member, which must be classic.
[[nodiscard]] MemberSettings classicSettingsOf(const MemberMetadata& metadata);

/// Returns the error for a heartbeat that cannot convert the group.
[[nodiscard]] std::unexpected<Error> cannotUpgrade(const ClassicGroup& group, std::string_view reason);
/// Returns the classic group's tombstone, and the records of the consumer group that replaces it.
[[nodiscard]] Result<std::vector<CoordinatorRecord>> upgradeRecords(const ClassicGroup& group,
                                                                    const image::ClusterImage& image);
/// Returns the classic group's record. A group that `rebalances` has no leader, so a coordinator that loads it
/// rebalances too. Its members keep what they own until then. Otherwise each gets its target.
[[nodiscard]] protocol::GroupMetadataValue downgradeRecord(const ConsumerGroup& group,
                                                           const std::set<const ConsumerMember*>& leaving,
                                                           bool rebalances, const image::ClusterImage& image,
                                                           Moment now);

}  // namespace klamm::broker::coordinator
