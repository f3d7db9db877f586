#pragma once
// The topics that a producer has used recently.

#include <list>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>

#include "base/clock.h"

namespace klamm::client {

/// Keeps topics in the order of their last use, so that finding the idle ones visits no others.
/// Threading: one thread at a time.
class TouchedTopics {
 public:
  struct Entry {
    std::string name;
    TimePoint touchedAt;
  };

  /// Returns null if the topic is missing.
  [[nodiscard]] const Entry* find(std::string_view topic) const noexcept;
  /// Adds the topic, or renews it. If it throws, nothing has changed.
  void touch(std::string_view topic, TimePoint now);
  /// Removes and returns one topic that was not touched after `time`, if there is any.
  [[nodiscard]] std::optional<std::string> takeIdle(TimePoint time) noexcept;
  [[nodiscard]] const std::list<Entry>& entries() const noexcept { return entries_; }

 private:
  std::list<Entry> entries_;
  std::unordered_map<std::string_view, std::list<Entry>::iterator> byName_;
};

}  // namespace klamm::client
