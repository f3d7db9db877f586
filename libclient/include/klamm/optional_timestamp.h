#pragma once
// The timestamp of a record to send.

#include <klamm/detail/cxx23.h>

#include <klamm/bytes.h>

#include <chrono>
#include <concepts>
#include <cstdint>
#include <optional>

namespace klamm {

namespace detail {
template <class Duration>
[[nodiscard]] constexpr std::int64_t timestampOf(std::chrono::sys_time<Duration> time) noexcept {
  return std::chrono::floor<Millis>(time.time_since_epoch()).count();
}
}  // namespace detail

/// A std::optional of milliseconds since the Unix epoch. It also takes a time_point of std::chrono::system_clock, and
/// rounds it down. Threading: value type.
class OptionalTimestamp : public std::optional<std::int64_t> {
  using Base = std::optional<std::int64_t>;

 public:
  using Base::Base;
  OptionalTimestamp() = default;
  // NOLINTBEGIN(google-explicit-constructor)
  constexpr OptionalTimestamp(const Base& millis) noexcept : Base(millis) {}
  template <class Duration>
  constexpr OptionalTimestamp(std::chrono::sys_time<Duration> time) noexcept : Base(detail::timestampOf(time)) {}
  // NOLINTEND(google-explicit-constructor)

// Without these, std::optional's operators would take an OptionalTimestamp for a value, and two nulls would differ.
#define KLAMM_COMPARE(op)                                                                    \
  template <std::same_as<OptionalTimestamp> Same>                                            \
  friend constexpr bool operator op(const Same& a, const Same& b) {                          \
    return static_cast<const Base&>(a) op static_cast<const Base&>(b);                       \
  }                                                                                          \
  template <class T>                                                                         \
  friend constexpr bool operator op(const OptionalTimestamp& a, const std::optional<T>& b) { \
    return static_cast<const Base&>(a) op b;                                                 \
  }                                                                                          \
  template <class T>                                                                         \
  friend constexpr bool operator op(const std::optional<T>& a, const OptionalTimestamp& b) { \
    return a op static_cast<const Base&>(b);                                                 \
  }
  KLAMM_COMPARE(==)
  KLAMM_COMPARE(!=)
  KLAMM_COMPARE(<)
  KLAMM_COMPARE(<=)
  KLAMM_COMPARE(>)
  KLAMM_COMPARE(>=)
#undef KLAMM_COMPARE

  /// Lets fmt print it as it prints a std::optional.
  friend const Base& format_as(const OptionalTimestamp& time) { return time; }  // NOLINT(*-identifier-naming)
};

}  // namespace klamm
