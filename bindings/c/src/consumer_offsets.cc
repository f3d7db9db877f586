#include <klamm_loop.h>

#include <map>
#include <utility>
#include <vector>

#include "consumer.h"
#include "queue.h"

using namespace klamm;

namespace {

/// NULL means all assigned partitions.
[[nodiscard]] Error offsetsOrAll(const klamm_partitions_t* given, std::optional<OffsetMap>& offsets) {
  if (given == nullptr) return {};
  if (!c::isA(given)) return c::illegalArgument("the list is not a valid handle");
  offsets = c::offsetsIn(*given);
  return {};
}
[[nodiscard]] Error partitionsOrAll(const klamm_partitions_t* given, TopicPartitions& partitions, bool& isEmpty) {
  if (given == nullptr) return {};
  if (!c::isA(given)) return c::illegalArgument("the list is not a valid handle");
  partitions = c::partitionsIn(*given);
  isEmpty = partitions.empty();  // the backend would read an empty list as "all"
  return {};
}

using Offsets = std::map<TopicPartition, std::int64_t>;

[[nodiscard]] Offsets timesIn(const klamm_partitions_t& list) {
  Offsets times;
  for (const klamm_partition_t& row : list.rows)
    times[{.topic = row.topic, .partition = row.partition}] = row.timestamp;
  return times;
}

}  // namespace

int32_t klamm_consumer_commit_sync(klamm_consumer_t* consumer, const klamm_partitions_t* offsets, int64_t timeout_ms,
                                   klamm_error_t** error) {
  return c::guarded(consumer, error, [&]() -> Error {
    std::optional<OffsetMap> what;
    if (Error failure = offsetsOrAll(offsets, what)) return failure;
    return consumer->backend->commitSync(std::move(what), c::timeoutOf(timeout_ms));
  });
}

int32_t klamm_consumer_commit_async(klamm_consumer_t* consumer, const klamm_partitions_t* offsets, klamm_commit_fn done,
                                    void* user, klamm_error_t** error) {
  return c::guarded(consumer, error, [&]() -> Error {
    std::optional<OffsetMap> what;
    if (Error failure = offsetsOrAll(offsets, what)) return failure;
    CommitCallback callback;
    if (done != nullptr) {
      callback = [consumer, done, user](const OffsetMap& committed, const Error& outcome) {
        const auto list = c::listOf(committed);
        const klamm_error described = c::describe(outcome);
        const c::CallbackScope scope(*consumer);
        done(list.get(), outcome ? &described : nullptr, user);
      };
    }
    return consumer->backend->commitAsync(std::move(what), std::move(callback));
  });
}

int32_t klamm_consumer_committed(klamm_consumer_t* consumer, const klamm_partitions_t* partitions, int64_t timeout_ms,
                                 klamm_partitions_t** offsets, klamm_error_t** error) {
  return c::outputList<OffsetMap>(consumer, offsets, error, [&](auto& result) {
    if (!c::isA(partitions)) return c::illegalArgument("the list is NULL");
    return consumer->backend->committed(c::partitionsIn(*partitions), c::timeoutOf(timeout_ms), result);
  });
}

int32_t klamm_consumer_seek(klamm_consumer_t* consumer, const char* topic, int32_t partition, int64_t offset,
                            klamm_error_t** error) {
  return c::guarded(consumer, error, [&] {
    if (topic == nullptr) return c::illegalArgument("the topic is NULL");
    return consumer->backend->seek({.topic = topic, .partition = partition}, {.offset = offset});
  });
}

int32_t klamm_consumer_seek_all(klamm_consumer_t* consumer, const klamm_partitions_t* offsets, klamm_error_t** error) {
  return c::guarded(consumer, error, [&]() -> Error {
    if (!c::isA(offsets)) return c::illegalArgument("the list is NULL");
    for (const c::PartitionRow& row : offsets->rows) {
      if (Error failure = consumer->backend->seek({.topic = row.topic, .partition = row.partition}, c::offsetIn(row)))
        return failure;
    }
    return {};
  });
}

int32_t klamm_consumer_put_back(klamm_consumer_t* consumer, const klamm_partitions_t* offsets, klamm_error_t** error) {
  return c::guarded(consumer, error, [&]() -> Error {
    if (!c::isA(offsets)) return c::illegalArgument("the list is NULL");
    for (const c::PartitionRow& row : offsets->rows) {
      if (Error failure =
              consumer->backend->putBack({.topic = row.topic, .partition = row.partition}, c::offsetIn(row)))
        return failure;
    }
    return {};
  });
}

