#pragma once
// The parallel consumer without templates. ParallelConsumer<K, V> builds on it.

#include <klamm/attempt.h>
#include <klamm/config.h>
#include <klamm/consumer_record.h>
#include <klamm/detail/export.h>
#include <klamm/metrics.h>
#include <klamm/parallel_options.h>

#include <exception>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

namespace klamm::detail {

/// See ParallelConsumer for the methods. Threading: thread-safe.
class KLAMM_EXPORT ParallelBackend {
 public:
  using Options = ParallelOptions<BytesView, BytesView>;
  using Record = ConsumerRecord<BytesView, BytesView>;
  using Handler = std::function<void(const Record&, Attempt&)>;

  virtual ~ParallelBackend() = default;
  /// Returns the exception that ended the run, or null after a stop.
  [[nodiscard]] virtual std::exception_ptr run(const std::vector<std::string>& topics, const Handler& handler) = 0;
  virtual void stop(std::optional<Millis> timeout) noexcept = 0;
  [[nodiscard]] virtual Metrics metrics() const = 0;
};

/// Creates the backend. Returns null and sets `error` if the configuration or the options are invalid.
[[nodiscard]] KLAMM_EXPORT std::unique_ptr<ParallelBackend> makeParallelBackend(const Config& config,
                                                                                ParallelBackend::Options options,
                                                                                Error& error);

}  // namespace klamm::detail
