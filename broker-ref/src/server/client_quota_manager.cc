#include "server/client_quota_manager.h"

#include <algorithm>
#include <iterator>

#include "base/check.h"
#include "base/format.h"
#include "work/ip_address.h"

namespace klamm::broker::server {
namespace {

using Seconds = std::chrono::duration<double>;

/// The longest throttle time that a response can carry.
constexpr Duration kMaxThrottle = Millis(INT32_MAX);
/// Clients that reconnect instead of waiting must not lock out those that share their quota for hours.
constexpr Duration kMaxOldDebt = std::chrono::minutes(5);
/// Approximate size of a bucket and its index entry, without the key.
constexpr std::size_t kBucketBytes = 160;
/// A consumer that has used up its burst fetches this much of its rate at a time, which keeps the flow even.
constexpr Seconds kSmallestFetch{0.1};

[[nodiscard]] Duration durationOf(double seconds) {
  return std::chrono::duration_cast<Duration>(std::min(Seconds(seconds), Seconds(kMaxThrottle)));
}

[[nodiscard]] Millis throttleOf(Duration debt) {
  return std::chrono::round<Millis>(std::clamp(debt, Duration::zero(), kMaxThrottle));
}

/// As in Kafka, not even the default applies to an empty client id.
[[nodiscard]] std::optional<double> rateFor(const std::map<std::string, double, std::less<>>& rates,
                                            std::string_view name) {
  auto found = rates.find(name);
  if (found == rates.end()) found = rates.find("");
  return found == rates.end() || name.empty() ? std::nullopt : std::optional(found->second);
}

}  // namespace

ClientQuotaManager::ClientQuotaManager(const config::BrokerConfig& config)
    : window_(durationOf(config.real("quota.window.size.seconds"))) {
  // Kafka averages a rate over all windows but the current one, and mutations over all of them.
  const Duration burst = durationOf(Seconds(window_).count() * std::max(config.real("quota.window.num") - 1, 1.0));
  const Duration mutationBurst =
      durationOf(config.real("controller.quota.window.size.seconds") * config.real("controller.quota.window.num"));
  limits_ = {{{image::kProducerByteRate, burst},
              {image::kConsumerByteRate, burst},
              {image::kRequestPercentage, burst},
              {image::kControllerMutationRate, mutationBurst},
              {image::kConnectionCreationRate, burst}}};
}

void ClientQuotaManager::update(const std::shared_ptr<const image::ClientQuotas>& quotas) {
  if (quotas_ == quotas) return;
  quotas_ = quotas;
  for (Limits& limits : limits_) limits = {limits.key, limits.burst};
  if (quotas == nullptr) {
    evict(TimePoint::max());
    return;
  }
  for (const auto& [entity, values] : quotas->entities) {
    for (Limits& limits : limits_) {
      const auto value = values.find(limits.key);
      if (value != values.end() && value->second > 0) add(limits, entity, value->second);
    }
  }
}

void ClientQuotaManager::add(Limits& limits, const image::QuotaEntity& entity, double rate) {
  const auto nameOf = [&](std::string_view type) {
    const auto part = entity.find(type);
    return part == entity.end() ? std::nullopt : std::optional(part->second.value_or(""));
  };
  const auto user = nameOf(image::kUserEntity);
  const auto client = nameOf(image::kClientIdEntity);
  if (user && client) {
    limits.users[*user].clients[*client] = rate;
  } else if (user) {
    limits.users[*user].total = rate;
  } else if (client) {
    limits.clients[*client] = rate;
  } else if (const auto ip = nameOf(image::kIpEntity)) {
    limits.clients[javaAddress(*ip)] = rate;  // an IPv6 address has many spellings
  }
}

ClientQuotaManager::Bucket* ClientQuotaManager::find(QuotaType type, std::string_view user, std::string_view clientId,
                                                     TimePoint now) {
  const Limits& limits = limitsOf(type);
  for (const std::string_view name : {user, std::string_view()}) {
    const auto found = limits.users.find(name);
    if (found == limits.users.end()) continue;
    if (const auto rate = rateFor(found->second.clients, clientId)) return &bucketOf(type, user, clientId, *rate, now);
    if (const auto rate = found->second.total) return &bucketOf(type, user, "", *rate, now);
  }
  const auto rate = rateFor(limits.clients, clientId);
  return rate ? &bucketOf(type, "", clientId, *rate, now) : nullptr;
}

ClientQuotaManager::Bucket& ClientQuotaManager::bucketOf(QuotaType type, std::string_view user,
                                                         std::string_view clientId, double rate, TimePoint now) {
  key_.clear();
  appendFormatted(key_, "{}:{}:{}{}", static_cast<int>(type), user.size(), user, clientId);
  if (const auto found = byKey_.find(key_); found != byKey_.end()) {
    buckets_.splice(buckets_.end(), buckets_, found->second);
  } else {
    bytes_ += kBucketBytes + key_.size();
    evict(now);
    buckets_.push_back({.key = key_, .isOfUser = clientId.empty()});
    byKey_.emplace(buckets_.back().key, std::prev(buckets_.end()));
  }
  Bucket& bucket = buckets_.back();
  if (bucket.rate != rate || bucket.fullAt < now) bucket.fullAt = now;
  bucket.rate = rate;
  return bucket;
}

/// A full bucket is the same as none. A user's debt stays, or the user could clear it with a flood of client ids.
void ClientQuotaManager::evict(TimePoint now) {
  for (auto left = buckets_.size(); left > 0 && (bytes_ > kMaxBytes || buckets_.front().fullAt <= now); --left) {
    if (buckets_.front().isOfUser && buckets_.front().fullAt > now) {
      buckets_.splice(buckets_.end(), buckets_, buckets_.begin());
      continue;
    }
    const std::size_t size = kBucketBytes + buckets_.front().key.size();
    KLAMM_CHECK(size <= bytes_);
    bytes_ -= size;
    byKey_.erase(buckets_.front().key);
    buckets_.pop_front();
  }
}

Millis ClientQuotaManager::record(QuotaType type, const RequestContext& client, double amount, TimePoint now) {
  Bucket* bucket = find(type, client.principal.name, client.clientId, now);
  if (bucket == nullptr) return {};
  // As in Kafka, a request quota pauses a client for at most one window. Its debt could then grow without end.
  const bool isCapped = type == QuotaType::Request;
  const Duration burst = limitsOf(type).burst;
  const Duration cost = durationOf(amount / bucket->rate);
  const Duration oldDebt = type == QuotaType::ControllerMutation ? kMaxThrottle : kMaxOldDebt;
  const TimePoint limit = isCapped ? now + 2 * burst : std::max(bucket->fullAt, now + burst + oldDebt + cost);
  bucket->fullAt = std::min(bucket->fullAt + cost, limit);
  const Duration debt = bucket->fullAt - now - burst;
  return throttleOf(isCapped ? std::min(debt, window_) : debt);
}

/// Consumers that share a quota take turns as long as each one waits for its throttle time. The limit on the debt stops
/// those that reconnect instead.
std::int32_t ClientQuotaManager::maxFetchBytes(const RequestContext& client, TimePoint now) {
  const Bucket* bucket = find(QuotaType::Fetch, client.principal.name, client.clientId, now);
  if (bucket == nullptr) return INT32_MAX;
  const Duration burst = limitsOf(QuotaType::Fetch).burst;
  const Seconds credit = now + burst - bucket->fullAt;
  if (credit < -burst) return 0;
  return static_cast<std::int32_t>(
      std::clamp<double>(std::max(credit, kSmallestFetch).count() * bucket->rate, 1, INT32_MAX));
}

Millis ClientQuotaManager::admitConnection(std::string_view ip, TimePoint now) {
  Bucket* bucket = isEnabled(QuotaType::Connection) ? find(QuotaType::Connection, "", javaAddress(ip), now) : nullptr;
  if (bucket == nullptr) return {};
  const TimePoint fullAt = bucket->fullAt + durationOf(1 / bucket->rate);
  const Millis throttle = throttleOf(std::min(fullAt - now - limitsOf(QuotaType::Connection).burst, window_));
  if (throttle == Millis(0)) bucket->fullAt = fullAt;
  return throttle;
}

}  // namespace klamm::broker::server
