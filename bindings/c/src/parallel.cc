#include "parallel.h"

#include <functional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "config.h"
#include "names.h"
#include "queue.h"
#include "sized.h"
#include "timeout.h"

using namespace klamm;

/// Implements klamm_attempt_t. Threading: one thread at a time.
struct klamm_attempt : c::Handle<c::HandleKind::Attempt> {
  OwningProcess owningProcess;
  std::unique_ptr<detail::TakenAttempt> taken;
  std::set<std::string, std::less<>> topics;  ///< for the rows, which need a terminating zero
  std::vector<klamm_consumer_record_t> rows;
};

namespace {

using ParallelSettings = detail::ParallelBackend::Options;

template <class T>
[[nodiscard]] bool isUsableHere(const T* handle) noexcept {
  return c::isA(handle) && handle->owningProcess.isCurrent();
}

[[nodiscard]] Error inheritedParallelConsumer() {
  return {ErrorCode::IllegalState, "cannot use this parallel consumer in a forked child: create a new one there"};
}

void setUnlessDefault(Millis& time, std::int64_t given) noexcept {
  if (given != 0) time = Millis(given == KLAMM_NO_WAIT ? 0 : given);
}

[[nodiscard]] Status readParallelOptions(const klamm_parallel_options_t* sized, ParallelSettings& options) {
  static_assert(KLAMM_ORDERING_PARTITION == static_cast<int>(Ordering::Partition) &&
                KLAMM_ORDERING_NONE == static_cast<int>(Ordering::None));
  if (sized == nullptr) return {};
  klamm_parallel_options_t given = {};
  KLAMM_TRY(c::readSized(sized, given));
  if (given.ordering < KLAMM_ORDERING_KEY || given.ordering > KLAMM_ORDERING_NONE)
    return c::illegalArgument("ordering must be KLAMM_ORDERING_KEY, _PARTITION or _NONE");
  if ((given.retry_topics_ms == nullptr && given.retry_topic_count > 0) ||
      (given.topic_delays_ms == nullptr && given.delayed_topic_count > 0))
    return c::illegalArgument("retry_topics_ms or topic_delays_ms is NULL");
  KLAMM_TRY_ASSIGN(std::vector<std::string> delayed, c::namesOf(given.delayed_topics, given.delayed_topic_count));
  for (std::size_t i = 0; i < delayed.size(); ++i) options.topicDelays[delayed[i]] = Millis(given.topic_delays_ms[i]);
  for (std::size_t i = 0; i < given.retry_topic_count; ++i) options.retryTopics.emplace_back(given.retry_topics_ms[i]);
  options.ordering = static_cast<Ordering>(given.ordering);
  options.springHeaders = given.spring_headers != 0;
  if (given.dead_letter_topic != nullptr) options.deadLetterTopic = given.dead_letter_topic;
  if (given.concurrency != 0) options.concurrency = given.concurrency;
  if (given.attempts != 0) options.retry.attempts = given.attempts;
  if (given.max_buffered_bytes != 0) options.maxBufferedBytes = given.max_buffered_bytes;
  if (given.max_uncommitted_records != 0) options.maxUncommittedRecords = given.max_uncommitted_records;
  setUnlessDefault(options.retry.backoff, given.backoff_ms);
  setUnlessDefault(options.retry.maxBackoff, given.max_backoff_ms);
  setUnlessDefault(options.retry.outagePause, given.outage_pause_ms);
  setUnlessDefault(options.delay, given.delay_ms);
  setUnlessDefault(options.drainTimeout, given.drain_timeout_ms);
  setUnlessDefault(options.sessionTimeout, given.session_timeout_ms);
  return {};
}

void runToEnd(klamm_parallel_consumer& consumer, const std::vector<std::string>& topics, BatchLimits limits) {
  try {
    if (const std::exception_ptr failure = consumer.backend->run(topics, limits, {})) std::rethrow_exception(failure);
  } catch (const RecordProcessingException& failure) {
    const MutexLock lock(consumer.mutex);
    consumer.failedRecord[failure.topicPartition()].offset = failure.offset();
    throw;
  }
}

[[nodiscard]] klamm_consumer_record_t rowOf(const detail::ParallelBackend::Record& record, const char* topic,
                                            BytesView headers) {
  const BytesView key = record.key.value_or(BytesView());
  const BytesView value = record.value.value_or(BytesView());
  return {.struct_size = sizeof(klamm_consumer_record_t),
          .topic = topic,
          .offset = record.offset,
          .timestamp = record.timestamp,
          .key = key.data(),
          .key_size = key.size(),
          .value = value.data(),
          .value_size = value.size(),
          .headers = headers.data(),
          .headers_size = headers.size(),
          .header_count = record.headers.size(),
          .partition = record.partition,
          .leader_epoch = record.leaderEpoch.value_or(-1),
          .timestamp_type = static_cast<std::int32_t>(record.timestampType),
          .delivery_count = 0};
}

[[nodiscard]] klamm_attempt* newAttempt(std::unique_ptr<detail::TakenAttempt> taken) {
  if (!taken) return nullptr;
  auto attempt = std::make_unique<klamm_attempt>();
  attempt->rows.reserve(taken->size());
  for (std::size_t i = 0; i < taken->size(); ++i) {
    const std::string_view name = taken->record(i).topic;
    auto topic = attempt->topics.find(name);
    if (topic == attempt->topics.end()) topic = attempt->topics.emplace(name).first;
    attempt->rows.push_back(rowOf(taken->record(i), topic->c_str(), taken->encodedHeaders(i)));
  }
  attempt->taken = std::move(taken);
  return attempt.release();
}

int32_t setParallelPaused(klamm_parallel_consumer_t* consumer, bool isPaused, klamm_error_t** error) {
  return c::guarded(consumer, error, [&]() -> Status {
    consumer->checkedBackend().setPaused(isPaused);
    return {};
  });
}

}  // namespace

