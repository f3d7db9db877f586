#pragma once
// The admin client without exceptions or futures. Admin, the C API and mocks build on it.

#include <klamm/admin_types.h>
#include <klamm/config.h>
#include <klamm/error.h>

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace [[gnu::visibility("default")]] klamm {
namespace detail {

struct Nothing {};

/// A value or an error.
template <class T>
struct Outcome {
  Error error = {};
  T value = {};
};
template <class T>
using OutcomeCallback = std::function<void(Outcome<T>)>;
template <class Key, class T>
using Outcomes = std::map<Key, Outcome<T>>;
/// Called once, with an outcome for every requested key.
template <class Key, class T>
using OutcomesCallback = std::function<void(Outcomes<Key, T>)>;

/// See Admin for the methods. Each callback runs exactly once, normally on the I/O thread. It runs inside the call if
/// the backend is closed or the request is empty. Threading: thread-safe.
class AdminBackend {
 public:
  virtual ~AdminBackend() = default;

  using TextOutcomes = OutcomesCallback<std::string, Nothing>;
  virtual void createTopics(std::vector<NewTopic> topics, const AdminOptions& options,
                            OutcomesCallback<std::string, CreatedTopic> done) = 0;
  virtual void deleteTopics(std::vector<std::string> names, const AdminOptions& options, TextOutcomes done) = 0;
  virtual void deleteTopicsById(std::vector<std::string> ids, const AdminOptions& options, TextOutcomes done) = 0;
  virtual void listTopics(const AdminOptions& options, OutcomeCallback<std::map<std::string, TopicListing>> done) = 0;
  virtual void describeTopics(std::vector<std::string> names, const AdminOptions& options,
                              OutcomesCallback<std::string, TopicDescription> done) = 0;
  virtual void describeTopicsById(std::vector<std::string> ids, const AdminOptions& options,
                                  OutcomesCallback<std::string, TopicDescription> done) = 0;
  virtual void createPartitions(std::map<std::string, NewPartitions> topics, const AdminOptions& options,
                                TextOutcomes done) = 0;
  virtual void listPartitionReassignments(std::optional<TopicPartitions> partitions, const AdminOptions& options,
                                          OutcomeCallback<std::map<TopicPartition, PartitionReassignment>> done) = 0;
  virtual void listOffsets(std::map<TopicPartition, OffsetSpec> partitions, const AdminOptions& options,
                           OutcomesCallback<TopicPartition, ListedOffset> done) = 0;
  virtual void deleteRecords(std::map<TopicPartition, RecordsToDelete> partitions, const AdminOptions& options,
                             OutcomesCallback<TopicPartition, DeletedRecords> done) = 0;

  virtual void electLeaders(ElectionType type, std::optional<TopicPartitions> partitions, const AdminOptions& options,
                            OutcomeCallback<std::map<TopicPartition, Error>> done) = 0;
  virtual void alterPartitionReassignments(
      std::map<TopicPartition, std::optional<NewPartitionReassignment>> reassignments, const AdminOptions& options,
      OutcomesCallback<TopicPartition, Nothing> done) = 0;
  virtual void describeLogDirs(std::vector<std::int32_t> brokers, const AdminOptions& options,
                               OutcomesCallback<std::int32_t, std::map<std::string, LogDirDescription>> done) = 0;
  virtual void describeReplicaLogDirs(std::vector<TopicPartitionReplica> replicas, const AdminOptions& options,
                                      OutcomesCallback<TopicPartitionReplica, ReplicaLogDirInfo> done) = 0;
  virtual void alterReplicaLogDirs(std::map<TopicPartitionReplica, std::string> logDirs, const AdminOptions& options,
                                   OutcomesCallback<TopicPartitionReplica, Nothing> done) = 0;

  virtual void listConfigResources(std::set<ConfigResource::Type> types, const AdminOptions& options,
                                   OutcomeCallback<std::vector<ConfigResource>> done) = 0;
  virtual void incrementalAlterConfigs(std::map<ConfigResource, std::vector<AlterConfigOp>> changes,
                                       const AdminOptions& options, OutcomesCallback<ConfigResource, Nothing> done) = 0;
  virtual void describeConfigs(std::vector<ConfigResource> resources, const AdminOptions& options,
                               OutcomesCallback<ConfigResource, std::vector<ConfigEntry>> done) = 0;
  virtual void describeCluster(const AdminOptions& options, OutcomeCallback<ClusterDescription> done) = 0;
  virtual void unregisterBroker(std::int32_t brokerId, const AdminOptions& options, OutcomeCallback<Nothing> done) = 0;
  virtual void unregisterController(std::int32_t controllerId, const AdminOptions& options,
                                    OutcomeCallback<Nothing> done) = 0;

  virtual void describeMetadataQuorum(const AdminOptions& options, OutcomeCallback<QuorumInfo> done) = 0;
  virtual void addRaftVoter(std::int32_t voterId, std::string voterDirectoryId,
                            std::vector<RaftVoterEndpoint> endpoints, const AdminOptions& options,
                            OutcomeCallback<Nothing> done) = 0;
  virtual void removeRaftVoter(std::int32_t voterId, std::string voterDirectoryId, const AdminOptions& options,
                               OutcomeCallback<Nothing> done) = 0;

  virtual void describeFeatures(const AdminOptions& options, OutcomeCallback<FeatureMetadata> done) = 0;
  virtual void updateFeatures(std::map<std::string, FeatureUpdate> updates, const AdminOptions& options,
                              TextOutcomes done) = 0;

  virtual void listGroups(const AdminOptions& options, OutcomeCallback<std::vector<GroupListing>> done) = 0;
  virtual void describeConsumerGroups(std::vector<std::string> groups, const AdminOptions& options,
                                      OutcomesCallback<std::string, ConsumerGroupDescription> done) = 0;
  virtual void describeClassicGroups(std::vector<std::string> groups, const AdminOptions& options,
                                     OutcomesCallback<std::string, ClassicGroupDescription> done) = 0;
  virtual void removeMembersFromConsumerGroup(std::string group, std::vector<std::string> instanceIds,
                                              const AdminOptions& options, TextOutcomes done) = 0;
  virtual void removeAllMembersFromConsumerGroup(std::string group, const AdminOptions& options,
                                                 OutcomeCallback<Nothing> done) = 0;
  virtual void listConsumerGroupOffsets(std::map<std::string, std::optional<TopicPartitions>> groups,
                                        const AdminOptions& options, OutcomesCallback<std::string, OffsetMap> done) = 0;
  virtual void deleteConsumerGroups(std::vector<std::string> groups, const AdminOptions& options,
                                    TextOutcomes done) = 0;
  virtual void deleteConsumerGroupOffsets(std::string group, TopicPartitions partitions, const AdminOptions& options,
                                          OutcomesCallback<TopicPartition, Nothing> done) = 0;
  virtual void alterConsumerGroupOffsets(std::string group, OffsetMap offsets, const AdminOptions& options,
                                         OutcomesCallback<TopicPartition, Nothing> done) = 0;

  virtual void listTransactions(TransactionFilter filter, const AdminOptions& options,
                                OutcomeCallback<std::vector<TransactionListing>> done) = 0;
  virtual void describeTransactions(std::vector<std::string> ids, const AdminOptions& options,
                                    OutcomesCallback<std::string, TransactionDescription> done) = 0;
  virtual void describeProducers(TopicPartitions partitions, const AdminOptions& options,
                                 OutcomesCallback<TopicPartition, std::vector<ProducerState>> done) = 0;
  virtual void abortTransaction(AbortTransactionSpec transaction, const AdminOptions& options,
                                OutcomeCallback<Nothing> done) = 0;
  virtual void fenceProducers(std::vector<std::string> ids, const AdminOptions& options,
                              OutcomesCallback<std::string, FencedProducer> done) = 0;

  virtual void createAcls(std::vector<AclBinding> acls, const AdminOptions& options,
                          OutcomesCallback<AclBinding, Nothing> done) = 0;
  virtual void describeAcls(AclBindingFilter filter, const AdminOptions& options,
                            OutcomeCallback<std::vector<AclBinding>> done) = 0;
  virtual void deleteAcls(std::vector<AclBindingFilter> filters, const AdminOptions& options,
                          OutcomesCallback<AclBindingFilter, std::vector<AclBinding>> done) = 0;
  virtual void describeClientQuotas(ClientQuotaFilter filter, const AdminOptions& options,
                                    OutcomeCallback<std::map<ClientQuotaEntity, ClientQuotas>> done) = 0;
  virtual void alterClientQuotas(std::vector<ClientQuotaAlteration> alterations, const AdminOptions& options,
                                 OutcomesCallback<ClientQuotaEntity, Nothing> done) = 0;
  virtual void describeUserScramCredentials(
      std::vector<std::string> users, const AdminOptions& options,
      OutcomeCallback<std::map<std::string, std::vector<ScramCredentialInfo>>> done) = 0;
  virtual void alterUserScramCredentials(std::vector<UserScramCredentialAlteration> alterations,
                                         const AdminOptions& options, TextOutcomes done) = 0;

  /// Fails pending calls with Closed. Returns within milliseconds.
  virtual void close() = 0;
};

/// Creates the backend. Returns null and sets `error` if the configuration is invalid.
[[nodiscard]] std::unique_ptr<AdminBackend> makeAdminBackend(const Config& config, Error& error);

}  // namespace detail
}  // namespace klamm
