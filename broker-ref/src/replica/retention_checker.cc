#include "replica/retention_checker.h"

#include <algorithm>
#include <utility>

namespace klamm::broker {

RetentionChecker::RetentionChecker(Options options) : options_(std::move(options)) {
  constexpr Millis kFirstCheck{30'000};  // as in Apache Kafka
  timer_.setAfter(std::min(options_.interval, kFirstCheck));
}

void RetentionChecker::checkAll() {
  options_.slicer.run(lifetime_.guard([this, cursor = TopicPartition(), hasExpired = false]() mutable {
    if (Partition* partition = options_.replicas.after(cursor)) {
      cursor = partition->topicPartition();
      hasExpired |= check(*partition);
      return true;
    }
    if (hasExpired) options_.logs.housekeep();
    timer_.setAfter(options_.interval);
    return false;
  }));
}

bool RetentionChecker::check(Partition& partition) {
  if (!partition.isLeader()) return false;
  const std::int64_t start = partition.log().firstRetainedOffset(options_.loop.clock().wallMillis());
  if (start == partition.logStartOffset()) return false;
  options_.log.info("{}: the records from {} to {} have expired", partition.log().name(), partition.logStartOffset(),
                    start - 1);
  return options_.replicas.deleteRecords(TopicPartition(partition.topicPartition()), start).has_value();
}

}  // namespace klamm::broker
