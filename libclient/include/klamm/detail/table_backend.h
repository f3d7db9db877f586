#pragma once
// The table without templates or exceptions. Table<K, V> and the C API build on it.

#include <klamm/bytes.h>
#include <klamm/config.h>
#include <klamm/detail/export.h>
#include <klamm/detail/fetched_records.h>
#include <klamm/error.h>
#include <klamm/health.h>
#include <klamm/metrics.h>
#include <klamm/result.h>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <vector>

namespace klamm::detail {

inline constexpr Millis kDefaultReloadAfter = std::chrono::hours(1);

/// The latest record of a key. It owns its bytes, which follow it in memory. Threading: immutable.
struct TableRow {
  RecordRun run;  ///< of this one record
  std::int32_t partition;
};
using SharedRow = std::shared_ptr<const TableRow>;

/// See Table for the methods. Threading: thread-safe.
class KLAMM_EXPORT TableBackend {
 public:
  virtual ~TableBackend() = default;

  [[nodiscard]] virtual const std::string& topic() const noexcept = 0;
  /// Returns the error that reads fail with now, if any.
  [[nodiscard]] virtual Status checkReadable() const = 0;
  /// Returns null if the table does not have the key.
  [[nodiscard]] virtual Result<SharedRow> find(BytesView key) const = 0;
  [[nodiscard]] virtual Result<std::size_t> size() const = 0;
  [[nodiscard]] virtual Result<std::vector<SharedRow>> rows() const = 0;
  [[nodiscard]] virtual Result<Metrics> metrics() const = 0;
  [[nodiscard]] virtual Health health() const = 0;

  /// Without a timeout, both wait for up to default.api.timeout.ms.
  virtual Status waitUntilCaughtUp(std::optional<Millis> timeout, const std::stop_token& stop) = 0;
  /// Unless it fails, `callback` runs exactly once, on the table's thread. It must not block or throw.
  virtual Status whenCaughtUp(std::optional<Millis> timeout, DoneCallback callback) = 0;
  virtual void close() = 0;
};

/// Creates the backend and starts its thread. Fails if an argument is invalid.
[[nodiscard]] KLAMM_EXPORT Result<std::unique_ptr<TableBackend>> makeTableBackend(const Config& config,
                                                                                  std::string topic,
                                                                                  Millis reloadAfter);

}  // namespace klamm::detail
