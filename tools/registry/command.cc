// klamm registry: serves a schema registry for any cluster.

#include <klamm/registry.h>

#include "common/client_config.h"
#include "common/duration_option.h"
#include "common/terminal.h"
#include "http_server/host.h"

namespace klamm::tools {
namespace {

constexpr Option kRegistryOptions[] = {
    kQuickBootstrap,
    kQuickConfig,
    kQuickProperty,
    {"port", Takes::Value, "PORT", "The port to listen on (default 8081); 0 picks one.", 'p'},
    {"host", Takes::Value, "ADDRESS", "The address to listen on (default 127.0.0.1). There is no TLS and no login."},
    {"allow-host", Takes::Value, "NAME", "Also accept requests for this host name. May be repeated."},
    {"topic", Takes::Value, "NAME", "The topic that stores the schemas (default _klamm_schemas)."},
    {"timeout", Takes::Value, "DURATION", "How long the start or a request waits for the cluster (default 20s)."},
};

constexpr std::uint16_t kRegistryPort = 8081;

int runRegistry(const Arguments& arguments) {
  if (!arguments.words().empty())
    throw UsageError("unexpected argument " + arguments.quoted(arguments.words()[0]) + ": pass an address with -b");
  EmbeddedRegistryOptions options;
  options.host = arguments.textOr("host", options.host);
  if (options.host.empty()) throw UsageError("--host must not be empty");
  options.port = arguments.port("port").value_or(kRegistryPort);
  options.allowedHosts = arguments.all("allow-host");
  options.topic = arguments.textOr("topic", options.topic);
  options.timeout = durationOption(arguments, "timeout", options.timeout);
  const EmbeddedRegistry registry(clientConfig(quickProperties(arguments, "klamm-registry"), ClientKind::Admin),
                                  options);
  const StopSignal stop;  // until here, a signal ends the process at once
  if (!broker::http::isLoopback(options.host))
    say("Warning: the registry has no login, so anyone who can reach it can change and delete schemas.");
  print("registry " + registry.url() + "\n");
  if (isTerminal(1)) print("\nThis registry is for development and tests. Ctrl-C stops it.\n");
  stop.wait();
  return 0;
}

}  // namespace

extern const Command kRegistryCommand = {
    .summary =
        "Serves a schema registry for development and tests; Ctrl-C stops it.\n"
        "It has Confluent's REST API, and stores the schemas in a topic of any Kafka cluster.\n"
        "Ids start at 1 in each new cluster, so a client that outlives a temporary cluster can decode\n"
        "with the wrong schema. Restart such clients, keep the cluster's data, or use GUIDs.",
    .usage = "[-b HOST:PORT] [options]",
    .examples =
        "  klamm registry                                  then: curl localhost:8081/subjects\n"
        "  klamm registry -b kafka.test:9093 --command-config tls.properties\n"
        "  klamm registry -b kafka:9092 --host 0.0.0.0 --allow-host registry      in a container\n"
        "  klamm cluster start --registry-port 8081 --data ./cluster              with a local cluster\n",
    .options = kRegistryOptions,
    .takesWords = true,
    .run = runRegistry};

}  // namespace klamm::tools
