#pragma once
// The admin client over the network.

#include <klamm/detail/admin_backend.h>
#include <klamm/detail/cancellation.h>

#include <memory>
#include <new>
#include <string>
#include <utility>

#include "admin/acls.h"
#include "admin/call.h"
#include "admin/cluster.h"
#include "admin/delete_records.h"
#include "admin/describe_topics.h"
#include "admin/features.h"
#include "admin/group_offsets.h"
#include "admin/groups.h"
#include "admin/list_offsets.h"
#include "admin/log_dirs.h"
#include "admin/quorum.h"
#include "admin/quotas.h"
#include "admin/replicas.h"
#include "admin/scram_users.h"
#include "admin/share_offsets.h"
#include "admin/topics.h"
#include "admin/transactions.h"
#include "base/process.h"

namespace klamm::admin {

/// Owns the client and the router, and passes each call to the function of the same name.
/// Threading: see AdminBackend.
class NetworkAdmin final : public detail::AdminBackend {
 public:
  NetworkAdmin(std::unique_ptr<client::Client> client, Duration defaultTimeout)
      : client_(std::move(client)), router_(*client_, defaultTimeout) {
    client_->onFailure([this](const Error& error) { router_.shutDown(error); });
  }
  ~NetworkAdmin() override { NetworkAdmin::close(); }
  /// Does nothing in a forked child, because the resources belong to the parent.
  static void operator delete(NetworkAdmin* admin, std::destroying_delete_t) {
    if (!admin->owningProcess_.isCurrent()) return;
    const detail::CancellationGuard noCancel;
    admin->~NetworkAdmin();
    ::operator delete(admin);
  }

  void createTopics(std::vector<NewTopic> topics, const CreateOptions& options,
                    OutcomesCallback<std::string, CreatedTopic> done) override {
    admin::createTopics(router_, std::move(topics), options, std::move(done));
  }
  void deleteTopics(std::vector<std::string> names, const DeleteTopicsOptions& options, TextOutcomes done) override {
    admin::deleteTopics(router_, std::move(names), options, std::move(done));
  }
  void deleteTopicsById(std::vector<std::string> ids, const DeleteTopicsOptions& options, TextOutcomes done) override {
    admin::deleteTopicsById(router_, std::move(ids), options, std::move(done));
  }
  void listTopics(const ListTopicsOptions& options,
                  OutcomeCallback<std::map<std::string, TopicListing>> done) override {
    admin::listTopics(router_, options, std::move(done));
  }
  void describeTopics(std::vector<std::string> names, const DescribeOptions& options,
                      OutcomesCallback<std::string, TopicDescription> done) override {
    admin::describeTopics(router_, std::move(names), options, std::move(done));
  }
  void describeTopicsById(std::vector<std::string> ids, const DescribeOptions& options,
                          OutcomesCallback<std::string, TopicDescription> done) override {
    admin::describeTopicsById(router_, std::move(ids), options, std::move(done));
  }
  void createPartitions(std::map<std::string, NewPartitions> topics, const CreateOptions& options,
                        TextOutcomes done) override {
    admin::createPartitions(router_, std::move(topics), options, std::move(done));
  }
  void listPartitionReassignments(std::optional<TopicPartitions> partitions, const AdminOptions& options,
                                  OutcomeCallback<std::map<TopicPartition, PartitionReassignment>> done) override {
    admin::listPartitionReassignments(router_, std::move(partitions), options, std::move(done));
  }
  void listOffsets(std::map<TopicPartition, OffsetSpec> partitions, const ListOffsetsOptions& options,
                   OutcomesCallback<TopicPartition, ListedOffset> done) override {
    admin::listOffsets(router_, std::move(partitions), options, std::move(done));
  }
  void deleteRecords(std::map<TopicPartition, RecordsToDelete> partitions, const AdminOptions& options,
                     OutcomesCallback<TopicPartition, DeletedRecords> done) override {
    admin::deleteRecords(router_, std::move(partitions), options, std::move(done));
  }

  void electLeaders(ElectionType type, std::optional<TopicPartitions> partitions, const AdminOptions& options,
                    OutcomeCallback<std::map<TopicPartition, Error>> done) override {
    admin::electLeaders(router_, type, std::move(partitions), options, std::move(done));
  }
  void alterPartitionReassignments(std::map<TopicPartition, std::optional<NewPartitionReassignment>> reassignments,
                                   const ReassignmentOptions& options,
                                   OutcomesCallback<TopicPartition, Nothing> done) override {
    admin::alterPartitionReassignments(router_, std::move(reassignments), options, std::move(done));
  }
  void describeLogDirs(std::vector<std::int32_t> brokers, const AdminOptions& options,
                       OutcomesCallback<std::int32_t, std::map<std::string, LogDirDescription>> done) override {
    admin::describeLogDirs(router_, std::move(brokers), options, std::move(done));
  }
  void describeReplicaLogDirs(std::vector<TopicPartitionReplica> replicas, const AdminOptions& options,
                              OutcomesCallback<TopicPartitionReplica, ReplicaLogDirInfo> done) override {
    admin::describeReplicaLogDirs(router_, std::move(replicas), options, std::move(done));
  }
  void alterReplicaLogDirs(std::map<TopicPartitionReplica, std::string> logDirs, const AdminOptions& options,
                           OutcomesCallback<TopicPartitionReplica, Nothing> done) override {
    admin::alterReplicaLogDirs(router_, std::move(logDirs), options, std::move(done));
  }