detail::ParallelBackend& klamm_parallel_consumer::checkedBackend() const {
  if (!owningProcess.isCurrent()) throwError(inheritedParallelConsumer());
  return *backend;
}

int32_t klamm_parallel_consumer_new(const klamm_config_t* config, const klamm_parallel_options_t* options,
                                    klamm_parallel_consumer_t** consumer, klamm_error_t** error) {
  return c::guarded(config, error, [&]() -> Status {
    if (consumer == nullptr) return c::illegalArgument("the output pointer for the consumer is NULL");
    ParallelSettings settings;
    KLAMM_TRY(readParallelOptions(options, settings));
    auto created = std::make_unique<klamm_parallel_consumer>();
    KLAMM_TRY_ASSIGN(created->backend, detail::makeParallelBackend(config->config, std::move(settings)));
    static_cast<void>(created->backend->readyDescriptor());  // it must exist before the run
    *consumer = created.release();
    return {};
  });
}

void klamm_parallel_consumer_free(klamm_parallel_consumer_t* consumer) {
  if (!isUsableHere(consumer)) return;
  consumer->backend->stop(Millis(0));
  if (consumer->poller.joinable()) consumer->poller.join();
  delete consumer;
}

int32_t klamm_parallel_consumer_start(klamm_parallel_consumer_t* consumer, const char* const* topics, size_t count,
                                      klamm_queue_t* queue, klamm_done_fn done, void* user, klamm_error_t** error) {
  return klamm_parallel_consumer_start_batches(consumer, topics, count, 1, 0, queue, done, user, error);
}

int32_t klamm_parallel_consumer_start_batches(klamm_parallel_consumer_t* consumer, const char* const* topics,
                                              size_t count, int32_t max_records, int64_t max_wait_ms,
                                              klamm_queue_t* queue, klamm_done_fn done, void* user,
                                              klamm_error_t** error) {
  const BatchLimits limits{.maxRecords = max_records, .maxWait = Millis(max_wait_ms)};
  return c::guarded(consumer, error, [&]() -> Status {
    consumer->checkedBackend();
    KLAMM_TRY_ASSIGN(std::vector<std::string> names, c::namesOf(topics, count));
    const c::Completion completion(queue, done, user);
    // The queue converts the exception, which need not be a KafkaException.
    const auto failure = std::make_shared<std::exception_ptr>();
    completion.finishWith([failure] {
      if (*failure) std::rethrow_exception(*failure);
      return Status();
    });
    const MutexLock lock(consumer->mutex);
    if (consumer->poller.joinable())
      return fail(ErrorCode::IllegalState, "the parallel consumer was already started: create a new one");
    consumer->poller = startThread([consumer, names = std::move(names), limits, completion, failure] {
      try {
        runToEnd(*consumer, names, limits);
      } catch (...) {
        *failure = std::current_exception();
      }
      completion(Error());
    });
    return {};
  });
}

int32_t klamm_parallel_consumer_pause(klamm_parallel_consumer_t* consumer, klamm_error_t** error) {
  return setParallelPaused(consumer, true, error);
}

