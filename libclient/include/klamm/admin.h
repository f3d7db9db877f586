#pragma once
// The admin client: manages topics, groups and other cluster resources.

#include <klamm/detail/cxx23.h>

#include <klamm/admin_types.h>
#include <klamm/config.h>
#include <klamm/detail/export.h>
#include <klamm/detail/owned.h>
#include <klamm/exceptions.h>
#include <klamm/health.h>
#include <klamm/metrics.h>

#include <future>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace klamm {

namespace detail {
class NetworkAdmin;
class PendingCalls;
}  // namespace detail

/// The result of a call on several resources: one future per resource, and one for the whole call.
///
/// A future's get() returns the value or throws the error. `all` is ready once every value is ready; its get() throws
/// the first error in key order. The futures own their results and may outlive the client.
/// Threading: the shared futures may be copied to other threads.
template <class Key, class T>
struct AdminResult {
  std::map<Key, std::shared_future<T>> values = {};
  std::shared_future<void> all = {};
};

/// Inspects and changes a cluster.
///
///     klamm::Admin admin{{{"bootstrap.servers", "localhost:9092"}}};
///     admin.createTopics({{.name = "orders", .partitions = 3}}).all.get();
///     for (const auto& [name, listing] : admin.listTopics().get()) std::cout << name << '\n';
///
/// Calls do not block. Each call finds the right broker (the controller, a group coordinator or a partition leader) and
/// retries transient failures until its `timeout` option expires. It then fails with a TimeoutException that names the
/// cause. A timeout affects no other call. All results of one call become ready together. A name that is given twice
/// counts once.
///
/// With the option `address`, a call contacts only the broker at that address, even if it is fenced. The call looks
/// nothing up and is not retried, so no other broker can delay it. These calls support the option:
/// - describeCluster, describeFeatures, describeMetadataQuorum, describeConfigs, listTopics, describeTopics and
///   describeTopicsById return that broker's view, which may be stale.
/// - listGroups, listConsumerGroups and listTransactions list only what it coordinates.
/// - describeConsumerGroups, describeClassicGroups, describeShareGroups, listConsumerGroupOffsets,
///   listShareGroupOffsets and describeTransactions fail with NotCoordinatorException on the wrong broker. They leave
///   the coordinator in their results unset.
/// - listOffsets and describeProducers fail with NotLeaderOrFollowerException on the wrong broker.
///
/// To end all waits for its futures at a stop request, close the client:
///
///     const std::stop_callback onStop(stop, [&] { admin.close(0ms); });
///
/// Behaves like org.apache.kafka.clients.admin.KafkaAdminClient in Kafka 4.4.
///
/// Threading: thread-safe. Do not destroy or move the client while another thread uses it. In a forked child, every
/// call on an inherited client fails with IllegalStateException, and futures that were pending never become ready.
class KLAMM_EXPORT Admin {
 public:
  /// Starts the I/O thread. Looks up the brokers in the background. Throws ConfigException if the configuration is
  /// invalid.
  explicit Admin(const Config& config);

  /// For internal use only. To test your code, use the embedded broker.
  explicit Admin(std::unique_ptr<detail::NetworkAdmin> network);

  /// Calls close().
  ~Admin();
  /// A moved-from client throws IllegalStateException from every call except close().
  Admin(Admin&&) noexcept;
  /// Closes this client first.
  Admin& operator=(Admin&&) noexcept;

  // ---- Topics ----

  /// Creates topics.
  /// Per-topic errors include TopicExistsException, InvalidTopicException, InvalidPartitionsException,
  /// InvalidReplicationFactorException, InvalidConfigurationException and PolicyViolationException.
  [[nodiscard]] AdminResult<std::string, CreatedTopic> createTopics(std::vector<NewTopic> topics,
                                                                    CreateOptions options = {});

  /// Deletes topics by name.
  /// Per-topic errors include UnknownTopicOrPartitionException and TopicDeletionDisabledException.
  [[nodiscard]] AdminResult<std::string, void> deleteTopics(std::vector<std::string> names,
                                                            DeleteTopicsOptions options = {});

  /// Deletes topics by id.
  [[nodiscard]] AdminResult<std::string, void> deleteTopicsById(std::vector<std::string> ids,
                                                                DeleteTopicsOptions options = {});

  /// Lists topics, keyed by name. Includes internal topics only if `listInternal` is set.
  [[nodiscard]] std::future<std::map<std::string, TopicListing>> listTopics(ListTopicsOptions options = {});

