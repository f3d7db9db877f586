// klamm metadata-quorum: Kafka's MetadataQuorumCommand.

#include <klamm/admin.h>

#include <filesystem>

#include "base/clock.h"
#include "base/config_providers.h"
#include "base/format.h"
#include "base/uuid.h"
#include "common/client_config.h"
#include "common/server_config.h"
#include "common/terminal.h"
#include "common/tools.h"
#include "kafka/quorum/describe.h"

namespace klamm::tools {
namespace {

constexpr Option kMetadataQuorumOptions[] = {
    kBootstrapServer,
    {"bootstrap-controller", Takes::Value, "HOST:PORT,...", "The controllers to connect to, instead of brokers."},
    {"command-config", Takes::Value, "FILE",
     "A .properties file with admin client settings. add-controller: the new controller's server.properties."},
    {"status", Takes::Nothing, "", "describe: leader, epoch, high watermark and voters."},
    {"replication", Takes::Nothing, "", "describe: how far each node has replicated the metadata."},
    {"human-readable", Takes::Nothing, "", "describe --replication: times as \"5 ms ago\"."},
    {"controller-id", Takes::Value, "ID", "remove-controller: its node id.", 'i'},
    {"controller-directory-id", Takes::Value, "ID", "remove-controller: the id of its metadata directory.", 'd'},
    {"unregister", Takes::Nothing, "", "remove-controller: remove its registration as well."},
    {"dry-run", Takes::Nothing, "", "Print the change without applying it."},
};

constexpr Verb kMetadataQuorumVerbs[] = {
    {"describe", "Show the quorum.", "status replication human-readable"},
    {"add-controller", "Make a running controller a voter.", "dry-run"},
    {"remove-controller", "Remove a controller from the voters.",
     "controller-id controller-directory-id unregister dry-run"},
};

void printQuorum(Admin& admin, const Arguments& arguments) {
  if (arguments.has("replication")) {
    std::optional<std::int64_t> now;
    const QuorumInfo quorum = admin.describeMetadataQuorum().get();
    if (arguments.has("human-readable")) now = systemClock().wallMillis();
    print(replicationText(quorum, now));
    return;
  }
  const std::string clusterId = admin.describeCluster().get().clusterId;
  print(statusText(clusterId, admin.describeMetadataQuorum().get()));
}

void checkDescribe(const Arguments& arguments) {
  if (arguments.has("status") && arguments.has("replication"))
    throw ToolError("Only one of --status or --replication should be specified with describe sub-command");
  if (!arguments.has("status") && !arguments.has("replication"))
    throw ToolError("One of --status or --replication must be specified with describe sub-command");
  if (arguments.has("status") && arguments.has("human-readable"))
    throw ToolError("The option --human-readable is only supported along with --replication");
}

/// A client needs only the connection settings from a node's file. The other keys would cause useless warnings.
bool isForClients(std::string_view key) {
  return key.starts_with("ssl.") || key.starts_with("sasl.") || key == "security.protocol" || key == "client.id" ||
         key.ends_with("timeout.ms") || key == "klamm.proxy" || key == "klamm.address.map" ||
         key == "client.dns.lookup" || key == kExpandedKeys;
}

/// A controller's details, read from its server.properties and metadata directory.
struct Controller {
  std::int32_t id = -1;
  std::string directoryId = {};
  std::vector<RaftVoterEndpoint> endpoints = {};
};

Controller controllerOf(const PropertyMap& properties) {
  constexpr std::string_view hint = " Is this a valid controller configuration file?";
  const auto fail = [&](std::string_view problem) {
    throw ToolError(formatted("{} configuration file.{}", problem, hint));
  };
  const config::BrokerConfig node = serverConfigOf(properties);
  if (!node.isSet("node.id") && !node.isSet("broker.id")) fail("node.id not found in");
  if (!config::isController(node)) fail("process.roles did not contain 'controller' in");
  Controller controller{.id = orThrow(config::nodeIdOf(node))};
  const std::string directory = config::metadataDirectoryOf(node);
  const std::string file = directory + "/meta.properties";
  if (!std::filesystem::exists(file)) throw ToolError("Unable to read meta.properties from " + directory);
  const auto stored = valueOf(readPropertiesFile(file), "directory.id");
  if (!stored) throw ToolError("No directory id found in " + directory);
  controller.directoryId = *stored;
  controller.endpoints = controllerEndpoints(node);
  return controller;
}

void addController(Admin& admin, const Controller& controller, bool dryRun) {
  std::string endpoints;
  for (const RaftVoterEndpoint& endpoint : controller.endpoints)
    endpoints.append(endpoints.empty() ? "" : ", ").append(textOf(endpoint));
  if (!dryRun) admin.addRaftVoter(controller.id, controller.directoryId, controller.endpoints).get();
  print(formatted("{} controller {} with directory id {} and endpoints: {}\n", dryRun ? "DRY RUN of adding" : "Added",
                  controller.id, controller.directoryId, endpoints));
}

/// Explains how to finish removing a controller.
std::string unregisterHint(std::int32_t id) {
  return formatted(
      ". To unregister the controller from the cluster, run `kafka-cluster.sh unregister-controller --id {}`.", id);
}

void removeController(Admin& admin, const Arguments& arguments) {
  const std::int32_t id = *arguments.int32("controller-id");
  const std::string directoryId = arguments.required("controller-directory-id");
  const bool dryRun = arguments.has("dry-run");
  const bool unregister = arguments.has("unregister");
  const auto failedToRemove = [&](const KafkaException& error) {
    return ToolError(formatted("Failed to remove KRaft voter {}: {}{}", id, reasonOf(error), unregisterHint(id)));
  };
  try {
    if (!dryRun) admin.removeRaftVoter(id, directoryId).get();
  } catch (const VoterNotFoundException& error) {
    if (unregister) throw failedToRemove(error);
    throw;
  } catch (const UnsupportedVersionException& error) {
    if (unregister) throw failedToRemove(error);
    throw;
  }
  print(formatted("{} KRaft controller {} with directory id {}\n", dryRun ? "DRY RUN of removing" : "Removed", id,
                  directoryId));
  if (!unregister) return;
  try {
    if (!dryRun) admin.unregisterController(id).get();
  } catch (const KafkaException& error) {
    throw ToolError(formatted("Failed to unregister controller {}: {}{}", id, reasonOf(error), unregisterHint(id)));
  }
  print(formatted("{} KRaft controller {}\n", dryRun ? "DRY RUN of unregistering" : "Unregistered", id));
}

void checkRemoval(const Arguments& arguments) {
  static_cast<void>(arguments.required("controller-id"));
  const std::string directoryId = arguments.required("controller-directory-id");
  const std::int32_t id = *arguments.int32("controller-id");
  if (id < 0) throw ToolError(formatted("Invalid negative --controller-id: {}", id));
  if (!Uuid::parse(directoryId))
    throw ToolError("Failed to parse --controller-directory-id: '" + directoryId + "' is not 22 characters of base64");
}

int runMetadataQuorum(const Arguments& arguments) {
  const std::string_view verb = arguments.verb();
  const auto file = arguments.text("command-config");
  if (file && !std::filesystem::exists(*file)) throw ToolError("Properties file " + *file + " does not exist.");
  PropertyMap properties = readProperties(
      arguments, {.file = "command-config", .deprecatedFile = "", .properties = "", .deprecatedProperties = ""});
  Controller controller;
  if (verb == "describe") {
    checkDescribe(arguments);
  } else if (verb == "remove-controller") {
    checkRemoval(arguments);
  } else {
    if (!file)
      throw ToolError(
          "You must supply the configuration file of the controller you are adding when using add-controller.");
    controller = controllerOf(properties);
    std::erase_if(properties, [](const auto& property) { return !isForClients(property.first); });
  }
  Admin admin(adminConfig(arguments, std::move(properties), "klamm-metadata-quorum"));
  if (verb == "describe")
    printQuorum(admin, arguments);
  else if (verb == "remove-controller")
    removeController(admin, arguments);
  else
    addController(admin, controller, arguments.has("dry-run"));
  return 0;
}

}  // namespace

extern const Command kMetadataQuorumCommand = {
    .summary = "Shows the quorum of controllers that stores a cluster's metadata, and changes its voters.",
    .usage = "--bootstrap-server HOST:PORT (describe | add-controller | remove-controller) [options]",
    .examples =
        "  klamm metadata-quorum --bootstrap-server localhost:9092 describe --status\n"
        "  klamm metadata-quorum --bootstrap-server localhost:9092 describe --replication --human-readable\n"
        "  klamm metadata-quorum --bootstrap-server localhost:9092 --command-config server.properties add-controller\n",
    .options = kMetadataQuorumOptions,
    .verbs = kMetadataQuorumVerbs,
    .run = runMetadataQuorum};

}  // namespace klamm::tools
