// klamm cluster: Kafka's ClusterTool. "cluster start" and "cluster run" are separate commands.

#include <klamm/admin.h>

#include <algorithm>

#include "base/format.h"
#include "common/client_config.h"
#include "common/terminal.h"
#include "common/tools.h"
#include "kafka/cluster/api_versions.h"

namespace klamm::tools {
namespace {

constexpr Option kClusterOptions[] = {
    kBootstrapServer,
    {"bootstrap-controller", Takes::Value, "HOST:PORT,...", "The controllers to connect to, instead of brokers.", 'C'},
    {"command-config", Takes::Value, "FILE", "A .properties file with admin client settings. Also -F.", 'c'},
    {"config", Takes::Value, "", ""},
    {"id", Takes::Value, "ID", "unregister, unregister-controller: the node id.", 'i'},
    {"include-fenced-brokers", Takes::Nothing, "",
     "list-endpoints: include brokers that have lost contact with the controller."},
};

constexpr Verb kClusterVerbs[] = {
    {"start", "Start a cluster on this machine: see klamm cluster start --help.", ""},
    {"run", "Run a command with its own cluster: see klamm cluster run --help.", ""},
    {"cluster-id", "Show the id of the cluster.", ""},
    {"list-endpoints", "Show where the brokers or controllers listen.", "include-fenced-brokers"},
    {"unregister", "Remove the registration of a broker that will not return.", "id"},
    {"unregister-controller", "Remove the registration of a controller that will not return.", "id"},
    {"api-versions", "Show the APIs that each node supports.", ""},
};

void listEndpoints(Admin& admin, bool fromControllers, bool includeFenced) {
  std::vector<Node> nodes;
  try {
    nodes = admin.describeCluster({.includeFencedBrokers = includeFenced}).get().nodes;
  } catch (const UnsupportedVersionException& error) {
    throw ToolError(reasonOf(error));
  }
  std::size_t hostWidth = 0;
  std::size_t rackWidth = 0;
  for (const Node& node : nodes) {
    hostWidth = std::max(hostWidth, node.host.size());
    rackWidth = std::max(rackWidth, node.rack.value_or("").size());
  }
  if (hostWidth == 0) hostWidth = 100;
  if (rackWidth == 0) rackWidth = 10;
  const auto row = [&](std::string_view id, std::string_view hostName, std::string_view port, std::string_view rackName,
                       std::string_view state, std::string_view type) {
    const std::string middle = fromControllers ? "" : formatted("{:<10} ", state);
    print(formatted("{:<10} {:<{}} {:<10} {:<{}} {}{:<15}\n", id, hostName, hostWidth, port, rackName, rackWidth,
                    middle, type));
  };
  row("ID", "HOST", "PORT", "RACK", "STATE", "ENDPOINT_TYPE");
  for (const Node& node : nodes)
    row(std::to_string(node.id), node.host, std::to_string(node.port), node.rack.value_or("null"),
        node.isFenced ? "fenced" : "unfenced", fromControllers ? "controller" : "broker");
}

void unregister(Admin& admin, std::int32_t id, bool isController) {
  try {
    if (isController)
      admin.unregisterController(id).get();
    else
      admin.unregisterBroker(id).get();
    print(formatted("{} {} is no longer registered.\n", isController ? "Controller" : "Broker", id));
  } catch (const UnsupportedVersionException&) {
    throw ToolError(formatted("The target cluster does not support the {} unregistration API.",
                              isController ? "controller" : "broker"));
  }
}

int runCluster(const Arguments& arguments) {
  const std::string_view verb = arguments.verb();
  if (verb == "start" || verb == "run") throw UsageError(formatted("'{}' must come before the options", verb));
  const bool toControllers = arguments.has("bootstrap-controller");
  const auto id = arguments.int32("id");
  if (verb.starts_with("unregister") && !id) throw UsageError("argument --id/-i is required");
  if (toControllers && arguments.has("include-fenced-brokers"))
    throw ToolError("The option --include-fenced-brokers is only supported with --bootstrap-server option");
  Admin admin(adminConfig(
      arguments,
      readProperties(
          arguments,
          {.file = "command-config", .deprecatedFile = "config", .properties = "", .deprecatedProperties = ""}),
      "klamm-cluster"));
  if (verb == "cluster-id")
    print("Cluster ID: " + admin.describeCluster().get().clusterId + "\n");
  else if (verb == "list-endpoints")
    listEndpoints(admin, toControllers, arguments.has("include-fenced-brokers"));
  else if (verb == "api-versions")
    printApiVersions(admin);
  else
    unregister(admin, *id, verb == "unregister-controller");
  return 0;
}

}  // namespace

extern const Command kClusterCommand = {
    .summary = "Starts a cluster, lists its nodes, and unregisters nodes.",
    .usage =
        "start [-n N] [--data DIRECTORY] | run [-n N] -- COMMAND... | "
        "(cluster-id | list-endpoints | unregister | unregister-controller | api-versions) --bootstrap-server "
        "HOST:PORT",
    .examples =
        "  klamm cluster start -n 3\n"
        "  klamm cluster run -- go test ./...\n"
        "  klamm cluster cluster-id --bootstrap-server localhost:9092\n"
        "  klamm cluster list-endpoints --bootstrap-server localhost:9092 --include-fenced-brokers\n"
        "  klamm cluster unregister --bootstrap-server localhost:9092 --id 3\n",
    .options = kClusterOptions,
    .verbs = kClusterVerbs,
    .run = runCluster};

}  // namespace klamm::tools
