#include <klamm_loop.h>

#include <map>
#include <utility>
#include <vector>

#include "consumer.h"
#include "queue.h"

using namespace klamm;

namespace {

/// NULL means all assigned partitions.
[[nodiscard]] Result<std::optional<OffsetMap>> offsetsOrAll(const klamm_partitions_t* given) {
  if (given == nullptr) return std::nullopt;
  if (!c::isA(given)) return c::illegalArgument("the list is not a valid handle");
  return c::offsetsIn(*given);
}
[[nodiscard]] Status partitionsOrAll(const klamm_partitions_t* given, TopicPartitions& partitions, bool& isEmpty) {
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
  return c::guarded(consumer, error, [&]() -> Status {
    KLAMM_TRY_ASSIGN(std::optional<OffsetMap> what, offsetsOrAll(offsets));
    return consumer->backend->commitSync(std::move(what), c::timeoutOf(timeout_ms));
  });
}

int32_t klamm_consumer_commit_async(klamm_consumer_t* consumer, const klamm_partitions_t* offsets, klamm_commit_fn done,
                                    void* user, klamm_error_t** error) {
  return c::guarded(consumer, error, [&]() -> Status {
    KLAMM_TRY_ASSIGN(std::optional<OffsetMap> what, offsetsOrAll(offsets));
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
  return c::outputList(consumer, offsets, error, [&] -> Result<OffsetMap> {
    if (!c::isA(partitions)) return c::illegalArgument("the list is NULL");
    return consumer->backend->committed(c::partitionsIn(*partitions), c::timeoutOf(timeout_ms));
  });
}

int32_t klamm_consumer_seek(klamm_consumer_t* consumer, const char* topic, int32_t partition, int64_t offset,
                            klamm_error_t** error) {
  return c::guarded(consumer, error, [&] -> Status {
    if (topic == nullptr) return c::illegalArgument("the topic is NULL");
    return consumer->backend->seek({.topic = topic, .partition = partition}, {.offset = offset});
  });
}

int32_t klamm_consumer_seek_all(klamm_consumer_t* consumer, const klamm_partitions_t* offsets, klamm_error_t** error) {
  return c::guarded(consumer, error, [&]() -> Status {
    if (!c::isA(offsets)) return c::illegalArgument("the list is NULL");
    for (const c::PartitionRow& row : offsets->rows) {
      KLAMM_TRY(consumer->backend->seek({.topic = row.topic, .partition = row.partition}, c::offsetIn(row)));
    }
    return {};
  });
}

int32_t klamm_consumer_put_back(klamm_consumer_t* consumer, const klamm_partitions_t* offsets, klamm_error_t** error) {
  return c::guarded(consumer, error, [&]() -> Status {
    if (!c::isA(offsets)) return c::illegalArgument("the list is NULL");
    for (const c::PartitionRow& row : offsets->rows) {
      KLAMM_TRY(consumer->backend->putBack({.topic = row.topic, .partition = row.partition}, c::offsetIn(row)));
    }
    return {};
  });
}

int32_t klamm_consumer_seek_to_beginning(klamm_consumer_t* consumer, const klamm_partitions_t* partitions,
                                         klamm_error_t** error) {
  return c::guarded(consumer, error, [&]() -> Status {
    TopicPartitions which;
    bool isEmpty = false;
    KLAMM_TRY(partitionsOrAll(partitions, which, isEmpty));
    return isEmpty ? Status() : consumer->backend->seekToBeginning(which);
  });
}

int32_t klamm_consumer_seek_to_end(klamm_consumer_t* consumer, const klamm_partitions_t* partitions,
                                   klamm_error_t** error) {
  return c::guarded(consumer, error, [&]() -> Status {
    TopicPartitions which;
    bool isEmpty = false;
    KLAMM_TRY(partitionsOrAll(partitions, which, isEmpty));
    return isEmpty ? Status() : consumer->backend->seekToEnd(which);
  });
}

int32_t klamm_consumer_position(klamm_consumer_t* consumer, const char* topic, int32_t partition, int64_t timeout_ms,
                                int64_t* offset, klamm_error_t** error) {
  return c::guarded(consumer, error, [&]() -> Status {
    if (topic == nullptr || offset == nullptr) return c::illegalArgument("topic or offset is NULL");
    KLAMM_TRY_ASSIGN(*offset,
                     consumer->backend->position({.topic = topic, .partition = partition}, c::timeoutOf(timeout_ms)));
    return {};
  });
}

int32_t klamm_consumer_positions(klamm_consumer_t* consumer, klamm_partitions_t** offsets, klamm_error_t** error) {
  return c::outputList(consumer, offsets, error, [&] { return consumer->backend->positions(); });
}

int32_t klamm_consumer_hold_for_transactions(klamm_consumer_t* consumer, int32_t holds, klamm_error_t** error) {
  return c::guarded(consumer, error, [&] { return consumer->backend->holdForTransactions(holds != 0); });
}

int32_t klamm_consumer_held_resets(klamm_consumer_t* consumer, klamm_partitions_t** offsets, klamm_error_t** error) {
  return c::outputList(consumer, offsets, error, [&] { return consumer->backend->heldResets(); });
}

int32_t klamm_consumer_release_resets(klamm_consumer_t* consumer, const klamm_partitions_t* committed,
                                      klamm_error_t** error) {
  return c::guarded(consumer, error, [&] -> Status {
    if (!c::isA(committed)) return c::illegalArgument("the list is NULL");
    return consumer->backend->releaseResets(c::offsetsIn(*committed));
  });
}

int32_t klamm_consumer_current_lag(klamm_consumer_t* consumer, const char* topic, int32_t partition, int64_t* lag,
                                   klamm_error_t** error) {
  return c::guarded(consumer, error, [&]() -> Status {
    if (topic == nullptr || lag == nullptr) return c::illegalArgument("topic or lag is NULL");
    KLAMM_TRY_ASSIGN(std::optional<std::int64_t> result,
                     consumer->backend->currentLag({.topic = topic, .partition = partition}));
    *lag = result.value_or(-1);
    return {};
  });
}

int32_t klamm_consumer_beginning_offsets(klamm_consumer_t* consumer, const klamm_partitions_t* partitions,
                                         int64_t timeout_ms, klamm_partitions_t** offsets, klamm_error_t** error) {
  return c::outputList(consumer, offsets, error, [&] -> Result<Offsets> {
    if (!c::isA(partitions)) return c::illegalArgument("the list is NULL");
    return consumer->backend->beginningOffsets(c::partitionsIn(*partitions), c::timeoutOf(timeout_ms));
  });
}

int32_t klamm_consumer_end_offsets(klamm_consumer_t* consumer, const klamm_partitions_t* partitions, int64_t timeout_ms,
                                   klamm_partitions_t** offsets, klamm_error_t** error) {
  return c::outputList(consumer, offsets, error, [&] -> Result<Offsets> {
    if (!c::isA(partitions)) return c::illegalArgument("the list is NULL");
    return consumer->backend->endOffsets(c::partitionsIn(*partitions), c::timeoutOf(timeout_ms));
  });
}

int32_t klamm_consumer_offsets_for_times(klamm_consumer_t* consumer, const klamm_partitions_t* times,
                                         int64_t timeout_ms, klamm_partitions_t** offsets, klamm_error_t** error) {
  using Found = std::map<TopicPartition, std::optional<OffsetAndTimestamp>>;
  return c::outputList(consumer, offsets, error, [&] -> Result<Found> {
    if (!c::isA(times)) return c::illegalArgument("the list is NULL");
    return consumer->backend->offsetsForTimes(timesIn(*times), c::timeoutOf(timeout_ms));
  });
}

int32_t klamm_consumer_partitions_for(klamm_consumer_t* consumer, const char* topic, int64_t timeout_ms,
                                      klamm_partitions_t** partitions, klamm_error_t** error) {
  return c::outputList(consumer, partitions, error, [&] -> Result<TopicPartitions> {
    if (topic == nullptr) return c::illegalArgument("the topic is NULL");
    KLAMM_TRY_ASSIGN(std::vector<PartitionInfo> infos,
                     consumer->backend->partitionsFor(topic, c::timeoutOf(timeout_ms)));
    TopicPartitions result;
    for (const PartitionInfo& info : infos) result.push_back({.topic = info.topic, .partition = info.partition});
    return result;
  });
}

int32_t klamm_consumer_commit_with_retries(klamm_consumer_t* consumer, const klamm_partitions_t* offsets,
                                           int64_t timeout_ms, klamm_queue_t* queue, klamm_done_fn done, void* user,
                                           klamm_error_t** error) {
  return c::guarded(consumer, error, [&]() -> Status {
    KLAMM_TRY_ASSIGN(std::optional<OffsetMap> what, offsetsOrAll(offsets));
    return consumer->backend->commitWithRetries(std::move(what), c::timeoutOf(timeout_ms),
                                                c::Completion(queue, done, user), /*key=*/user);
  });
}

int32_t klamm_consumer_abandon_commit(klamm_consumer_t* consumer, void* user, klamm_error_t** error) {
  return c::guarded(consumer, error, [&] { return consumer->backend->abandonCommit(user); });
}

int32_t klamm_consumer_committed_async(klamm_consumer_t* consumer, const klamm_partitions_t* partitions,
                                       int64_t timeout_ms, klamm_queue_t* queue, klamm_done_fn done, void* user,
                                       klamm_error_t** error) {
  return c::guarded(consumer, error, [&]() -> Status {
    if (!c::isA(partitions)) return c::illegalArgument("the list is NULL");
    return consumer->backend->committedAsync(c::partitionsIn(*partitions), c::timeoutOf(timeout_ms),
                                             c::Completion(queue, done, user));
  });
}

int32_t klamm_consumer_beginning_offsets_async(klamm_consumer_t* consumer, const klamm_partitions_t* partitions,
                                               int64_t timeout_ms, klamm_queue_t* queue, klamm_done_fn done, void* user,
                                               klamm_error_t** error) {
  return c::guarded(consumer, error, [&]() -> Status {
    if (!c::isA(partitions)) return c::illegalArgument("the list is NULL");
    return consumer->backend->beginningOffsetsAsync(c::partitionsIn(*partitions), c::timeoutOf(timeout_ms),
                                                    c::Completion(queue, done, user));
  });
}

int32_t klamm_consumer_end_offsets_async(klamm_consumer_t* consumer, const klamm_partitions_t* partitions,
                                         int64_t timeout_ms, klamm_queue_t* queue, klamm_done_fn done, void* user,
                                         klamm_error_t** error) {
  return c::guarded(consumer, error, [&]() -> Status {
    if (!c::isA(partitions)) return c::illegalArgument("the list is NULL");
    return consumer->backend->endOffsetsAsync(c::partitionsIn(*partitions), c::timeoutOf(timeout_ms),
                                              c::Completion(queue, done, user));
  });
}

int32_t klamm_consumer_offsets_for_times_async(klamm_consumer_t* consumer, const klamm_partitions_t* times,
                                               int64_t timeout_ms, klamm_queue_t* queue, klamm_done_fn done, void* user,
                                               klamm_error_t** error) {
  return c::guarded(consumer, error, [&]() -> Status {
    if (!c::isA(times)) return c::illegalArgument("the list is NULL");
    return consumer->backend->offsetsForTimesAsync(timesIn(*times), c::timeoutOf(timeout_ms),
                                                   c::Completion(queue, done, user));
  });
}

int32_t klamm_consumer_partitions_for_async(klamm_consumer_t* consumer, const char* topic, int64_t timeout_ms,
                                            klamm_queue_t* queue, klamm_done_fn done, void* user,
                                            klamm_error_t** error) {
  return c::guarded(consumer, error, [&]() -> Status {
    if (topic == nullptr) return c::illegalArgument("the topic is NULL");
    return consumer->backend->partitionsForAsync(topic, c::timeoutOf(timeout_ms), c::Completion(queue, done, user));
  });
}
