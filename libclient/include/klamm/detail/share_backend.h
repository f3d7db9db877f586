#pragma once
// The share consumer without templates or exceptions. ShareConsumer and the C API build on it.

#include <klamm/callback.h>
#include <klamm/config.h>
#include <klamm/detail/consumer_backend.h>
#include <klamm/detail/export.h>
#include <klamm/detail/poll_result.h>
#include <klamm/error.h>
#include <klamm/health.h>
#include <klamm/metrics.h>
#include <klamm/record.h>
#include <klamm/result.h>

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace klamm {

/// What a share group does with a delivered record. The values are Kafka's.
enum class AcknowledgeType : std::int8_t {
  Accept = 1,   ///< the record is done
  Release = 2,  ///< deliver it again, unless it has reached the group's delivery limit
  Reject = 3,   ///< never deliver it again; it goes to the group's dead-letter topic, if there is one
  Renew = 4,    ///< restart its lock, and return it from a later poll(); needs Kafka 4.2
};

/// The result of a commit for each partition that had acknowledgements. An Error converts to false on success.
using AcknowledgementResults = std::map<TopicPartition, Error>;

/// The offsets of acknowledged records, in ascending order.
using AcknowledgedOffsets = std::map<TopicPartition, std::vector<std::int64_t>>;

/// Receives the result of acknowledgements, one partition at a time. As in Java, the offsets include those that had no
/// record, such as transaction markers.
using AcknowledgementCommitCallback = Callback<void(const AcknowledgedOffsets&, const Error&)>;

/// Receives the result of ShareConsumer::commitWithRetries().
using AcknowledgementResultsCallback = Callback<void(const AcknowledgementResults&)>;

namespace detail {

/// See ShareConsumer for the methods. A timeout of std::nullopt means default.api.timeout.ms.
/// Threading: one thread at a time, except for wakeup(), metrics() and health().
class KLAMM_EXPORT ShareConsumerBackend {
 public:
  using ApiTimeout = std::optional<Millis>;

  virtual ~ShareConsumerBackend() = default;

  virtual Status subscribe(std::vector<std::string> topics) = 0;
  virtual Status unsubscribe() = 0;
  virtual Result<std::vector<std::string>> subscription() = 0;
  /// Fails with SerializationFailed if the decoder rejects the first record. `maxRecords` and `onlyTakes` must not be
  /// set in `options`.
  virtual Status poll(Millis timeout, SharedResult& out, const PollOptions& options = {}) = 0;
  virtual Status acknowledge(std::string_view topic, std::int32_t partition, std::int64_t offset,
                             AcknowledgeType type) = 0;
  virtual Result<AcknowledgementResults> commitSync(const WaitLimit& limit) = 0;
  virtual Status commitAsync() = 0;
  virtual Status setAcknowledgementCommitCallback(AcknowledgementCommitCallback callback) = 0;
  virtual Result<std::optional<Millis>> acquisitionLockTimeoutMs() = 0;
  virtual Result<Metrics> metrics() = 0;
  [[nodiscard]] virtual Health health() const = 0;
  virtual void wakeup() noexcept = 0;
  /// May follow closeAsync(), to shorten it.
  virtual Status close(Millis timeout) = 0;

  // For event loops. If one of these returns an error, its callback never runs.
  virtual Result<int> readyDescriptor() = 0;
  /// Returns a pointer that expires when the consumer is destroyed. Call readyDescriptor() first.
  [[nodiscard]] virtual std::weak_ptr<const void> lifetime() const noexcept = 0;
  virtual Status commitWithRetries(ApiTimeout timeout, AcknowledgementResultsCallback callback) = 0;
  virtual Status closeAsync(Millis timeout, DoneCallback callback) = 0;
};

/// Creates the backend. Fails if the configuration is invalid.
[[nodiscard]] KLAMM_EXPORT Result<std::unique_ptr<ShareConsumerBackend>> makeShareConsumerBackend(const Config& config);

}  // namespace detail
}  // namespace klamm
