#pragma once
// The admin client over the network.

#include <klamm/detail/admin_backend.h>
#include <klamm/detail/cancellation.h>

#include <exception>
#include <functional>
#include <memory>
#include <new>
#include <string>
#include <utility>

#include "admin/call.h"
#include "base/process.h"
#include "base/time_limit.h"
#include "base/uuid.h"

namespace klamm::admin {

using detail::Nothing;
using detail::Outcome;
using detail::OutcomeCallback;
using detail::Outcomes;
using detail::OutcomesCallback;

/// Each area has its file: topics.cc, describe_topics.cc, list_offsets.cc, delete_records.cc, cluster.cc, quorum.cc,
/// features.cc, groups.cc, group_offsets.cc, share_offsets.cc, replicas.cc, log_dirs.cc, transactions.cc, acls.cc,
/// quotas.cc, scram_users.cc.
/// Threading: see AdminBackend.
class NetworkAdmin final : public detail::AdminBackend {
 public:
  NetworkAdmin(std::unique_ptr<client::Client> client, Duration defaultTimeout)
      : client_(std::move(client)), router_(*client_), defaultTimeout_(defaultTimeout) {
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
                    OutcomesCallback<std::string, CreatedTopic> done) override;
  void deleteTopics(std::vector<std::string> names, const DeleteTopicsOptions& options, TextOutcomes done) override;
  void deleteTopicsById(std::vector<std::string> ids, const DeleteTopicsOptions& options, TextOutcomes done) override;
  void listTopics(const ListTopicsOptions& options, OutcomeCallback<std::map<std::string, TopicListing>> done) override;
  void describeTopics(std::vector<std::string> names, const DescribeOptions& options,
                      OutcomesCallback<std::string, TopicDescription> done) override;
  void describeTopicsById(std::vector<std::string> ids, const DescribeOptions& options,
                          OutcomesCallback<std::string, TopicDescription> done) override;
  void createPartitions(std::map<std::string, NewPartitions> topics, const CreateOptions& options,
                        TextOutcomes done) override;
  void listPartitionReassignments(std::optional<TopicPartitions> partitions, const AdminOptions& options,
                                  OutcomeCallback<std::map<TopicPartition, PartitionReassignment>> done) override;
  void listOffsets(std::map<TopicPartition, OffsetSpec> partitions, const ListOffsetsOptions& options,
                   OutcomesCallback<TopicPartition, ListedOffset> done) override;
  void deleteRecords(std::map<TopicPartition, RecordsToDelete> partitions, const AdminOptions& options,
                     OutcomesCallback<TopicPartition, DeletedRecords> done) override;

  void electLeaders(ElectionType type, std::optional<TopicPartitions> partitions, const AdminOptions& options,
                    OutcomeCallback<std::map<TopicPartition, Error>> done) override;
  void alterPartitionReassignments(std::map<TopicPartition, std::optional<NewPartitionReassignment>> reassignments,
                                   const ReassignmentOptions& options,
                                   OutcomesCallback<TopicPartition, Nothing> done) override;
  void describeLogDirs(std::vector<std::int32_t> brokers, const AdminOptions& options,
                       OutcomesCallback<std::int32_t, std::map<std::string, LogDirDescription>> done) override;
  void describeReplicaLogDirs(std::vector<TopicPartitionReplica> replicas, const AdminOptions& options,
                              OutcomesCallback<TopicPartitionReplica, ReplicaLogDirInfo> done) override;
  void alterReplicaLogDirs(std::map<TopicPartitionReplica, std::string> logDirs, const AdminOptions& options,
                           OutcomesCallback<TopicPartitionReplica, Nothing> done) override;

