// Admin: futures and exceptions over AdminBackend.

#include <klamm/admin.h>

#include <utility>

#include "base/pending_calls.h"
#include "base/time_limit.h"
#include "client/errors/cause.h"

namespace klamm {
namespace {

using detail::Nothing;
using detail::Outcome;
using detail::Outcomes;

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
  if (isMissing) at->second.error = {ErrorCode::IllegalState, "the backend returned no result"};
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

std::unique_ptr<detail::AdminBackend> backendFor(const Config& config) {
  Error error;
  auto backend = detail::makeAdminBackend(config, error);
  throwIfError(std::move(error));
  return backend;
}

}  // namespace

Admin::Admin(const Config& config) : Admin(backendFor(config)) {}
Admin::Admin(std::unique_ptr<detail::AdminBackend> backend)
    : calls_(detail::PendingCalls::make()), backend_(std::move(backend)) {}
Admin::~Admin() { close(); }
Admin::Admin(Admin&&) noexcept = default;
Admin& Admin::operator=(Admin&& other) noexcept {
  if (this == &other) return *this;
  close();
  backend_ = std::move(other.backend_);
  calls_ = std::move(other.calls_);
  return *this;
}

AdminResult<std::string, CreatedTopic> Admin::createTopics(std::vector<NewTopic> topics, CreateOptions options) {
  std::vector<std::string> names;
  for (const NewTopic& topic : topics) names.push_back(topic.name);
  return keyed<std::string, CreatedTopic>(
      calls_, names, [&](auto done) { backend_->createTopics(std::move(topics), options, std::move(done)); });
}

AdminResult<std::string, void> Admin::deleteTopics(std::vector<std::string> names, DeleteTopicsOptions options) {
  return keyed<std::string, void>(calls_, names,
                                  [&](auto done) { backend_->deleteTopics(names, options, std::move(done)); });
}

AdminResult<std::string, void> Admin::deleteTopicsById(std::vector<std::string> ids, DeleteTopicsOptions options) {
  return keyed<std::string, void>(calls_, ids,
                                  [&](auto done) { backend_->deleteTopicsById(ids, options, std::move(done)); });
}

std::future<std::map<std::string, TopicListing>> Admin::listTopics(ListTopicsOptions options) {
  return single<std::map<std::string, TopicListing>>(
      calls_, [&](auto done) { backend_->listTopics(options, std::move(done)); });
}

AdminResult<std::string, TopicDescription> Admin::describeTopics(std::vector<std::string> names,
                                                                 DescribeOptions options) {
  return keyed<std::string, TopicDescription>(
      calls_, names, [&](auto done) { backend_->describeTopics(names, options, std::move(done)); });
}

AdminResult<std::string, TopicDescription> Admin::describeTopicsById(std::vector<std::string> ids,
                                                                     DescribeOptions options) {
  return keyed<std::string, TopicDescription>(
      calls_, ids, [&](auto done) { backend_->describeTopicsById(ids, options, std::move(done)); });
}

AdminResult<std::string, void> Admin::createPartitions(std::map<std::string, NewPartitions> topics,
                                                       CreateOptions options) {
  return keyed<std::string, void>(calls_, keysOf(topics),
                                  [&](auto done) { backend_->createPartitions(topics, options, std::move(done)); });
}

std::future<std::map<TopicPartition, PartitionReassignment>> Admin::listPartitionReassignments(
    std::optional<TopicPartitions> partitions, AdminOptions options) {
  return single<std::map<TopicPartition, PartitionReassignment>>(calls_, [&](auto done) {
    backend_->listPartitionReassignments(std::move(partitions), options, std::move(done));
  });
}

AdminResult<TopicPartition, ListedOffset> Admin::listOffsets(std::map<TopicPartition, OffsetSpec> partitions,
                                                             ListOffsetsOptions options) {
  return keyed<TopicPartition, ListedOffset>(
      calls_, keysOf(partitions), [&](auto done) { backend_->listOffsets(partitions, options, std::move(done)); });
}

AdminResult<TopicPartition, DeletedRecords> Admin::deleteRecords(std::map<TopicPartition, RecordsToDelete> partitions,
                                                                 AdminOptions options) {
  return keyed<TopicPartition, DeletedRecords>(
      calls_, keysOf(partitions), [&](auto done) { backend_->deleteRecords(partitions, options, std::move(done)); });
}

std::future<std::map<TopicPartition, Error>> Admin::electLeaders(ElectionType type,
                                                                 std::optional<TopicPartitions> partitions,
                                                                 AdminOptions options) {
  return single<std::map<TopicPartition, Error>>(
      calls_, [&](auto done) { backend_->electLeaders(type, std::move(partitions), options, std::move(done)); });
}

AdminResult<TopicPartition, void> Admin::alterPartitionReassignments(
    std::map<TopicPartition, std::optional<NewPartitionReassignment>> reassignments, ReassignmentOptions options) {
  return keyed<TopicPartition, void>(calls_, keysOf(reassignments), [&](auto done) {
    backend_->alterPartitionReassignments(reassignments, options, std::move(done));
  });
}

AdminResult<std::int32_t, std::map<std::string, LogDirDescription>> Admin::describeLogDirs(
    std::vector<std::int32_t> brokers, AdminOptions options) {
  return keyed<std::int32_t, std::map<std::string, LogDirDescription>>(
      calls_, brokers, [&](auto done) { backend_->describeLogDirs(brokers, options, std::move(done)); });
}

AdminResult<TopicPartitionReplica, ReplicaLogDirInfo> Admin::describeReplicaLogDirs(
    std::vector<TopicPartitionReplica> replicas, AdminOptions options) {
  return keyed<TopicPartitionReplica, ReplicaLogDirInfo>(
      calls_, replicas, [&](auto done) { backend_->describeReplicaLogDirs(replicas, options, std::move(done)); });
}

AdminResult<TopicPartitionReplica, void> Admin::alterReplicaLogDirs(
    std::map<TopicPartitionReplica, std::string> logDirs, AdminOptions options) {
  return keyed<TopicPartitionReplica, void>(
      calls_, keysOf(logDirs), [&](auto done) { backend_->alterReplicaLogDirs(logDirs, options, std::move(done)); });
}

std::future<std::vector<ConfigResource>> Admin::listConfigResources(std::set<ConfigResource::Type> types,
                                                                    AdminOptions options) {
  return single<std::vector<ConfigResource>>(
      calls_, [&](auto done) { backend_->listConfigResources(std::move(types), options, std::move(done)); });
}

AdminResult<ConfigResource, void> Admin::incrementalAlterConfigs(
    std::map<ConfigResource, std::vector<AlterConfigOp>> changes, AlterOptions options) {
  return keyed<ConfigResource, void>(calls_, keysOf(changes), [&](auto done) {
    backend_->incrementalAlterConfigs(changes, options, std::move(done));
  });
}

AdminResult<ConfigResource, std::vector<ConfigEntry>> Admin::describeConfigs(std::vector<ConfigResource> resources,
                                                                             DescribeConfigsOptions options) {
  return keyed<ConfigResource, std::vector<ConfigEntry>>(
      calls_, resources, [&](auto done) { backend_->describeConfigs(resources, options, std::move(done)); });
}

std::future<ClusterDescription> Admin::describeCluster(DescribeClusterOptions options) {
  return single<ClusterDescription>(calls_, [&](auto done) { backend_->describeCluster(options, std::move(done)); });
}

std::future<void> Admin::unregisterBroker(std::int32_t brokerId, AdminOptions options) {
  return single<void>(calls_, [&](auto done) { backend_->unregisterBroker(brokerId, options, std::move(done)); });
}

std::future<void> Admin::unregisterController(std::int32_t controllerId, AdminOptions options) {
  return single<void>(calls_,
                      [&](auto done) { backend_->unregisterController(controllerId, options, std::move(done)); });
}

std::future<QuorumInfo> Admin::describeMetadataQuorum(DescribeOptions options) {
  return single<QuorumInfo>(calls_, [&](auto done) { backend_->describeMetadataQuorum(options, std::move(done)); });
}

std::future<void> Admin::addRaftVoter(std::int32_t voterId, std::string voterDirectoryId,
                                      std::vector<RaftVoterEndpoint> endpoints, RaftVoterOptions options) {
  return single<void>(calls_, [&](auto done) {
    backend_->addRaftVoter(voterId, std::move(voterDirectoryId), std::move(endpoints), options, std::move(done));
  });
}

std::future<void> Admin::removeRaftVoter(std::int32_t voterId, std::string voterDirectoryId, RaftVoterOptions options) {
  return single<void>(calls_, [&](auto done) {
    backend_->removeRaftVoter(voterId, std::move(voterDirectoryId), options, std::move(done));
  });
}

std::future<FeatureMetadata> Admin::describeFeatures(DescribeNodeOptions options) {
  return single<FeatureMetadata>(calls_, [&](auto done) { backend_->describeFeatures(options, std::move(done)); });
}

AdminResult<std::string, void> Admin::updateFeatures(std::map<std::string, FeatureUpdate> updates,
                                                     AlterOptions options) {
  if (updates.empty()) throwError({ErrorCode::IllegalArgument, "updateFeatures() needs at least one feature"});
  return keyed<std::string, void>(calls_, keysOf(updates),
                                  [&](auto done) { backend_->updateFeatures(updates, options, std::move(done)); });
}

std::future<std::vector<GroupListing>> Admin::listGroups(ListGroupsOptions options) {
  return single<std::vector<GroupListing>>(calls_, [&](auto done) { backend_->listGroups(options, std::move(done)); });
}

std::future<std::vector<GroupListing>> Admin::listConsumerGroups(ListGroupsOptions options) {
  return single<std::vector<GroupListing>>(calls_, [&](auto done) {
    backend_->listGroups(options, [done = std::move(done)](Outcome<std::vector<GroupListing>> outcome) {
      std::erase_if(outcome.value,
                    [](const GroupListing& group) { return !group.protocol.empty() && group.protocol != "consumer"; });
      done(std::move(outcome));
    });
  });
}

AdminResult<std::string, ConsumerGroupDescription> Admin::describeConsumerGroups(std::vector<std::string> groups,
                                                                                 DescribeOptions options) {
  return keyed<std::string, ConsumerGroupDescription>(
      calls_, groups, [&](auto done) { backend_->describeConsumerGroups(groups, options, std::move(done)); });
}

AdminResult<std::string, ClassicGroupDescription> Admin::describeClassicGroups(std::vector<std::string> groups,
                                                                               DescribeOptions options) {
  return keyed<std::string, ClassicGroupDescription>(
      calls_, groups, [&](auto done) { backend_->describeClassicGroups(groups, options, std::move(done)); });
}

AdminResult<std::string, void> Admin::removeMembersFromConsumerGroup(std::string group,
                                                                     std::vector<std::string> groupInstanceIds,
                                                                     RemoveMembersOptions options) {
  if (groupInstanceIds.empty()) throwError({ErrorCode::IllegalArgument, "the list of members to remove is empty"});
  return keyed<std::string, void>(calls_, groupInstanceIds, [&](auto done) {
    backend_->removeMembersFromConsumerGroup(std::move(group), groupInstanceIds, options, std::move(done));
  });
}

std::future<void> Admin::removeAllMembersFromConsumerGroup(std::string group, RemoveMembersOptions options) {
  return single<void>(calls_, [&](auto done) {
    backend_->removeAllMembersFromConsumerGroup(std::move(group), options, std::move(done));
  });
}

AdminResult<std::string, OffsetMap> Admin::listConsumerGroupOffsets(
    std::map<std::string, std::optional<TopicPartitions>> groups, ListGroupOffsetsOptions options) {
  return keyed<std::string, OffsetMap>(
      calls_, keysOf(groups), [&](auto done) { backend_->listConsumerGroupOffsets(groups, options, std::move(done)); });
}

AdminResult<std::string, void> Admin::deleteConsumerGroups(std::vector<std::string> groups, AdminOptions options) {
  return keyed<std::string, void>(calls_, groups,
                                  [&](auto done) { backend_->deleteConsumerGroups(groups, options, std::move(done)); });
}

AdminResult<TopicPartition, void> Admin::deleteConsumerGroupOffsets(std::string group, TopicPartitions partitions,
                                                                    AdminOptions options) {
  return keyed<TopicPartition, void>(calls_, partitions, [&](auto done) {
    backend_->deleteConsumerGroupOffsets(std::move(group), partitions, options, std::move(done));
  });
}

AdminResult<TopicPartition, void> Admin::alterConsumerGroupOffsets(std::string group, OffsetMap offsets,
                                                                   AdminOptions options) {
  return keyed<TopicPartition, void>(calls_, keysOf(offsets), [&](auto done) {
    backend_->alterConsumerGroupOffsets(std::move(group), offsets, options, std::move(done));
  });
}

AdminResult<std::string, ShareGroupDescription> Admin::describeShareGroups(std::vector<std::string> groups,
                                                                           DescribeOptions options) {
  return keyed<std::string, ShareGroupDescription>(
      calls_, groups, [&](auto done) { backend_->describeShareGroups(groups, options, std::move(done)); });
}

AdminResult<std::string, ShareGroupOffsets> Admin::listShareGroupOffsets(
    std::map<std::string, std::optional<TopicPartitions>> groups, DescribeOptions options) {
  return keyed<std::string, ShareGroupOffsets>(
      calls_, keysOf(groups), [&](auto done) { backend_->listShareGroupOffsets(groups, options, std::move(done)); });
}

AdminResult<TopicPartition, void> Admin::alterShareGroupOffsets(std::string group,
                                                                std::map<TopicPartition, std::int64_t> offsets,
                                                                AdminOptions options) {
  return keyed<TopicPartition, void>(calls_, keysOf(offsets), [&](auto done) {
    backend_->alterShareGroupOffsets(std::move(group), offsets, options, std::move(done));
  });
}

AdminResult<std::string, void> Admin::deleteShareGroupOffsets(std::string group, std::vector<std::string> topics,
                                                              AdminOptions options) {
  return keyed<std::string, void>(calls_, topics, [&](auto done) {
    backend_->deleteShareGroupOffsets(std::move(group), topics, options, std::move(done));
  });
}

AdminResult<std::string, void> Admin::deleteShareGroups(std::vector<std::string> groups, AdminOptions options) {
  return keyed<std::string, void>(calls_, groups,
                                  [&](auto done) { backend_->deleteShareGroups(groups, options, std::move(done)); });
}

std::future<std::vector<TransactionListing>> Admin::listTransactions(TransactionFilter filter,
                                                                     DescribeOptions options) {
  return single<std::vector<TransactionListing>>(
      calls_, [&](auto done) { backend_->listTransactions(std::move(filter), options, std::move(done)); });
}

AdminResult<std::string, TransactionDescription> Admin::describeTransactions(std::vector<std::string> transactionalIds,
                                                                             DescribeOptions options) {
  return keyed<std::string, TransactionDescription>(calls_, transactionalIds, [&](auto done) {
    backend_->describeTransactions(transactionalIds, options, std::move(done));
  });
}

AdminResult<TopicPartition, std::vector<ProducerState>> Admin::describeProducers(TopicPartitions partitions,
                                                                                 DescribeNodeOptions options) {
  return keyed<TopicPartition, std::vector<ProducerState>>(
      calls_, partitions, [&](auto done) { backend_->describeProducers(partitions, options, std::move(done)); });
}

std::future<void> Admin::abortTransaction(AbortTransactionSpec transaction, AdminOptions options) {
  return single<void>(calls_,
                      [&](auto done) { backend_->abortTransaction(std::move(transaction), options, std::move(done)); });
}

AdminResult<std::string, FencedProducer> Admin::fenceProducers(std::vector<std::string> transactionalIds,
                                                               AdminOptions options) {
  return keyed<std::string, FencedProducer>(calls_, transactionalIds, [&](auto done) {
    backend_->fenceProducers(transactionalIds, options, std::move(done));
  });
}

std::future<void> Admin::forceTerminateTransaction(std::string transactionalId, AdminOptions options) {
  return single<void>(calls_, [&](auto done) {
    backend_->fenceProducers({transactionalId}, options,
                             [transactionalId, done](Outcomes<std::string, FencedProducer> fenced) {
                               done({outcomeOf(fenced, transactionalId).error});
                             });
  });
}

AdminResult<AclBinding, void> Admin::createAcls(std::vector<AclBinding> acls, AdminOptions options) {
  return keyed<AclBinding, void>(calls_, acls,
                                 [&](auto done) { backend_->createAcls(acls, options, std::move(done)); });
}

std::future<std::vector<AclBinding>> Admin::describeAcls(AclBindingFilter filter, AdminOptions options) {
  return single<std::vector<AclBinding>>(
      calls_, [&](auto done) { backend_->describeAcls(std::move(filter), options, std::move(done)); });
}

AdminResult<AclBindingFilter, std::vector<AclBinding>> Admin::deleteAcls(std::vector<AclBindingFilter> filters,
                                                                         AdminOptions options) {
  return keyed<AclBindingFilter, std::vector<AclBinding>>(
      calls_, filters, [&](auto done) { backend_->deleteAcls(filters, options, std::move(done)); });
}

std::future<std::map<ClientQuotaEntity, ClientQuotas>> Admin::describeClientQuotas(ClientQuotaFilter filter,
                                                                                   AdminOptions options) {
  return single<std::map<ClientQuotaEntity, ClientQuotas>>(
      calls_, [&](auto done) { backend_->describeClientQuotas(std::move(filter), options, std::move(done)); });
}

AdminResult<ClientQuotaEntity, void> Admin::alterClientQuotas(std::vector<ClientQuotaAlteration> alterations,
                                                              AlterOptions options) {
  std::vector<ClientQuotaEntity> entities;
  for (const ClientQuotaAlteration& alteration : alterations) entities.push_back(alteration.entity);
  return keyed<ClientQuotaEntity, void>(calls_, entities, [&](auto done) {
    backend_->alterClientQuotas(std::move(alterations), options, std::move(done));
  });
}

std::future<std::map<std::string, std::vector<ScramCredentialInfo>>> Admin::describeUserScramCredentials(
    std::vector<std::string> users, AdminOptions options) {
  return single<std::map<std::string, std::vector<ScramCredentialInfo>>>(
      calls_, [&](auto done) { backend_->describeUserScramCredentials(std::move(users), options, std::move(done)); });
}

AdminResult<std::string, void> Admin::alterUserScramCredentials(std::vector<UserScramCredentialAlteration> alterations,
                                                                AdminOptions options) {
  std::vector<std::string> users;
  for (const auto& alteration : alterations)
    users.push_back(std::visit([](const auto& change) { return change.user; }, alteration));
  return keyed<std::string, void>(calls_, users, [&](auto done) {
    backend_->alterUserScramCredentials(std::move(alterations), options, std::move(done));
  });
}

Metrics Admin::metrics() const { return backend_->metrics(); }

void Admin::close(Millis timeout) {
  throwIfError(checkTimeout(timeout));
  if (!backend_) return;
  calls_->drain(timeout);
  backend_->close();
}

}  // namespace klamm
