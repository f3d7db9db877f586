#pragma once
// Decides requests by the ACLs in the cluster's metadata.

#include <memory>
#include <string_view>
#include <utility>

#include "base/logging.h"
#include "config/authorizer_config.h"
#include "image/cluster_image.h"
#include "server/line_limiter.h"
#include "server/request_context.h"

namespace klamm::broker::server {

/// Kafka's StandardAuthorizer. The first of these rules that applies decides:
///
///     1. a super user                                   allowed
///     2. the ACLs are not loaded yet                    denied
///     3. a matching ACL denies the operation            denied
///     4. a matching ACL allows or implies it            allowed
///     5. no ACL covers the resource, for any principal  allow.everyone.if.no.acl.found
///     6. otherwise                                      denied
///
/// Threading: the loop.
class StandardAuthorizer final : public Authorizer {
 public:
  StandardAuthorizer(config::AuthorizerConfig config, Log log) : config_(std::move(config)), log_(std::move(log)) {}

  /// Uses this image's ACLs from now on. The first image must include every change from before the process started.
  void load(std::shared_ptr<const image::ClusterImage> image) noexcept { image_ = std::move(image); }
  [[nodiscard]] bool isLoaded() const noexcept override { return image_ != nullptr; }

  [[nodiscard]] bool allows(const RequestContext& request, Operation operation, ResourceType type,
                            std::string_view name) const override;
  [[nodiscard]] bool allowsAny(const RequestContext& request, Operation operation, ResourceType type) const override;
  void logDenial(const RequestContext& request, Operation operation, ResourceType type,
                 std::string_view name) const override;

 private:
  static constexpr std::uint32_t kLinesPerSecond = 10;

  config::AuthorizerConfig config_;
  Log log_;
  std::shared_ptr<const image::ClusterImage> image_;
  mutable LineLimiter lines_{kLinesPerSecond};
};

}  // namespace klamm::broker::server
