#include "kafka/acls/selection.h"

#include <utility>
#include <vector>

#include "base/format.h"
#include "base/text.h"
#include "common/lists.h"
#include "common/terminal.h"

namespace klamm::tools {
namespace {

using AclOperations = std::set<AclOperation>;

constexpr std::pair<std::string_view, ResourceType> kResourceOptions[] = {
    {"topic", ResourceType::Topic},
    {"group", ResourceType::Group},
    {"transactional-id", ResourceType::TransactionalId},
    {"delegation-token", ResourceType::DelegationToken},
    {"user-principal", ResourceType::User},
};

AclOperations operationsOn(ResourceType type) {
  using enum AclOperation;
  switch (type) {
    case ResourceType::Topic:
      return {All, Read, Write, Create, Delete, Alter, Describe, DescribeConfigs, AlterConfigs};
    case ResourceType::Group:
      return {All, Read, Delete, Describe, DescribeConfigs, AlterConfigs};
    case ResourceType::Cluster:
      return {All, Create, Alter, Describe, ClusterAction, DescribeConfigs, AlterConfigs, IdempotentWrite};
    case ResourceType::TransactionalId:
      return {All, Write, Describe, TwoPhaseCommit};
    case ResourceType::User:
      return {All, CreateTokens, DescribeTokens};
    default:
      return {All, Describe};
  }
}

/// Parses a name such as "DescribeConfigs" or "DESCRIBE_CONFIGS", in any case. It must suit the resource type.
AclOperation parseOperation(std::string_view text, ResourceType type) {
  const auto folded = [](std::string_view name) {
    std::string letters = lowerCase(trimmed(name));
    std::erase(letters, '_');
    return letters;
  };
  std::vector<std::string_view> names;
  for (const AclOperation operation : operationsOn(type)) {
    if (folded(toString(operation)) == folded(text)) return operation;
    names.push_back(toString(operation));
  }
  throw UsageError(formatted("ResourceType {} only supports operations [{}]", toString(type), joinList(names, ", ")));
}

/// Returns the operations that the options select on a type of resource.
AclOperations selectedOperations(const Arguments& arguments, ResourceType type) {
  using enum AclOperation;
  const bool isProducer = arguments.has("producer");
  const bool isConsumer = arguments.has("consumer");
  AclOperations operations;
  for (const std::string& name : arguments.all("operation")) operations.insert(parseOperation(name, type));
  if (!isProducer && !isConsumer && operations.empty()) return {All};
  if (isProducer && type == ResourceType::Topic) operations.insert({Write, Describe, Create});
  if (isProducer && type == ResourceType::TransactionalId) operations.insert({Write, Describe});
  if (arguments.has("idempotent") && type == ResourceType::Cluster) operations.insert(IdempotentWrite);
  if (isConsumer && type == ResourceType::Topic) operations.insert({Read, Describe});
  if (isConsumer && type == ResourceType::Group) operations.insert(Read);
  return operations;
}

/// `side` is "allow" or "deny".
void addEntries(AclEntries& entries, const Arguments& arguments, const std::string& side,
                const AclOperations& operations) {
  const auto permission = side == "allow" ? AclPermissionType::Allow : AclPermissionType::Deny;
  std::vector<std::string> hosts = arguments.all(side + "-host");
  if (hosts.empty()) hosts.emplace_back("*");
  for (const std::string& principal : principalsOf(arguments, side + "-principal"))
    for (const std::string& host : hosts)
      for (const AclOperation operation : operations)
        entries.insert({.principal = principal,
                        .host = std::string(trimmed(host)),
                        .operation = operation,
                        .permissionType = permission});
}

PatternType patternTypeOf(const Arguments& arguments) {
  const std::string text = arguments.textOr("resource-pattern-type", "literal");
  for (const PatternType type : {PatternType::Literal, PatternType::Prefixed, PatternType::Any, PatternType::Match}) {
    if (lowerCase(toString(type)) != lowerCase(text)) continue;
    if (arguments.has("add") && (type == PatternType::Any || type == PatternType::Match))
      throw UsageError(
          formatted("A '--resource-pattern-type' value of '{}' is not valid when adding acls.", toString(type)));
    return type;
  }
  throw UsageError("Cannot parse argument '" + text + "' of option resource-pattern-type");
}

}  // namespace

std::set<std::string> principalsOf(const Arguments& arguments, std::string_view option) {
  std::set<std::string> principals;
  for (const std::string& text : arguments.all(option)) {
    if (text.find(':') == std::string::npos)
      throw UsageError("expected a string in format principalType:principalName but got " + text);
    principals.emplace(trimmed(text));
  }
  return principals;
}

std::set<ResourcePattern> patternsOf(const Arguments& arguments) {
  const PatternType patternType = patternTypeOf(arguments);
  std::set<ResourcePattern> patterns;
  for (const auto& [option, type] : kResourceOptions) {
    for (const std::string_view name : arguments.all(option))  // Kafka's tool does not trim transactional ids
      patterns.insert({type, std::string(type == ResourceType::TransactionalId ? name : trimmed(name)), patternType});
  }
  if (arguments.has("idempotent") || (arguments.has("cluster") && patternType == PatternType::Literal))
    patterns.insert({ResourceType::Cluster, ResourcePattern::kClusterName});
  else if (arguments.has("cluster"))
    say("Warning: --cluster has no effect unless --resource-pattern-type is literal.");
  return patterns;
}

AclsByPattern selectedAcls(const Arguments& arguments) {
  AclsByPattern acls;
  for (const ResourcePattern& pattern : patternsOf(arguments)) {
    const AclOperations operations = selectedOperations(arguments, pattern.resourceType);
    if (operations.empty()) {
      say(formatted("Warning: {} '{}' is ignored, because the role needs no access to it.",
                    toString(pattern.resourceType), pattern.name));
      continue;
    }
    for (const char* side : {"allow", "deny"}) addEntries(acls[pattern], arguments, side, operations);
    if (arguments.has("add") && acls[pattern].empty())
      throw UsageError("You must specify one of: --allow-principal, --deny-principal when trying to add ACLs.");
  }
  if (acls.empty())
    throw UsageError(
        "You must provide at least one resource: --topic <topic> or --cluster or --group <group> or "
        "--delegation-token <Delegation Token ID>");
  return acls;
}

}  // namespace klamm::tools
