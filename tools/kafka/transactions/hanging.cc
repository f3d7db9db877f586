#include "kafka/transactions/hanging.h"

#include <algorithm>
#include <set>
#include <utility>

#include "common/lists.h"

namespace klamm::tools {
namespace {

/// A partition can have thousands of producers, so this bounds the size of a response.
constexpr std::ptrdiff_t kPartitionsPerCall = 500;

TopicPartitions partitionsToSearch(Admin& admin, const HangingSearch& search) {
  if (search.partition) return {TopicPartition{search.topic.value(), *search.partition}};
  const auto topics = admin.describeTopics(search.topic ? std::vector{*search.topic}
                                                        : keyList(admin.listTopics({.listInternal = true}).get()));
  const auto isChosen = [&](const Node& node) { return node.id == search.broker; };
  TopicPartitions partitions;
  for (const auto& [topic, description] : topics.values) {
    for (const TopicPartitionInfo& info : description.get().partitions) {
      if (!search.broker || std::any_of(info.replicas.begin(), info.replicas.end(), isChosen))
        partitions.push_back({topic, info.partition});
    }
  }
  return partitions;
}

std::vector<OpenTransaction> idleTransactions(Admin& admin, const HangingSearch& search) {
  const TopicPartitions partitions = partitionsToSearch(admin, search);
  std::vector<OpenTransaction> idle;
  for (auto first = partitions.begin(); first != partitions.end();) {
    const auto last = first + std::min(kPartitionsPerCall, partitions.end() - first);
    const auto described = admin.describeProducers(TopicPartitions(first, last), {.nodeId = search.broker});
    for (const auto& [partition, producers] : described.values) {
      for (const ProducerState& producer : producers.get()) {
        if (producer.currentTransactionStartOffset && producer.lastTimestamp < search.idleSince)
          idle.push_back({partition, producer});
      }
    }
    first = last;
  }
  return idle;
}

/// Returns the producer ids and partitions that will get a marker from a coordinator.
std::set<std::pair<std::int64_t, TopicPartition>> coordinated(Admin& admin, const std::set<std::int64_t>& producerIds) {
  const auto listings = admin.listTransactions({.producerIds = {producerIds.begin(), producerIds.end()}}).get();
  std::vector<std::string> ids;
  for (const TransactionListing& listing : listings) ids.push_back(listing.transactionalId);
  const auto described = admin.describeTransactions(ids);
  std::set<std::pair<std::int64_t, TopicPartition>> known;
  for (const TransactionListing& listing : listings) {
    try {
      for (const TopicPartition& partition : described.values.at(listing.transactionalId).get().partitions)
        known.emplace(listing.producerId, partition);
    } catch (const TransactionalIdNotFoundException&) {  // it expired after it was listed
    }
  }
  return known;
}

}  // namespace

std::vector<OpenTransaction> findHanging(Admin& admin, const HangingSearch& search) {
  std::vector<OpenTransaction> open = idleTransactions(admin, search);
  if (open.empty()) return open;
  std::set<std::int64_t> producerIds;
  for (const OpenTransaction& transaction : open) producerIds.insert(transaction.producer.producerId);
  const auto known = coordinated(admin, producerIds);
  std::erase_if(open, [&](const auto& transaction) {
    return known.contains({transaction.producer.producerId, transaction.partition});
  });
  return open;
}

}  // namespace klamm::tools
