// Admin: futures and exceptions over the functions of this folder.

#include <klamm/admin.h>

#include <utility>

#include "admin/acls.h"
#include "admin/cluster.h"
#include "admin/delete_records.h"
#include "admin/describe_topics.h"
#include "admin/features.h"
#include "admin/group_offsets.h"
#include "admin/groups.h"
#include "admin/list_offsets.h"
#include "admin/log_dirs.h"
#include "admin/network_admin.h"
#include "admin/quorum.h"
#include "admin/quotas.h"
#include "admin/replicas.h"
#include "admin/scram_users.h"
#include "admin/share_offsets.h"
#include "admin/topics.h"
#include "admin/transactions.h"
#include "base/pending_calls.h"
#include "base/time_limit.h"
#include "client/errors/cause.h"

namespace klamm {
namespace {

using admin::Nothing;
using admin::Outcome;
using admin::Outcomes;

template <class T>
using ValueOf = std::conditional_t<std::is_void_v<T>, Nothing, T>;

using PendingCallsPtr = detail::Owned<detail::PendingCalls>;

/// A call that close() interrupts fails with a timeout, as in Kafka's client.
Error publicError(Error error) {
  if (error.code() != ErrorCode::Closed) return error;
  return {ErrorCode::RequestTimedOut, "the admin client was closed before the call completed"};
}

/// A promise that is always fulfilled. If a failing client drops the call, the future gets a preallocated error.
template <class T>
class Promise {
 public:
  /// Creating an exception is slow, so the promises of one call share `lost`.
  explicit Promise(std::exception_ptr lost) : lost_(std::move(lost)) {}
  Promise(const Promise&) = delete;
  Promise& operator=(const Promise&) = delete;
  ~Promise() {
    if (!isSet_) promise_.set_exception(lost_);
  }
  [[nodiscard]] std::future<T> future() { return promise_.get_future(); }
  void set(Outcome<ValueOf<T>> outcome) {
    if (outcome.error)
      promise_.set_exception(exceptionOf(publicError(std::move(outcome.error))));
    else if constexpr (std::is_void_v<T>)
      promise_.set_value();
    else
      promise_.set_value(std::move(outcome.value));
    isSet_ = true;
  }