  /// Describes topics and their partitions. Never creates a topic.
  /// Per-topic errors include UnknownTopicOrPartitionException and InvalidTopicException.
  [[nodiscard]] AdminResult<std::string, TopicDescription> describeTopics(std::vector<std::string> names,
                                                                          DescribeOptions options = {});

  /// Like describeTopics(), but takes topic ids.
  [[nodiscard]] AdminResult<std::string, TopicDescription> describeTopicsById(std::vector<std::string> ids,
                                                                              DescribeOptions options = {});

  /// Adds partitions to existing topics.
  [[nodiscard]] AdminResult<std::string, void> createPartitions(std::map<std::string, NewPartitions> topics,
                                                                CreateOptions options = {});

  /// Lists the reassignments in progress for the given partitions, or for all partitions by default.
  [[nodiscard]] std::future<std::map<TopicPartition, PartitionReassignment>> listPartitionReassignments(
      std::optional<TopicPartitions> partitions = {}, AdminOptions options = {});

  /// Looks up the offset that each OffsetSpec selects. A topic that does not exist fails at once with
  /// UnknownTopicOrPartitionException. A partition that is missing or has no leader is retried until the timeout.
  /// With `nodeId`, asks that replica, which may be a follower, and "latest" means its log end offset. Set
  /// `address` as well to reach a fenced replica.
  [[nodiscard]] AdminResult<TopicPartition, ListedOffset> listOffsets(std::map<TopicPartition, OffsetSpec> partitions,
                                                                      ListOffsetsOptions options = {});

  /// Deletes the records before an offset in each partition, and waits until the replicas have done so. An offset
  /// below the log start offset changes nothing. A partition that is missing or has no leader is retried until the
  /// timeout. Errors by partition: OffsetOutOfRangeException for an offset past the high watermark, and
  /// PolicyViolationException if the topic's `cleanup.policy` is only `compact`.
  [[nodiscard]] AdminResult<TopicPartition, DeletedRecords> deleteRecords(
      std::map<TopicPartition, RecordsToDelete> partitions, AdminOptions options = {});

  // ---- Leaders and replicas ----

  /// Elects leaders for these partitions, or for all with std::nullopt. Returns each partition's outcome: no error,
  /// ElectionNotNeeded, PreferredLeaderNotAvailable, EligibleLeadersNotAvailable, ... An election for all partitions
  /// omits those that need none. Brokers may briefly continue to report the old leader.
  [[nodiscard]] std::future<std::map<TopicPartition, Error>> electLeaders(ElectionType type,
                                                                          std::optional<TopicPartitions> partitions,
                                                                          AdminOptions options = {});

  /// Starts moving partitions to other brokers; std::nullopt cancels a partition's move. Does not wait for the data:
  /// listPartitionReassignments() shows what is still moving. Partition errors: InvalidReplicaAssignmentException,
  /// NoReassignmentInProgressException, InvalidReplicationFactorException, UnknownTopicOrPartitionException, ...
  [[nodiscard]] AdminResult<TopicPartition, void> alterPartitionReassignments(
      std::map<TopicPartition, std::optional<NewPartitionReassignment>> reassignments,
      ReassignmentOptions options = {});

  /// Returns each broker's log directories by path. Fails with TimeoutException for a broker that is down or unknown.
  [[nodiscard]] AdminResult<std::int32_t, std::map<std::string, LogDirDescription>> describeLogDirs(
      std::vector<std::int32_t> brokers, AdminOptions options = {});

  /// Returns the log directory of each replica.
  [[nodiscard]] AdminResult<TopicPartitionReplica, ReplicaLogDirInfo> describeReplicaLogDirs(
      std::vector<TopicPartitionReplica> replicas, AdminOptions options = {});

  /// Starts moving replicas to other log directories of their brokers, given as absolute paths. Errors by replica:
  /// LogDirNotFoundException, KafkaStorageException, ReplicaNotAvailableException if the broker does not have it yet.
  [[nodiscard]] AdminResult<TopicPartitionReplica, void> alterReplicaLogDirs(
      std::map<TopicPartitionReplica, std::string> logDirs, AdminOptions options = {});

  // ---- Configuration and cluster ----

