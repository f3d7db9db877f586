#include "inspect/inspector.h"

#include <klamm/admin.h>

#include <algorithm>
#include <atomic>
#include <thread>
#include <utility>

#include "base/format.h"
#include "common/client_config.h"
#include "common/client_log.h"
#include "common/lists.h"
#include "common/terminal.h"
#include "inspect/analysis.h"
#include "inspect/node_monitor.h"

namespace klamm::tools::inspect {
namespace {

/// A call gets one more timeout for this many partitions, topics or groups.
constexpr std::size_t kPartitionsPerTimeout = 1000;
constexpr std::size_t kNamesPerTimeout = 50;
/// Settings are large, so they are read in batches, and min.insync.replicas is cached.
constexpr std::size_t kConfigsPerCall = 250;
constexpr Millis kMinIsrLifetime{10'000};
constexpr std::size_t kMaxUnknownPartitions = 1000;

template <class Item>
using ByNode = std::map<std::int32_t, std::vector<Item>>;

/// With `warns`, the client may warn about its settings. Later failures appear in the snapshots instead of the log.
Admin quietAdmin(const Config& given, Millis timeout, bool warns) {
  Config config = given;
  if (!config.has("request.timeout.ms")) config.set("request.timeout.ms", longTimeout(timeout));
  if (!config.has("reconnect.backoff.max.ms")) config.set("reconnect.backoff.max.ms", 100);
  const auto isStarting = std::make_shared<std::atomic<bool>>(warns);
  // The I/O thread may already fail to connect while the constructor runs.
  const auto log = [isStarting, caller = std::this_thread::get_id()](LogLevel, std::string_view line) {
    if (*isStarting && std::this_thread::get_id() == caller) say(formatted("warning: {}", line));
  };
  if (!config.hasLogger()) config = withWarnings(config, log);
  Admin admin(config);
  *isStarting = false;
  return admin;
}

TopicStatus topicStatusOf(const TopicDescription& from) {
  TopicStatus topic{.name = from.name, .id = from.topicId, .isInternal = from.isInternal};
  topic.partitions.reserve(from.partitions.size());
  for (const TopicPartitionInfo& info : from.partitions) {
    PartitionStatus& partition = topic.partitions.emplace_back();
    partition.partition = info.partition;
    if (info.leader) partition.leader = info.leader->id;
    partition.replicas.reserve(info.replicas.size());
    for (const Node& node : info.replicas)
      partition.replicas.push_back({node.id, std::find(info.isr.begin(), info.isr.end(), node) != info.isr.end()});
  }
  return topic;
}

bool hasReplicaOutOfSync(const TopicStatus& topic) {
  for (const PartitionStatus& partition : topic.partitions)
    for (const ReplicaStatus& replica : partition.replicas)
      if (!replica.isInSync) return true;
  return false;
}

void setPartitions(GroupStatus& group, std::map<TopicPartition, GroupPartition> partitions) {
  for (std::size_t i = 0; i < group.members.size(); ++i)
    for (const TopicPartition& name : group.members[i].assignment) partitions[name].members.push_back(i);
  for (auto& [name, partition] : partitions) {
    partition.partition = name;
    group.partitions.push_back(std::move(partition));
  }
}

void fillGroup(GroupStatus& group, const ConsumerGroupDescription& description, const OffsetMap& offsets,
               const Snapshot& snapshot) {
  group.type = description.type;
  group.state = description.state;
  group.members = description.members;
  std::size_t unknown = 0;
  for (MemberDescription& member : group.members) {  // the leader of a classic group can assign anything
    TopicPartitions& assigned = member.assignment;
    assigned.erase(std::unique(assigned.begin(), assigned.end()), assigned.end());
    std::erase_if(assigned, [&](const auto& name) {
      if (snapshot.partition(name) != nullptr) return false;
      ++unknown;
      return unknown > kMaxUnknownPartitions;
    });
    assigned.shrink_to_fit();
  }
  std::map<TopicPartition, GroupPartition> partitions;
  for (const auto& [name, committed] : offsets)
    partitions[name] = {.committed = committed.offset, .hasLeaderEpoch = committed.leaderEpoch.has_value()};
  setPartitions(group, std::move(partitions));
}

void fillGroup(GroupStatus& group, const ShareGroupDescription& description, const ShareGroupOffsets& offsets,
               const Snapshot&) {
  group.state = description.state;
  group.members = description.members;
  std::map<TopicPartition, GroupPartition> partitions;
  for (const auto& [name, info] : offsets)  // without the partition's name, so that one finding covers many
    partitions[name] = {.committed = info.startOffset,
                        .lag = info.lag,
                        .error = std::string(info.error ? errorName(info.error.code()) : "")};
  setPartitions(group, std::move(partitions));
}

void failGroup(GroupStatus& group, const Error& error) {
  group.error = causeText(error);
  if (!error.retriable()) return;
  const char* others = group.isShareGroup() ? ", or a node that it must ask," : "";
  group.findings.push_back(
      {"no-coordinator", formatted("The group's coordinator{} is not available: {}.", others, group.error)});
}

/// Waits for a pair of results, the descriptions and the offsets. Returns the last error.
template <class Results>
Status fillGroups(std::map<std::string, GroupStatus>& groups, const Results& results, const Snapshot& snapshot) {
  Status last;
  for (const auto& entry : results.first.values) {
    const std::string& id = entry.first;
    const Status filled = whenDone(entry.second, [&](const auto& description) {
      fillGroup(groups.at(id), description, results.second.values.at(id).get(), snapshot);
    });
    if (errorCodeOf(filled) == ErrorCode::GroupIdNotFound) {
      groups.erase(id);
    } else if (!filled) {
      last = filled;
      failGroup(groups.at(id), filled.error());
    }
  }
  return last;
}

std::map<std::string, std::optional<TopicPartitions>> withAllPartitions(const std::vector<std::string>& groups) {
  std::map<std::string, std::optional<TopicPartitions>> all;
  for (const std::string& id : groups) all.try_emplace(id);
  return all;
}

}  // namespace

class Inspector::State {
 public:
  State(const Config& config, Millis timeout)
      : admin_(quietAdmin(config, timeout, /*warns=*/true)),
        coordinatorAdmin_(quietAdmin(config, timeout, /*warns=*/false)),
        shareAdmin_(quietAdmin(config, timeout, /*warns=*/false)),
        timeout_(timeout),
        nodes_(admin_, bootstrapAddresses(config), timeout) {}