  void listConfigResources(std::set<ConfigResource::Type> types, const AdminOptions& options,
                           OutcomeCallback<std::vector<ConfigResource>> done) override;
  void incrementalAlterConfigs(std::map<ConfigResource, std::vector<AlterConfigOp>> changes,
                               const AlterOptions& options, OutcomesCallback<ConfigResource, Nothing> done) override;
  void describeConfigs(std::vector<ConfigResource> resources, const DescribeConfigsOptions& options,
                       OutcomesCallback<ConfigResource, std::vector<ConfigEntry>> done) override;
  void describeCluster(const DescribeClusterOptions& options, OutcomeCallback<ClusterDescription> done) override;
  void unregisterBroker(std::int32_t brokerId, const AdminOptions& options, OutcomeCallback<Nothing> done) override;
  void unregisterController(std::int32_t controllerId, const AdminOptions& options,
                            OutcomeCallback<Nothing> done) override;

  void describeMetadataQuorum(const DescribeOptions& options, OutcomeCallback<QuorumInfo> done) override;
  void addRaftVoter(std::int32_t voterId, std::string voterDirectoryId, std::vector<RaftVoterEndpoint> endpoints,
                    const RaftVoterOptions& options, OutcomeCallback<Nothing> done) override;
  void removeRaftVoter(std::int32_t voterId, std::string voterDirectoryId, const RaftVoterOptions& options,
                       OutcomeCallback<Nothing> done) override;

  void describeFeatures(const DescribeNodeOptions& options, OutcomeCallback<FeatureMetadata> done) override;
  void updateFeatures(std::map<std::string, FeatureUpdate> updates, const AlterOptions& options,
                      TextOutcomes done) override;

  void listGroups(const ListGroupsOptions& options, OutcomeCallback<std::vector<GroupListing>> done) override;
  void describeConsumerGroups(std::vector<std::string> groups, const DescribeOptions& options,
                              OutcomesCallback<std::string, ConsumerGroupDescription> done) override;
  void describeClassicGroups(std::vector<std::string> groups, const DescribeOptions& options,
                             OutcomesCallback<std::string, ClassicGroupDescription> done) override;
  void removeMembersFromConsumerGroup(std::string group, std::vector<std::string> instanceIds,
                                      const RemoveMembersOptions& options, TextOutcomes done) override;
  void removeAllMembersFromConsumerGroup(std::string group, const RemoveMembersOptions& options,
                                         OutcomeCallback<Nothing> done) override;
  void listConsumerGroupOffsets(std::map<std::string, std::optional<TopicPartitions>> groups,
                                const ListGroupOffsetsOptions& options,
                                OutcomesCallback<std::string, OffsetMap> done) override;
  void deleteConsumerGroups(std::vector<std::string> groups, const AdminOptions& options, TextOutcomes done) override;
  void deleteConsumerGroupOffsets(std::string group, TopicPartitions partitions, const AdminOptions& options,
                                  OutcomesCallback<TopicPartition, Nothing> done) override;
  void alterConsumerGroupOffsets(std::string group, OffsetMap offsets, const AdminOptions& options,
                                 OutcomesCallback<TopicPartition, Nothing> done) override;

  void describeShareGroups(std::vector<std::string> groups, const DescribeOptions& options,
                           OutcomesCallback<std::string, ShareGroupDescription> done) override;
  void listShareGroupOffsets(std::map<std::string, std::optional<TopicPartitions>> groups,
                             const DescribeOptions& options,
                             OutcomesCallback<std::string, ShareGroupOffsets> done) override;
  void alterShareGroupOffsets(std::string group, std::map<TopicPartition, std::int64_t> offsets,
                              const AdminOptions& options, OutcomesCallback<TopicPartition, Nothing> done) override;
  void deleteShareGroupOffsets(std::string group, std::vector<std::string> topics, const AdminOptions& options,
                               TextOutcomes done) override;
  void deleteShareGroups(std::vector<std::string> groups, const AdminOptions& options, TextOutcomes done) override;