int32_t klamm_consumer_seek_to_beginning(klamm_consumer_t* consumer, const klamm_partitions_t* partitions,
                                         klamm_error_t** error) {
  return c::guarded(consumer, error, [&]() -> Error {
    TopicPartitions which;
    bool isEmpty = false;
    if (Error failure = partitionsOrAll(partitions, which, isEmpty)) return failure;
    return isEmpty ? Error() : consumer->backend->seekToBeginning(which);
  });
}

int32_t klamm_consumer_seek_to_end(klamm_consumer_t* consumer, const klamm_partitions_t* partitions,
                                   klamm_error_t** error) {
  return c::guarded(consumer, error, [&]() -> Error {
    TopicPartitions which;
    bool isEmpty = false;
    if (Error failure = partitionsOrAll(partitions, which, isEmpty)) return failure;
    return isEmpty ? Error() : consumer->backend->seekToEnd(which);
  });
}

int32_t klamm_consumer_position(klamm_consumer_t* consumer, const char* topic, int32_t partition, int64_t timeout_ms,
                                int64_t* offset, klamm_error_t** error) {
  return c::guarded(consumer, error, [&]() -> Error {
    if (topic == nullptr || offset == nullptr) return c::illegalArgument("topic or offset is NULL");
    std::int64_t result = 0;
    if (Error failure =
            consumer->backend->position({.topic = topic, .partition = partition}, c::timeoutOf(timeout_ms), result))
      return failure;
    *offset = result;
    return {};
  });
}

int32_t klamm_consumer_positions(klamm_consumer_t* consumer, klamm_partitions_t** offsets, klamm_error_t** error) {
  return c::outputList<OffsetMap>(consumer, offsets, error,
                                  [&](auto& result) { return consumer->backend->positions(result); });
}

int32_t klamm_consumer_hold_for_transactions(klamm_consumer_t* consumer, int32_t holds, klamm_error_t** error) {
  return c::guarded(consumer, error, [&] { return consumer->backend->holdForTransactions(holds != 0); });
}

int32_t klamm_consumer_held_resets(klamm_consumer_t* consumer, klamm_partitions_t** offsets, klamm_error_t** error) {
  return c::outputList<OffsetMap>(consumer, offsets, error,
                                  [&](auto& result) { return consumer->backend->heldResets(result); });
}

int32_t klamm_consumer_release_resets(klamm_consumer_t* consumer, const klamm_partitions_t* committed,
                                      klamm_error_t** error) {
  return c::guarded(consumer, error, [&] {
    if (!c::isA(committed)) return c::illegalArgument("the list is NULL");
    return consumer->backend->releaseResets(c::offsetsIn(*committed));
  });
}

int32_t klamm_consumer_current_lag(klamm_consumer_t* consumer, const char* topic, int32_t partition, int64_t* lag,
                                   klamm_error_t** error) {
  return c::guarded(consumer, error, [&]() -> Error {
    if (topic == nullptr || lag == nullptr) return c::illegalArgument("topic or lag is NULL");
    std::optional<std::int64_t> result;
    if (Error failure = consumer->backend->currentLag({.topic = topic, .partition = partition}, result)) return failure;
    *lag = result.value_or(-1);
    return {};
  });
}

int32_t klamm_consumer_beginning_offsets(klamm_consumer_t* consumer, const klamm_partitions_t* partitions,
                                         int64_t timeout_ms, klamm_partitions_t** offsets, klamm_error_t** error) {
  return c::outputList<Offsets>(consumer, offsets, error, [&](auto& result) {
    if (!c::isA(partitions)) return c::illegalArgument("the list is NULL");
    return consumer->backend->beginningOffsets(c::partitionsIn(*partitions), c::timeoutOf(timeout_ms), result);
  });
}

int32_t klamm_consumer_end_offsets(klamm_consumer_t* consumer, const klamm_partitions_t* partitions, int64_t timeout_ms,
                                   klamm_partitions_t** offsets, klamm_error_t** error) {
  return c::outputList<Offsets>(consumer, offsets, error, [&](auto& result) {
    if (!c::isA(partitions)) return c::illegalArgument("the list is NULL");
    return consumer->backend->endOffsets(c::partitionsIn(*partitions), c::timeoutOf(timeout_ms), result);
  });
}

