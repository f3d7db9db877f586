#pragma once
// The time that a test has let pass with the fault command `advance`. See "Passing time" in faults/README.md.

#include <algorithm>
#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>

namespace klamm::broker {

/// A list that only grows. It has no pointers or locks, so processes can share it. Threading: one writer, any readers.
struct TimeAdvances {
  struct Advance {
    std::int64_t at;     ///< the wall clock, in milliseconds; ascending
    std::int64_t total;  ///< the milliseconds of this advance and all earlier ones
  };
  /// Returns false if the list is full.
  [[nodiscard]] bool add(std::int64_t at, std::int64_t millis) {
    if (count == list.size()) return false;
    const Advance last = count == 0 ? Advance() : list[count - 1];
    list[count] = {std::max(at, last.at), last.total + millis};
    ++count;
    return true;
  }

  std::array<Advance, 4096> list = {};
  std::atomic<std::size_t> count = 0;
};

/// The age of a timestamp is its real age plus all later advances. Times are in milliseconds. Threading: value type.
struct AgeCalculator {
  /// Returns the sum of the advances at or after `timestamp`.
  [[nodiscard]] std::int64_t advancedSince(std::int64_t timestamp) const noexcept {
    if (advances == nullptr) return 0;
    const TimeAdvances::Advance* first = advances->list.data();
    const TimeAdvances::Advance* end = first + advances->count;
    const auto sumBefore = [first](const TimeAdvances::Advance* advance) {
      return advance == first ? 0 : advance[-1].total;
    };
    const auto isEarlier = [timestamp](const TimeAdvances::Advance& advance) { return advance.at < timestamp; };
    return sumBefore(end) - sumBefore(std::partition_point(first, end, isEarlier));
  }
  /// Returns the real time that is as long ago as `timestamp` is with the advances.
  [[nodiscard]] std::int64_t backdate(std::int64_t timestamp) const noexcept {
    return timestamp < 0 ? timestamp : timestamp - advancedSince(timestamp);
  }

  const TimeAdvances* advances = nullptr;  ///< null outside of test clusters
};

}  // namespace klamm::broker
