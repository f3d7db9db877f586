// klamm acls: Kafka's AclCommand.

#include <klamm/admin.h>

#include <iostream>

#include "base/format.h"
#include "base/text.h"
#include "common/client_config.h"
#include "common/lists.h"
#include "common/styled_text.h"
#include "common/terminal.h"
#include "common/tools.h"
#include "kafka/acls/selection.h"

namespace klamm::tools {
namespace {

constexpr Option kAclsOptions[] = {
    kBootstrapServer,
    {"bootstrap-controller", Takes::Value, "HOST:PORT,...", "Connect to these controllers instead of brokers."},
    kAdminConfigFile,
    {"list", Takes::Nothing, "", "Print the ACLs of the selected resources, or of all resources."},
    {"add", Takes::Nothing, "", "Add ACLs to the selected resources."},
    {"remove", Takes::Nothing, "", "Remove ACLs. Without a principal, remove all ACLs of the selected resources."},
    {"force", Takes::Nothing, "", "With --remove, do not ask for confirmation."},
    {"topic", Takes::Value, "NAME", "Select this topic, or '*' for all topics; may be repeated."},
    {"group", Takes::Value, "ID", "Select this group, or '*' for all groups; may be repeated."},
    {"cluster", Takes::Nothing, "", "Select the cluster."},
    {"transactional-id", Takes::Value, "ID", "Select this transactional id, or '*' for all; may be repeated."},
    {"delegation-token", Takes::Value, "ID", "Select this delegation token, or '*' for all; may be repeated."},
    {"user-principal", Takes::Value, "PRINCIPAL",
     "Select this user as the owner of delegation tokens; may be repeated."},
    {"resource-pattern-type", Takes::Value, "TYPE",
     "literal (the default) or prefixed. --list and --remove also accept any for both types, and match for all ACLs "
     "that "
     "apply to the resource, including wildcards and prefixes."},
    {"allow-principal", Takes::Value, "User:NAME", "The principal to allow, or 'User:*' for all; may be repeated."},
    {"deny-principal", Takes::Value, "User:NAME", "The principal to deny; may be repeated. A denial always wins."},
    {"allow-host", Takes::Value, "ADDRESS", "Limit --allow-principal to this IP address; may be repeated."},
    {"deny-host", Takes::Value, "ADDRESS", "Limit --deny-principal to this IP address; may be repeated."},
    {"operation", Takes::Value, "NAME",
     "All (the default), Read, Write, Create, Delete, Alter, Describe, ClusterAction, DescribeConfigs, AlterConfigs, "
     "IdempotentWrite, CreateTokens, DescribeTokens or TwoPhaseCommit; may be repeated."},
    {"producer", Takes::Nothing, "",
     "Select Write, Describe and Create on topics, and Write and Describe on transactional ids."},
    {"idempotent", Takes::Nothing, "",
     "With --producer, also select IdempotentWrite on the cluster, which brokers before Kafka 2.8 require."},
    {"consumer", Takes::Nothing, "", "Select Read and Describe on topics, and Read on groups."},
    {"principal", Takes::Value, "User:NAME", "With --list, print only the ACLs of this principal; may be repeated."},
};

constexpr RetiredOption kRetiredAclsOptions[] = {
    // As an abbreviation of --user-principal, it would make --remove delete the ACLs of all users.
    {"user", "user is not a recognized option. Did you mean --allow-principal User:NAME?"},
    {"authorizer-properties",
     "--authorizer-properties is no longer supported. Use --bootstrap-server with the address of a broker"}};

void checkAclOptions(const Arguments& arguments) {
  const auto has = [&](std::string_view option) { return arguments.has(option); };
  if (int{has("list")} + int{has("add")} + int{has("remove")} != 1)
    throw UsageError("Command must include exactly one action: --list, --add, --remove.");
  arguments.rejectTogether("list",
                           {"producer", "consumer", "allow-host", "allow-principal", "deny-host", "deny-principal"});
  for (const std::string_view role : {"producer", "consumer"})
    arguments.rejectTogether(role, {"operation", "deny-principal", "deny-host"});
  if (has("principal") && !has("list")) throw UsageError("The --principal option is only available if --list is set");
  if (has("producer") && !has("topic")) throw UsageError("With --producer you must specify a --topic");
  if (has("idempotent") && !has("producer"))
    throw UsageError("The --idempotent option is only available if --producer is set");
  const bool hasProducerResource = has("cluster") || has("transactional-id");
  if (has("consumer") && (!has("topic") || !has("group") || (hasProducerResource && !has("producer"))))
    throw UsageError(
        "With --consumer you must specify a --topic and a --group and no --cluster or --transactional-id option "
        "should be specified.");
  // Kafka's tool ignores the following options, and so adds or removes more than they say.
  for (const std::string side : {"allow", "deny"})
    if (has(side + "-host") && !has(side + "-principal"))
      throw UsageError(formatted("--{0}-host needs --{0}-principal", side));
  if (has("remove") && !has("allow-principal") && !has("deny-principal"))
    for (const std::string_view option : {"operation", "producer", "consumer"})
      if (has(option))
        throw UsageError(formatted(
            "--remove with --{0} needs a principal, as in --allow-principal User:NAME. To remove all ACLs of the "
            "resource, omit --{0}",
            option));
  if (has("list") && has("operation")) say("Warning: --operation has no effect with --list.");
}

std::string patternText(const ResourcePattern& pattern) {
  return formatted("ResourcePattern(resourceType={}, name={}, patternType={})", toString(pattern.resourceType),
                   pattern.name, toString(pattern.patternType));
}

std::string entryText(const AccessControlEntry& entry) {
  return formatted("(principal={}, host={}, operation={}, permissionType={})", entry.principal, entry.host,
                   toString(entry.operation), toString(entry.permissionType));
}

std::string entryLines(const AclEntries& entries) {
  std::string lines;
  for (const AccessControlEntry& entry : entries) lines += "\t" + entryText(entry) + "\n";
  return lines;
}

void printAcls(const std::vector<AclBinding>& acls, const std::optional<std::string>& principal) {
  AclsByPattern shown;
  for (const AclBinding& acl : acls)
    if (!principal || acl.entry.principal == *principal) shown[acl.pattern].insert(acl.entry);
  if (principal) print(formatted("ACLs for principal `{}`\n", *principal));
  for (const auto& [pattern, entries] : shown)
    print(formatted("Current ACLs for resource `{}`:\n{}\n", patternText(pattern), entryLines(entries)));
}

void listAcls(Admin& admin, const Arguments& arguments) {
  const std::set<std::string> principals = principalsOf(arguments, "principal");
  const std::set<ResourcePattern> patterns = patternsOf(arguments);
  std::vector<AclBinding> acls;
  if (patterns.empty()) acls = admin.describeAcls().get();
  for (const ResourcePattern& pattern : patterns)
    for (AclBinding& acl : admin.describeAcls({pattern.toFilter()}).get()) acls.push_back(std::move(acl));
  if (principals.empty()) printAcls(acls, std::nullopt);
  for (const std::string& principal : principals) printAcls(acls, principal);
}

void addAcls(Admin& admin, const ResourcePattern& pattern, AclEntries entries) {
  for (const AclBinding& acl : admin.describeAcls({pattern.toFilter()}).get())
    if (entries.erase(acl.entry) != 0)
      print(formatted("Acl (pattern={}, entry={}) already exists.\n", patternText(pattern), entryText(acl.entry)));
  if (entries.empty()) return;
  print(formatted("Adding ACLs for resource `{}`: \n {}\n", patternText(pattern), entryLines(entries)));
  std::vector<AclBinding> acls;
  for (const AccessControlEntry& entry : entries) acls.push_back({pattern, entry});
  admin.createAcls(std::move(acls)).all.get();
}

bool confirmRemoval(const ResourcePattern& pattern, const AclEntries& entries) {
  const std::string action =
      entries.empty() ? "delete all ACLs for" : "remove ACLs: \n " + entryLines(entries) + " from";
  print(formatted("Are you sure you want to {} resource filter `{}`? (y/n)\n", action, patternText(pattern)));
  std::string answer;
  if (!std::getline(std::cin, answer))
    throw ToolError("There is no answer on standard input. Use --force to remove ACLs without one.");
  return lowerCase(answer) == "y";
}

void removeAcls(Admin& admin, const ResourcePattern& pattern, const AclEntries& entries) {
  std::vector<AclBindingFilter> filters;
  for (const AccessControlEntry& entry : entries) filters.push_back({pattern.toFilter(), entry.toFilter()});
  if (entries.empty()) filters.push_back({pattern.toFilter()});
  admin.deleteAcls(std::move(filters)).all.get();
}

void runAclAction(Admin& admin, const Arguments& arguments) {
  if (arguments.has("list")) {
    listAcls(admin, arguments);
    return;
  }
  for (const auto& [pattern, entries] : selectedAcls(arguments)) {
    if (arguments.has("add"))
      addAcls(admin, pattern, entries);
    else if (arguments.has("force") || confirmRemoval(pattern, entries))
      removeAcls(admin, pattern, entries);
  }
}

int runAcls(const Arguments& arguments) {
  checkAclOptions(arguments);
  Admin admin(adminConfig(arguments, "klamm-acls"));
  try {
    runAclAction(admin, arguments);
  } catch (const KafkaException& error) {
    throw ToolError(formatted("Error while executing ACL command: {}", printable(error.what())));
  }
  return 0;
}

}  // namespace

extern const Command kAclsCommand = {
    .summary = "Lists, adds and removes ACLs.",
    .usage = "--bootstrap-server HOST:PORT --list | --add | --remove [options]",
    .examples =
        "  klamm acls --bootstrap-server localhost:9092 --add --allow-principal User:alice --producer --topic orders\n"
        "  klamm acls --bootstrap-server localhost:9092 --list --topic orders --resource-pattern-type match\n"
        "  klamm acls --bootstrap-server localhost:9092 --remove --allow-principal User:bob --operation Read --group "
        "audit\n",
    .options = kAclsOptions,
    .retired = kRetiredAclsOptions,
    .destructiveOptions = "add,remove",
    .run = runAcls};

}  // namespace klamm::tools