  Snapshot take(const Scope& scope) {
    std::string error = isClosed_ ? "" : read(scope);
    if (isClosed_) error = "the inspector is closed";
    if (!error.empty()) snapshot_ = {.error = std::move(error)};
    snapshot_.takenAt = std::chrono::system_clock::now();
    analysis_.complete(snapshot_, offsetsReadAt_);
    return std::exchange(snapshot_, {});
  }
  void close() {
    isClosed_ = true;
    admin_.close(Millis(0));
    coordinatorAdmin_.close(Millis(0));
    shareAdmin_.close(Millis(0));
  }

 private:
  std::string read(const Scope& scope);
  Status readTopics();
  void readConfigs(const Scope& scope);
  Status listGroups(const Scope& scope, std::map<std::string, GroupStatus>& groups);
  void describeGroups(std::map<std::string, GroupStatus>& groups);
  void readGroups(const Scope& scope);
  void readOffsets(const Scope& scope);
  void readReplicas(const Scope& scope);
  void readStableOffsets(const Scope& scope);
  void readTransactions(const ByNode<TopicPartition>& blocked);
  void nameTransactions(std::map<std::int64_t, OpenTransaction>& byProducer);

  [[nodiscard]] DescribeOptions optionsFor(const std::string& address, std::size_t extraTimeouts) const {
    return {.timeout = std::min(timeout_ * static_cast<int>(1 + extraTimeouts), longTimeout(timeout_)),
            .address = address};
  }
  /// Keeps only the first warning about each subject.
  void warn(std::string_view subject, const Error& error) {
    const std::string start = formatted("cannot read {}: ", subject);
    auto& all = snapshot_.warnings;
    if (error &&
        std::none_of(all.begin(), all.end(), [&](const std::string& warning) { return warning.starts_with(start); }))
      all.push_back(start + causeText(error));
  }
  /// Runs start(node, items, options) for each node that responds, and then finish(node, call), which returns an error.
  template <class Item, class Start, class Finish>
  void queryNodes(std::string_view subject, const ByNode<Item>& work, Start start, Finish finish) {
    constexpr bool kIsForCoordinators = !std::is_same_v<Item, TopicPartition>;
    constexpr std::size_t kPerTimeout = kIsForCoordinators ? kNamesPerTimeout : kPartitionsPerTimeout;
    std::map<std::int32_t, std::pair<std::string, decltype(start(0, std::vector<Item>(), DescribeOptions()))>> calls;
    for (const auto& [node, items] : work)
      if (const std::string address = nodes_.addressOf(node); !address.empty())
        calls.try_emplace(node, address, start(node, items, optionsFor(address, items.size() / kPerTimeout)));
    for (auto& [node, call] : calls) {
      const Error error = finish(node, call.second).error_or({});
      if (!kIsForCoordinators) nodes_.report(call.first, error);
      if (kIsForCoordinators && error.code() == ErrorCode::RequestTimedOut) coordinators_[node].isStalled = true;
      warn(subject, error);
    }
  }
  /// Passes each key and value of a result to `use`. Returns the last error.
  template <class Key, class T, class Use>
  static Status forValues(const AdminResult<Key, T>& result, Use use) {
    Status last;
    result.all.wait();
    for (const auto& entry : result.values)
      if (Status used = whenDone(entry.second, [&](const T& value) { use(entry.first, value); }); !used)
        last = std::move(used);
    return last;
  }
  enum class Position { LogStart, HighWatermark, LastStable, LogEnd };
  /// Calls use(node, partition, offset) for each partition that a node reports.
  template <class Use>
  void listOffsets(const ByNode<TopicPartition>& work, Position position, Use use) {
    const auto start = [&](std::int32_t node, const TopicPartitions& partitions, const DescribeOptions& limits) {
      std::map<TopicPartition, OffsetSpec> specs;
      for (const TopicPartition& name : partitions)
        specs.emplace_hint(specs.end(), name,
                           position == Position::LogStart ? OffsetSpec::earliest() : OffsetSpec::latest());
      ListOffsetsOptions options{
          .timeout = limits.timeout, .readCommitted = position == Position::LastStable, .address = limits.address};
      if (position == Position::LogEnd) options.nodeId = node;
      return admin_.listOffsets(std::move(specs), std::move(options));
    };
    queryNodes("some offsets", work, start, [&](std::int32_t node, const auto& result) {
      return forValues(result, [&](const TopicPartition& name, const ListedOffset& listed) {
        if (PartitionStatus* partition = snapshot_.partition(name); partition != nullptr && listed.offset >= 0)
          use(node, *partition, listed);
      });
    });
  }
  /// Groups the partitions for which isWanted(name, partition) holds by their leaders.
  template <class Predicate>
  [[nodiscard]] ByNode<TopicPartition> byLeader(Predicate isWanted) const {
    ByNode<TopicPartition> work;
    for (const TopicStatus& topic : snapshot_.topics)
      for (const PartitionStatus& partition : topic.partitions)
        if (TopicPartition name{topic.name, partition.partition}; partition.leader && isWanted(name, partition))
          work[*partition.leader].push_back(std::move(name));
    return work;
  }

