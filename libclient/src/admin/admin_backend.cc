// The default methods of AdminBackend. Those with keys return no outcome, so Admin fails each key.

#include <klamm/detail/admin_backend.h>
#include <klamm/detail/not_implemented.h>

namespace klamm::detail {

void AdminBackend::createTopics(std::vector<NewTopic>, const CreateOptions&,
                                OutcomesCallback<std::string, CreatedTopic> done) {
  done({});
}
void AdminBackend::deleteTopics(std::vector<std::string>, const DeleteTopicsOptions&, TextOutcomes done) { done({}); }
void AdminBackend::deleteTopicsById(std::vector<std::string>, const DeleteTopicsOptions&, TextOutcomes done) {
  done({});
}
void AdminBackend::listTopics(const ListTopicsOptions&, OutcomeCallback<std::map<std::string, TopicListing>> done) {
  done({notImplemented("listTopics")});
}
void AdminBackend::describeTopics(std::vector<std::string>, const DescribeOptions&,
                                  OutcomesCallback<std::string, TopicDescription> done) {
  done({});
}
void AdminBackend::describeTopicsById(std::vector<std::string>, const DescribeOptions&,
                                      OutcomesCallback<std::string, TopicDescription> done) {
  done({});
}
void AdminBackend::createPartitions(std::map<std::string, NewPartitions>, const CreateOptions&, TextOutcomes done) {
  done({});
}
void AdminBackend::listPartitionReassignments(std::optional<TopicPartitions>, const AdminOptions&,
                                              OutcomeCallback<std::map<TopicPartition, PartitionReassignment>> done) {
  done({notImplemented("listPartitionReassignments")});
}
void AdminBackend::listOffsets(std::map<TopicPartition, OffsetSpec>, const ListOffsetsOptions&,
                               OutcomesCallback<TopicPartition, ListedOffset> done) {
  done({});
}
void AdminBackend::deleteRecords(std::map<TopicPartition, RecordsToDelete>, const AdminOptions&,
                                 OutcomesCallback<TopicPartition, DeletedRecords> done) {
  done({});
}
void AdminBackend::electLeaders(ElectionType, std::optional<TopicPartitions>, const AdminOptions&,
                                OutcomeCallback<std::map<TopicPartition, Error>> done) {
  done({notImplemented("electLeaders")});
}
void AdminBackend::alterPartitionReassignments(std::map<TopicPartition, std::optional<NewPartitionReassignment>>,
                                               const ReassignmentOptions&,
                                               OutcomesCallback<TopicPartition, Nothing> done) {
  done({});
}
void AdminBackend::describeLogDirs(std::vector<std::int32_t>, const AdminOptions&,
                                   OutcomesCallback<std::int32_t, std::map<std::string, LogDirDescription>> done) {
  done({});
}
void AdminBackend::describeReplicaLogDirs(std::vector<TopicPartitionReplica>, const AdminOptions&,
                                          OutcomesCallback<TopicPartitionReplica, ReplicaLogDirInfo> done) {
  done({});
}
void AdminBackend::alterReplicaLogDirs(std::map<TopicPartitionReplica, std::string>, const AdminOptions&,
                                       OutcomesCallback<TopicPartitionReplica, Nothing> done) {
  done({});
}
void AdminBackend::listConfigResources(std::set<ConfigResource::Type>, const AdminOptions&,
                                       OutcomeCallback<std::vector<ConfigResource>> done) {
  done({notImplemented("listConfigResources")});
}
void AdminBackend::incrementalAlterConfigs(std::map<ConfigResource, std::vector<AlterConfigOp>>, const AlterOptions&,
                                           OutcomesCallback<ConfigResource, Nothing> done) {
  done({});
}
void AdminBackend::describeConfigs(std::vector<ConfigResource>, const DescribeConfigsOptions&,
                                   OutcomesCallback<ConfigResource, std::vector<ConfigEntry>> done) {
  done({});
}
void AdminBackend::describeCluster(const DescribeClusterOptions&, OutcomeCallback<ClusterDescription> done) {
  done({notImplemented("describeCluster")});
}
void AdminBackend::unregisterBroker(std::int32_t, const AdminOptions&, OutcomeCallback<Nothing> done) {
  done({notImplemented("unregisterBroker")});
}
void AdminBackend::unregisterController(std::int32_t, const AdminOptions&, OutcomeCallback<Nothing> done) {
  done({notImplemented("unregisterController")});
}
void AdminBackend::describeMetadataQuorum(const DescribeOptions&, OutcomeCallback<QuorumInfo> done) {
  done({notImplemented("describeMetadataQuorum")});
}
void AdminBackend::addRaftVoter(std::int32_t, std::string, std::vector<RaftVoterEndpoint>, const RaftVoterOptions&,
                                OutcomeCallback<Nothing> done) {
  done({notImplemented("addRaftVoter")});
}
void AdminBackend::removeRaftVoter(std::int32_t, std::string, const RaftVoterOptions&, OutcomeCallback<Nothing> done) {
  done({notImplemented("removeRaftVoter")});
}
void AdminBackend::describeFeatures(const DescribeNodeOptions&, OutcomeCallback<FeatureMetadata> done) {
  done({notImplemented("describeFeatures")});
}
void AdminBackend::updateFeatures(std::map<std::string, FeatureUpdate>, const AlterOptions&, TextOutcomes done) {
  done({});
}
void AdminBackend::listGroups(const ListGroupsOptions&, OutcomeCallback<std::vector<GroupListing>> done) {
  done({notImplemented("listGroups")});
}
void AdminBackend::describeConsumerGroups(std::vector<std::string>, const DescribeOptions&,
                                          OutcomesCallback<std::string, ConsumerGroupDescription> done) {
  done({});
}
void AdminBackend::describeClassicGroups(std::vector<std::string>, const DescribeOptions&,
                                         OutcomesCallback<std::string, ClassicGroupDescription> done) {
  done({});
}
void AdminBackend::removeMembersFromConsumerGroup(std::string, std::vector<std::string>, const RemoveMembersOptions&,
                                                  TextOutcomes done) {
  done({});
}
void AdminBackend::removeAllMembersFromConsumerGroup(std::string, const RemoveMembersOptions&,
                                                     OutcomeCallback<Nothing> done) {
  done({notImplemented("removeAllMembersFromConsumerGroup")});
}
void AdminBackend::listConsumerGroupOffsets(std::map<std::string, std::optional<TopicPartitions>>,
                                            const ListGroupOffsetsOptions&,
                                            OutcomesCallback<std::string, OffsetMap> done) {
  done({});
}
void AdminBackend::deleteConsumerGroups(std::vector<std::string>, const AdminOptions&, TextOutcomes done) { done({}); }
void AdminBackend::deleteConsumerGroupOffsets(std::string, TopicPartitions, const AdminOptions&,
                                              OutcomesCallback<TopicPartition, Nothing> done) {
  done({});
}
void AdminBackend::alterConsumerGroupOffsets(std::string, OffsetMap, const AdminOptions&,
                                             OutcomesCallback<TopicPartition, Nothing> done) {
  done({});
}
void AdminBackend::describeShareGroups(std::vector<std::string>, const DescribeOptions&,
                                       OutcomesCallback<std::string, ShareGroupDescription> done) {
  done({});
}
void AdminBackend::listShareGroupOffsets(std::map<std::string, std::optional<TopicPartitions>>, const DescribeOptions&,
                                         OutcomesCallback<std::string, ShareGroupOffsets> done) {
  done({});
}
void AdminBackend::alterShareGroupOffsets(std::string, std::map<TopicPartition, std::int64_t>, const AdminOptions&,
                                          OutcomesCallback<TopicPartition, Nothing> done) {
  done({});
}
void AdminBackend::deleteShareGroupOffsets(std::string, std::vector<std::string>, const AdminOptions&,
                                           TextOutcomes done) {
  done({});
}
void AdminBackend::deleteShareGroups(std::vector<std::string>, const AdminOptions&, TextOutcomes done) { done({}); }
void AdminBackend::listTransactions(TransactionFilter, const DescribeOptions&,
                                    OutcomeCallback<std::vector<TransactionListing>> done) {
  done({notImplemented("listTransactions")});
}
void AdminBackend::describeTransactions(std::vector<std::string>, const DescribeOptions&,
                                        OutcomesCallback<std::string, TransactionDescription> done) {
  done({});
}
void AdminBackend::describeProducers(TopicPartitions, const DescribeNodeOptions&,
                                     OutcomesCallback<TopicPartition, std::vector<ProducerState>> done) {
  done({});
}
void AdminBackend::abortTransaction(AbortTransactionSpec, const AdminOptions&, OutcomeCallback<Nothing> done) {
  done({notImplemented("abortTransaction")});
}
void AdminBackend::fenceProducers(std::vector<std::string>, const AdminOptions&,
                                  OutcomesCallback<std::string, FencedProducer> done) {
  done({});
}
void AdminBackend::createAcls(std::vector<AclBinding>, const AdminOptions&,
                              OutcomesCallback<AclBinding, Nothing> done) {
  done({});
}
void AdminBackend::describeAcls(AclBindingFilter, const AdminOptions&, OutcomeCallback<std::vector<AclBinding>> done) {
  done({notImplemented("describeAcls")});
}
void AdminBackend::deleteAcls(std::vector<AclBindingFilter>, const AdminOptions&,
                              OutcomesCallback<AclBindingFilter, std::vector<AclBinding>> done) {
  done({});
}
void AdminBackend::describeClientQuotas(ClientQuotaFilter, const AdminOptions&,
                                        OutcomeCallback<std::map<ClientQuotaEntity, ClientQuotas>> done) {
  done({notImplemented("describeClientQuotas")});
}
void AdminBackend::alterClientQuotas(std::vector<ClientQuotaAlteration>, const AlterOptions&,
                                     OutcomesCallback<ClientQuotaEntity, Nothing> done) {
  done({});
}
void AdminBackend::describeUserScramCredentials(
    std::vector<std::string>, const AdminOptions&,
    OutcomeCallback<std::map<std::string, std::vector<ScramCredentialInfo>>> done) {
  done({notImplemented("describeUserScramCredentials")});
}
void AdminBackend::alterUserScramCredentials(std::vector<UserScramCredentialAlteration>, const AdminOptions&,
                                             TextOutcomes done) {
  done({});
}

}  // namespace klamm::detail
