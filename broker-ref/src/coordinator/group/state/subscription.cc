#include "coordinator/group/state/subscription.h"

#include <algorithm>

#include "base/bytes.h"
#include "protocol/codec.h"
#include "protocol/records/consumer_protocol_subscription.h"

namespace klamm::broker::coordinator {
namespace {

constexpr std::size_t kVersionSize = sizeof(std::int16_t);

}  // namespace

std::optional<std::vector<std::string>> subscribedTopics(const Buffer& metadata) {
  if (metadata.size() < kVersionSize) return std::nullopt;
  auto subscription =
      protocol::decode<protocol::ConsumerProtocolSubscription>(metadata.slice(kVersionSize), /*version=*/0);
  if (!subscription) return std::nullopt;
  return std::move(subscription->topics);
}

std::size_t claimedTopics(const Buffer& metadata) noexcept {
  if (metadata.size() < kVersionSize + sizeof(std::int32_t)) return 0;
  return static_cast<std::size_t>(std::max(0, loadBigEndian<std::int32_t>(metadata.view().data() + kVersionSize)));
}

}  // namespace klamm::broker::coordinator
