#pragma once
// The parallel consumer without templates. ParallelConsumer<K, V> builds on it.

#include <klamm/attempt.h>
#include <klamm/config.h>
#include <klamm/consumer_record.h>
#include <klamm/detail/export.h>
#include <klamm/health.h>
#include <klamm/metrics.h>
#include <klamm/parallel_options.h>
#include <klamm/result.h>

#include <cstddef>
#include <exception>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace klamm::detail {

/// An attempt that a binding runs itself; see klamm_parallel.h. Destroying it without finish() puts its records back.
/// It may outlive its backend. Threading: one thread at a time.
class KLAMM_EXPORT TakenAttempt {
 public:
  virtual ~TakenAttempt() = default;
  /// Returns the number of its records.
  [[nodiscard]] virtual std::size_t size() const noexcept = 0;
  [[nodiscard]] virtual const ConsumerRecord<BytesView, BytesView>& record(std::size_t index) const noexcept = 0;
  [[nodiscard]] virtual BytesView encodedHeaders(std::size_t index) const noexcept = 0;
  [[nodiscard]] virtual int number() const noexcept = 0;
  [[nodiscard]] virtual bool mayStart() const noexcept = 0;
  [[nodiscard]] virtual bool isAbandoned() const noexcept = 0;
  /// Returns true if this result is the failure that ends the run. Only the first call counts. Does not take Blocked.
  /// `pause` is that of Postponed, by default 1 s.
  virtual bool finish(Verdict verdict, std::string_view exceptionType, std::string_view reason,
                      std::optional<Millis> pause) noexcept = 0;
};

/// See ParallelConsumer for the methods. Threading: thread-safe.
class KLAMM_EXPORT ParallelBackend {
 public:
  using Options = ParallelOptions<BytesView, BytesView>;
  using Record = ConsumerRecord<BytesView, BytesView>;
  using Handler = std::function<void(std::span<const Record>, Attempt&)>;
  static constexpr BatchLimits kSingleRecords{.maxRecords = 1, .maxWait = {}};

  virtual ~ParallelBackend() = default;
  /// Returns the exception that ended the run, or null after a stop. With an empty `handler` it starts no workers, and
  /// the caller uses take().
  [[nodiscard]] virtual std::exception_ptr run(const std::vector<std::string>& topics, BatchLimits limits,
                                               const Handler& handler) = 0;
  virtual void stop(std::optional<Millis> timeout) noexcept = 0;
  virtual void setPaused(bool isPaused) = 0;
  [[nodiscard]] virtual Metrics metrics() const = 0;
  [[nodiscard]] virtual Health health() const = 0;

  /// Returns the next attempt that may start, or null. Does not block.
  [[nodiscard]] virtual std::unique_ptr<TakenAttempt> take() = 0;
  /// Returns a descriptor that is readable from when an attempt may start until take() returns null. Call it before
  /// run().
  [[nodiscard]] virtual int readyDescriptor() = 0;
};

/// Creates the backend. Fails if the configuration or the options are invalid.
[[nodiscard]] KLAMM_EXPORT Result<std::unique_ptr<ParallelBackend>> makeParallelBackend(
    const Config& config, ParallelBackend::Options options);

}  // namespace klamm::detail