int32_t klamm_parallel_consumer_resume(klamm_parallel_consumer_t* consumer, klamm_error_t** error) {
  return setParallelPaused(consumer, false, error);
}

void klamm_parallel_consumer_stop(klamm_parallel_consumer_t* consumer, int64_t timeout_ms) {
  if (isUsableHere(consumer))
    consumer->backend->stop(timeout_ms < 0 ? std::nullopt : std::optional(c::millis(timeout_ms)));
}

int32_t klamm_parallel_consumer_failed_record(klamm_parallel_consumer_t* consumer, klamm_partitions_t** offsets,
                                              klamm_error_t** error) {
  return c::guarded(consumer, error, [&]() -> Status {
    if (offsets == nullptr) return c::illegalArgument("the output pointer for the offsets is NULL");
    consumer->checkedBackend();
    const MutexLock lock(consumer->mutex);
    *offsets = c::listOf(consumer->failedRecord).release();
    return {};
  });
}

int32_t klamm_parallel_consumer_ready_descriptor(klamm_parallel_consumer_t* consumer, int32_t* descriptor,
                                                 klamm_error_t** error) {
  return c::guarded(consumer, error, [&]() -> Status {
    if (descriptor == nullptr) return c::illegalArgument("the output pointer for the descriptor is NULL");
    *descriptor = consumer->checkedBackend().readyDescriptor();
    return {};
  });
}

int32_t klamm_parallel_consumer_take(klamm_parallel_consumer_t* consumer, klamm_attempt_t** attempt,
                                     klamm_error_t** error) {
  return c::guarded(consumer, error, [&]() -> Status {
    if (attempt == nullptr) return c::illegalArgument("the output pointer for the attempt is NULL");
    *attempt = newAttempt(consumer->checkedBackend().take());
    return {};
  });
}

const klamm_consumer_record_t* klamm_attempt_record(const klamm_attempt_t* attempt) {
  return klamm_attempt_records(attempt, nullptr);
}

const klamm_consumer_record_t* klamm_attempt_records(const klamm_attempt_t* attempt, size_t* count) {
  if (count != nullptr) *count = c::isA(attempt) ? attempt->rows.size() : 0;
  return c::isA(attempt) ? attempt->rows.data() : nullptr;
}

int32_t klamm_attempt_number(const klamm_attempt_t* attempt) { return c::isA(attempt) ? attempt->taken->number() : 0; }

int32_t klamm_attempt_may_start(const klamm_attempt_t* attempt) {
  return isUsableHere(attempt) && attempt->taken->mayStart() ? 1 : 0;
}

int32_t klamm_attempt_is_abandoned(const klamm_attempt_t* attempt) {
  return c::isA(attempt) && attempt->taken->isAbandoned() ? 1 : 0;
}

int32_t klamm_attempt_finish(klamm_attempt_t* attempt, int32_t verdict, const char* exception_type, const char* reason,
                             int32_t* ends_run, klamm_error_t** error) {
  static_assert(KLAMM_VERDICT_FAILED == static_cast<int>(detail::Verdict::Failed) &&
                KLAMM_VERDICT_REJECTED == static_cast<int>(detail::Verdict::Rejected) &&
                KLAMM_VERDICT_POSTPONED == static_cast<int>(detail::Verdict::Postponed));
  return c::guarded(attempt, error, [&]() -> Status {
    if (!attempt->owningProcess.isCurrent()) return fail(inheritedParallelConsumer());
    if (verdict < KLAMM_VERDICT_SUCCEEDED || verdict > KLAMM_VERDICT_POSTPONED)
      return c::illegalArgument("unknown verdict");
    const bool endsRun =
        attempt->taken->finish(static_cast<detail::Verdict>(verdict), exception_type != nullptr ? exception_type : "",
                               reason != nullptr ? reason : "", std::nullopt);
    if (ends_run != nullptr) *ends_run = endsRun ? 1 : 0;
    return {};
  });
}

int32_t klamm_attempt_postpone(klamm_attempt_t* attempt, int64_t pause_ms, klamm_error_t** error) {
  return c::guarded(attempt, error, [&]() -> Status {
    if (!attempt->owningProcess.isCurrent()) return fail(inheritedParallelConsumer());
    if (pause_ms < 0) return c::illegalArgument("the pause must not be negative");
    attempt->taken->finish(detail::Verdict::Postponed, "", "", Millis(pause_ms));
    return {};
  });
}

void klamm_attempt_free(klamm_attempt_t* attempt) {
  if (isUsableHere(attempt)) delete attempt;
}
