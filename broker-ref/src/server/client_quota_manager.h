#pragma once
// Measures what each client uses, and says how long it must pause to stay within its quotas. Pure: time is an argument.

#include <array>
#include <cstddef>
#include <cstdint>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "base/clock.h"
#include "config/broker_config.h"
#include "image/client_quotas.h"
#include "server/request_context.h"

namespace klamm::broker::server {

/// The quotas count bytes, percent of a second, partitions and connections.
enum class QuotaType : std::uint8_t { Produce, Fetch, Request, ControllerMutation, Connection };

/// A client gets the first of these quotas that is set, separately for each type:
///
///     user and client id        default user and client id        client id
///     user and default id       default user and default id       default id
///     user                      default user                      (read column by column)
///
/// Clients share a quota if they agree in the parts that its entity has. A default thus applies to each name by itself.
///
/// Each use of a quota is a token bucket. It holds a burst of several windows and refills at the quota's rate. A client
/// may overdraw it, and is then throttled until the debt is repaid. A new rate starts with a full bucket.
///
/// Threading: one thread.
class ClientQuotaManager {
 public:
  /// Memory for the buckets. Beyond it, the one that has been unused the longest is dropped.
  static constexpr std::size_t kMaxBytes = std::size_t{8} * 1024 * 1024;

  explicit ClientQuotaManager(const config::BrokerConfig& config);

  /// Takes the quotas of a new image. Null means that there are none.
  void update(const std::shared_ptr<const image::ClientQuotas>& quotas);
  /// Returns whether any client has a quota of this type.
  [[nodiscard]] bool isEnabled(QuotaType type) const noexcept {
    return !limitsOf(type).users.empty() || !limitsOf(type).clients.empty();
  }

  /// Charges the client, and returns its throttle time.
  Millis record(QuotaType type, const RequestContext& client, double amount, TimePoint now);
  [[nodiscard]] Millis throttleTime(QuotaType type, const RequestContext& client, TimePoint now) {
    return record(type, client, 0, now);
  }
  /// Returns the size limit for a consumer's fetch, or 0 if it is so far in debt that it must get no records.
  [[nodiscard]] std::int32_t maxFetchBytes(const RequestContext& client, TimePoint now);
  /// Counts a new connection and returns zero, or returns how long to hold the connection before closing it.
  [[nodiscard]] Millis admitConnection(std::string_view ip, TimePoint now);

  [[nodiscard]] std::size_t bucketCount() const noexcept { return buckets_.size(); }

 private:
  /// Rates by client id or address. The empty name is the default.
  using Rates = std::map<std::string, double, std::less<>>;
  struct UserLimits {
    Rates clients = {};
    std::optional<double> total = {};
  };
  struct Limits {
    std::string_view key = {};
    Duration burst = {};
    std::map<std::string, UserLimits, std::less<>> users = {};  ///< the empty name is the default
    Rates clients = {};
  };
  struct Bucket {
    std::string key = {};
    bool isOfUser = false;
    double rate = 0;
    TimePoint fullAt = {};
  };

  [[nodiscard]] const Limits& limitsOf(QuotaType type) const noexcept {
    return limits_[static_cast<std::size_t>(type)];
  }
  static void add(Limits& limits, const image::QuotaEntity& entity, double rate);
  /// Returns null if the client has no quota.
  [[nodiscard]] Bucket* find(QuotaType type, std::string_view user, std::string_view clientId, TimePoint now);
  [[nodiscard]] Bucket& bucketOf(QuotaType type, std::string_view user, std::string_view clientId, double rate,
                                 TimePoint now);
  void evict(TimePoint now);

  Duration window_;
  std::array<Limits, 5> limits_;  ///< by QuotaType
  std::shared_ptr<const image::ClientQuotas> quotas_;
  std::list<Bucket> buckets_;  ///< the most recently used is last
  std::map<std::string_view, std::list<Bucket>::iterator> byKey_;
  std::size_t bytes_ = 0;
  std::string key_;  ///< reused, so that a look-up allocates nothing
};

}  // namespace klamm::broker::server