  void listTransactions(TransactionFilter filter, const DescribeOptions& options,
                        OutcomeCallback<std::vector<TransactionListing>> done) override;
  void describeTransactions(std::vector<std::string> ids, const DescribeOptions& options,
                            OutcomesCallback<std::string, TransactionDescription> done) override;
  void describeProducers(TopicPartitions partitions, const DescribeNodeOptions& options,
                         OutcomesCallback<TopicPartition, std::vector<ProducerState>> done) override;
  void abortTransaction(AbortTransactionSpec transaction, const AdminOptions& options,
                        OutcomeCallback<Nothing> done) override;
  void fenceProducers(std::vector<std::string> ids, const AdminOptions& options,
                      OutcomesCallback<std::string, FencedProducer> done) override;

  void createAcls(std::vector<AclBinding> acls, const AdminOptions& options,
                  OutcomesCallback<AclBinding, Nothing> done) override;
  void describeAcls(AclBindingFilter filter, const AdminOptions& options,
                    OutcomeCallback<std::vector<AclBinding>> done) override;
  void deleteAcls(std::vector<AclBindingFilter> filters, const AdminOptions& options,
                  OutcomesCallback<AclBindingFilter, std::vector<AclBinding>> done) override;
  void describeClientQuotas(ClientQuotaFilter filter, const AdminOptions& options,
                            OutcomeCallback<std::map<ClientQuotaEntity, ClientQuotas>> done) override;
  void alterClientQuotas(std::vector<ClientQuotaAlteration> alterations, const AlterOptions& options,
                         OutcomesCallback<ClientQuotaEntity, Nothing> done) override;
  void describeUserScramCredentials(
      std::vector<std::string> users, const AdminOptions& options,
      OutcomeCallback<std::map<std::string, std::vector<ScramCredentialInfo>>> done) override;
  void alterUserScramCredentials(std::vector<UserScramCredentialAlteration> alterations, const AdminOptions& options,
                                 TextOutcomes done) override;

  [[nodiscard]] Metrics metrics() const override;
  void close() override;

 private:
  /// Creates the first step of a call and starts its time limit. Later steps must reuse the deadline.
  template <class Request>
  [[nodiscard]] CallSpec<Request> specOf(std::string name, Route route, const auto& options) {
    CallSpec<Request> spec;
    spec.name = std::move(name);
    spec.route = std::move(route);
    spec.deadline = deadlineOf(options);
    return spec;
  }
  [[nodiscard]] TimePoint deadlineOf(const auto& options) const {
    const TimePoint now = client_->loop().now();
    return options.timeout ? after(now, *options.timeout) : now + defaultTimeout_;
  }

  const OwningProcess owningProcess_;
  std::unique_ptr<client::Client> client_;
  Router router_;
  Duration defaultTimeout_;
};

/// Collects the results of several calls into one map. Calls back when the last reference is released.
///
///     auto gather = std::make_shared<ResultCollector<K, T>>(keys, done);   // each call holds `collector` and sets its keys
///
/// An expected key without an outcome gets UnknownServerError.
/// Threading: one thread at a time.
template <class Key, class T>
class ResultCollector {
 public:
  explicit ResultCollector(OutcomesCallback<Key, T> done) : done_(std::move(done)) {}
  ~ResultCollector() {
    if (std::uncaught_exceptions() > exceptions_) return;  // the results are incomplete
    try {
      Outcomes<Key, T> all;
      for (auto& [key, outcome] : outcomes_) {
        if (!outcome)
          outcome = Outcome<T>{Error(ErrorCode::UnknownServerError, "missing from the broker's response"), {}};
        all.emplace(key, *std::move(outcome));
      }
      done_(std::move(all));
    } catch (const std::bad_alloc&) {  // dropping the callback fails the call
    }
  }
  ResultCollector(const ResultCollector&) = delete;
  ResultCollector& operator=(const ResultCollector&) = delete;

