#pragma once
// The recent rates and lags that the charts show.

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/mutex.h"
#include "inspect/snapshot.h"

namespace klamm::tools::ui {

/// Names one line of a chart.
struct Series {
  enum class Kind { ClusterRate, ClusterLag, TopicRate, TopicLag, ReplicaLag, GroupRate, GroupLag };
  Kind kind = Kind::ClusterRate;
  std::string subject = {};  ///< a group's id, or subjectOf() a topic
  std::int32_t node = 0;     ///< for ReplicaLag
  friend auto operator<=>(const Series&, const Series&) = default;
};

/// Returns the topic's id, so that a recreated topic starts new lines. Old brokers have only names.
[[nodiscard]] const std::string& subjectOf(const inspect::TopicStatus& topic) noexcept;

using Measurements = std::map<Series, double>;
/// Returns the value of each series. A sum with an unknown part is unknown, and is left out.
[[nodiscard]] Measurements measure(const inspect::Snapshot& snapshot);

/// Threading: any thread.
class History {
 public:
  static constexpr Millis kSpan{300'000};
  /// A time in milliseconds since 1970, and the value if it was known.
  using Point = std::pair<std::int64_t, std::optional<float>>;

  void add(std::int64_t time, const Measurements& measurements);
  /// Returns the last `count` points at most, oldest first.
  [[nodiscard]] std::vector<Point> points(const Series& series, std::size_t count = SIZE_MAX) const;

 private:
  /// Only changes are stored, because most topics of a large cluster are idle.
  struct Change {
    std::uint32_t sample;
    float value;  ///< negative if unknown
  };

  mutable Mutex mutex_;
  std::deque<std::int64_t> times_ KLAMM_GUARDED_BY(mutex_);
  std::uint32_t firstSample_ KLAMM_GUARDED_BY(mutex_) = 0;  ///< the number of times_.front()
  std::map<Series, std::vector<Change>> changes_ KLAMM_GUARDED_BY(mutex_);
};

}  // namespace klamm::tools::ui