 private:
  std::promise<T> promise_;
  std::exception_ptr lost_;
  bool isSet_ = false;
};

template <class T>
std::future<T> failedFuture(const Error& error) {
  std::promise<T> promise;
  promise.set_exception(exceptionOf(error));
  return promise.get_future();
}

template <class Key, class T>
Outcome<T>& outcomeOf(Outcomes<Key, T>& outcomes, const Key& key) {
  const auto [at, isMissing] = outcomes.try_emplace(key);
  if (isMissing) at->second.error = {ErrorCode::IllegalState, "the call returned no result"};
  return at->second;
}

/// Calls `start` with a callback that fulfils the futures of the result, unless the client refuses new calls.
template <class Key, class T, class Keys, class Start>
AdminResult<Key, T> keyed(const PendingCallsPtr& calls, const Keys& keys, Start start) {
  struct State {
    detail::PendingCalls::Ticket ticket;  // first, so that the futures are ready when it ends
    std::map<Key, Promise<T>> values;
    std::exception_ptr lost = exceptionOf(client::outOfMemory());
    Promise<void> all{lost};
  };
  AdminResult<Key, T> result;
  auto ticket = calls->begin();
  if (!ticket) {
    for (const Key& key : keys) result.values.emplace(key, failedFuture<T>(ticket.error()));
    result.all = failedFuture<void>(ticket.error());
    return result;
  }
  auto state = std::make_shared<State>();
  state->ticket = std::move(*ticket);
  for (const Key& key : keys) {
    if (const auto [at, added] = state->values.try_emplace(key, state->lost); added)
      result.values.emplace(key, at->second.future().share());
  }
  result.all = state->all.future().share();
  start([state](Outcomes<Key, ValueOf<T>> outcomes) {
    Error first;
    for (auto& [key, promise] : state->values) {
      auto& outcome = outcomeOf(outcomes, key);
      if (!first) first = outcome.error;
      promise.set(std::move(outcome));
    }
    state->all.set({std::move(first)});
    state->ticket.reset();
  });
  return result;
}

/// Like keyed(), for a call with one result.
template <class T, class Start>
std::future<T> single(const PendingCallsPtr& calls, Start start) {
  struct State {
    detail::PendingCalls::Ticket ticket;
    Promise<T> promise{exceptionOf(client::outOfMemory())};
  };
  auto ticket = calls->begin();
  if (!ticket) return failedFuture<T>(ticket.error());
  auto state = std::make_shared<State>();
  state->ticket = std::move(*ticket);
  auto future = state->promise.future();
  start([state](Outcome<ValueOf<T>> outcome) {
    state->promise.set(std::move(outcome));
    state->ticket.reset();
  });
  return future;
}

template <class Map>
std::vector<typename Map::key_type> keysOf(const Map& map) {
  std::vector<typename Map::key_type> keys;
  for (const auto& [key, value] : map) keys.push_back(key);
  return keys;
}

std::unique_ptr<detail::NetworkAdmin> startNetwork(const Config& config) {
  auto network = detail::NetworkAdmin::start(config);
  if (!network) throwError(network.error());
  return *std::move(network);
}

}  // namespace

Admin::Admin(const Config& config) : Admin(startNetwork(config)) {}
Admin::Admin(std::unique_ptr<detail::NetworkAdmin> network)
    : calls_(std::make_unique<detail::PendingCalls>()), network_(std::move(network)) {}
Admin::~Admin() { close(); }
Admin::Admin(Admin&&) noexcept = default;
Admin& Admin::operator=(Admin&& other) noexcept {
  if (this == &other) return *this;
  close();
  network_ = std::move(other.network_);
  calls_ = std::move(other.calls_);
  return *this;
}

AdminResult<std::string, CreatedTopic> Admin::createTopics(std::vector<NewTopic> topics, CreateOptions options) {
  std::vector<std::string> names;
  for (const NewTopic& topic : topics) names.push_back(topic.name);
  return keyed<std::string, CreatedTopic>(calls_, names, [&](auto done) {
    admin::createTopics(network_->router(), std::move(topics), options, std::move(done));
  });
}

AdminResult<std::string, void> Admin::deleteTopics(std::vector<std::string> names, DeleteTopicsOptions options) {
  return keyed<std::string, void>(
      calls_, names, [&](auto done) { admin::deleteTopics(network_->router(), names, options, std::move(done)); });
}

AdminResult<std::string, void> Admin::deleteTopicsById(std::vector<std::string> ids, DeleteTopicsOptions options) {
  return keyed<std::string, void>(
      calls_, ids, [&](auto done) { admin::deleteTopicsById(network_->router(), ids, options, std::move(done)); });
}

std::future<std::map<std::string, TopicListing>> Admin::listTopics(ListTopicsOptions options) {
  return single<std::map<std::string, TopicListing>>(
      calls_, [&](auto done) { admin::listTopics(network_->router(), options, std::move(done)); });
}

AdminResult<std::string, TopicDescription> Admin::describeTopics(std::vector<std::string> names,
                                                                 DescribeOptions options) {
  return keyed<std::string, TopicDescription>(
      calls_, names, [&](auto done) { admin::describeTopics(network_->router(), names, options, std::move(done)); });
}

AdminResult<std::string, TopicDescription> Admin::describeTopicsById(std::vector<std::string> ids,
                                                                     DescribeOptions options) {
  return keyed<std::string, TopicDescription>(
      calls_, ids, [&](auto done) { admin::describeTopicsById(network_->router(), ids, options, std::move(done)); });
}

AdminResult<std::string, void> Admin::createPartitions(std::map<std::string, NewPartitions> topics,
                                                       CreateOptions options) {
  return keyed<std::string, void>(calls_, keysOf(topics), [&](auto done) {
    admin::createPartitions(network_->router(), topics, options, std::move(done));
  });
}

std::future<std::map<TopicPartition, PartitionReassignment>> Admin::listPartitionReassignments(
    std::optional<TopicPartitions> partitions, AdminOptions options) {
  return single<std::map<TopicPartition, PartitionReassignment>>(calls_, [&](auto done) {
    admin::listPartitionReassignments(network_->router(), std::move(partitions), options, std::move(done));
  });
}

AdminResult<TopicPartition, ListedOffset> Admin::listOffsets(std::map<TopicPartition, OffsetSpec> partitions,
                                                             ListOffsetsOptions options) {
  return keyed<TopicPartition, ListedOffset>(calls_, keysOf(partitions), [&](auto done) {
    admin::listOffsets(network_->router(), partitions, options, std::move(done));
  });
}

AdminResult<TopicPartition, DeletedRecords> Admin::deleteRecords(std::map<TopicPartition, RecordsToDelete> partitions,
                                                                 AdminOptions options) {
  return keyed<TopicPartition, DeletedRecords>(calls_, keysOf(partitions), [&](auto done) {
    admin::deleteRecords(network_->router(), partitions, options, std::move(done));
  });
}

std::future<std::map<TopicPartition, Error>> Admin::electLeaders(ElectionType type,
                                                                 std::optional<TopicPartitions> partitions,
                                                                 AdminOptions options) {
  return single<std::map<TopicPartition, Error>>(calls_, [&](auto done) {
    admin::electLeaders(network_->router(), type, std::move(partitions), options, std::move(done));
  });
}

AdminResult<TopicPartition, void> Admin::alterPartitionReassignments(
    std::map<TopicPartition, std::optional<NewPartitionReassignment>> reassignments, ReassignmentOptions options) {
  return keyed<TopicPartition, void>(calls_, keysOf(reassignments), [&](auto done) {
    admin::alterPartitionReassignments(network_->router(), reassignments, options, std::move(done));
  });
}

AdminResult<std::int32_t, std::map<std::string, LogDirDescription>> Admin::describeLogDirs(
    std::vector<std::int32_t> brokers, AdminOptions options) {
  return keyed<std::int32_t, std::map<std::string, LogDirDescription>>(calls_, brokers, [&](auto done) {
    admin::describeLogDirs(network_->router(), brokers, options, std::move(done));
  });
}

AdminResult<TopicPartitionReplica, ReplicaLogDirInfo> Admin::describeReplicaLogDirs(
    std::vector<TopicPartitionReplica> replicas, AdminOptions options) {
  return keyed<TopicPartitionReplica, ReplicaLogDirInfo>(calls_, replicas, [&](auto done) {
    admin::describeReplicaLogDirs(network_->router(), replicas, options, std::move(done));
  });
}

AdminResult<TopicPartitionReplica, void> Admin::alterReplicaLogDirs(
    std::map<TopicPartitionReplica, std::string> logDirs, AdminOptions options) {
  return keyed<TopicPartitionReplica, void>(calls_, keysOf(logDirs), [&](auto done) {
    admin::alterReplicaLogDirs(network_->router(), logDirs, options, std::move(done));
  });
}

std::future<std::vector<ConfigResource>> Admin::listConfigResources(std::set<ConfigResource::Type> types,
                                                                    AdminOptions options) {
  return single<std::vector<ConfigResource>>(calls_, [&](auto done) {
    admin::listConfigResources(network_->router(), std::move(types), options, std::move(done));
  });
}

AdminResult<ConfigResource, void> Admin::incrementalAlterConfigs(
    std::map<ConfigResource, std::vector<AlterConfigOp>> changes, AlterOptions options) {
  return keyed<ConfigResource, void>(calls_, keysOf(changes), [&](auto done) {
    admin::incrementalAlterConfigs(network_->router(), changes, options, std::move(done));
  });
}

AdminResult<ConfigResource, std::vector<ConfigEntry>> Admin::describeConfigs(std::vector<ConfigResource> resources,
                                                                             DescribeConfigsOptions options) {
  return keyed<ConfigResource, std::vector<ConfigEntry>>(calls_, resources, [&](auto done) {
    admin::describeConfigs(network_->router(), resources, options, std::move(done));
  });
}

std::future<ClusterDescription> Admin::describeCluster(DescribeClusterOptions options) {
  return single<ClusterDescription>(
      calls_, [&](auto done) { admin::describeCluster(network_->router(), options, std::move(done)); });
}

std::future<void> Admin::unregisterBroker(std::int32_t brokerId, AdminOptions options) {
  return single<void>(
      calls_, [&](auto done) { admin::unregisterBroker(network_->router(), brokerId, options, std::move(done)); });
}

std::future<void> Admin::unregisterController(std::int32_t controllerId, AdminOptions options) {
  return single<void>(calls_, [&](auto done) {
    admin::unregisterController(network_->router(), controllerId, options, std::move(done));
  });
}

std::future<QuorumInfo> Admin::describeMetadataQuorum(DescribeOptions options) {
  return single<QuorumInfo>(
      calls_, [&](auto done) { admin::describeMetadataQuorum(network_->router(), options, std::move(done)); });
}

std::future<void> Admin::addRaftVoter(std::int32_t voterId, std::string voterDirectoryId,
                                      std::vector<RaftVoterEndpoint> endpoints, RaftVoterOptions options) {
  return single<void>(calls_, [&](auto done) {
    admin::addRaftVoter(network_->router(), voterId, std::move(voterDirectoryId), std::move(endpoints), options,
                        std::move(done));
  });
}

std::future<void> Admin::removeRaftVoter(std::int32_t voterId, std::string voterDirectoryId, RaftVoterOptions options) {
  return single<void>(calls_, [&](auto done) {
    admin::removeRaftVoter(network_->router(), voterId, std::move(voterDirectoryId), options, std::move(done));
  });
}

std::future<FeatureMetadata> Admin::describeFeatures(DescribeNodeOptions options) {
  return single<FeatureMetadata>(
      calls_, [&](auto done) { admin::describeFeatures(network_->router(), options, std::move(done)); });
}

AdminResult<std::string, void> Admin::updateFeatures(std::map<std::string, FeatureUpdate> updates,
                                                     AlterOptions options) {
  if (updates.empty()) throwError({ErrorCode::IllegalArgument, "updateFeatures() needs at least one feature"});
  return keyed<std::string, void>(calls_, keysOf(updates), [&](auto done) {
    admin::updateFeatures(network_->router(), updates, options, std::move(done));
  });
}

std::future<std::vector<GroupListing>> Admin::listGroups(ListGroupsOptions options) {
  return single<std::vector<GroupListing>>(
      calls_, [&](auto done) { admin::listGroups(network_->router(), options, std::move(done)); });
}

std::future<std::vector<GroupListing>> Admin::listConsumerGroups(ListGroupsOptions options) {
  return single<std::vector<GroupListing>>(calls_, [&](auto done) {
    admin::listGroups(network_->router(), options,
                      [done = std::move(done)](Outcome<std::vector<GroupListing>> outcome) {
                        std::erase_if(outcome.value, [](const GroupListing& group) {
                          return !group.protocol.empty() && group.protocol != "consumer";
                        });
                        done(std::move(outcome));
                      });
  });
}

AdminResult<std::string, ConsumerGroupDescription> Admin::describeConsumerGroups(std::vector<std::string> groups,
                                                                                 DescribeOptions options) {
  return keyed<std::string, ConsumerGroupDescription>(calls_, groups, [&](auto done) {
    admin::describeConsumerGroups(network_->router(), groups, options, std::move(done));
  });
}

AdminResult<std::string, ClassicGroupDescription> Admin::describeClassicGroups(std::vector<std::string> groups,
                                                                               DescribeOptions options) {
  return keyed<std::string, ClassicGroupDescription>(calls_, groups, [&](auto done) {
    admin::describeClassicGroups(network_->router(), groups, options, std::move(done));
  });
}

AdminResult<std::string, void> Admin::removeMembersFromConsumerGroup(std::string group,
                                                                     std::vector<std::string> groupInstanceIds,
                                                                     RemoveMembersOptions options) {
  if (groupInstanceIds.empty()) throwError({ErrorCode::IllegalArgument, "the list of members to remove is empty"});
  return keyed<std::string, void>(calls_, groupInstanceIds, [&](auto done) {
    admin::removeMembersFromConsumerGroup(network_->router(), std::move(group), groupInstanceIds, options,
                                          std::move(done));
  });
}

std::future<void> Admin::removeAllMembersFromConsumerGroup(std::string group, RemoveMembersOptions options) {
  return single<void>(calls_, [&](auto done) {
    admin::removeAllMembersFromConsumerGroup(network_->router(), std::move(group), options, std::move(done));
  });
}

AdminResult<std::string, OffsetMap> Admin::listConsumerGroupOffsets(
    std::map<std::string, std::optional<TopicPartitions>> groups, ListGroupOffsetsOptions options) {
  return keyed<std::string, OffsetMap>(calls_, keysOf(groups), [&](auto done) {
    admin::listConsumerGroupOffsets(network_->router(), groups, options, std::move(done));
  });
}

AdminResult<std::string, void> Admin::deleteConsumerGroups(std::vector<std::string> groups, AdminOptions options) {
  return keyed<std::string, void>(calls_, groups, [&](auto done) {
    admin::deleteConsumerGroups(network_->router(), groups, options, std::move(done));
  });
}

AdminResult<TopicPartition, void> Admin::deleteConsumerGroupOffsets(std::string group, TopicPartitions partitions,
                                                                    AdminOptions options) {
  return keyed<TopicPartition, void>(calls_, partitions, [&](auto done) {
    admin::deleteConsumerGroupOffsets(network_->router(), std::move(group), partitions, options, std::move(done));
  });
}

AdminResult<TopicPartition, void> Admin::alterConsumerGroupOffsets(std::string group, OffsetMap offsets,
                                                                   AdminOptions options) {
  return keyed<TopicPartition, void>(calls_, keysOf(offsets), [&](auto done) {
    admin::alterConsumerGroupOffsets(network_->router(), std::move(group), offsets, options, std::move(done));
  });
}

AdminResult<std::string, ShareGroupDescription> Admin::describeShareGroups(std::vector<std::string> groups,
                                                                           DescribeOptions options) {
  return keyed<std::string, ShareGroupDescription>(calls_, groups, [&](auto done) {
    admin::describeShareGroups(network_->router(), groups, options, std::move(done));
  });
}

AdminResult<std::string, ShareGroupOffsets> Admin::listShareGroupOffsets(
    std::map<std::string, std::optional<TopicPartitions>> groups, DescribeOptions options) {
  return keyed<std::string, ShareGroupOffsets>(calls_, keysOf(groups), [&](auto done) {
    admin::listShareGroupOffsets(network_->router(), groups, options, std::move(done));
  });
}

AdminResult<TopicPartition, void> Admin::alterShareGroupOffsets(std::string group,
                                                                std::map<TopicPartition, std::int64_t> offsets,
                                                                AdminOptions options) {
  return keyed<TopicPartition, void>(calls_, keysOf(offsets), [&](auto done) {
    admin::alterShareGroupOffsets(network_->router(), std::move(group), offsets, options, std::move(done));
  });
}

AdminResult<std::string, void> Admin::deleteShareGroupOffsets(std::string group, std::vector<std::string> topics,
                                                              AdminOptions options) {
  return keyed<std::string, void>(calls_, topics, [&](auto done) {
    admin::deleteShareGroupOffsets(network_->router(), std::move(group), topics, options, std::move(done));
  });
}

AdminResult<std::string, void> Admin::deleteShareGroups(std::vector<std::string> groups, AdminOptions options) {
  return keyed<std::string, void>(calls_, groups, [&](auto done) {
    admin::deleteShareGroups(network_->router(), groups, options, std::move(done));
  });
}

std::future<std::vector<TransactionListing>> Admin::listTransactions(TransactionFilter filter,
                                                                     DescribeOptions options) {
  return single<std::vector<TransactionListing>>(calls_, [&](auto done) {
    admin::listTransactions(network_->router(), std::move(filter), options, std::move(done));
  });
}

AdminResult<std::string, TransactionDescription> Admin::describeTransactions(std::vector<std::string> transactionalIds,
                                                                             DescribeOptions options) {
  return keyed<std::string, TransactionDescription>(calls_, transactionalIds, [&](auto done) {
    admin::describeTransactions(network_->router(), transactionalIds, options, std::move(done));
  });
}

AdminResult<TopicPartition, std::vector<ProducerState>> Admin::describeProducers(TopicPartitions partitions,
                                                                                 DescribeNodeOptions options) {
  return keyed<TopicPartition, std::vector<ProducerState>>(calls_, partitions, [&](auto done) {
    admin::describeProducers(network_->router(), partitions, options, std::move(done));
  });
}

std::future<void> Admin::abortTransaction(AbortTransactionSpec transaction, AdminOptions options) {
  return single<void>(calls_, [&](auto done) {
    admin::abortTransaction(network_->router(), std::move(transaction), options, std::move(done));
  });
}

AdminResult<std::string, FencedProducer> Admin::fenceProducers(std::vector<std::string> transactionalIds,
                                                               AdminOptions options) {
  return keyed<std::string, FencedProducer>(calls_, transactionalIds, [&](auto done) {
    admin::fenceProducers(network_->router(), transactionalIds, options, std::move(done));
  });
}

std::future<void> Admin::forceTerminateTransaction(std::string transactionalId, AdminOptions options) {
  return single<void>(calls_, [&](auto done) {
    admin::fenceProducers(network_->router(), {transactionalId}, options,
                          [transactionalId, done](Outcomes<std::string, FencedProducer> fenced) {
                            done({outcomeOf(fenced, transactionalId).error});
                          });
  });
}

AdminResult<AclBinding, void> Admin::createAcls(std::vector<AclBinding> acls, AdminOptions options) {
  return keyed<AclBinding, void>(
      calls_, acls, [&](auto done) { admin::createAcls(network_->router(), acls, options, std::move(done)); });
}

std::future<std::vector<AclBinding>> Admin::describeAcls(AclBindingFilter filter, AdminOptions options) {
  return single<std::vector<AclBinding>>(
      calls_, [&](auto done) { admin::describeAcls(network_->router(), std::move(filter), options, std::move(done)); });
}

AdminResult<AclBindingFilter, std::vector<AclBinding>> Admin::deleteAcls(std::vector<AclBindingFilter> filters,
                                                                         AdminOptions options) {
  return keyed<AclBindingFilter, std::vector<AclBinding>>(
      calls_, filters, [&](auto done) { admin::deleteAcls(network_->router(), filters, options, std::move(done)); });
}

std::future<std::map<ClientQuotaEntity, ClientQuotas>> Admin::describeClientQuotas(ClientQuotaFilter filter,
                                                                                   AdminOptions options) {
  return single<std::map<ClientQuotaEntity, ClientQuotas>>(calls_, [&](auto done) {
    admin::describeClientQuotas(network_->router(), std::move(filter), options, std::move(done));
  });
}

AdminResult<ClientQuotaEntity, void> Admin::alterClientQuotas(std::vector<ClientQuotaAlteration> alterations,
                                                              AlterOptions options) {
  std::vector<ClientQuotaEntity> entities;
  for (const ClientQuotaAlteration& alteration : alterations) entities.push_back(alteration.entity);
  return keyed<ClientQuotaEntity, void>(calls_, entities, [&](auto done) {
    admin::alterClientQuotas(network_->router(), std::move(alterations), options, std::move(done));
  });
}

std::future<std::map<std::string, std::vector<ScramCredentialInfo>>> Admin::describeUserScramCredentials(
    std::vector<std::string> users, AdminOptions options) {
  return single<std::map<std::string, std::vector<ScramCredentialInfo>>>(calls_, [&](auto done) {
    admin::describeUserScramCredentials(network_->router(), std::move(users), options, std::move(done));
  });
}

AdminResult<std::string, void> Admin::alterUserScramCredentials(std::vector<UserScramCredentialAlteration> alterations,
                                                                AdminOptions options) {
  std::vector<std::string> users;
  for (const auto& alteration : alterations)
    users.push_back(std::visit([](const auto& change) { return change.user; }, alteration));
  return keyed<std::string, void>(calls_, users, [&](auto done) {
    admin::alterUserScramCredentials(network_->router(), std::move(alterations), options, std::move(done));
  });
}

Metrics Admin::metrics() const { return network_->metrics(); }

Health Admin::health() const { return network_->health(); }

void Admin::close(Timeout timeout) {
  if (!network_) return;
  network_->beginClose();
  calls_->drain(timeout);
  network_->close();
}

}  // namespace klamm