  /// Returns false if the key is a duplicate.
  bool expect(const Key& key) { return outcomes_.try_emplace(key).second; }
  /// Expects the key of each entry, and removes the entries whose key is a duplicate. A broker would reject them or do
  /// the work twice.
  template <class Entry, class KeyOf = std::identity>
  void expectDistinct(std::vector<Entry>& entries, KeyOf keyOf = {}) {
    std::erase_if(entries, [&](const Entry& one) { return !expect(keyOf(one)); });
  }
  void set(const Key& key, T value) { outcomes_[key] = Outcome<T>{Error(), std::move(value)}; }
  void fail(const Key& key, Error error) { outcomes_[key] = Outcome<T>{std::move(error), {}}; }
  /// Fails a key whose retries have ended. As in Kafka's client, an earlier quota error explains a timeout.
  void giveUp(const Key& key, const Error& error) {
    const auto& earlier = outcomes_[key];
    const bool isThrottled = earlier && earlier->error.code() == ErrorCode::ThrottlingQuotaExceeded;
    if (!isThrottled || error.code() != ErrorCode::RequestTimedOut) fail(key, error);
  }
  /// Fails the keys that have no outcome yet.
  void failRest(const Error& error) {
    for (auto& [key, outcome] : outcomes_) {
      if (!outcome) outcome = Outcome<T>{error, {}};
    }
  }

 private:
  std::map<Key, std::optional<Outcome<T>>> outcomes_;
  OutcomesCallback<Key, T> done_;
  const int exceptions_ = std::uncaught_exceptions();
};

/// Fails every key without contacting a broker.
template <class Key, class T>
void refuseAll(const auto& keys, const char* problem, const OutcomesCallback<Key, T>& done) {
  Outcomes<Key, T> outcomes;
  for (const Key& key : keys) outcomes[key].error = {ErrorCode::IllegalArgument, problem};
  done(std::move(outcomes));
}

inline constexpr const char* kNodeOrAddress = "set either nodeId or address";

/// Fails and removes empty names without contacting a broker, as Kafka's client does.
template <class Names, class NameOf, class T>
void refuseEmptyNames(Names& names, NameOf nameOf, ResultCollector<std::string, T>& collector) {
  const auto refused = std::erase_if(names, [&](const auto& one) { return nameOf(one).empty(); });
  if (refused > 0)
    collector.fail(
        "", Error(ErrorCode::InvalidTopicException, "The given topic name '' cannot be represented in a request."));
}

/// Expects each topic id and returns the distinct valid ones. Fails the others without contacting a broker.
template <class T>
[[nodiscard]] std::vector<Uuid> expectTopicIds(std::vector<std::string> texts,
                                               ResultCollector<std::string, T>& collector) {
  collector.expectDistinct(texts);
  std::vector<Uuid> ids;
  for (const std::string& text : texts) {
    const auto id = Uuid::parse(text);
    if (!id)
      collector.fail(text, id.error());
    else if (id->isZero())
      collector.fail(text, Error(ErrorCode::InvalidTopicException, "a topic id cannot be zero"));
    else
      ids.push_back(*id);
  }
  return ids;
}

/// Returns the entry of a request's list whose `field` is `name`. Checks only the last entry and appends a new one if
/// that does not match, so pass the names in order.
template <class Entry>
Entry& entryFor(std::vector<Entry>& entries, std::string Entry::* field, const std::string& name) {
  if (entries.empty() || entries.back().*field != name) entries.emplace_back().*field = name;
  return entries.back();
}

/// Returns NotController if any result has that error.
template <class Results>
[[nodiscard]] Error wrongController(const Results& results) {
  for (const auto& result : results)
    if (result.errorCode == ErrorCode::NotController) return Error(result.errorCode);
  return Error();
}

/// Builds an Error from a response's code and message.
[[nodiscard]] inline Error errorOf(ErrorCode code, const std::optional<std::string>& message) {
  return code == ErrorCode::None ? Error() : Error(code, message.value_or(""));
}

/// Like the overload above, but names the partition.
[[nodiscard]] inline Error errorOf(ErrorCode code, const std::optional<std::string>& message,
                                   const TopicPartition& partition) {
  return code == ErrorCode::None ? Error() : client::errorAbout(errorOf(code, message), partition.toString());
}

[[nodiscard]] inline std::string idText(const Uuid& id) { return id.isZero() ? std::string() : id.toString(); }

}  // namespace klamm::admin