  struct Coordinator {
    std::future<std::vector<GroupListing>> listing = {};  ///< may outlast a snapshot
    std::optional<TimePoint> respondedAt = {};
    bool isStalled = false;
  };

  Admin admin_;
  /// A coordinator may hold a response until its log is replicated, and with it all others on that connection.
  Admin coordinatorAdmin_;
  /// For a share group's lag, the coordinator asks other nodes. A silent one must not hold up the consumer groups.
  Admin shareAdmin_;
  std::map<std::int32_t, Coordinator> coordinators_;
  const Millis timeout_;
  std::atomic<bool> isClosed_ = false;
  NodeMonitor nodes_;
  Analysis analysis_;
  Snapshot snapshot_;  ///< the one being taken
  TimePoint offsetsReadAt_ = {};
  std::size_t metadataTimeouts_ = 2;  ///< extra timeouts for reading all topics; generous until their size is known
  Scope::Names knownGroups_;
  std::map<std::string, std::int32_t> minIsr_;  ///< by topic id and name
  TimePoint minIsrExpiry_ = {};
};

std::string Inspector::State::read(const Scope& scope) {
  for (int attempt = 1;; ++attempt) {  // the source may fail after its probe
    snapshot_ = {};
    if (std::string error = nodes_.refresh(); !error.empty()) return error;
    if (std::string warning = nodes_.refreshQuorum(); !warning.empty())
      snapshot_.warnings.push_back(std::move(warning));
    const Status status = readTopics();
    if (status) break;
    nodes_.report(nodes_.source(), status.error());
    metadataTimeouts_ = 2;
    if (attempt == 2)
      return formatted("cannot read the topics from {}: {}", nodes_.source(), causeText(status.error()));
  }
  readConfigs(scope);
  readGroups(scope);  // before the end offsets, or a group could appear to be past them
  readOffsets(scope);
  readReplicas(scope);  // after the high watermarks, or an in-sync replica could appear to be below them
  readStableOffsets(scope);
  nodes_.describe(snapshot_);
  return {};
}

Status Inspector::State::readTopics() {
  const DescribeOptions options = optionsFor(nodes_.source(), metadataTimeouts_);
  const ListTopicsOptions withInternal{.timeout = options.timeout, .listInternal = true, .address = options.address};
  std::map<std::string, TopicListing> listed;
  KLAMM_TRY(whenDone(admin_.listTopics(withInternal), [&](auto found) { listed = std::move(found); }));
  std::vector<std::string> ids;
  for (const auto& [name, topic] : listed)
    if (!topic.topicId.empty()) ids.push_back(topic.topicId);
  std::size_t partitions = 0;
  const auto add = [&](const std::string&, const TopicDescription& topic) {
    snapshot_.topics.push_back(topicStatusOf(topic));
    partitions += topic.partitions.size();
  };
  // Describing by id takes one request instead of pages, but needs Kafka 3.1.
  Status described = fail(ErrorCode::UnsupportedVersion);
  if (ids.size() == listed.size()) described = forValues(admin_.describeTopicsById(std::move(ids), options), add);
  if (errorCodeOf(described) == ErrorCode::UnsupportedVersion)
    described = forValues(admin_.describeTopics(keyList(listed), options), add);
  std::sort(snapshot_.topics.begin(), snapshot_.topics.end(), [](auto& a, auto& b) { return a.name < b.name; });
  metadataTimeouts_ = partitions / kPartitionsPerTimeout;
  const Error error = described.error_or({});
  if (error.code() == ErrorCode::RequestTimedOut || error.code() == ErrorCode::NetworkException) return described;
  const bool wasDeleted =
      error.code() == ErrorCode::UnknownTopicId || error.code() == ErrorCode::UnknownTopicOrPartition;
  if (!wasDeleted) warn("some topics", error);
  return {};
}

void Inspector::State::readConfigs(const Scope& scope) {
  if (const TimePoint now = systemClock().now(); now >= minIsrExpiry_) {
    minIsr_.clear();
    minIsrExpiry_ = now + kMinIsrLifetime;
  }
  std::vector<std::map<ConfigResource, TopicStatus*>> batches;
  for (TopicStatus& topic : snapshot_.topics) {
    if (const auto at = minIsr_.find(topic.id + topic.name); at != minIsr_.end()) topic.minIsr = at->second;
    if (!scope.replicasOf.contains(topic.name) && (topic.minIsr || !hasReplicaOutOfSync(topic))) continue;
    if (batches.empty() || batches.back().size() == kConfigsPerCall) batches.emplace_back();
    batches.back()[{ConfigResource::Type::Topic, topic.name}] = &topic;
  }
  for (const auto& batch : batches) {
    const DescribeOptions limits = optionsFor(nodes_.source(), batch.size() / kNamesPerTimeout);
    const auto result = admin_.describeConfigs(keyList(batch), {.timeout = limits.timeout, .address = limits.address});
    const Status status =
        forValues(result, [&](const ConfigResource& resource, const std::vector<ConfigEntry>& entries) {
          TopicStatus& topic = *batch.at(resource);
          if (scope.replicasOf.contains(topic.name)) topic.configs = entries;
          for (const ConfigEntry& entry : entries)
            if (entry.name == "min.insync.replicas")
              topic.minIsr = parseDecimal<std::int32_t>(entry.value.value_or(""));
          if (topic.minIsr) minIsr_[topic.id + topic.name] = *topic.minIsr;
        });
    const Error error = status.error_or({});
    nodes_.report(nodes_.source(), error);
    warn("the settings of some topics", error);
    if (error.code() == ErrorCode::RequestTimedOut) return;
  }
}

/// Finds the groups with their coordinators. Returns why some may be missing.
Status Inspector::State::listGroups(const Scope& scope, std::map<std::string, GroupStatus>& groups) {
  Status status;
  const auto missing = [&](std::string reason) {
    status = fail(ErrorCode::CoordinatorNotAvailable, std::move(reason));
  };
  if (const TopicStatus* offsets = snapshot_.topic("__consumer_offsets"))
    for (const PartitionStatus& partition : offsets->partitions)
      if (!partition.leader) missing("a partition of __consumer_offsets has no leader");
  std::vector<std::int32_t> queried;
  for (const std::int32_t node : nodes_.activeBrokers()) {  // if two claim a group, the newer metadata wins
    const std::string address = nodes_.addressOf(node);
    if (address.empty()) {
      missing(formatted("node {} does not respond", node));
      continue;
    }
    Coordinator& coordinator = coordinators_[node];
    if (hasResult(coordinator.listing))  // it is old, but shows whether the coordinator is back
      coordinator.isStalled =
          isRetriable(errorCodeOf(whenDone(std::exchange(coordinator.listing, {}), [](const auto&) {})));
    if (!coordinator.listing.valid())
      coordinator.listing = coordinatorAdmin_.listGroups({.timeout = longTimeout(timeout_), .address = address});
    queried.push_back(node);
  }
  const TimePoint start = systemClock().now();
  for (const std::int32_t node : queried) {
    Coordinator& coordinator = coordinators_[node];
    coordinator.listing.wait_until(
        start + (coordinator.isStalled ? kWaitAfterFailure : nodes_.responseTimeout(coordinator.respondedAt)));
    coordinator.isStalled = !hasResult(coordinator.listing);
    if (coordinator.isStalled) {
      missing(formatted("node {} has not listed its groups; it may be waiting for another replica", node));
      continue;
    }
    const Status read = whenDone(std::exchange(coordinator.listing, {}), [&](const std::vector<GroupListing>& listed) {
      coordinator.respondedAt = start;
      for (const GroupListing& listing : listed) {
        const bool hasLag =
            listing.type == "Share" || listing.isSimpleConsumerGroup() || listing.protocol == "consumer";
        if (hasLag && (!scope.groups || scope.groups->contains(listing.groupId)))
          groups.try_emplace(listing.groupId,
                             GroupStatus{.id = listing.groupId, .type = listing.type, .coordinator = node});
      }
    });
    if (!read) missing(formatted("node {}: {}", node, causeText(read.error())));
  }
  return status;
}

void Inspector::State::describeGroups(std::map<std::string, GroupStatus>& groups) {
  ByNode<std::string> work, shareWork;
  for (const auto& [id, group] : groups) {
    ByNode<std::string>& byCoordinator = group.isShareGroup() ? shareWork : work;
    byCoordinator[*group.coordinator].push_back(id);
  }
  const auto startShare = [&](std::int32_t, const std::vector<std::string>& ids, const DescribeOptions& options) {
    return std::pair{shareAdmin_.describeShareGroups(ids, options),
                     shareAdmin_.listShareGroupOffsets(withAllPartitions(ids), options)};
  };
  queryNodes("some groups", shareWork, startShare, [&](std::int32_t, const auto& results) {
    warn("some groups", fillGroups(groups, results, snapshot_).error_or({}));
    return Status();  // a timeout does not show that this node is stalled
  });
  const auto start = [&](std::int32_t, const std::vector<std::string>& ids, const DescribeOptions& options) {
    return std::pair{coordinatorAdmin_.describeConsumerGroups(ids, options),
                     coordinatorAdmin_.listConsumerGroupOffsets(
                         withAllPartitions(ids), {.timeout = options.timeout, .address = options.address})};
  };
  queryNodes("some groups", work, start,
             [&](std::int32_t, const auto& results) { return fillGroups(groups, results, snapshot_); });
}

void Inspector::State::readGroups(const Scope& scope) {
  if (scope.groups && scope.groups->empty()) return;
  std::map<std::string, GroupStatus> groups;
  const Error listingError = listGroups(scope, groups).error_or({});
  describeGroups(groups);
  std::vector<std::string> unlisted;
  for (const std::string& id : scope.groups ? *scope.groups : knownGroups_)
    if (!groups.contains(id)) unlisted.push_back(id);
  const auto addFailedGroup = [&](const std::string& id, const Error& error) {
    GroupStatus& group = groups[id];
    group = {.id = id};
    failGroup(group, error);
  };
  if (listingError) {
    for (const std::string& id : unlisted) addFailedGroup(id, listingError);
  } else if (scope.groups) {  // brokers do not list a group that the user may not see
    const auto described = coordinatorAdmin_.describeConsumerGroups(unlisted, optionsFor(nodes_.source(), 0));
    for (const auto& [id, result] : described.values)
      if (const Status status = whenDone(result, [](const auto&) {});
          errorCodeOf(status) == ErrorCode::GroupAuthorizationFailed)
        addFailedGroup(id, status.error());
  }
  if (!scope.groups) {
    warn("some groups", listingError);
    snapshot_.lacksGroups = static_cast<bool>(listingError);
    knownGroups_.clear();
    for (const auto& [id, group] : groups) knownGroups_.insert(id);
  }
  for (auto& [id, group] : groups) snapshot_.groups.push_back(std::move(group));
}

void Inspector::State::readOffsets(const Scope& scope) {
  Scope::Names added = scope.replicasOf;
  for (const GroupStatus& group : snapshot_.groups)
    for (const GroupPartition& consumed : group.partitions) added.insert(consumed.partition.topic);
  const auto work = byLeader([&](const TopicPartition& name, const PartitionStatus&) {
    return !scope.offsetsOf || scope.offsetsOf->contains(name.topic) || added.contains(name.topic);
  });
  listOffsets(work, Position::LogStart, [](std::int32_t, PartitionStatus& partition, const ListedOffset& listed) {
    partition.logStartOffset = listed.offset;
  });
  offsetsReadAt_ = systemClock().now();
  listOffsets(work, Position::HighWatermark, [](std::int32_t, PartitionStatus& partition, const ListedOffset& listed) {
    partition.highWatermark = listed.offset;
    partition.leaderEpoch = listed.leaderEpoch;
  });
}

void Inspector::State::readReplicas(const Scope& scope) {
  ByNode<TopicPartition> work;
  for (const std::string& name : scope.replicasOf) {
    const TopicStatus* topic = snapshot_.topic(name);
    if (topic == nullptr) continue;
    for (const PartitionStatus& partition : topic->partitions)
      for (const ReplicaStatus& replica : partition.replicas) work[replica.node].push_back({name, partition.partition});
  }
  listOffsets(work, Position::LogEnd, [](std::int32_t node, PartitionStatus& partition, const ListedOffset& listed) {
    for (ReplicaStatus& replica : partition.replicas)
      if (replica.node == node) replica.logEndOffset = listed.offset;
  });
}

void Inspector::State::readStableOffsets(const Scope& scope) {
  std::set<const PartitionStatus*> lagging;
  for (const GroupStatus& group : snapshot_.groups)
    for (const GroupPartition& consumed : group.partitions)
      if (const auto* partition = snapshot_.partition(consumed.partition);
          partition && consumed.committed < partition->highWatermark)
        lagging.insert(partition);
  const auto work = byLeader([&](const TopicPartition& name, const PartitionStatus& partition) {
    return partition.highWatermark && (lagging.contains(&partition) || scope.replicasOf.contains(name.topic));
  });
  listOffsets(work, Position::LastStable, [](std::int32_t, PartitionStatus& partition, const ListedOffset& listed) {
    partition.lastStableOffset = std::min(MaybeOffset(listed.offset), partition.highWatermark);  // it was read later
  });
  readTransactions(byLeader([](const TopicPartition&, const PartitionStatus& partition) {
    return partition.lastStableOffset && partition.lastStableOffset < partition.highWatermark;
  }));
}

void Inspector::State::readTransactions(const ByNode<TopicPartition>& blocked) {
  std::map<std::int64_t, OpenTransaction> byProducer;
  std::map<PartitionStatus*, std::int64_t> blockers;
  const auto start = [&](std::int32_t, const TopicPartitions& partitions, const DescribeOptions& options) {
    return admin_.describeProducers(partitions, {.timeout = options.timeout, .address = options.address});
  };
  queryNodes("open transactions", blocked, start, [&](std::int32_t, const auto& result) {
    return forValues(result, [&](const TopicPartition& name, const std::vector<ProducerState>& producers) {
      PartitionStatus* partition = snapshot_.partition(name);
      for (const ProducerState& producer : producers) {
        if (partition == nullptr || producer.currentTransactionStartOffset != partition->lastStableOffset) continue;
        byProducer[producer.producerId].producerId = producer.producerId;
        blockers[partition] = producer.producerId;
      }
    });
  });
  if (!byProducer.empty()) nameTransactions(byProducer);
  for (const auto& [partition, producer] : blockers) partition->transaction = byProducer.at(producer);
}

void Inspector::State::nameTransactions(std::map<std::int64_t, OpenTransaction>& byProducer) {
  ByNode<std::int64_t> producers;
  for (const std::int32_t node : nodes_.activeBrokers()) producers[node] = keyList(byProducer);
  ByNode<std::string> names;
  const auto list = [&](std::int32_t, const std::vector<std::int64_t>& ids, const DescribeOptions& options) {
    return coordinatorAdmin_.listTransactions({.producerIds = ids}, options);
  };
  queryNodes("open transactions", producers, list, [&](std::int32_t node, auto& result) {
    return whenDone(result, [&](const std::vector<TransactionListing>& listed) {
      for (const TransactionListing& listing : listed) names[node].push_back(listing.transactionalId);
    });
  });
  const auto describe = [&](std::int32_t, const std::vector<std::string>& ids, const DescribeOptions& options) {
    return coordinatorAdmin_.describeTransactions(ids, options);
  };
  queryNodes("open transactions", names, describe, [&](std::int32_t, const auto& result) {
    return forValues(result, [&](const std::string& id, const TransactionDescription& description) {
      OpenTransaction& open = byProducer[description.producerId];
      open.transactionalId = id;
      if (description.startTimestamp)
        open.age = std::max(Millis(systemClock().wallMillis() - *description.startTimestamp), Millis(0));
    });
  });
}

Inspector::Inspector(const Config& config, Millis timeout) : state_(std::make_unique<State>(config, timeout)) {}
Inspector::~Inspector() { close(); }  // or the client would wait for the probes of silent nodes
Snapshot Inspector::take(const Scope& scope) { return state_->take(scope); }
void Inspector::close() { state_->close(); }

}  // namespace klamm::tools::inspect