  void listConfigResources(std::set<ConfigResource::Type> types, const AdminOptions& options,
                           OutcomeCallback<std::vector<ConfigResource>> done) override {
    admin::listConfigResources(router_, std::move(types), options, std::move(done));
  }
  void incrementalAlterConfigs(std::map<ConfigResource, std::vector<AlterConfigOp>> changes,
                               const AlterOptions& options, OutcomesCallback<ConfigResource, Nothing> done) override {
    admin::incrementalAlterConfigs(router_, std::move(changes), options, std::move(done));
  }
  void describeConfigs(std::vector<ConfigResource> resources, const DescribeConfigsOptions& options,
                       OutcomesCallback<ConfigResource, std::vector<ConfigEntry>> done) override {
    admin::describeConfigs(router_, std::move(resources), options, std::move(done));
  }
  void describeCluster(const DescribeClusterOptions& options, OutcomeCallback<ClusterDescription> done) override {
    admin::describeCluster(router_, options, std::move(done));
  }
  void unregisterBroker(std::int32_t brokerId, const AdminOptions& options, OutcomeCallback<Nothing> done) override {
    admin::unregisterBroker(router_, brokerId, options, std::move(done));
  }
  void unregisterController(std::int32_t controllerId, const AdminOptions& options,
                            OutcomeCallback<Nothing> done) override {
    admin::unregisterController(router_, controllerId, options, std::move(done));
  }

  void describeMetadataQuorum(const DescribeOptions& options, OutcomeCallback<QuorumInfo> done) override {
    admin::describeMetadataQuorum(router_, options, std::move(done));
  }
  void addRaftVoter(std::int32_t voterId, std::string voterDirectoryId, std::vector<RaftVoterEndpoint> endpoints,
                    const RaftVoterOptions& options, OutcomeCallback<Nothing> done) override {
    admin::addRaftVoter(router_, voterId, std::move(voterDirectoryId), std::move(endpoints), options, std::move(done));
  }
  void removeRaftVoter(std::int32_t voterId, std::string voterDirectoryId, const RaftVoterOptions& options,
                       OutcomeCallback<Nothing> done) override {
    admin::removeRaftVoter(router_, voterId, std::move(voterDirectoryId), options, std::move(done));
  }

  void describeFeatures(const DescribeNodeOptions& options, OutcomeCallback<FeatureMetadata> done) override {
    admin::describeFeatures(router_, options, std::move(done));
  }
  void updateFeatures(std::map<std::string, FeatureUpdate> updates, const AlterOptions& options,
                      TextOutcomes done) override {
    admin::updateFeatures(router_, std::move(updates), options, std::move(done));
  }

  void listGroups(const ListGroupsOptions& options, OutcomeCallback<std::vector<GroupListing>> done) override {
    admin::listGroups(router_, options, std::move(done));
  }
  void describeConsumerGroups(std::vector<std::string> groups, const DescribeOptions& options,
                              OutcomesCallback<std::string, ConsumerGroupDescription> done) override {
    admin::describeConsumerGroups(router_, std::move(groups), options, std::move(done));
  }
  void describeClassicGroups(std::vector<std::string> groups, const DescribeOptions& options,
                             OutcomesCallback<std::string, ClassicGroupDescription> done) override {
    admin::describeClassicGroups(router_, std::move(groups), options, std::move(done));
  }
  void removeMembersFromConsumerGroup(std::string group, std::vector<std::string> instanceIds,
                                      const RemoveMembersOptions& options, TextOutcomes done) override {
    admin::removeMembersFromConsumerGroup(router_, std::move(group), std::move(instanceIds), options, std::move(done));
  }
  void removeAllMembersFromConsumerGroup(std::string group, const RemoveMembersOptions& options,
                                         OutcomeCallback<Nothing> done) override {
    admin::removeAllMembersFromConsumerGroup(router_, std::move(group), options, std::move(done));
  }
  void listConsumerGroupOffsets(std::map<std::string, std::optional<TopicPartitions>> groups,
                                const ListGroupOffsetsOptions& options,
                                OutcomesCallback<std::string, OffsetMap> done) override {
    admin::listConsumerGroupOffsets(router_, std::move(groups), options, std::move(done));
  }
  void deleteConsumerGroups(std::vector<std::string> groups, const AdminOptions& options, TextOutcomes done) override {
    admin::deleteConsumerGroups(router_, std::move(groups), options, std::move(done));
  }
  void deleteConsumerGroupOffsets(std::string group, TopicPartitions partitions, const AdminOptions& options,
                                  OutcomesCallback<TopicPartition, Nothing> done) override {
    admin::deleteConsumerGroupOffsets(router_, std::move(group), std::move(partitions), options, std::move(done));
  }
  void alterConsumerGroupOffsets(std::string group, OffsetMap offsets, const AdminOptions& options,
                                 OutcomesCallback<TopicPartition, Nothing> done) override {
    admin::alterConsumerGroupOffsets(router_, std::move(group), std::move(offsets), options, std::move(done));
  }

