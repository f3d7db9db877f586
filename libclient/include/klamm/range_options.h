#pragma once
// The part of a topic that Consumer::read() returns.

#include <klamm/detail/cxx23.h>

#include <klamm/optional_timestamp.h>
#include <klamm/timeout.h>

#include <chrono>
#include <cstdint>
#include <optional>

namespace klamm {

/// One end of a range: an offset, which applies to each partition, or a time_point of std::chrono::system_clock. The
/// default is no limit. Threading: value type.
struct RangeBound {
  RangeBound() = default;
  // NOLINTBEGIN(google-explicit-constructor)
  RangeBound(std::int64_t at) noexcept : offset(at) {}
  template <class Duration>
  RangeBound(std::chrono::sys_time<Duration> at) noexcept : timestamp(detail::timestampOf(at)) {}
  // NOLINTEND(google-explicit-constructor)

  std::optional<std::int64_t> offset = {};
  std::optional<std::int64_t> timestamp = {};  ///< milliseconds since the Unix epoch
};

/// The options of Consumer::read(). Threading: value type.
struct RangeOptions {
  RangeBound from = {};                        ///< is part of the range
  RangeBound to = {};                          ///< is not part of it
  std::optional<std::int32_t> partition = {};  ///< the default is all partitions
  std::optional<Timeout> timeout = {};         ///< the longest wait without progress, or default.api.timeout.ms
};

}  // namespace klamm
