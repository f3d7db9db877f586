// The part of ClientConnection that enforces quotas.

#include "server/client_connection.h"
#include "server/client_quota_manager.h"
#include "server/server.h"

namespace klamm::broker::server {

/// Logins and the traffic between brokers are exempt from the request quota.
bool ClientConnection::hasRequestQuota(const RequestContext& request) const {
  const ClientQuotaManager* quotas = server_ == nullptr ? nullptr : server_->quotas_;
  if (quotas == nullptr || !quotas->isEnabled(QuotaType::Request) || stage_ != Stage::Ready) return false;
  return !server_->isPeer(listener_, request.clientId) ||
         !request.holds(Operation::ClusterAction, ResourceType::Cluster, image::kClusterName);
}

Millis ClientConnection::requestThrottle(const RequestContext& request) const {
  return hasRequestQuota(request) ? server_->quotas_->throttleTime(QuotaType::Request, request, received_) : Millis(0);
}

void ClientConnection::chargeRequestTime(const RequestContext& request) const {
  if (!hasRequestQuota(request)) return;
  const TimePoint now = server_->transport_.loop().now();
  const std::chrono::duration<double, std::centi> percent = now - request.received;
  server_->quotas_->record(QuotaType::Request, request, percent.count(), now);
}

void ClientConnection::throttleFor(Millis time) {
  const auto connection = connection_.lock();
  if (server_ == nullptr || connection == nullptr) return;
  throttledUntil_ = std::max(throttledUntil_, server_->transport_.loop().now() + time);
  throttle_.setAt(throttledUntil_);
  paused_ = true;
  connection->pauseReading();
}

void ClientConnection::endThrottle() {
  if (awaitsBroker_) {
    closeAsExcess();
    return;
  }
  continueReading();
}

/// A client that is refused at once would reconnect at once.
void ClientConnection::refuse() {
  if (throttledUntil_ <= received_) {
    closeAsExcess();
    return;
  }
  throttle_.setAt(throttledUntil_);
}

}  // namespace klamm::broker::server
