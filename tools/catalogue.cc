#include "catalogue.h"

#include <fmt/format.h>

namespace klamm::tools {
namespace {

// A command that Kafka lacks also needs its name in own_tools in tools/CMakeLists.txt.
constexpr Tool kTools[] = {
    {"status", "show nodes, topics, unhealthy partitions and lag", statusCommand, runStatus, "", true},
    {"top", "refresh the status every second, with rates", topCommand, runTop, "", true},
    {"tail", "print the last records of a topic, and follow it", tailCommand, runTail, "", true},
    {"send", "send records with keys and headers, or from JSON", sendCommand, runSend, "", true},
    {"lag", "show a group's lag, and why it is stuck", lagCommand, runLag, "", true},
    {"topics", "create, list, describe, alter and delete topics", topicsCommand, runTopics, "TopicCommand"},
    {"configs", "show and change settings, quotas and SCRAM users", configsCommand, runConfigs, "ConfigCommand"},
    {"acls", "list, add and remove ACLs", aclsCommand, runAcls, "AclCommand"},
    {"console-producer", "send the lines of standard input to a topic", consoleProducerCommand, runConsoleProducer,
     "ConsoleProducer"},
    {"console-consumer", "print the records of topics", consoleConsumerCommand, runConsoleConsumer, "ConsoleConsumer"},
    {"consumer-groups", "list and describe groups, reset and delete their offsets", consumerGroupsCommand,
     runConsumerGroups, "ConsumerGroupCommand"},
    {"groups", "list groups of all types", groupsCommand, runGroups, "GroupsCommand"},
    {"verifiable-producer", "send numbers, print a line of JSON per record", verifiableProducerCommand,
     runVerifiableProducer, "VerifiableProducer"},
    {"verifiable-consumer", "read in a group, print a line of JSON per event", verifiableConsumerCommand,
     runVerifiableConsumer, "VerifiableConsumer"},
    {"producer-perf-test", "measure how fast records are sent and acknowledged", producerPerfTestCommand,
     runProducerPerfTest, "ProducerPerformance"},
    {"consumer-perf-test", "measure how fast records are read", consumerPerfTestCommand, runConsumerPerfTest,
     "ConsumerPerformance"},
    {"e2e-latency", "measure the time from sending a record to reading it", e2eLatencyCommand, runE2eLatency,
     "EndToEndLatency"},
    {"dump-log", "print a broker's log segments, indexes and snapshots", dumpLogCommand, runDumpLog, "DumpLogSegments"},
#ifdef KLAMM_WITH_BROKER
    {"storage", "format or inspect a node's data directories", storageCommand, runStorage, "StorageTool"},
#endif
    {"metadata-quorum", "show the controller quorum, add and remove controllers", metadataQuorumCommand,
     runMetadataQuorum, "MetadataQuorumCommand"},
    {"features", "show and change the feature levels of a cluster", featuresCommand, runFeatures, "FeatureCommand"},
    {"cluster", "show a cluster's id and endpoints, unregister brokers", clusterCommand, runCluster, "ClusterTool"},
    {"broker-api-versions", "show the APIs that each broker supports", brokerApiVersionsCommand, runBrokerApiVersions,
     "BrokerApiVersionsCommand"},
    {"leader-election", "elect preferred or unclean leaders", leaderElectionCommand, runLeaderElection,
     "LeaderElectionCommand"},
    {"reassign-partitions", "move partitions between brokers", reassignPartitionsCommand, runReassignPartitions,
     "ReassignPartitionsCommand"},
    {"log-dirs", "show the replicas in each log directory and their sizes", logDirsCommand, runLogDirs,
     "LogDirsCommand"},
    {"get-offsets", "print the offsets of partitions", getOffsetsCommand, runGetOffsets, "GetOffsetShell"},
    {"delete-records", "delete the records before an offset", deleteRecordsCommand, runDeleteRecords,
     "DeleteRecordsCommand"},
    {"redrive", "send dead letters back to their topics", redriveCommand, runRedrive},
    {"transactions", "inspect and abort transactions", transactionsCommand, runTransactions, "TransactionsCommand"},
    {"broker", "start klamm-broker", brokerCommand, runBroker},
    {"server-start", "start klamm-broker, with -daemon in the background", serverStartCommand, runServerStart, "Kafka"},
    {"server-stop", "stop the brokers that run in the background", serverStopCommand, runServerStop},
    {"run-class", "run a command by the name of its Java class", runClassCommand, runRunClass},
    {"ui", "serve a web console and Prometheus metrics", uiCommand, runUi, "", true},
    {"registry", "serve a schema registry for development and tests", registryCommand, runRegistry, "", true},
    {"completion", "print a shell completion script", completionCommand, runCompletion},
};

}  // namespace

std::span<const Tool> allTools() noexcept { return kTools; }

const Tool* findTool(std::string_view name) noexcept {
  for (const Tool& tool : kTools)
    if (tool.name == name) return &tool;
  return nullptr;
}

const Tool* findToolOfClass(std::string_view name) noexcept {
  if (!name.starts_with("kafka.") && !name.starts_with("org.apache.kafka.tools.")) return nullptr;
  const std::string_view mainClass = name.substr(name.rfind('.') + 1);
  for (const Tool& tool : kTools)
    if (!mainClass.empty() && tool.mainClass == mainClass) return &tool;
  return nullptr;
}

std::string programOf(const Tool& tool) { return tool.run == runCompletion ? "" : fmt::format("klamm-{}", tool.name); }

std::string overviewText() {
  std::string text =
      "klamm: quick commands, and native versions of Apache Kafka's console tools\n\n"
      "Usage: klamm COMMAND [options]      klamm COMMAND --help\n";
  for (const bool isQuick : {true, false}) {
    text += isQuick ? "\nQuick commands:\n" : "\nTools:\n";
    for (const Tool& tool : kTools)
      if (tool.isQuick == isQuick) text += fmt::format("  {:<21}{}\n", tool.name, tool.summary);
  }
  text += "\nExamples:\n";
  for (std::string_view left = kFirstSteps; !left.empty(); left.remove_prefix(left.find('\n') + 1))
    text += fmt::format("  {}\n", left.substr(0, left.find('\n')));
  return text +
         "  eval \"$(klamm completion bash)\"\n\n"
         "The tools' options, output and exit codes match Kafka 4.4. The program can also be run as klamm-topics,\n"
         "kafka-topics, kafka-topics.sh and so on.\n";
}

}  // namespace klamm::tools
