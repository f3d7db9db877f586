#pragma once
// The sub-commands of klamm.

#include <stdexcept>
#include <string>
#include <vector>

#include "common/arguments.h"

namespace klamm::tools {

/// How a sub-command was called.
struct Call {
  std::string name;                ///< for the help, e.g. "klamm topics" or "kafka-topics.sh"
  std::vector<std::string> words;  ///< arguments after the name
};

/// An error whose message is printed verbatim, because scripts match Kafka's messages. Threading: value type.
class ToolError : public std::runtime_error {
 public:
  using std::runtime_error::runtime_error;
};

/// Parses the arguments of `command`. Returns nullopt if it has handled --help or --version.
[[nodiscard]] std::optional<Arguments> readCall(const Command& command, const Call& call);

/// Returns the text of a file or pipe of at most 256 MiB.
[[nodiscard]] std::string readTextFile(const std::string& path);

// Each returns the exit code, or throws UsageError for a bad command line and KafkaException for a failure.
int runStatus(const Call& call);
int runTop(const Call& call);
int runLag(const Call& call);
int runTopics(const Call& call);
int runConsoleProducer(const Call& call);
int runConsoleConsumer(const Call& call);
int runConsumerGroups(const Call& call);
int runGroups(const Call& call);
int runVerifiableProducer(const Call& call);
int runVerifiableConsumer(const Call& call);
int runProducerPerfTest(const Call& call);
int runConsumerPerfTest(const Call& call);
int runDumpLog(const Call& call);
int runMetadataQuorum(const Call& call);
int runFeatures(const Call& call);
int runCluster(const Call& call);
int runBrokerApiVersions(const Call& call);
int runLeaderElection(const Call& call);
int runReassignPartitions(const Call& call);
int runLogDirs(const Call& call);
int runGetOffsets(const Call& call);
int runTransactions(const Call& call);
int runStorage(const Call& call);
int runRegistry(const Call& call);
int runUi(const Call& call);
int runBroker(const Call& call);
int runConfigs(const Call& call);
int runAcls(const Call& call);
int runDeleteRecords(const Call& call);
int runRedrive(const Call& call);
int runTail(const Call& call);
int runSend(const Call& call);
int runE2eLatency(const Call& call);
int runServerStart(const Call& call);
int runServerStop(const Call& call);
int runRunClass(const Call& call);
int runCompletion(const Call& call);

// The options of each tool. klamm-broker parses its own arguments; a test checks them against its table here.
[[nodiscard]] const Command& statusCommand() noexcept;
[[nodiscard]] const Command& topCommand() noexcept;
[[nodiscard]] const Command& lagCommand() noexcept;
[[nodiscard]] const Command& topicsCommand() noexcept;
[[nodiscard]] const Command& consoleProducerCommand() noexcept;
[[nodiscard]] const Command& consoleConsumerCommand() noexcept;
[[nodiscard]] const Command& consumerGroupsCommand() noexcept;
[[nodiscard]] const Command& groupsCommand() noexcept;
[[nodiscard]] const Command& verifiableProducerCommand() noexcept;
[[nodiscard]] const Command& verifiableConsumerCommand() noexcept;
[[nodiscard]] const Command& producerPerfTestCommand() noexcept;
[[nodiscard]] const Command& consumerPerfTestCommand() noexcept;
[[nodiscard]] const Command& dumpLogCommand() noexcept;
[[nodiscard]] const Command& metadataQuorumCommand() noexcept;
[[nodiscard]] const Command& featuresCommand() noexcept;
[[nodiscard]] const Command& clusterCommand() noexcept;
[[nodiscard]] const Command& brokerApiVersionsCommand() noexcept;
[[nodiscard]] const Command& leaderElectionCommand() noexcept;
[[nodiscard]] const Command& reassignPartitionsCommand() noexcept;
[[nodiscard]] const Command& logDirsCommand() noexcept;
[[nodiscard]] const Command& getOffsetsCommand() noexcept;
[[nodiscard]] const Command& transactionsCommand() noexcept;
[[nodiscard]] const Command& storageCommand() noexcept;
[[nodiscard]] const Command& registryCommand() noexcept;
[[nodiscard]] const Command& uiCommand() noexcept;
[[nodiscard]] const Command& brokerCommand() noexcept;
[[nodiscard]] const Command& configsCommand() noexcept;
[[nodiscard]] const Command& aclsCommand() noexcept;
[[nodiscard]] const Command& deleteRecordsCommand() noexcept;
[[nodiscard]] const Command& redriveCommand() noexcept;
[[nodiscard]] const Command& tailCommand() noexcept;
[[nodiscard]] const Command& sendCommand() noexcept;
[[nodiscard]] const Command& e2eLatencyCommand() noexcept;
[[nodiscard]] const Command& serverStartCommand() noexcept;
[[nodiscard]] const Command& serverStopCommand() noexcept;
[[nodiscard]] const Command& runClassCommand() noexcept;
[[nodiscard]] const Command& completionCommand() noexcept;

}  // namespace klamm::tools