  /// Lists the resources of the given types, or of all types by default, ordered by type and name. Lists a group only
  /// if it has dynamic settings. Before Kafka 4.1, fails with UnsupportedVersionException unless `types` is
  /// {ClientMetrics}.
  [[nodiscard]] std::future<std::vector<ConfigResource>> listConfigResources(std::set<ConfigResource::Type> types = {},
                                                                             AdminOptions options = {});

  /// Returns the configuration of each resource.
  [[nodiscard]] AdminResult<ConfigResource, std::vector<ConfigEntry>> describeConfigs(
      std::vector<ConfigResource> resources, DescribeConfigsOptions options = {});

  /// Changes the named keys and keeps the others. The changes to one resource are atomic. Errors by resource:
  /// InvalidConfigurationException, InvalidRequestException, UnknownTopicOrPartitionException, ...
  [[nodiscard]] AdminResult<ConfigResource, void> incrementalAlterConfigs(
      std::map<ConfigResource, std::vector<AlterConfigOp>> changes, AlterOptions options = {});

  /// Returns the cluster's id, controller and nodes. With `bootstrap.controllers`, the nodes are the controllers.
  [[nodiscard]] std::future<ClusterDescription> describeCluster(DescribeClusterOptions options = {});

  /// Unregisters a broker that will not return. Stop the broker first, or it will register again.
  /// Errors include BrokerIdNotRegisteredException and, on ZooKeeper clusters, UnsupportedVersionException.
  [[nodiscard]] std::future<void> unregisterBroker(std::int32_t brokerId, AdminOptions options = {});

  /// Unregisters a controller that is no longer a voter. Requires Kafka 4.4.
  [[nodiscard]] std::future<void> unregisterController(std::int32_t controllerId, AdminOptions options = {});

  // ---- Metadata quorum ----

  /// Returns the metadata quorum's leader, voters and observers, with the replication progress of each.
  [[nodiscard]] std::future<QuorumInfo> describeMetadataQuorum(DescribeOptions options = {});

  /// Adds a running controller to the voters (KIP-853). The leader waits, up to the timeout, for the controller to
  /// catch up. Requires kraft.version 1. Only a call that reached no leader is retried.
  /// Errors: DuplicateVoterException, InconsistentClusterIdException and UnsupportedVersionException. TimeoutException
  /// means that the controller is unreachable or another voter change is in progress.
  [[nodiscard]] std::future<void> addRaftVoter(std::int32_t voterId, std::string voterDirectoryId,
                                               std::vector<RaftVoterEndpoint> endpoints, RaftVoterOptions options = {});

  /// Removes a controller from the voters, whether or not it is running.
  /// Errors: VoterNotFoundException and the errors of addRaftVoter().
  [[nodiscard]] std::future<void> removeRaftVoter(std::int32_t voterId, std::string voterDirectoryId,
                                                  RaftVoterOptions options = {});

  // ---- Features ----

  /// Returns the feature levels that the cluster uses and that the broker supports.
  [[nodiscard]] std::future<FeatureMetadata> describeFeatures(DescribeNodeOptions options = {});

  /// Changes feature levels atomically. With `validateOnly`, only validates the change.
  /// Per-feature errors: InvalidUpdateVersionException and FeatureUpdateFailedException. A negative level, or an
  /// upgrade to level 0, gives IllegalArgumentException. Throws it if `updates` is empty.
  [[nodiscard]] AdminResult<std::string, void> updateFeatures(std::map<std::string, FeatureUpdate> updates,
                                                              AlterOptions options = {});

  // ---- Groups ----

  /// Lists the groups on all brokers, ordered by id. Filter with `groupStates` and `groupTypes`.
  [[nodiscard]] std::future<std::vector<GroupListing>> listGroups(ListGroupsOptions options = {});

  /// Like listGroups(), but omits groups that use other protocols (Kafka Connect, share groups).
  [[nodiscard]] std::future<std::vector<GroupListing>> listConsumerGroups(ListGroupsOptions options = {});

  /// Describes consumer groups of both types, Classic and Consumer, and their members.
  /// Per-group errors include GroupIdNotFoundException and GroupAuthorizationException.
  [[nodiscard]] AdminResult<std::string, ConsumerGroupDescription> describeConsumerGroups(
      std::vector<std::string> groups, DescribeOptions options = {});

  /// Describes classic groups, including those of other programs than consumers, such as Kafka Connect.
  /// A group of another type gives GroupIdNotFoundException.
  [[nodiscard]] AdminResult<std::string, ClassicGroupDescription> describeClassicGroups(std::vector<std::string> groups,
                                                                                        DescribeOptions options = {});

