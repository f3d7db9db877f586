#include "server/certificate_reloader.h"

#include <algorithm>
#include <filesystem>
#include <set>
#include <system_error>
#include <utility>

#include "base/config_providers.h"
#include "base/format.h"
#include "base/peer_text.h"
#include "base/text.h"
#include "config/store_keys.h"
#include "net/tls/engine.h"
#include "server/listener_config.h"

namespace klamm::broker::server {
namespace {

/// Returns the listeners whose stores `settings` name.
template <class Map>
[[nodiscard]] std::set<std::string> listenersIn(const Map& settings) {
  std::set<std::string> listeners;
  for (const auto& [key, value] : settings)
    if (config::isReloadableKey(key)) listeners.insert(config::scopeOf(key).listener);
  return listeners;
}

[[nodiscard]] image::ConfigMap storesOf(std::string_view listener, image::ConfigMap settings) {
  std::erase_if(settings, [&](const auto& setting) {
    return !config::isReloadableKey(setting.first) || config::scopeOf(setting.first).listener != listener;
  });
  return settings;
}

[[nodiscard]] std::unexpected<Error> refuseStores(std::string_view listener, std::string_view reason) {
  return fail(ErrorCode::InvalidRequest, formatted("listener {}: {}", shortened(listener), reason));
}

/// Opening a pipe would block the loop.
[[nodiscard]] bool isSpecialFile(std::string_view path) {
  std::error_code ignored;
  return std::filesystem::is_other(trimmed(path), ignored);
}

}  // namespace

void CertificateReloader::add(const std::string& listener, std::shared_ptr<const net::TlsContext> context) {
  if (!context) return;
  Contexts& contexts = listeners_[lowerCase(listener)];
  auto& slot = context->role() == net::TlsRole::Server ? contexts.server : contexts.client;
  slot = std::move(context);
}

Status CertificateReloader::check(const Changes& changes, bool replacesAll) const {
  image::ConfigMap after = stored_ ? *stored_ : image::ConfigMap();
  std::set<std::string> changed = listenersIn(changes);
  if (replacesAll) {
    changed.merge(listenersIn(after));
    after.clear();
  }
  for (const auto& [key, value] : changes) {
    after.erase(key);
    if (value) after.emplace(key, *value);
  }
  const std::set<std::string> remaining = listenersIn(after);
  for (const std::string& listener : changed) {
    const auto current = listeners_.find(listener);
    if (current == listeners_.end()) {
      if (remaining.contains(listener)) return refuseStores(listener, "this broker has no such TLS listener");
      continue;
    }
    KLAMM_TRY_ASSIGN(const Contexts next, load(listener, after));
    KLAMM_TRY(checkPeers(listener, next));
  }
  return {};
}

Status CertificateReloader::checkPeers(const std::string& listener, const Contexts& next) const {
  if (!next.server || !next.client) return {};
  const Contexts& current = listeners_.at(listener);
  Status works = net::TlsEngine::tryHandshake(current.client, next.server);
  if (works) works = net::TlsEngine::tryHandshake(next.client, current.server);
  if (works) return {};
  return refuseStores(
      listener, "brokers with the old and the new stores could not connect to each other: " + works.error().context());
}

void CertificateReloader::apply(const image::ClusterImage& image, std::int32_t nodeId) {
  const image::ConfigResource self{image::ConfigResourceType::Broker, std::to_string(nodeId)};
  const auto found = image.allConfigs().find(self);
  const auto before = std::exchange(stored_, found == image.allConfigs().end() ? nullptr : found->second);
  if (before == stored_) return;
  std::set<std::string> changed = listenersIn(image.configs(self));
  if (before) changed.merge(listenersIn(*before));
  for (const auto& [listener, current] : listeners_) {
    if (!changed.contains(listener)) continue;
    const Result<Contexts> next = load(listener, image.configs(self));
    // New settings have passed check(). With the old ones, the files may hold what it has refused.
    const bool isUnchecked = next && before && storesOf(listener, *before) == storesOf(listener, image.configs(self));
    Status usable;
    if (!next)
      usable = fail(next.error());
    else if (isUnchecked)
      usable = checkPeers(listener, *next);
    if (!usable) {
      log_.error("keeping the old certificates of {}", usable.error().context());
      continue;
    }
    if (current.server) current.server->replaceWith(next->server);
    if (current.client) current.client->replaceWith(next->client);
    log_.info("reloaded the certificates of listener {}", listener);
  }
}

Result<CertificateReloader::Contexts> CertificateReloader::load(const std::string& listener,
                                                                const image::ConfigMap& settings) const {
  config::BrokerConfig::Entries entries(file_.entries().begin(), file_.entries().end());
  for (const auto& [key, value] : storesOf(listener, settings)) {
    if (key.ends_with(".location") && isSpecialFile(value))
      return refuseStores(listener, shortened(value) + " is not a regular file");
    entries.emplace_back(key, value);
  }
  const auto config = config::BrokerConfig::make(entries);
  if (!config) return refuseStores(listener, config.error().context());
  Contexts contexts = listeners_.at(listener);
  for (auto* context : {&contexts.server, &contexts.client}) {
    if (!*context) continue;
    auto next = tlsOf(*config, listener, (*context)->role());
    if (!next) return fail(ErrorCode::InvalidRequest, hideExpanded(file_.entries(), next.error().context()));
    KLAMM_TRY(checkNames(listener, *net::TlsContext::current(*context), **next));
    *context = *std::move(next);
  }
  return contexts;
}

/// A new subject would change the node's principal, and a lost name would lock out the clients that use it.
Status CertificateReloader::checkNames(const std::string& listener, const net::TlsContext& current,
                                       const net::TlsContext& next) const {
  if (!current.hasCertificate()) return {};
  const net::CertificateNames before = current.names();
  const net::CertificateNames after = next.names();
  if (lowerCase(before.subject) != lowerCase(after.subject) && !file_.flag("ssl.allow.dn.changes")) {
    return refuseStores(listener, formatted("the new certificate is for {} instead of {}, which requires "
                                            "ssl.allow.dn.changes=true",
                                            after.subject, before.subject));
  }
  if (file_.flag("ssl.allow.san.changes")) return {};
  for (const std::string& name : before.alternatives) {
    if (std::find(after.alternatives.begin(), after.alternatives.end(), name) != after.alternatives.end()) continue;
    return refuseStores(
        listener, formatted("the new certificate lacks the name {}, which requires ssl.allow.san.changes=true", name));
  }
  return {};
}

}  // namespace klamm::broker::server
