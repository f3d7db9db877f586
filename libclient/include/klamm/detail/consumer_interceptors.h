#pragma once
// Passes polled records through a consumer's interceptors.

#include <klamm/consumer_records.h>
#include <klamm/detail/consumer_backend.h>
#include <klamm/detail/interceptor_chain.h>
#include <klamm/interceptor.h>

#include <algorithm>
#include <cstddef>
#include <memory>
#include <string>
#include <utility>
#include <vector>

namespace klamm::detail {

/// Runs a consumer's interceptors. Threading: the thread that uses the consumer.
template <class K, class V>
class ConsumerInterceptors final : public ConsumerObserver {
 public:
  using Interceptor = ConsumerInterceptor<K, V>;
  using Records = typename Interceptor::Records;

  ConsumerInterceptors(std::vector<std::shared_ptr<Interceptor>> interceptors, const Config& config);

  /// Passes the records through each onConsume(), and updates `result` to describe them.
  void onConsume(PollResult& result, Records& records) const noexcept;

  void onCommit(const OffsetMap& offsets) noexcept override;
  void onClose() noexcept override;

 private:
  /// Everything that an interceptor's records may point into.
  struct Memory {
    RecordStorage storage;
    std::vector<RecordMemory::Owner> owners;
  };

  /// Makes `changed` the poll's records, grouped by partition. Changes nothing if it throws.
  static void replace(PollResult& result, Records& records, Records changed, const std::shared_ptr<Memory>& memory);

  InterceptorChain<Interceptor> chain_;
};

// Implementation details follow.

template <class K, class V>
ConsumerInterceptors<K, V>::ConsumerInterceptors(std::vector<std::shared_ptr<Interceptor>> interceptors,
                                                 const Config& config)
    : chain_(std::move(interceptors), config) {}

template <class K, class V>
void ConsumerInterceptors<K, V>::onConsume(PollResult& result, Records& records) const noexcept {
  std::shared_ptr<Memory> memory;
  chain_.forEach("onConsume", [&](Interceptor& interceptor) {
    if (!memory) memory = std::make_shared<Memory>(Memory{.storage = {}, .owners = result.fetched.owners});
    if (auto changed = interceptor.onConsume(records, memory->storage))
      replace(result, records, std::move(*changed), memory);
  });
}

template <class K, class V>
void ConsumerInterceptors<K, V>::onCommit(const OffsetMap& offsets) noexcept {
  chain_.forEach("onCommit", [&](Interceptor& interceptor) { interceptor.onCommit(offsets); });
}

template <class K, class V>
void ConsumerInterceptors<K, V>::onClose() noexcept {
  chain_.close();
}

template <class K, class V>
void ConsumerInterceptors<K, V>::replace(PollResult& result, Records& records, Records changed,
                                         const std::shared_ptr<Memory>& memory) {
  std::vector<PartitionRun> partitions = result.fetched.partitions;
  std::vector<std::vector<ConsumerRecord<K, V>*>> members(partitions.size());
  std::size_t at = 0;
  for (auto& record : changed) {
    const auto holds = [&record](const PartitionRun& run) {
      return run.partition->partition == record.partition && run.partition->topic == record.topic;
    };
    if (!holds(partitions[at]))
      at = static_cast<std::size_t>(std::find_if(partitions.begin(), partitions.end(), holds) - partitions.begin());
    if (at == partitions.size()) {  // the interceptor has renamed the record
      const TopicPartition name{std::string(record.topic), record.partition};
      partitions.push_back({.partition = std::make_shared<const TopicPartition>(name)});
      members.emplace_back();
    }
    members[at].push_back(&record);
    const RecordMemory::Owner& own = record.source.memory.owner();  // the record may come from an earlier poll
    if (own != memory && own != memory->owners.back()) memory->owners.push_back(own);
  }
  const RecordMemory::Owner owner = memory;
  Records grouped;
  grouped.reserve(changed.size());
  std::vector<RecordPlace> places;
  places.reserve(changed.size());
  for (std::size_t i = 0; i < partitions.size(); ++i) {
    partitions[i].count = members[i].size();
    for (auto* record : members[i]) {
      places.push_back({record->offset, record->leaderEpoch.value_or(-1)});
      grouped.emplace_back(std::move(*record));
      grouped.back().source.memory = RecordMemory(&owner);
    }
  }
  result.fetched = {.partitions = std::move(partitions), .count = grouped.size()};
  result.places = std::move(places);
  records = std::move(grouped);
}

}  // namespace klamm::detail