  /// Removes static members from a group, so that their partitions move without waiting for the session timeout. A
  /// member that is still running joins again. An unknown instance id gives UnknownMemberIdException. Throws
  /// IllegalArgumentException if the list is empty.
  [[nodiscard]] AdminResult<std::string, void> removeMembersFromConsumerGroup(std::string group,
                                                                              std::vector<std::string> groupInstanceIds,
                                                                              RemoveMembersOptions options = {});

  /// Removes all current members from a group, static or not. Fails with the first member's error, or with an error of
  /// describeConsumerGroups().
  [[nodiscard]] std::future<void> removeAllMembersFromConsumerGroup(std::string group,
                                                                    RemoveMembersOptions options = {});

  /// Returns each group's committed offsets for the given partitions. std::nullopt selects all committed offsets.
  [[nodiscard]] AdminResult<std::string, OffsetMap> listConsumerGroupOffsets(
      std::map<std::string, std::optional<TopicPartitions>> groups, ListGroupOffsetsOptions options = {});

  /// Deletes consumer groups. Per-group errors include GroupNotEmptyException and GroupIdNotFoundException.
  [[nodiscard]] AdminResult<std::string, void> deleteConsumerGroups(std::vector<std::string> groups,
                                                                    AdminOptions options = {});

  /// Deletes a group's committed offsets for the given partitions.
  [[nodiscard]] AdminResult<TopicPartition, void> deleteConsumerGroupOffsets(std::string group,
                                                                             TopicPartitions partitions,
                                                                             AdminOptions options = {});

  /// Sets a group's committed offsets. Fails with UnknownMemberIdException if the group has members.
  [[nodiscard]] AdminResult<TopicPartition, void> alterConsumerGroupOffsets(std::string group, OffsetMap offsets,
                                                                            AdminOptions options = {});

  // ---- Share groups ----
  // To list them, call listGroups() with the type "Share". A broker without share groups gives
  // UnsupportedVersionException.

  /// Describes share groups and their members. A missing group, or one of another type, gives GroupIdNotFoundException.
  [[nodiscard]] AdminResult<std::string, ShareGroupDescription> describeShareGroups(std::vector<std::string> groups,
                                                                                    DescribeOptions options = {});

  /// Returns each group's start offset and lag for the given partitions. std::nullopt selects all partitions for which
  /// the group has state. One partition's error does not fail the group, so check SharePartitionOffsetInfo::error.
  [[nodiscard]] AdminResult<std::string, ShareGroupOffsets> listShareGroupOffsets(
      std::map<std::string, std::optional<TopicPartitions>> groups, DescribeOptions options = {});

  /// Sets a group's start offsets, and discards the acknowledgements and delivery counts of those partitions. Creates
  /// the group if it is missing. Errors by partition: GroupNotEmptyException, UnknownTopicOrPartitionException, ...
  [[nodiscard]] AdminResult<TopicPartition, void> alterShareGroupOffsets(std::string group,
                                                                         std::map<TopicPartition, std::int64_t> offsets,
                                                                         AdminOptions options = {});

  /// Deletes a group's state for whole topics, so that `share.auto.offset.reset` applies to them again. Errors by
  /// topic: GroupNotEmptyException, GroupIdNotFoundException, UnknownTopicOrPartitionException, ...
  [[nodiscard]] AdminResult<std::string, void> deleteShareGroupOffsets(std::string group,
                                                                       std::vector<std::string> topics,
                                                                       AdminOptions options = {});

  /// Deletes groups and their state. As in Java, it does not check their type, so it also deletes a consumer group.
  /// Per-group errors include GroupNotEmptyException and GroupIdNotFoundException.
  [[nodiscard]] AdminResult<std::string, void> deleteShareGroups(std::vector<std::string> groups,
                                                                 AdminOptions options = {});

  // ---- Transactions ----

  /// Lists the transactional ids on all brokers, ordered by id. An invalid filter gives InvalidRequestException or
  /// InvalidRegularExpressionException.
  [[nodiscard]] std::future<std::vector<TransactionListing>> listTransactions(TransactionFilter filter = {},
                                                                              DescribeOptions options = {});

  /// Returns the state of each transactional id. Per-id errors include TransactionalIdNotFoundException.
  [[nodiscard]] AdminResult<std::string, TransactionDescription> describeTransactions(
      std::vector<std::string> transactionalIds, DescribeOptions options = {});

