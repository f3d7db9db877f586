#pragma once
// The admin client without exceptions or futures. Admin and the C API build on it.

#include <klamm/admin_types.h>
#include <klamm/config.h>
#include <klamm/detail/export.h>
#include <klamm/error.h>
#include <klamm/metrics.h>

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace klamm::detail {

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
/// Called once. Admin fails a requested key that has no outcome.
template <class Key, class T>
using OutcomesCallback = std::function<void(Outcomes<Key, T>)>;

/// See Admin for the methods. Each callback runs exactly once, normally on the I/O thread. It runs inside the call if
/// the backend is closed or the request is empty. A method that is not overridden fails with IllegalState.
/// Threading: thread-safe.
class KLAMM_EXPORT AdminBackend {
 public:
  virtual ~AdminBackend() = default;

  using TextOutcomes = OutcomesCallback<std::string, Nothing>;
  virtual void createTopics(std::vector<NewTopic> topics, const CreateOptions& options,
                            OutcomesCallback<std::string, CreatedTopic> done);
  virtual void deleteTopics(std::vector<std::string> names, const DeleteTopicsOptions& options, TextOutcomes done);
  virtual void deleteTopicsById(std::vector<std::string> ids, const DeleteTopicsOptions& options, TextOutcomes done);
  virtual void listTopics(const ListTopicsOptions& options, OutcomeCallback<std::map<std::string, TopicListing>> done);
  virtual void describeTopics(std::vector<std::string> names, const DescribeOptions& options,
                              OutcomesCallback<std::string, TopicDescription> done);
  virtual void describeTopicsById(std::vector<std::string> ids, const DescribeOptions& options,
                                  OutcomesCallback<std::string, TopicDescription> done);
  virtual void createPartitions(std::map<std::string, NewPartitions> topics, const CreateOptions& options,
                                TextOutcomes done);
  virtual void listPartitionReassignments(std::optional<TopicPartitions> partitions, const AdminOptions& options,
                                          OutcomeCallback<std::map<TopicPartition, PartitionReassignment>> done);
  virtual void listOffsets(std::map<TopicPartition, OffsetSpec> partitions, const ListOffsetsOptions& options,
                           OutcomesCallback<TopicPartition, ListedOffset> done);
  virtual void deleteRecords(std::map<TopicPartition, RecordsToDelete> partitions, const AdminOptions& options,
                             OutcomesCallback<TopicPartition, DeletedRecords> done);

  virtual void electLeaders(ElectionType type, std::optional<TopicPartitions> partitions, const AdminOptions& options,
                            OutcomeCallback<std::map<TopicPartition, Error>> done);
  virtual void alterPartitionReassignments(
      std::map<TopicPartition, std::optional<NewPartitionReassignment>> reassignments,
      const ReassignmentOptions& options, OutcomesCallback<TopicPartition, Nothing> done);
  virtual void describeLogDirs(std::vector<std::int32_t> brokers, const AdminOptions& options,
                               OutcomesCallback<std::int32_t, std::map<std::string, LogDirDescription>> done);
  virtual void describeReplicaLogDirs(std::vector<TopicPartitionReplica> replicas, const AdminOptions& options,
                                      OutcomesCallback<TopicPartitionReplica, ReplicaLogDirInfo> done);
  virtual void alterReplicaLogDirs(std::map<TopicPartitionReplica, std::string> logDirs, const AdminOptions& options,
                                   OutcomesCallback<TopicPartitionReplica, Nothing> done);

  virtual void listConfigResources(std::set<ConfigResource::Type> types, const AdminOptions& options,
                                   OutcomeCallback<std::vector<ConfigResource>> done);
  virtual void incrementalAlterConfigs(std::map<ConfigResource, std::vector<AlterConfigOp>> changes,
                                       const AlterOptions& options, OutcomesCallback<ConfigResource, Nothing> done);
  virtual void describeConfigs(std::vector<ConfigResource> resources, const DescribeConfigsOptions& options,
                               OutcomesCallback<ConfigResource, std::vector<ConfigEntry>> done);
  virtual void describeCluster(const DescribeClusterOptions& options, OutcomeCallback<ClusterDescription> done);
  virtual void unregisterBroker(std::int32_t brokerId, const AdminOptions& options, OutcomeCallback<Nothing> done);
  virtual void unregisterController(std::int32_t controllerId, const AdminOptions& options,
                                    OutcomeCallback<Nothing> done);

  virtual void describeMetadataQuorum(const DescribeOptions& options, OutcomeCallback<QuorumInfo> done);
  virtual void addRaftVoter(std::int32_t voterId, std::string voterDirectoryId,
                            std::vector<RaftVoterEndpoint> endpoints, const RaftVoterOptions& options,
                            OutcomeCallback<Nothing> done);
  virtual void removeRaftVoter(std::int32_t voterId, std::string voterDirectoryId, const RaftVoterOptions& options,
                               OutcomeCallback<Nothing> done);

  virtual void describeFeatures(const DescribeNodeOptions& options, OutcomeCallback<FeatureMetadata> done);
  virtual void updateFeatures(std::map<std::string, FeatureUpdate> updates, const AlterOptions& options,
                              TextOutcomes done);

  virtual void listGroups(const ListGroupsOptions& options, OutcomeCallback<std::vector<GroupListing>> done);
  virtual void describeConsumerGroups(std::vector<std::string> groups, const DescribeOptions& options,
                                      OutcomesCallback<std::string, ConsumerGroupDescription> done);
  virtual void describeClassicGroups(std::vector<std::string> groups, const DescribeOptions& options,
                                     OutcomesCallback<std::string, ClassicGroupDescription> done);
  virtual void removeMembersFromConsumerGroup(std::string group, std::vector<std::string> instanceIds,
                                              const RemoveMembersOptions& options, TextOutcomes done);
  virtual void removeAllMembersFromConsumerGroup(std::string group, const RemoveMembersOptions& options,
                                                 OutcomeCallback<Nothing> done);
  virtual void listConsumerGroupOffsets(std::map<std::string, std::optional<TopicPartitions>> groups,
                                        const ListGroupOffsetsOptions& options,
                                        OutcomesCallback<std::string, OffsetMap> done);
  virtual void deleteConsumerGroups(std::vector<std::string> groups, const AdminOptions& options, TextOutcomes done);
  virtual void deleteConsumerGroupOffsets(std::string group, TopicPartitions partitions, const AdminOptions& options,
                                          OutcomesCallback<TopicPartition, Nothing> done);
  virtual void alterConsumerGroupOffsets(std::string group, OffsetMap offsets, const AdminOptions& options,
                                         OutcomesCallback<TopicPartition, Nothing> done);

  virtual void describeShareGroups(std::vector<std::string> groups, const DescribeOptions& options,
                                   OutcomesCallback<std::string, ShareGroupDescription> done);
  virtual void listShareGroupOffsets(std::map<std::string, std::optional<TopicPartitions>> groups,
                                     const DescribeOptions& options,
                                     OutcomesCallback<std::string, ShareGroupOffsets> done);
  virtual void alterShareGroupOffsets(std::string group, std::map<TopicPartition, std::int64_t> offsets,
                                      const AdminOptions& options, OutcomesCallback<TopicPartition, Nothing> done);
  virtual void deleteShareGroupOffsets(std::string group, std::vector<std::string> topics, const AdminOptions& options,
                                       TextOutcomes done);
  virtual void deleteShareGroups(std::vector<std::string> groups, const AdminOptions& options, TextOutcomes done);

  virtual void listTransactions(TransactionFilter filter, const DescribeOptions& options,
                                OutcomeCallback<std::vector<TransactionListing>> done);
  virtual void describeTransactions(std::vector<std::string> ids, const DescribeOptions& options,
                                    OutcomesCallback<std::string, TransactionDescription> done);
  virtual void describeProducers(TopicPartitions partitions, const DescribeNodeOptions& options,
                                 OutcomesCallback<TopicPartition, std::vector<ProducerState>> done);
  virtual void abortTransaction(AbortTransactionSpec transaction, const AdminOptions& options,
                                OutcomeCallback<Nothing> done);
  virtual void fenceProducers(std::vector<std::string> ids, const AdminOptions& options,
                              OutcomesCallback<std::string, FencedProducer> done);

  virtual void createAcls(std::vector<AclBinding> acls, const AdminOptions& options,
                          OutcomesCallback<AclBinding, Nothing> done);
  virtual void describeAcls(AclBindingFilter filter, const AdminOptions& options,
                            OutcomeCallback<std::vector<AclBinding>> done);
  virtual void deleteAcls(std::vector<AclBindingFilter> filters, const AdminOptions& options,
                          OutcomesCallback<AclBindingFilter, std::vector<AclBinding>> done);
  virtual void describeClientQuotas(ClientQuotaFilter filter, const AdminOptions& options,
                                    OutcomeCallback<std::map<ClientQuotaEntity, ClientQuotas>> done);
  virtual void alterClientQuotas(std::vector<ClientQuotaAlteration> alterations, const AlterOptions& options,
                                 OutcomesCallback<ClientQuotaEntity, Nothing> done);
  virtual void describeUserScramCredentials(
      std::vector<std::string> users, const AdminOptions& options,
      OutcomeCallback<std::map<std::string, std::vector<ScramCredentialInfo>>> done);
  virtual void alterUserScramCredentials(std::vector<UserScramCredentialAlteration> alterations,
                                         const AdminOptions& options, TextOutcomes done);

  [[nodiscard]] virtual Metrics metrics() const { return {}; }
  /// Fails pending calls with Closed. Returns within milliseconds.
  virtual void close() {}
};

/// Creates the backend. Returns null and sets `error` if the configuration is invalid.
[[nodiscard]] KLAMM_EXPORT std::unique_ptr<AdminBackend> makeAdminBackend(const Config& config, Error& error);

}  // namespace klamm::detail
