#include "admin/network_admin.h"

#include <klamm/detail/cancellation.h>
#include <klamm/exceptions.h>

#include <atomic>

#include "client/config/checked_config.h"
#include "client/config/client_config.h"
#include "client/config/config_table.h"
#include "client/metrics/metric_group.h"

namespace klamm::detail {

Metrics NetworkAdmin::metrics() const {
  if (!owningProcess_.isCurrent())
    throwError({ErrorCode::IllegalState, "cannot use an admin client in a forked child: create a new one there"});
  Metrics metrics;
  const client::MetricGroup group{metrics, "admin-client-metrics", {{"client-id", client_->settings().clientId}}};
  group.addConnections(client_->network().stats());
  return metrics;
}

void NetworkAdmin::close() {
  // ~Admin() may call this in a forked child, where the loop's locks may be held by a thread that no longer exists.
  if (!owningProcess_.isCurrent()) return;
  client_->loop().post([this] { router_.shutDown(); });  // runs before the tasks that client_->close() posts
  client_->close();
}

Result<std::unique_ptr<NetworkAdmin>> NetworkAdmin::start(const Config& config) {
  const CancellationGuard noCancel;
  client::CheckedConfig checked(config, ClientKind::Admin);
  static std::atomic<int> count = 0;  // as in Java, so that clients share no quota
  const int number = ++count;
  auto parsed = client::clientSettings(checked.config(), ClientKind::Admin, "adminclient-" + std::to_string(number));
  checked.add(parsed);
  KLAMM_TRY(checked.status());
  client::ClientSettings settings = *std::move(parsed);
  // The shared metadata has no topics. Calls that request topics set this flag themselves.
  settings.allowAutoTopicCreation = false;
  const Duration timeout = settings.apiTimeout;
  const Log log = client::logOf(config, settings.clientId);
  KLAMM_TRY_ASSIGN(auto client, client::Client::start(std::move(settings), log));
  client->metadata().requestUpdate("starting");  // later calls must not depend on the bootstrap addresses
  return std::make_unique<NetworkAdmin>(std::move(client), timeout);
}

}  // namespace klamm::detail
