#pragma once
// Reads the new records for `klamm tail -f`.

#include <map>
#include <set>

#include "base/clock.h"
#include "inspect/topic_reader.h"

namespace klamm::tools {

/// Reads all topics with one consumer, so that an idle topic does not delay a busy one. New partitions and a recreated
/// topic start at their beginning. Threading: one thread.
class LiveReader {
 public:
  /// `startedAt` is in milliseconds since 1970.
  LiveReader(const Config& config, bool isReadCommitted, std::int64_t startedAt);

  /// Adds the topic of `search`. `start` lacks the partitions that could not be read. They start where `search` says
  /// once they are back, which for the last N records is the time `startedAt`. If `onRecord` returns false, the reader
  /// drops the topic.
  void add(const inspect::Search& search, const inspect::Cursor& start, std::int32_t partitions,
           inspect::TopicReader::OnRecord onRecord);
  /// Returns how many partitions a topic has now. The topic must not have ended.
  [[nodiscard]] std::int32_t partitionsOf(const std::string& topic) const { return topics_.at(topic).partitions; }
  [[nodiscard]] bool hasTopics() const { return !topics_.empty(); }
  /// Waits briefly, and passes on the records that have arrived.
  void poll();

 private:
  struct Topic {
    inspect::Search search;
    inspect::TopicReader::OnRecord onRecord;
    std::int32_t partitions = 0;
    std::set<std::int32_t> paused = {};   ///< their start is not known yet
    std::set<std::int32_t> started = {};  ///< they have reached --offset or --since

    [[nodiscard]] bool isBeforeStart(const inspect::RecordView& record);
  };

  void assign();
  void checkPartitions(Topic& topic);

  inspect::TopicReader reader_;
  inspect::ViewConsumer& consumer_;
  std::map<std::string, Topic, std::less<>> topics_;
  std::int64_t startedAt_;
  TimePoint checkAt_ = {};
};

}  // namespace klamm::tools