int32_t klamm_consumer_offsets_for_times(klamm_consumer_t* consumer, const klamm_partitions_t* times,
                                         int64_t timeout_ms, klamm_partitions_t** offsets, klamm_error_t** error) {
  using Found = std::map<TopicPartition, std::optional<OffsetAndTimestamp>>;
  return c::outputList<Found>(consumer, offsets, error, [&](auto& result) {
    if (!c::isA(times)) return c::illegalArgument("the list is NULL");
    return consumer->backend->offsetsForTimes(timesIn(*times), c::timeoutOf(timeout_ms), result);
  });
}

int32_t klamm_consumer_partitions_for(klamm_consumer_t* consumer, const char* topic, int64_t timeout_ms,
                                      klamm_partitions_t** partitions, klamm_error_t** error) {
  return c::outputList<TopicPartitions>(consumer, partitions, error, [&](TopicPartitions& result) -> Error {
    if (topic == nullptr) return c::illegalArgument("the topic is NULL");
    std::vector<PartitionInfo> infos;
    if (Error failure = consumer->backend->partitionsFor(topic, c::timeoutOf(timeout_ms), infos)) return failure;
    for (const PartitionInfo& info : infos) result.push_back({.topic = info.topic, .partition = info.partition});
    return {};
  });
}

int32_t klamm_consumer_commit_with_retries(klamm_consumer_t* consumer, const klamm_partitions_t* offsets,
                                           int64_t timeout_ms, klamm_queue_t* queue, klamm_done_fn done, void* user,
                                           klamm_error_t** error) {
  return c::guarded(consumer, error, [&]() -> Error {
    std::optional<OffsetMap> what;
    if (Error failure = offsetsOrAll(offsets, what)) return failure;
    return consumer->backend->commitWithRetries(std::move(what), c::timeoutOf(timeout_ms),
                                                c::Completion(queue, done, user));
  });
}

int32_t klamm_consumer_committed_async(klamm_consumer_t* consumer, const klamm_partitions_t* partitions,
                                       int64_t timeout_ms, klamm_queue_t* queue, klamm_done_fn done, void* user,
                                       klamm_error_t** error) {
  return c::guarded(consumer, error, [&]() -> Error {
    if (!c::isA(partitions)) return c::illegalArgument("the list is NULL");
    return consumer->backend->committedAsync(c::partitionsIn(*partitions), c::timeoutOf(timeout_ms),
                                             c::Completion(queue, done, user));
  });
}

int32_t klamm_consumer_beginning_offsets_async(klamm_consumer_t* consumer, const klamm_partitions_t* partitions,
                                               int64_t timeout_ms, klamm_queue_t* queue, klamm_done_fn done, void* user,
                                               klamm_error_t** error) {
  return c::guarded(consumer, error, [&]() -> Error {
    if (!c::isA(partitions)) return c::illegalArgument("the list is NULL");
    return consumer->backend->beginningOffsetsAsync(c::partitionsIn(*partitions), c::timeoutOf(timeout_ms),
                                                    c::Completion(queue, done, user));
  });
}

int32_t klamm_consumer_end_offsets_async(klamm_consumer_t* consumer, const klamm_partitions_t* partitions,
                                         int64_t timeout_ms, klamm_queue_t* queue, klamm_done_fn done, void* user,
                                         klamm_error_t** error) {
  return c::guarded(consumer, error, [&]() -> Error {
    if (!c::isA(partitions)) return c::illegalArgument("the list is NULL");
    return consumer->backend->endOffsetsAsync(c::partitionsIn(*partitions), c::timeoutOf(timeout_ms),
                                              c::Completion(queue, done, user));
  });
}

int32_t klamm_consumer_offsets_for_times_async(klamm_consumer_t* consumer, const klamm_partitions_t* times,
                                               int64_t timeout_ms, klamm_queue_t* queue, klamm_done_fn done, void* user,
                                               klamm_error_t** error) {
  return c::guarded(consumer, error, [&]() -> Error {
    if (!c::isA(times)) return c::illegalArgument("the list is NULL");
    return consumer->backend->offsetsForTimesAsync(timesIn(*times), c::timeoutOf(timeout_ms),
                                                   c::Completion(queue, done, user));
  });
}

int32_t klamm_consumer_partitions_for_async(klamm_consumer_t* consumer, const char* topic, int64_t timeout_ms,
                                            klamm_queue_t* queue, klamm_done_fn done, void* user,
                                            klamm_error_t** error) {
  return c::guarded(consumer, error, [&]() -> Error {
    if (topic == nullptr) return c::illegalArgument("the topic is NULL");
    return consumer->backend->partitionsForAsync(topic, c::timeoutOf(timeout_ms), c::Completion(queue, done, user));
  });
}
