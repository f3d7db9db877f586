#pragma once
// A cursor over a request's topics and partitions, for sliced work.

#include <cstddef>
#include <functional>

namespace klamm::broker {

/// Iterates over nested lists, one partition per call:
///
///     bool step() {
///       return cursor_.step(request_.topics, &Topic::partitions, [&](auto& topic) { ... },            // at its start
///                           [&](auto& topic, auto& partition) { ... });
///     }
///
/// Threading: value type.
class TopicCursor {
 public:
  /// Returns false if nothing is left after this call.
  template <class Topics, class Partitions, class Begin, class Each>
  bool step(Topics& topics, Partitions partitionsOf, Begin begin, Each each) {
    if (topic_ >= topics.size()) return false;
    auto& topic = topics[topic_];
    if (partition_ == 0) begin(topic);
    auto& partitions = std::invoke(partitionsOf, topic);
    if (partition_ < partitions.size()) {
      auto& partition = partitions[partition_];
      ++partition_;
      each(topic, partition);
    }
    if (partition_ >= partitions.size()) {
      ++topic_;
      partition_ = 0;
    }
    return topic_ < topics.size();
  }

 private:
  std::size_t topic_ = 0;
  std::size_t partition_ = 0;
};

}  // namespace klamm::broker
