#include "server/standard_authorizer.h"

#include <algorithm>
#include <array>
#include <memory_resource>

#include "base/format.h"
#include "base/peer_text.h"
#include "image/acl_image.h"
#include "work/ip_address.h"

namespace klamm::broker::server {
namespace {

using image::Acl;
using image::AclImage;
using image::PatternType;
using image::Permission;

constexpr std::string_view kEveryUser = "User:*";

[[nodiscard]] std::string_view nameOf(Operation operation) {
  constexpr std::string_view kNames[] = {"Read",          "Write",           "Create",        "Delete",
                                         "Alter",         "Describe",        "ClusterAction", "DescribeConfigs",
                                         "AlterConfigs",  "IdempotentWrite", "CreateTokens",  "DescribeTokens",
                                         "TwoPhaseCommit"};
  return kNames[static_cast<int>(operation) - static_cast<int>(Operation::Read)];
}

[[nodiscard]] std::string_view nameOf(ResourceType type) {
  constexpr std::string_view kNames[] = {"topic", "group", "cluster", "transactional id", "delegation token", "user"};
  return kNames[static_cast<int>(type) - static_cast<int>(ResourceType::Topic)];
}

/// Only an allowed operation implies another. A denial implies nothing.
[[nodiscard]] bool concerns(const Acl& acl, Operation wanted) {
  using enum image::Operation;
  if (acl.operation == wanted || acl.operation == All) return true;
  if (acl.permission != Permission::Allow) return false;
  if (wanted == DescribeConfigs) return acl.operation == AlterConfigs;
  return wanted == Describe &&
         (acl.operation == Read || acl.operation == Write || acl.operation == Delete || acl.operation == Alter);
}

/// Collects what the ACLs say about one operation of one client.
class AclEvaluator {
 public:
  AclEvaluator(const RequestContext& request, Operation operation) : request_(request), operation_(operation) {
    principal_.append(request.principal.type);
    principal_.push_back(':');
    principal_.append(request.principal.name);
  }

  [[nodiscard]] std::string_view principal() const noexcept { return principal_; }

  [[nodiscard]] bool applies(const Acl& acl) const {
    return concerns(acl, operation_) && (acl.principal == principal() || acl.principal == kEveryUser) &&
           matchesHost(acl.host);
  }

  /// Takes in every pattern that covers the resource. If `kind` is Prefixed, `name` stands for all names that start
  /// with it, which a literal pattern does not cover.
  void evaluate(const AclImage& acls, ResourceType type, std::string_view name, PatternType kind) {
    isCovered = false;
    isAllowed = false;
    isDenied = false;
    if (kind == PatternType::Literal) add(acls.of(type, PatternType::Literal, name));
    add(acls.of(type, PatternType::Literal, image::kWildcard));
    for (auto range = acls.ofLongestPrefix(type, name); !range.empty();) {
      add(range);
      const std::size_t length = range.front()->name.size();
      range = length == 0 ? AclImage::Range() : acls.ofLongestPrefix(type, name.substr(0, length - 1));
    }
  }

  bool isCovered = false;
  bool isAllowed = false;
  bool isDenied = false;

 private:
  void add(AclImage::Range pattern) {
    if (pattern.empty()) return;
    isCovered = true;
    for (const std::string_view wanted : {principal(), kEveryUser}) {
      auto acl = std::partition_point(pattern.begin(), pattern.end(),
                                      [&](const auto& entry) { return entry->principal < wanted; });
      for (; acl != pattern.end() && (*acl)->principal == wanted; ++acl) {
        if (!applies(**acl)) continue;
        if ((*acl)->permission == Permission::Allow)
          isAllowed = true;
        else
          isDenied = true;
      }
    }
  }

  [[nodiscard]] bool matchesHost(const std::string& host) const {
    if (host == image::kWildcard) return true;
    if (const auto subnet = Subnet::parse(host)) return subnet->contains(request_.remote.host);
    return host == javaAddress(request_.remote.host);
  }

  const RequestContext& request_;
  Operation operation_;
  std::array<char, 512> storage_;  ///< avoids an allocation for each check
  std::pmr::monotonic_buffer_resource memory_{storage_.data(), storage_.size()};
  std::pmr::string principal_{&memory_};
};

}  // namespace

bool StandardAuthorizer::allows(const RequestContext& request, Operation operation, ResourceType type,
                                std::string_view name) const {
  AclEvaluator evaluator(request, operation);
  if (config_.superUsers.contains(evaluator.principal())) return true;
  if (!isLoaded()) return false;
  evaluator.evaluate(image_->acls(), type, name, PatternType::Literal);
  return evaluator.isCovered ? evaluator.isAllowed && !evaluator.isDenied : config_.allowsIfNoAcl;
}

bool StandardAuthorizer::allowsAny(const RequestContext& request, Operation operation, ResourceType type) const {
  if (allows(request, operation, type, "")) return true;  // only a wildcard covers the empty name
  if (!isLoaded()) return false;
  const AclImage& acls = image_->acls();
  AclEvaluator evaluator(request, operation);
  return std::any_of(acls.all().begin(), acls.all().end(), [&](const auto& acl) {
    if (acl->type != type || acl->permission != Permission::Allow || !evaluator.applies(*acl)) return false;
    evaluator.evaluate(acls, type, acl->name, acl->pattern);
    return !evaluator.isDenied;
  });
}

void StandardAuthorizer::logDenial(const RequestContext& request, Operation operation, ResourceType type,
                                   std::string_view name) const {
  if (!lines_.allows(request.received)) return;
  AclEvaluator evaluator(request, operation);
  if (isLoaded()) evaluator.evaluate(image_->acls(), type, name, PatternType::Literal);
  const char* reason = evaluator.isDenied ? "an ACL denies it" : "no ACL allows it";
  const std::uint64_t omitted = lines_.takeOmitted();
  log_.warn("denied {} on {} '{}' to {} from {} in a {} request: {}{}", nameOf(operation), nameOf(type),
            shortened(name), shortened(evaluator.principal()), request.remote.host, protocol::apiInfo(request.api).name,
            isLoaded() ? reason : "only super.users are served until this node has loaded the ACLs",
            omitted == 0 ? std::string() : formatted(" ({} earlier denials were not logged)", omitted));
}

}  // namespace klamm::broker::server
