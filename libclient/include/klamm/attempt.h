#pragma once
// What a handler of a ParallelConsumer can learn and decide about its record or batch.

#include <klamm/detail/cxx23.h>

#include <klamm/bytes.h>
#include <klamm/detail/export.h>
#include <klamm/exceptions.h>
#include <klamm/record.h>
#include <klamm/serializer.h>

#include <cstdint>
#include <memory>
#include <stop_token>
#include <string_view>
#include <utility>

namespace klamm {

namespace detail {

/// The last two do not blame the record: Postponed repeats the attempt after a pause, and Blocked stops the consumer.
enum class Verdict : std::uint8_t { Succeeded, Failed, Rejected, Postponed, Blocked };

/// The state that the copies of a DeferredAttempt share. Threading: thread-safe.
class KLAMM_EXPORT DeferredState {
 public:
  virtual ~DeferredState() = default;
  virtual void finish(Verdict verdict, std::string_view reason, Millis pause) noexcept = 0;
};

}  // namespace detail

/// Ends an attempt after its handler has returned; see Attempt::defer().
///
/// Copies refer to the same attempt, and only the first call counts. If the last copy is destroyed without a call, the
/// attempt fails. No call blocks. A handle may outlive its consumer. Threading: thread-safe.
class DeferredAttempt {
 public:
  explicit DeferredAttempt(std::shared_ptr<detail::DeferredState> state) noexcept : state_(std::move(state)) {}

  /// Finishes the record, like a handler that returns.
  void succeed() const noexcept { finish(detail::Verdict::Succeeded, {}); }
  /// Fails the attempt, like a handler that throws.
  void fail(std::string_view reason) const noexcept { finish(detail::Verdict::Failed, reason); }
  /// Works like Attempt::reject().
  void reject(std::string_view reason) const noexcept { finish(detail::Verdict::Rejected, reason); }
  /// Works like Attempt::postpone().
  void postpone(Millis pause) const noexcept { finish(detail::Verdict::Postponed, {}, pause); }

 private:
  void finish(detail::Verdict verdict, std::string_view reason, Millis pause = {}) const noexcept {
    if (state_) state_->finish(verdict, reason, pause);
  }

  std::shared_ptr<detail::DeferredState> state_;
};

/// One call of a handler. With a batch, each decision applies to all of its records.
/// Threading: use it only in that call, on its thread.
class KLAMM_EXPORT Attempt : public detail::Interruptible {
 public:
  Attempt(const Attempt&) = delete;
  Attempt& operator=(const Attempt&) = delete;

  /// Returns 1 for a record's first attempt, 2 for its first retry, and so on. Retry topics keep the count. Attempts in
  /// memory are forgotten when the partition changes hands or the process restarts. For a batch, it is the highest
  /// number of any record. It can exceed RetryPolicy::attempts after an outage, or when a batch was halved.
  [[nodiscard]] virtual int number() const noexcept = 0;

  /// Returns a token that is stopped when the consumer abandons this attempt: its partition was lost, or the wait for
  /// it in a rebalance or in stop() has timed out. The result is then ignored, and the record is delivered again.
  /// Another member may already be handling it, so return soon.
  [[nodiscard]] virtual std::stop_token stopToken() const noexcept = 0;

  /// Skips the retries. When the handler returns or throws, the record goes to the dead-letter topic with this reason.
  /// A batch is halved at once instead, until you reject a single record.
  virtual void reject(std::string_view reason) = 0;

  /// Repeats this attempt after `pause`, counted from when the handler returns or throws. That uses up no attempt, and
  /// has no limit. Meanwhile the record holds back its key and its partition's commits, but needs no thread.
  virtual void postpone(Millis pause) = 0;

  /// Keeps the attempt open after the handler has returned, until the returned handle ends it. Meanwhile the record
  /// holds back its key and counts towards `concurrency`, but needs no thread. Copy the record if you need it later.
  /// If the handler throws, rejects or postpones, that result replaces the handle's.
  [[nodiscard]] virtual DeferredAttempt defer() = 0;

 protected:
  Attempt() = default;
  ~Attempt() = default;
};

/// Thrown by ParallelConsumer::run() if a record has failed its last attempt and there is no dead-letter topic, or if
/// it cannot be sent to a retry or dead-letter topic. The group's offset has not passed the record. The handler's or
/// the producer's exception, if any, is nested in this one (see std::rethrow_if_nested). Threading: value type.
class KLAMM_EXPORT RecordProcessingException : public KafkaException {
 public:
  RecordProcessingException(Error error, TopicPartition partition, std::int64_t offset)
      : KafkaException(std::move(error)), partition_(std::move(partition)), offset_(offset) {}

  /// Return where the record is stored, which may be a retry topic.
  [[nodiscard]] const TopicPartition& topicPartition() const noexcept { return partition_; }
  [[nodiscard]] std::int64_t offset() const noexcept { return offset_; }

 private:
  TopicPartition partition_;
  std::int64_t offset_;
};

}  // namespace klamm