  void describeShareGroups(std::vector<std::string> groups, const DescribeOptions& options,
                           OutcomesCallback<std::string, ShareGroupDescription> done) override {
    admin::describeShareGroups(router_, std::move(groups), options, std::move(done));
  }
  void listShareGroupOffsets(std::map<std::string, std::optional<TopicPartitions>> groups,
                             const DescribeOptions& options,
                             OutcomesCallback<std::string, ShareGroupOffsets> done) override {
    admin::listShareGroupOffsets(router_, std::move(groups), options, std::move(done));
  }
  void alterShareGroupOffsets(std::string group, std::map<TopicPartition, std::int64_t> offsets,
                              const AdminOptions& options, OutcomesCallback<TopicPartition, Nothing> done) override {
    admin::alterShareGroupOffsets(router_, std::move(group), std::move(offsets), options, std::move(done));
  }
  void deleteShareGroupOffsets(std::string group, std::vector<std::string> topics, const AdminOptions& options,
                               TextOutcomes done) override {
    admin::deleteShareGroupOffsets(router_, std::move(group), std::move(topics), options, std::move(done));
  }
  void deleteShareGroups(std::vector<std::string> groups, const AdminOptions& options, TextOutcomes done) override {
    admin::deleteShareGroups(router_, std::move(groups), options, std::move(done));
  }

  void listTransactions(TransactionFilter filter, const DescribeOptions& options,
                        OutcomeCallback<std::vector<TransactionListing>> done) override {
    admin::listTransactions(router_, std::move(filter), options, std::move(done));
  }
  void describeTransactions(std::vector<std::string> ids, const DescribeOptions& options,
                            OutcomesCallback<std::string, TransactionDescription> done) override {
    admin::describeTransactions(router_, std::move(ids), options, std::move(done));
  }
  void describeProducers(TopicPartitions partitions, const DescribeNodeOptions& options,
                         OutcomesCallback<TopicPartition, std::vector<ProducerState>> done) override {
    admin::describeProducers(router_, std::move(partitions), options, std::move(done));
  }
  void abortTransaction(AbortTransactionSpec transaction, const AdminOptions& options,
                        OutcomeCallback<Nothing> done) override {
    admin::abortTransaction(router_, std::move(transaction), options, std::move(done));
  }
  void fenceProducers(std::vector<std::string> ids, const AdminOptions& options,
                      OutcomesCallback<std::string, FencedProducer> done) override {
    admin::fenceProducers(router_, std::move(ids), options, std::move(done));
  }

  void createAcls(std::vector<AclBinding> acls, const AdminOptions& options,
                  OutcomesCallback<AclBinding, Nothing> done) override {
    admin::createAcls(router_, std::move(acls), options, std::move(done));
  }
  void describeAcls(AclBindingFilter filter, const AdminOptions& options,
                    OutcomeCallback<std::vector<AclBinding>> done) override {
    admin::describeAcls(router_, std::move(filter), options, std::move(done));
  }
  void deleteAcls(std::vector<AclBindingFilter> filters, const AdminOptions& options,
                  OutcomesCallback<AclBindingFilter, std::vector<AclBinding>> done) override {
    admin::deleteAcls(router_, std::move(filters), options, std::move(done));
  }
  void describeClientQuotas(ClientQuotaFilter filter, const AdminOptions& options,
                            OutcomeCallback<std::map<ClientQuotaEntity, ClientQuotas>> done) override {
    admin::describeClientQuotas(router_, std::move(filter), options, std::move(done));
  }
  void alterClientQuotas(std::vector<ClientQuotaAlteration> alterations, const AlterOptions& options,
                         OutcomesCallback<ClientQuotaEntity, Nothing> done) override {
    admin::alterClientQuotas(router_, std::move(alterations), options, std::move(done));
  }
  void describeUserScramCredentials(
      std::vector<std::string> users, const AdminOptions& options,
      OutcomeCallback<std::map<std::string, std::vector<ScramCredentialInfo>>> done) override {
    admin::describeUserScramCredentials(router_, std::move(users), options, std::move(done));
  }
  void alterUserScramCredentials(std::vector<UserScramCredentialAlteration> alterations, const AdminOptions& options,
                                 TextOutcomes done) override {
    admin::alterUserScramCredentials(router_, std::move(alterations), options, std::move(done));
  }

  [[nodiscard]] Metrics metrics() const override;
  void close() override;

 private:
  const OwningProcess owningProcess_;
  std::unique_ptr<client::Client> client_;
  Router router_;
};

}  // namespace klamm::admin
