#pragma once
// Reads the new records for `klamm tail -f`.

#include <set>

#include "base/clock.h"
#include "inspect/topic_reader.h"

namespace klamm::tools {

/// New partitions and a recreated topic start at their beginning. Threading: one thread.
class LiveReader {
 public:
  /// `start` lacks the partitions that could not be read. They start where `search` says once they are back, which for
  /// the last N records is the time `startedAt`, in milliseconds since 1970.
  LiveReader(const Config& config, inspect::Search search, const inspect::Cursor& start, std::int32_t partitions,
             std::int64_t startedAt);

  /// Waits briefly, and passes on the records that have arrived.
  void poll(const inspect::TopicReader::OnRecord& onRecord);

 private:
  void assign(std::int32_t partitions);
  void checkPartitions();
  [[nodiscard]] bool isBeforeStart(const inspect::RecordView& record);

  inspect::TopicReader reader_;
  inspect::ViewConsumer& consumer_;
  inspect::Search search_;
  std::int32_t partitions_ = 0;
  std::set<std::int32_t> paused_;   ///< their start is not known yet
  std::set<std::int32_t> started_;  ///< they have reached --offset or --since
  std::int64_t startedAt_;
  TimePoint checkAt_ = {};
};

}  // namespace klamm::tools