  /// Returns each partition's producers, ordered by id. Asks the leader, or the replica in `nodeId`.
  [[nodiscard]] AdminResult<TopicPartition, std::vector<ProducerState>> describeProducers(
      TopicPartitions partitions, DescribeNodeOptions options = {});

  /// Aborts a hanging transaction on one partition, bypassing the coordinator. If the coordinator still knows the
  /// transaction, use forceTerminateTransaction() instead: the other partitions could otherwise commit.
  /// Errors include InvalidProducerEpochException and TransactionCoordinatorFencedException.
  [[nodiscard]] std::future<void> abortTransaction(AbortTransactionSpec transaction, AdminOptions options = {});

  /// Fences the producers that use these transactional ids, and aborts their open transactions.
  [[nodiscard]] AdminResult<std::string, FencedProducer> fenceProducers(std::vector<std::string> transactionalIds,
                                                                        AdminOptions options = {});

  /// Like fenceProducers(), for one transactional id.
  [[nodiscard]] std::future<void> forceTerminateTransaction(std::string transactionalId, AdminOptions options = {});

  // ---- ACLs, quotas and users ----
  // Brokers apply a change shortly after the call succeeds, so a describe call may briefly return the old state.

  /// Creates ACLs. Creating one that exists succeeds. Errors by ACL: InvalidRequestException,
  /// ClusterAuthorizationException, and SecurityDisabledException if the cluster has no authorizer.
  [[nodiscard]] AdminResult<AclBinding, void> createAcls(std::vector<AclBinding> acls, AdminOptions options = {});

  /// Returns the ACLs that the filter selects, in order. Errors are those of createAcls().
  [[nodiscard]] std::future<std::vector<AclBinding>> describeAcls(AclBindingFilter filter = {},
                                                                  AdminOptions options = {});

  /// Deletes the ACLs that each filter selects, and returns them. A default filter deletes all ACLs. Errors are those
  /// of createAcls().
  [[nodiscard]] AdminResult<AclBindingFilter, std::vector<AclBinding>> deleteAcls(std::vector<AclBindingFilter> filters,
                                                                                  AdminOptions options = {});

  /// Returns the quotas that are set on the selected entities themselves, without inherited defaults.
  [[nodiscard]] std::future<std::map<ClientQuotaEntity, ClientQuotas>> describeClientQuotas(
      ClientQuotaFilter filter = {}, AdminOptions options = {});

  /// Sets and removes quotas. List each entity once. Errors by entity: InvalidRequestException and
  /// ClusterAuthorizationException.
  [[nodiscard]] AdminResult<ClientQuotaEntity, void> alterClientQuotas(std::vector<ClientQuotaAlteration> alterations,
                                                                       AlterOptions options = {});

  /// Returns the credentials of the given users, or of all users by default, ordered by mechanism. A user that does not
  /// exist has an empty list.
  [[nodiscard]] std::future<std::map<std::string, std::vector<ScramCredentialInfo>>> describeUserScramCredentials(
      std::vector<std::string> users = {}, AdminOptions options = {});

  /// Sets and deletes passwords, at most one per user. Hashes each password on the calling thread, which takes a few
  /// milliseconds. The hash is enough to log in, so connect with TLS. Errors by user: UnacceptableCredentialException,
  /// UnsupportedSaslMechanismException, ResourceNotFoundException, DuplicateResourceException, ...
  [[nodiscard]] AdminResult<std::string, void> alterUserScramCredentials(
      std::vector<UserScramCredentialAlteration> alterations, AdminOptions options = {});

  /// Returns the metrics of the client's connections, under Kafka's names. It also works during and after close().
  [[nodiscard]] Metrics metrics() const;

  /// Says whether the client can do its work; see Health. Never blocks. Any thread may call it at any time.
  [[nodiscard]] Health health() const;

  /// Waits for the pending calls and closes the client. Calls that are still pending after `timeout` fail with
  /// TimeoutException, and new calls fail with IllegalStateException. It is safe to close twice, so another thread can
  /// end the wait with a shorter timeout.
  void close(Timeout timeout = Millis::max());

 private:
  detail::Owned<detail::PendingCalls> calls_;  ///< outlives `network_`, whose callbacks refer to it
  detail::Owned<detail::NetworkAdmin> network_;
};

}  // namespace klamm
