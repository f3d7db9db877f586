#include "controller/replication_control.h"

#include <algorithm>
#include <numeric>
#include <utility>

namespace klamm::broker::controller {
namespace {

using image::contains;
using Proposal = protocol::AlterPartitionRequest::PartitionData;
enum ElectionType : std::int8_t { kPreferred = 0, kUnclean = 1 };

[[nodiscard]] std::vector<std::int32_t> isrOf(const Proposal& proposal) {
  std::vector<std::int32_t> isr = proposal.newIsr;
  for (const auto& member : proposal.newIsrWithEpochs) isr.push_back(member.brokerId);
  return isr;
}

[[nodiscard]] ErrorCode check(const image::ClusterImage& image, const image::PartitionImage& partition,
                              std::int32_t sender, const Proposal& proposal) {
  // If the leader knows a newer state than this controller, there must be a newer controller.
  if (proposal.leaderEpoch > partition.leaderEpoch || proposal.partitionEpoch > partition.partitionEpoch)
    return ErrorCode::NotController;
  if (proposal.leaderEpoch < partition.leaderEpoch) return ErrorCode::FencedLeaderEpoch;
  const std::vector<std::int32_t> isr = isrOf(proposal);
  const bool senderLeaves = !isr.empty() && contains(partition.isr, sender) && isr == without(partition.isr, {sender});
  if (sender != partition.leader && !senderLeaves) return ErrorCode::InvalidRequest;
  if (proposal.partitionEpoch < partition.partitionEpoch) return ErrorCode::InvalidUpdateVersion;
  const auto known = std::count_if(partition.replicas.begin(), partition.replicas.end(),
                                   [&](std::int32_t replica) { return contains(isr, replica); });
  if (std::cmp_not_equal(known, isr.size()) || (!contains(isr, sender) && !senderLeaves))
    return ErrorCode::InvalidRequest;
  for (const std::int32_t replica : isr) {
    const image::BrokerImage* broker = image.broker(replica);
    if (broker == nullptr || !broker->isActive()) return ErrorCode::IneligibleReplica;
  }
  for (const auto& member : proposal.newIsrWithEpochs) {
    const bool hasRestarted = member.brokerEpoch != -1 && member.brokerEpoch != image.broker(member.brokerId)->epoch;
    if (hasRestarted) return ErrorCode::IneligibleReplica;
  }
  return ErrorCode::None;
}

}  // namespace

bool IsrChange::step() {
  const image::BrokerImage* leader = context_.image.broker(request_.brokerId);
  if (leader == nullptr || leader->epoch != request_.brokerEpoch) {
    outcome.response.errorCode = ErrorCode::StaleBrokerEpoch;
    return false;
  }
  return cursor_.step(
      request_.topics, &Request::TopicData::partitions,
      [this](const auto& topic) { outcome.response.topics.emplace_back().topicId = topic.topicId; },
      [this](const auto& topic, const auto& proposal) { change(context_.image.topic(topic.topicId), proposal); });
}

void IsrChange::change(const image::TopicImage* topic, const Proposal& proposal) {
  auto& result = outcome.response.topics.back().partitions.emplace_back();
  result.partitionIndex = proposal.partitionIndex;
  const image::PartitionImage* partition = partitionOf(topic, proposal.partitionIndex);
  if (partition == nullptr)
    result.errorCode = topic == nullptr ? ErrorCode::UnknownTopicId : ErrorCode::UnknownTopicOrPartition;
  else if (!seen_.insert({topic->id, proposal.partitionIndex}).second)
    result.errorCode = ErrorCode::InvalidRequest;
  else
    result.errorCode = check(context_.image, *partition, request_.brokerId, proposal);
  if (result.errorCode != ErrorCode::None) return;
  PartitionChange change(context_.image, *topic, proposal.partitionIndex, ElectionRules::of(context_, *topic));
  change.setIsr(isrOf(proposal));
  if (!change.finish(outcome.records)) result.errorCode = ErrorCode::UnknownServerError;
  if (change.next().leader != partition->leader) result.errorCode = ErrorCode::NewLeaderElected;
  result.leaderId = change.next().leader;
  result.leaderEpoch = change.next().leaderEpoch;
  result.isr = change.next().isr;
  result.partitionEpoch = change.next().partitionEpoch;
}

DirectoryAssignment::DirectoryAssignment(const ControlContext& context, const Request& request) {
  std::size_t entries = 0;
  for (const auto& directory : request.directories) {
    if (directory.topics.empty()) ++entries;
    for (const auto& topic : directory.topics) entries += std::max<std::size_t>(1, topic.partitions.size());
  }
  const image::BrokerImage* broker = context.image.broker(request.brokerId);
  if (broker == nullptr || broker->epoch != request.brokerEpoch)
    outcome.response.errorCode = ErrorCode::StaleBrokerEpoch;
  else if (entries > kMaxReplicas)
    outcome.response.errorCode = ErrorCode::InvalidRequest;
  if (outcome.response.errorCode != ErrorCode::None) return;
  for (const auto& directory : request.directories) {
    auto& results = outcome.response.directories.emplace_back();
    results.id = directory.id;
    for (const auto& topic : directory.topics) {
      results.topics.emplace_back().topicId = topic.topicId;
      for (const auto& partition : topic.partitions) {
        const ErrorCode error = assign(context, broker->id, directory.id, topic.topicId, partition.partitionIndex);
        results.topics.back().partitions.push_back({partition.partitionIndex, error});
      }
    }
  }
}

ErrorCode DirectoryAssignment::assign(const ControlContext& context, std::int32_t broker, const Uuid& directory,
                                      const Uuid& topicId, std::int32_t index) {
  const image::TopicImage* topic = context.image.topic(topicId);
  const image::PartitionImage* partition = partitionOf(topic, index);
  if (partition == nullptr) return topic == nullptr ? ErrorCode::UnknownTopicId : ErrorCode::UnknownTopicOrPartition;
  if (!contains(partition->replicas, broker)) return ErrorCode::NotLeaderOrFollower;
  // The other reserved ids mean "any directory", which would make a lost replica look available.
  const bool isReserved = image::isReservedDirectory(directory) && directory != image::kLostDirectory;
  if (isReserved) return ErrorCode::InvalidRequest;
  const bool isNew = seen_.insert({topicId, index}).second;
  if (!isNew) return ErrorCode::InvalidRequest;
  PartitionChange change(context.image, *topic, index, ElectionRules::of(context, *topic));
  change.setDirectory(broker, directory);
  return change.finish(outcome.records) ? ErrorCode::None : ErrorCode::UnknownServerError;
}

LeaderElection::LeaderElection(const ControlContext& context, const Request& request)
    : context_(context), request_(request) {
  if (request.topicPartitions) return;
  for (const auto& topic : context.image.topics()) {
    all_.push_back({topic->name, std::vector<std::int32_t>(topic->partitions.size())});
    std::iota(all_.back().partitions.begin(), all_.back().partitions.end(), 0);
  }
}

bool LeaderElection::step() {
  if (request_.electionType != kPreferred && request_.electionType != kUnclean) {
    outcome.response.errorCode = ErrorCode::InvalidRequest;
    return false;
  }
  auto& results = outcome.response.replicaElectionResults;
  return cursor_.step(
      request_.topicPartitions ? *request_.topicPartitions : all_, &Request::TopicPartitions::partitions,
      [&](const auto& topic) { results.emplace_back().topic = topic.topic; },
      [&](const auto& topic, std::int32_t index) {
        const Status elected = elect(context_.image.topic(topic.topic), index);
        if (!elected && elected.error().code() == ErrorCode::ElectionNotNeeded && !request_.topicPartitions) return;
        auto& result = results.back().partitionResult.emplace_back();
        result.partitionId = index;
        setError(result, elected ? Error() : elected.error());
      });
}

Status LeaderElection::elect(const image::TopicImage* topic, std::int32_t index) {
  const bool isUnclean = request_.electionType == kUnclean;
  const image::PartitionImage* partition = partitionOf(topic, index);
  if (partition == nullptr) return fail(ErrorCode::UnknownTopicOrPartition);
  const auto isSatisfied = [isUnclean](const image::PartitionImage& state) {
    return isUnclean ? state.leader != kNoLeader : state.leader == state.replicas.front();
  };
  if (elected_.contains({topic->id, index})) return {};
  if (isSatisfied(*partition)) return fail(ErrorCode::ElectionNotNeeded);
  ElectionRules rules = ElectionRules::of(context_, *topic);
  rules.allowsUnclean = isUnclean;
  PartitionChange change(context_.image, *topic, index, rules);
  change.preferFirstReplica();
  RecordList records;
  KLAMM_TRY(change.finish(records));
  if (!isSatisfied(change.next()))
    return fail(isUnclean ? ErrorCode::EligibleLeadersNotAvailable : ErrorCode::PreferredLeaderNotAvailable);
  outcome.records.add(std::move(records));
  elected_.insert({topic->id, index});
  return {};
}

PeriodicElection::PeriodicElection(const ControlContext& context, const Request&) {
  const bool rebalances = context.config.flag("auto.leader.rebalance.enable");
  const auto selects = [&](const image::PartitionImage& partition) {
    return partition.leader == kNoLeader || (rebalances && partition.leader != partition.replicas.front());
  };
  if (!changePartitions(context, outcome.records, selects, &PartitionChange::preferFirstReplica)) outcome = {};
}

}  // namespace klamm::broker::controller
